package plan

import (
	"strings"
	"testing"

	"leat/codecs"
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

// TestNestedFieldOfLagValueAsKey: rows are grouped and compared by the nested field, and not by the whole lag value.
func TestNestedFieldOfLagValueAsKey(t *testing.T) {
	t.Parallel()
	const lag = `{"name":"q","source":{"topic":"orders"},"lag":{"by":"a","within":"1h","values":{"p":"b"}},`
	for _, step := range []string{`"group_by":["p.c"],"window":{"tumbling":"1h"}}`, `"distinct":{"by":"p.c","within":"1h"},"select":{"a":"a"}}`} {
		p, _, problems := Names{Topics: specTopics{}}.Compile(t.Context(), []byte(lag+step))
		if p == nil {
			t.Fatalf("%s: %s", step, problems)
		}
		if got, want := strings.Join(p.Columns(), " "), "a b lag p computed p.c"; got != want {
			t.Errorf("%s: columns %s, want %s", step, got, want)
		}
	}
}
