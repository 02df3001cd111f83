package aggregates

import (
	"bytes"
	"math"
	"math/rand/v2"
	"strings"
	"testing"

	"leat/codecs"
	"leat/dataflow"
	"leat/internal/testenv"
)

// isOdd is a filter on column 1. It selects many rows at once unless one of them has a negative number.
type isOdd struct{}

func (isOdd) Eval(b *dataflow.Batch, row int) (codecs.Value, error) {
	return codecs.BoolValue(b.Columns.Cols[1].Nums[row]%2 == 1), nil
}

func (isOdd) Select(b *dataflow.Batch, rows, kept []int32) (n int, ok bool) {
	for _, row := range rows {
		v := b.Columns.Cols[1].Value(int(row)).Int()
		if v < 0 {
			return 0, false
		}
		kept[n] = row
		n += int(v % 2)
	}
	return n, true
}

// randomOperands returns a batch with values for an aggregate and numbers for isOdd.
func randomOperands(r *rand.Rand) *dataflow.Batch {
	usual := []codecs.Value{{}, codecs.NullValue(), codecs.IntValue(1), codecs.IntValue(7), codecs.IntValue(math.MinInt64),
		codecs.FloatValue(1), codecs.FloatValue(-0.1), codecs.FloatValue(1e300), codecs.FloatValue(0),
		codecs.FloatValue(math.Copysign(0, -1)), {Kind: codecs.Float, Num: math.Float64bits(1.1), Str: "1.10"}}
	odd := []codecs.Value{codecs.FloatValue(math.NaN()), codecs.FloatValue(math.Inf(-1)), codecs.StringValue("1"),
		codecs.BoolValue(true), codecs.UintValue(math.MaxUint64), {Kind: codecs.Decimal, Str: "2.50"},
		{Kind: codecs.Float, Num: math.Float64bits(1), Str: "1." + strings.Repeat("0", MaxTextBytes)}}
	const rows = 12
	b := &dataflow.Batch{Rows: rows}
	b.Columns.Reset(rows, 2)
	for row := range rows {
		v := usual[r.IntN(len(usual))]
		if r.IntN(20) == 0 {
			v = odd[r.IntN(len(odd))]
		}
		b.Columns.Cols[0].Set(row, v)
		b.Columns.Cols[1].Set(row, codecs.IntValue(r.Int64N(50)-1))
		b.Times = append(b.Times, dataflow.Time(r.IntN(5)))
		if r.IntN(4) > 0 {
			b.Selected = append(b.Selected, int32(row))
		}
	}
	return b
}

// TestAddRows: for every function, Prepare and AddRows leave the state and give the reasons that Evaluate and Add do.
func TestAddRows(t *testing.T) {
	t.Parallel()
	r, direct := testenv.Rand(t), 0
	for _, f := range allFunctions {
		all := Spec{Fn: f.Name, Arg: dataflow.Column(0), Param: 1}
		if f.Second != nil && f.Second.IsExpr() {
			all.By = dataflow.Column(1)
		}
		some := all
		some.Filter, some.FilterText = isOdd{}, "odd"
		list, err := Compile([]Spec{{Fn: count.Name, Filter: isOdd{}, FilterText: "odd"}, some, all, {Fn: count.Name}})
		if err != nil {
			t.Fatal(err)
		}
		var prepared Prepared
		for range 60 {
			const groups = 3
			b, in, want := randomOperands(r), list.NewOperands(), list.NewGroups()
			got := Target{Groups: list.NewGroups()}
			for range groups {
				got.Groups.AddSlot(0)
				want.AddSlot(0)
			}
			list.Prepare(&prepared, b)
			if !prepared.evaluated {
				direct++
			}
			var rows []int32
			for _, row := range b.Selected {
				reason := list.Evaluate(in, b, int(row))
				if reason != prepared.Reason(row) {
					t.Fatalf("%s: the reason is %q, want %q", f.Name, prepared.Reason(row), reason)
				}
				slot := r.Uint32N(groups)
				if reason == "" {
					list.Add(want, slot, in)
					rows, got.Slots = append(rows, row), append(got.Slots, slot)
				}
			}
			list.AddRows(&prepared, b, rows, got, got)
			if got.Groups.Bytes() != want.Bytes() {
				t.Fatalf("%s: %d bytes, want %d", f.Name, got.Groups.Bytes(), want.Bytes())
			}
			for slot := range uint32(groups) {
				if got, want := list.Append(nil, got.Groups, slot), list.Append(nil, want, slot); !bytes.Equal(got, want) {
					t.Fatalf("%s: the state is %x, want %x", f.Name, got, want)
				}
			}
		}
	}
	if direct < 100 {
		t.Errorf("only %d batches were taken without evaluating them", direct)
	}
}

// TestEstimateOfFewRegisters: the shortcut gives what the formula does, for the lowest ranks and for the highest.
func TestEstimateOfFewRegisters(t *testing.T) {
	t.Parallel()
	for n := range fewRegisters + 1 {
		for _, rank := range []int{1, maxRank - 1, maxRank} {
			counts := rankCounts{0: registers - n}
			counts[rank] = n
			if counts.estimate() != int64(n) {
				t.Errorf("%d registers of rank %d give %d", n, rank, counts.estimate())
			}
		}
	}
}

// TestEstimateOfAll: sketches of any size give together what one sketch of all their values gives.
func TestEstimateOfAll(t *testing.T) {
	t.Parallel()
	r, ranks := testenv.Rand(t), new([registers]byte)
	for _, most := range []int{3, 60, 900, 5000, 60, 5000, 900} {
		var all []*sketch
		var want, joined sketch
		for range 4 {
			s := newSketch()
			for range r.IntN(most) {
				hash := codecs.KeyHash(codecs.AppendKey(nil, codecs.IntValue(r.Int64N(int64(2*most)))))
				s.add(hash)
				want.add(hash)
			}
			all = append(all, s)
			joined.merge(s)
		}
		if got := estimateOfAll(all, ranks); got != want.estimate() || !bytes.Equal(joined.append(nil), want.append(nil)) {
			t.Errorf("up to %d values: %d, joined %d, want %d", most, got, joined.estimate(), want.estimate())
		}
	}
}
