package aggregates

import (
	"bytes"
	"math/rand/v2"
	"strings"
	"testing"

	"leat/codecs"
	"leat/dataflow"
	"leat/internal/testenv"
)

// distinctBatch returns rows with values in columns 0 and 2, a number for isOdd in column 1, and their slots. Half of
// them belong to three large groups. If evaluated is set, isOdd cannot decide the batch as a whole.
func distinctBatch(r *rand.Rand, groups int, evaluated bool) (b *dataflow.Batch, slots []uint32) {
	b = &dataflow.Batch{Rows: 2000}
	b.Columns.Reset(b.Rows, 3)
	for row := range b.Rows {
		slot, different := r.IntN(groups), int64(12)
		if r.IntN(2) == 0 {
			slot, different = r.IntN(3), []int64{40, 900, 1 << 40}[slot%3]
		}
		for _, column := range []int{0, 2} {
			v := codecs.IntValue(r.Int64N(different))
			switch r.IntN(40) {
			case 0:
				v = codecs.NullValue()
			case 1:
				v = codecs.FloatValue(float64(v.Int()) / 2)
			case 2:
				v = codecs.StringValue(strings.Repeat("ab", int(v.Int()%300)))
			}
			b.Columns.Cols[column].Set(row, v)
		}
		b.Columns.Cols[1].Set(row, codecs.IntValue(r.Int64N(4)))
		b.Times, b.Selected, slots = append(b.Times, 0), append(b.Selected, int32(row)), append(slots, uint32(slot))
	}
	if evaluated {
		b.Columns.Cols[1].Set(0, codecs.IntValue(-2))
	}
	return b, slots
}

// TestQueuedValuesReachTheirBags: every bag gets the same values in the same order through the queues as row by row.
// The aggregates on column 0 are more than fit in one family, and the first of each family has a filter.
func TestQueuedValuesReachTheirBags(t *testing.T) {
	t.Parallel()
	const groups = 300
	var specs []Spec
	for i := range maxFamilyBags + 4 {
		s := Spec{Fn: "count_distinct", Arg: dataflow.Column(0)}
		if i == 2 || i == 5 {
			s.Arg = dataflow.Column(2)
		}
		if i%2 == 0 {
			s.Filter, s.FilterText = isOdd{}, "odd"
		}
		specs = append(specs, s)
	}
	list, err := Compile(specs)
	if err != nil {
		t.Fatal(err)
	}
	r, in, prepared := testenv.Rand(t), list.NewOperands(), Prepared{}
	got, want, queued := list.NewGroups(), list.NewGroups(), 0
	for round := range 30 {
		for got.Len() < min(groups, 3+40*round) { // at first they are too small for queues
			got.AddSlot(0)
			want.AddSlot(0)
		}
		b, slots := distinctBatch(r, got.Len(), round%5 == 4)
		for row, slot := range slots {
			list.Evaluate(in, b, row)
			list.Add(want, slot, in)
		}
		list.Prepare(&prepared, b)
		list.AddRows(&prepared, b, b.Selected, Target{got, slots}, Target{got, slots})
		if got.HasDeferred() {
			queued++
		}
		if round < 12 && round%2 == 0 || round == 29 { // in between, the first queue becomes full
			list.AddDeferred(got)
			checkSameUniques(t, got, want)
		}
	}
	if queued < 20 || queued == 30 {
		t.Errorf("%d of 30 batches were queued", queued)
	}
}

func checkSameUniques(t *testing.T, got, want *Groups) {
	t.Helper()
	for i := range want.bags {
		g, w := got.bags[i].uniques, want.bags[i].uniques
		if (g == nil) != (w == nil) || g != nil && (g.n != w.n || !bytes.Equal(g.list, w.list)) {
			t.Fatalf("bag %d of slot %d has other values", i%want.bagWidth, i/want.bagWidth)
		}
	}
	if got.bagBytes != want.bagBytes {
		t.Fatalf("the bags count as %d bytes, want %d", got.bagBytes, want.bagBytes)
	}
}
