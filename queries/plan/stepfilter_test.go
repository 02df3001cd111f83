package plan

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"leat/codecs"
	"leat/dataflow"
	"leat/internal/testenv"
)

// rowOf returns a batch of one row with a column for each path. values is keyed by the text of the path.
func rowOf(paths []codecs.Path, values map[string]codecs.Value) *dataflow.Batch {
	b := &dataflow.Batch{Rows: 1}
	b.Columns.Reset(1, len(paths))
	for c, path := range paths {
		b.Columns.Cols[c].Set(0, values[path.String()])
	}
	return b
}

// filterGen makes filters over the fields i, j, f, s, u and p, and rows with them.
type filterGen struct{ *rand.Rand }

func (g filterGen) pick(options ...string) string { return options[g.IntN(len(options))] }

func (g filterGen) row() map[string]codecs.Value {
	row := map[string]codecs.Value{
		"i": codecs.IntValue(g.Int64N(9) - 2), "j": codecs.IntValue(g.Int64N(100) - 50), "f": codecs.FloatValue(float64(g.IntN(20))/4 - 1),
		"s": codecs.StringValue(g.pick("", "a", "Ab", "bb", "é", "abc")), "u": codecs.StringValue(g.pick("a", "b", "B")), "p": codecs.BoolValue(g.IntN(2) == 0),
	}
	for _, name := range []string{"i", "j", "f", "s", "u", "p"} {
		switch g.IntN(8) {
		case 0:
			row[name] = codecs.NullValue()
		case 1:
			delete(row, name)
		case 2:
			row[name] = []codecs.Value{codecs.ObjectValue("{}"), codecs.StringValue("b"), codecs.IntValue(0)}[g.IntN(3)]
		}
	}
	return row
}

// answer is the result of an evaluation as text.
func answer(v codecs.Value, err error) string {
	if err != nil {
		return "error: " + err.Error()
	}
	return string(codecs.AppendJSON(nil, v))
}

// listFilter makes a random condition in both forms of a filter.
func (g filterGen) listFilter(depth int) (text string, condition map[string]any) {
	switch {
	case depth > 0 && g.IntN(3) == 0:
		op := g.pick("and", "or")
		texts, nested := make([]string, 1+g.IntN(3)), []any{}
		for i := range texts {
			inner, c := g.listFilter(depth - 1)
			texts[i] = "(" + inner + ")"
			nested = append(nested, c)
		}
		return strings.Join(texts, " "+op+" "), map[string]any{op: nested}
	case depth > 0 && g.IntN(4) == 0:
		inner, c := g.listFilter(depth - 1)
		return "not (" + inner + ")", map[string]any{"not": c}
	}
	name := g.pick("i", "j", "f", "s", "u", "p")
	field := func(op string, value any) map[string]any {
		return map[string]any{"field": name, "op": op, "value": value}
	}
	switch g.IntN(6) {
	case 0:
		if g.IntN(2) == 0 {
			return "not has(" + name + ")", field("exists", false)
		}
		return "has(" + name + ")", map[string]any{"field": name, "op": "exists"}
	case 1:
		return name + " == nil", field("eq", nil)
	case 2:
		return name + ` contains "b"`, field("contains", "b")
	case 3:
		values := []any{1, 2.5, "a", nil, true, "Ab", -1}[:1+g.IntN(7)]
		texts := make([]string, len(values))
		for i, v := range values {
			texts[i] = jsonLiteral(v)
		}
		return name + " in [" + strings.Join(texts, ", ") + "]", field("in", values)
	}
	value := []any{0, -3, 0.5, 7, "a", "bb"}[g.IntN(6)]
	ops := []string{"eq", "ne", "lt", "le", "gt", "ge"}
	at := g.IntN(len(ops))
	symbol := []string{"==", "!=", "<", "<=", ">", ">="}[at]
	return fmt.Sprintf("%s %s %s", name, symbol, jsonLiteral(value)), field(ops[at], value)
}

func jsonLiteral(v any) string {
	if v == nil {
		return "nil"
	}
	text, _ := json.Marshal(v)
	return string(text)
}

