package operators

import (
	"strings"
	"testing"

	"leat/codecs"
	"leat/dataflow"
)

// TestTextOfABatchGrowsOnce matters because a job makes dozens of new operators whenever it begins to read a backlog.
func TestTextOfABatchGrowsOnce(t *testing.T) {
	t.Parallel()
	b := &dataflow.Batch{Source: -1, Rows: 4000}
	b.Columns.Reset(b.Rows, 1)
	for row := range b.Rows {
		b.Columns.Cols[0].Set(row, codecs.StringValue(strings.Repeat("x", 50+row%20)))
		b.Selected = append(b.Selected, int32(row))
	}
	p := NewProject([]Member{{"text", dataflow.Column(0)}}, 0)
	p.OnlyChanged() // so that the function below sees each row
	p.KeyBy(-1, 0)
	var o projection
	o.begin(maxProjected)
	allocated, capacity := 0, 0
	err := o.encode(p, b, func(latestNote) bool {
		if cap(o.text) != capacity {
			capacity = cap(o.text)
			allocated += capacity
		}
		return true
	})
	if err != nil || len(o.ends) != b.Rows || allocated > len(o.text)*3/2 {
		t.Errorf("%d bytes were allocated for %d rows of %d bytes: %v", allocated, len(o.ends), len(o.text), err)
	}
}
