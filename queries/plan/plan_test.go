package plan

import (
	"context"
	"reflect"
	"strings"
	"testing"

	"leat/codecs"
	"leat/codecs/formats"
	"leat/codecs/formatstest"
	"leat/connectors"
	"leat/queries/spec"
)

// TestPlanColumns: equal paths share a column, whichever step uses them.
func TestPlanColumns(t *testing.T) {
	t.Parallel()
	plan, _, problems := Names{Topics: specTopics{}, SinkKinds: connectors.SinkKinds()}.Compile(context.Background(), []byte(`{"name":"q","source":{"topic":"flights","event_time":"t"},
		"filter":"a.b > 1 and t != nil","group_by":["a[\"b\"]","c"],"window":{"tumbling":"1h"},"allowed_lateness":"1m",
		"aggregate":{"n":"count()","s":"sum(a?.b + d)","m":"max(c)"},
		"select":{"key":"a.b","n":"n","w":"window_end","first":"window_start","d":"m"}}`))
	if plan == nil {
		t.Fatal(problems)
	}
	if got := strings.Join(plan.Sources[0].pathTexts(), " "); got != "t a.b c d" {
		t.Errorf("paths are %s", got)
	}
	if plan.Sources[0].EventTime != 0 || plan.Sources[0].AllowedLateness != 60_000 {
		t.Errorf("source is %+v", plan.Sources[0])
	}
	w := plan.last()
	if w.groups.keys[0] != (groupKey{`a["b"]`, "", 1, w.groups.keys[0].value, nil}) || w.groups.keys[1] != (groupKey{"c", "", 2, w.groups.keys[1].value, nil}) || w.groups.aggregates[0].Arg != nil || w.groups.aggregates[1].String() != "sum(a.b + d)" {
		t.Errorf("window is %+v", w)
	}
	// The grouped row: a["b"], c, n, s, m, window_start, window_end.
	grouped := make([]codecs.Path, 7)
	batch := rowOf(grouped, nil)
	for c := range grouped {
		batch.Columns.Cols[c].Set(0, codecs.IntValue(int64(c)))
	}
	for i, want := range []int64{0, 2, 6, 5, 4} {
		if v, err := w.selects[i].Expr.Value().Eval(batch, 0); err != nil || v.Int() != want {
			t.Errorf("%s is column %v (%v), want %d", w.selects[i].Name, v.Int(), err, want)
		}
	}
}

// FuzzParse checks that compiling any text is deterministic and does not panic. The result is either a plan, or
// problems that all point into the text.
func FuzzParse(f *testing.F) {
	names := Names{Topics: specTopics{}, SinkKinds: connectors.SinkKinds(), Formats: formats.New(formatstest.New())}
	f.Fuzz(func(t *testing.T, text []byte) {
		plan, _, problems := names.Compile(context.Background(), text)
		if (plan == nil) != (len(problems) > 0) {
			t.Fatalf("plan %v with problems %v", plan, problems)
		}
		again, _, same := names.Compile(context.Background(), text)
		if plan != nil && (plan.String() != again.String() || plan.Mermaid() != again.Mermaid() || string(plan.JSON()) != string(again.JSON())) {
			t.Fatalf("two plans:\n%s\n%s", plan, again)
		}
		if !reflect.DeepEqual(problems, same) {
			t.Fatalf("two lists of problems:\n%s\n%s", problems, same)
		}
		lines := strings.Split(string(text), "\n")
		var last spec.Problem
		for _, p := range problems {
			if p.Line < 1 || p.Line > len(lines) || p.Column < 1 || p.Column > len(lines[p.Line-1])+1 || p.Message == "" || p.Code == "" || p.Kind == 0 {
				t.Fatalf("problem %+v", p)
			}
			if p.Pointer != "" && p.Pointer[0] != '/' || p.Line < last.Line || p.Line == last.Line && p.Column < last.Column {
				t.Fatalf("problem %+v after %+v", p, last)
			}
			last = p
		}
		if plan != nil {
			for _, o := range plan.last().selects {
				_, _ = plan.last().layout.value(o.Expr).Eval(rowOf(make([]codecs.Path, len(plan.Sources[0].Paths)+300), nil), 0)
			}
			if where := conditionOf(plan); where != nil {
				_, _ = where.Eval(rowOf(make([]codecs.Path, len(plan.Sources[0].Paths)+300), nil), 0)
			}
		}
	})
}

// TestStateNumbersOfSessions: the numbers of the operators in the state logs of running queries never change.
func TestStateNumbersOfSessions(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		rest   string
		number int
	}{
		{`"group_by":["a"],"window":{"session":"1m"}`, 4},
		{`"group_by":[{"k":"a + 1"}],"window":{"session":"1m"}`, 5},
		{`"group_by":["a"],"ttl":"1m"`, 4},
		{`"group_by":[{"k":"a + 1"}],"ttl":"1m"`, 5},
		{`"group_by":["a"],"max_state_bytes":100000`, 3},
		{`"group_by":[{"k":"a + 1"}],"max_state_bytes":100000`, 4},
	} {
		plan, _, problems := Names{Topics: specTopics{}, SinkKinds: connectors.SinkKinds()}.Compile(context.Background(),
			[]byte(`{"name":"q","source":{"topic":"flights","event_time":"t"},"aggregate":{"n":"count()"},`+c.rest+`}`))
		if plan == nil {
			t.Fatal(problems)
		}
		if nodes := plan.StatefulNodes(); len(nodes) != 1 || nodes[0].Number != c.number {
			t.Errorf("%s: %v, want %d", c.rest, nodes, c.number)
		}
	}
}