// TestFilterForms: a filter list and the equivalent expression compile to the same plan, and give the same result or
// error for any row.
func TestFilterForms(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	g := filterGen{testenv.Rand(t)}
	for range 400 {
		var texts []string
		conditions := []any{}
		for range 1 + g.IntN(3) {
			text, c := g.listFilter(3)
			texts, conditions = append(texts, "("+text+")"), append(conditions, c)
		}
		text := strings.Join(texts, " and ")
		a, b := planOfFilter(t, conditions), planOfFilter(t, text)
		if a.String() != b.String() {
			t.Fatalf("%v is %s, %s is %s", conditions, a, text, b)
		}
		for range 20 {
			r := g.row()
			va, ea := conditionOf(a).Eval(rowOf(a.Sources[0].Paths, r), 0)
			vb, eb := conditionOf(b).Eval(rowOf(b.Sources[0].Paths, r), 0)
			if x, y := answer(va, ea), answer(vb, eb); x != y {
				t.Fatalf("%v is %s, %s is %s, row %v", conditions, x, text, y, r)
			}
			if ea == nil && va.Kind != codecs.Bool {
				t.Fatalf("%s is %s", text, answer(va, nil))
			}
		}
	}
}

// conditionOf returns the filter of a plan, nil if it has none.
func conditionOf(p *Plan) dataflow.Expr {
	for _, s := range p.last().steps {
		if f, ok := s.(*filter); ok {
			return p.last().layout.expr(f.condition).Filter()
		}
	}
	return nil
}

func planOfFilter(t *testing.T, filter any) *Plan {
	t.Helper()
	body, err := json.Marshal(map[string]any{"name": "q", "source": map[string]any{"topic": "flights"}, "filter": filter})
	if err != nil {
		t.Fatal(err)
	}
	plan, _, problems := Names{Topics: specTopics{}}.Compile(context.Background(), body)
	if plan == nil {
		t.Fatalf("%s: %s", body, problems)
	}
	return plan
}

// TestFilterDropsNull: a filter that evaluates to null drops the row.
func TestFilterDropsNull(t *testing.T) {
	t.Parallel()
	for _, text := range []string{"p", "not p", "p and true", "p or false", "p ?? (nil ?? p)"} {
		plan := planOfFilter(t, text)
		if v, err := conditionOf(plan).Eval(rowOf(plan.Sources[0].Paths, nil), 0); err != nil || v != codecs.BoolValue(false) {
			t.Errorf("%s of null is %s", text, answer(v, err))
		}
	}
}

func TestExpressionsInFilterLists(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ members, plan, problem string }{
		{`"filter":["a > 1 or b > 2","c"]`, "filter (a > 1 or b > 2) and c", ""},
		{`"filter":[{"or":["a",{"and":["b",{"not":"c or d"}]}]}]`, "filter a or b and not (c or d)", ""},
		{`"filter":["a > 1",{"field":"b","op":"eq","value":2}]`, "filter a > 1 and b == 2", ""},
		{`"window":{"tumbling":10},"aggregate":{"n":"count()"},"having":["n > 1","n < 5"]`, "n > 1 and n < 5", ""},
		{`"filter":["a or b","t > now() - 5"]`, "(a or b) and now() < t + 5", ""},
		{`"filter":["t > now() - 5",{"field":"a","op":"exists"}]`, "", "/filter/0"},
		{`"filter":["a","b >"]`, "", "/filter/1"},
		{`"filter":["a",{"or":["b","c + 1"]}]`, "", "/filter/1/or/1"},
		{`"filter":["a"," "]`, "", "/filter/1"},
	} {
		text := `{"name":"q","source":{"topic":"in"},` + c.members + `}`
		p, _, problems := Names{Topics: topicIn(t)}.Compile(t.Context(), []byte(text))
		switch {
		case c.problem != "" || len(problems) > 0:
			if len(problems) != 1 || problems[0].Pointer != c.problem {
				t.Errorf("%s: problems %v, want one at %q", c.members, problems, c.problem)
			}
		case !strings.Contains(p.String(), c.plan):
			t.Errorf("%s: plan\n%s\nwant %s", c.members, p, c.plan)
		}
	}
}
