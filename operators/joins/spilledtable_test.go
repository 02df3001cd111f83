package joins

import (
	"slices"
	"testing"

	"leat/dataflow"
	"leat/operators/internal/statetest"
)

// TestSizeOfASpilledTable: the rows of a table that the watermark has passed get their final form when they spill. So
// the state does not grow when a restarted job repeats that watermark.
func TestSizeOfASpilledTable(t *testing.T) {
	t.Parallel()
	r := newJoinRun(t, Interval(100, 0, [2]bool{}, false), [2]bool{}, false)
	r.config.Table = true
	rig := statetest.New(t, func() *Join { return New(r.config) })
	rig.Ordered, r.j = true, rig.Op
	r.feed(2, dataflow.MinTime, givenRow{10, 0, 1}, givenRow{11, 1, 2}, givenRow{30, 2, 1})
	r.advance(20)
	if !rig.Spill() {
		t.Fatal("the table has not spilled")
	}
	before := rig.Bytes()
	r.advance(20)
	if after := rig.Bytes(); after != before {
		t.Errorf("the state has %d bytes, and had %d at the same watermark", after, before)
	}
	r.feed(0, 20, givenRow{25, 0, 1}, givenRow{26, 1, 2}, givenRow{35, 2, 1})
	r.advance(dataflow.MaxTime)
	if want := []string{"0/0 2/0 at 25", "0/1 2/1 at 26", "0/2 2/2 at 35"}; !slices.Equal(r.rows, want) {
		t.Errorf("the rows are %q, want %q", r.rows, want)
	}
}
