package scalar

import (
	"testing"

	"leat/codecs"
	"leat/dataflow"
	"leat/operators/aggregates"
	"leat/queries/sql/sqltype"
)

// TestAggregatesOfBatches checks the shortcuts for whole batches. Cells are only converted if one of them needs it, and
// filters on different columns are not shared because these have the same name.
func TestAggregatesOfBatches(t *testing.T) {
	t.Parallel()
	integer := sqltype.Of(sqltype.Int8)
	var specs []aggregates.Spec
	for id := range ColumnID(2) {
		a, err := CallAggregate(AggregateCall{Name: "max", Args: []*Expr{Decode(Column(2, "x", integer), codecs.UnknownType())},
			Filter: comparison(">", Column(id, "same", integer), Int(0))})
		if err != nil {
			t.Fatal(err)
		}
		call := a.Parts[0].Compile(func(id ColumnID) int { return int(id) })
		specs = append(specs, call.Spec())
	}
	list, err := aggregates.Compile(specs)
	if err != nil {
		t.Fatal(err)
	}
	for _, cell := range []codecs.Value{codecs.IntValue(7), codecs.StringValue("7")} {
		b := &dataflow.Batch{Rows: 1, Selected: []int32{0}, Times: []dataflow.Time{0}}
		b.Columns.Reset(1, 3)
		for i, v := range []codecs.Value{codecs.IntValue(1), codecs.IntValue(0), cell} {
			b.Columns.Cols[i].Set(0, v)
		}
		var in aggregates.Prepared
		if direct := list.PrepareColumns(&in, b); direct != (cell.Kind == codecs.Int) {
			t.Errorf("%v is read directly: %v", cell, direct)
		}
		groups := list.NewGroups()
		to := aggregates.Target{Groups: groups, Slots: []uint32{groups.AddSlot(0)}}
		list.Prepare(&in, b)
		list.AddRows(&in, b, b.Selected, to, to)
		for i, want := range []codecs.Value{codecs.IntValue(7), codecs.NullValue()} {
			if got, err := list.Result(i, []aggregates.Partial{groups.Partial(0, 0)}); got != want || err != nil {
				t.Errorf("aggregate %d of %v is %v, %v, want %v", i, cell, got, err, want)
			}
		}
	}
}
