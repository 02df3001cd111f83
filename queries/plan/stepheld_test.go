package plan

import (
	"strings"
	"testing"

	"leat/codecs"
	"leat/queries/legacy"
)

// TestNestedFieldOfLagValue: a nested field of a lag value resolves correctly, whatever fields are added after it.
func TestNestedFieldOfLagValue(t *testing.T) {
	t.Parallel()
	for _, members := range []string{
		`"values":{"p":"b"}}`,
		`"values":{"p":"b","q":"b"}}`,
		`"values":{"p":"b"}},"window":{"tumbling":"1h"},"top":{"by":"x","n":1}`,
	} {
		text := `{"name":"q","source":{"topic":"orders"},"select":{"x":"p.c"},"lag":{"by":"a","within":"1h",` + members + `}`
		p, _, problems := Names{Topics: specTopics{}}.Compile(t.Context(), []byte(text))
		if p == nil {
			t.Fatalf("%s: %s", members, problems)
		}
		b, row := p.last(), rowOf(make([]codecs.Path, len(p.Columns())), nil)
		for i := range row.Columns.Cols {
			row.Columns.Cols[i].Set(0, codecs.ObjectValue(`{"c":7}`))
		}
		if v, err := b.layout.value(b.selects[0].Expr).Eval(row, 0); err != nil || v.Kind != codecs.Int || v.Int() != 7 {
			t.Errorf("%s: p.c is %v, %v", members, v, err)
		}
	}
}

// TestNestedFieldOfLagValueAsKey: rows are grouped and compared by the nested field, and not by the whole lag value. A
// query of release 0.4 keeps its state, and gets a warning.
func TestNestedFieldOfLagValueAsKey(t *testing.T) {
	t.Parallel()
	const lag = `{"name":"q","source":{"topic":"orders"},"lag":{"by":"a","within":"1h","values":{"p":"b"}},`
	for _, step := range []string{`"group_by":["p.c"],"window":{"tumbling":"1h"}}`, `"distinct":{"by":"p.c","within":"1h"},"select":{"a":"a"}}`} {
		for exact, want := range map[bool]string{true: "a b lag p computed p.c", false: "a b lag p"} {
			p, warnings, problems := Names{Topics: specTopics{}, Semantics: Semantics{Rules: legacy.Rules{}.WithExactKeys(exact), FixedKeys: true}}.Compile(t.Context(), []byte(lag+step))
			if p == nil {
				t.Fatalf("%s: %s", step, problems)
			}
			if got := strings.Join(p.Columns(), " "); got != want {
				t.Errorf("%s with exact keys %t: columns %s, want %s", step, exact, got, want)
			}
			if strings.Contains(strings.Join(warnings, ""), `stands for the whole value of "lag"`) == exact {
				t.Errorf("%s with exact keys %t: warnings %q", step, exact, warnings)
			}
		}
	}
}
