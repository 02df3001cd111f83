package grouping_test

import (
	"testing"

	"leat/codecs"
	"leat/dataflow"
	"leat/operators/aggregates"
	"leat/operators/internal/grouping"
)

// TestSmallGroupIsWrittenWithoutGarbage is not parallel, because it counts allocations.
func TestSmallGroupIsWrittenWithoutGarbage(t *testing.T) {
	list, err := aggregates.Compile([]aggregates.Spec{{Fn: "count"}, {Fn: "count_distinct", Arg: dataflow.Column(0)}})
	if err != nil {
		t.Fatal(err)
	}
	groups, key := list.NewGroups(), []byte("k")
	slot := groups.Find(codecs.KeyHash(key), key)
	e, w := grouping.Encoder{List: list, Key: key}, &dataflow.StateWriter{ChunkBytes: 1 << 20}
	write := func() {
		e.Value = e.Value[:0]
		e.PutGroup(w, groups, slot)
	}
	if n := testing.AllocsPerRun(1000, write); n > 0 {
		t.Errorf("writing a group takes %v allocations", n)
	}
}
