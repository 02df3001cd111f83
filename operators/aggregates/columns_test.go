package aggregates

import (
	"bytes"
	"math"
	"strings"
	"testing"

	"leat/codecs"
	"leat/dataflow"
	"leat/internal/testenv"
)

// TestAddColumns: for every function that TakesColumns accepts, AddColumns leaves the state that Evaluate and Add do, and
// no row of such a batch fails.
func TestAddColumns(t *testing.T) {
	t.Parallel()
	r := testenv.Rand(t)
	usual := []codecs.Value{{}, codecs.NullValue(), codecs.IntValue(1), codecs.IntValue(math.MinInt64), codecs.FloatValue(1),
		codecs.FloatValue(-0.1), codecs.FloatValue(1e300), {Kind: codecs.Float, Num: math.Float64bits(1.1), Str: "1.10"}}
	odd := []codecs.Value{codecs.FloatValue(math.NaN()), codecs.FloatValue(math.Inf(-1)), codecs.StringValue("1"),
		codecs.BoolValue(true), {Kind: codecs.Float, Num: math.Float64bits(1), Str: "1." + strings.Repeat("0", MaxTextBytes)}}
	taken := 0
	for _, f := range Functions {
		list, err := Compile([]Spec{{Fn: count.Name}, {Fn: f.Name, Arg: dataflow.Column(0), Param: 1}})
		if err != nil { // it has a second argument
			continue
		}
		for range 50 {
			const rows, groups = 12, 3
			b := &dataflow.Batch{Rows: rows}
			b.Columns.Reset(rows, 1)
			var slots []uint32
			for row := range rows {
				v := usual[r.IntN(len(usual))]
				if r.IntN(20) == 0 {
					v = odd[r.IntN(len(odd))]
				}
				b.Columns.Cols[0].Set(row, v)
				if b.Times = append(b.Times, dataflow.Time(r.IntN(5))); r.IntN(4) > 0 {
					b.Selected, slots = append(b.Selected, int32(row)), append(slots, r.Uint32N(groups))
				}
			}
			if !list.TakesColumns(b) {
				continue
			}
			taken++
			got, want, in := list.NewGroups(), list.NewGroups(), list.NewOperands()
			for range groups {
				got.AddSlot(0)
				want.AddSlot(0)
			}
			list.AddColumns(got, slots, b, b.Selected, in)
			for i, row := range b.Selected {
				if reason := list.Evaluate(in, b, int(row)); reason != "" {
					t.Fatalf("%s: %s", f.Name, reason)
				}
				list.Add(want, slots[i], in)
			}
			for slot := range uint32(groups) {
				if got, want := list.Append(nil, got, slot), list.Append(nil, want, slot); !bytes.Equal(got, want) {
					t.Fatalf("%s: the state is %x, want %x", f.Name, got, want)
				}
			}
		}
	}
	if taken < 100 {
		t.Errorf("only %d batches were taken", taken)
	}
}
