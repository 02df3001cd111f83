package plan

import (
	"testing"

	"leat/codecs"
)

// TestFieldOfAddedMember: a field of a value of the row before is that field, whatever members are added after it.
func TestFieldOfAddedMember(t *testing.T) {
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
		b, row := p.last().bound, rowOf(make([]codecs.Path, len(p.Columns())), nil)
		for i := range row.Columns.Cols {
			row.Columns.Cols[i].Set(0, codecs.ObjectValue(`{"c":7}`))
		}
		if v, err := b.layout.value(b.selects[0].Expr).Eval(row, 0); err != nil || v.Kind != codecs.Int || v.Int() != 7 {
			t.Errorf("%s: p.c is %v, %v", members, v, err)
		}
	}
}
