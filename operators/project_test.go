package operators

import (
	"strings"
	"testing"

	"leat/codecs"
	"leat/dataflow"
)

// observed is a column that calls a function for each row.
type observed struct {
	column int
	call   func()
}

func (o observed) Eval(b *dataflow.Batch, row int) (codecs.Value, error) {
	o.call()
	return b.Columns.Cols[o.column].Value(row), nil
}

// TestTextOfABatchGrowsOnce matters because a job makes dozens of new operators whenever it begins to read a backlog.
func TestTextOfABatchGrowsOnce(t *testing.T) {
	t.Parallel()
	b := &dataflow.Batch{Source: -1, Rows: 4000}
	b.Columns.Reset(b.Rows, 1)
	for row := range b.Rows {
		b.Columns.Cols[0].Set(row, codecs.StringValue(strings.Repeat("x", 50+row%20)))
		b.Selected = append(b.Selected, int32(row))
	}
	var o projection
	o.begin(maxProjected)
	allocated, capacity := 0, 0
	measure := func() {
		if cap(o.text) != capacity {
			capacity = cap(o.text)
			allocated += capacity
		}
	}
	err := o.encode(NewProject([]Member{{"text", observed{0, measure}}}, 0), b)
	measure()
	if err != nil || len(o.ends) != b.Rows || allocated > len(o.text)*3/2 {
		t.Errorf("%d bytes were allocated for %d rows of %d bytes: %v", allocated, len(o.ends), len(o.text), err)
	}
}
