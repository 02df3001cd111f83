package aggregates

import (
	"bytes"
	"testing"

	"leat/codecs"
	"leat/dataflow"
	"leat/internal/testenv"
)

// TestAddRowsSharesChoices: aggregates that keep rows give the same state column by column as row by row, also if they
// differ in their filters, their second arguments, or the rows in which their values are null.
func TestAddRowsSharesChoices(t *testing.T) {
	t.Parallel()
	var specs []Spec
	for _, f := range []*Function{&first, &last, &firstValue, &lastValue, &leastBy, &greatestBy} {
		for i := range 8 {
			s := Spec{Fn: f.Name, Arg: dataflow.Column(2 + i%2)}
			if f.Second != nil {
				s.By = dataflow.Column(i / 2 % 2)
			}
			if i >= 4 {
				s.Filter, s.FilterText = isOdd{}, "odd"
			}
			specs = append(specs, s)
		}
	}
	list, err := Compile(specs)
	if err != nil {
		t.Fatal(err)
	}
	r, in, prepared := testenv.Rand(t), list.NewOperands(), Prepared{}
	values := []codecs.Value{codecs.IntValue(1), codecs.IntValue(2), codecs.FloatValue(2), codecs.StringValue("a"),
		codecs.StringValue("longer"), codecs.NullValue(), {}}
	slots := []uint32{0, 1, 256} // two of them have the same low bits
	for range 100 {
		got, want := Target{Groups: list.NewGroups()}, list.NewGroups()
		for range 257 {
			got.Groups.AddSlot(0)
			want.AddSlot(0)
		}
		for range 3 {
			b := &dataflow.Batch{Rows: 1 + r.IntN(20)}
			b.Columns.Reset(b.Rows, 4)
			for c := range b.Columns.Cols {
				some := values[:len(values)-2*r.IntN(2)] // half of the columns have no nulls
				for row := range b.Rows {
					b.Columns.Cols[c].Set(row, some[r.IntN(len(some))])
				}
			}
			got.Slots = nil
			for row := range b.Rows {
				b.Columns.Cols[1].Set(row, codecs.IntValue(r.Int64N(4)))
				b.Times, b.Selected = append(b.Times, dataflow.Time(r.IntN(3))), append(b.Selected, int32(row))
				got.Slots = append(got.Slots, slots[r.IntN(len(slots))])
				list.Evaluate(in, b, row)
				list.Add(want, got.Slots[row], in)
			}
			if !list.PrepareColumns(&prepared, b) {
				t.Fatal("the columns were not accepted")
			}
			list.AddRows(&prepared, b, b.Selected, got, got)
		}
		for _, slot := range slots {
			if got, want := list.Append(nil, got.Groups, slot), list.Append(nil, want, slot); !bytes.Equal(got, want) {
				t.Fatalf("the state is %x, want %x", got, want)
			}
		}
	}
}
