package engine

import (
	"slices"
	"testing"

	"leat/internal/testenv"
	"leat/log/bus"
	"leat/queries/stored/checkpoint"
)

// eachJoinWithIndex runs a test for a full interval join in order and on arrival. Its interval holds all n
// rows of a side.
func eachJoinWithIndex(t *testing.T, n int, o Options, test func(t *testing.T, s *spillTrial, finish func())) {
	in := newJoinInput(t)
	for at := range n {
		in.addRows(at, 1, func() int { return in.random.IntN(2 * n) })
	}
	fields := joinOfTopics(`"window":{"within":1000000},"type":"full"`, "")
	plain := newSpillTrial(t, in.spillInput, fields, Options{})
	ordered := plain.rows(plain.run())
	for name, emit := range map[string]string{"spilled": ``, "on arrival": `,"emit":"changes"`} {
		t.Run(name, func(t *testing.T) {
			s, want := newSpillTrial(t, in.spillInput, fields+emit, o), ordered
			if s.config.Plan.PairsOnArrival {
				want = slices.Sorted(slices.Values(ordered))
			}
			test(t, s, func() {
				s.killSome(in.random, 100)
				s.wantRows(name, s.run(), want)
				s.wantUnmatchedOf(plain)
			})
		})
	}
}

// TestIndexDoesNotLengthenTheStateLog: a restore loads all rows of the state log, also those that have since moved to
// disk. So the length of the log has to follow the rows that wait in memory.
func TestIndexDoesNotLengthenTheStateLog(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	const rows, memory = 10_000, 400_000
	in := newJoinInput(t)
	for at := range rows {
		in.addRows(at, 1, func() int { return in.random.IntN(2 * rows) })
	}
	o := Options{KeyedMemory: memory, StateLogBytes: 10_000, BatchRows: 100, EpochRows: 100}
	s := newSpillTrial(t, in.spillInput, joinOfTopics(`"window":{"within":1000000}`, ""), o)
	var longest, largest int64
	s.bus.Watch(func(txn bus.Txn) {
		for _, doc := range txn.Puts {
			doc.Version = 1
			saved, err := bus.DecodeDoc[checkpoint.Checkpoint](doc)
			if err == nil && doc.Key == checkpoint.Key(s.config.ID) && saved.Keyed != nil && saved.Deferred == nil {
				longest, largest = max(longest, saved.StateLogBytes), max(largest, saved.StateBytes-saved.Keyed.Bytes)
			}
		}
	})
	s.run()
	if largest < memory/2 || longest > memory*3/4 {
		t.Errorf("the state log had up to %d bytes, and the state outside the store %d", longest, largest)
	}
}

// TestIndexOfAJoinSpills: an index that would take twice the query's memory neither fails it nor stays in memory.
func TestIndexOfAJoinSpills(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	const rows, limit = 8000, 100_000
	o := Options{StateLimit: limit, BatchRows: 100, EpochRows: 100}
	eachJoinWithIndex(t, rows, o, func(t *testing.T, s *spillTrial, finish func()) {
		var most int64 // of the state outside the store
		s.bus.Watch(func(txn bus.Txn) {
			for _, doc := range txn.Puts {
				doc.Version = 1
				saved, err := bus.DecodeDoc[checkpoint.Checkpoint](doc)
				if err == nil && doc.Key == checkpoint.Key(s.config.ID) && saved.Keyed != nil && saved.Deferred == nil {
					most = max(most, saved.StateBytes-saved.Keyed.Bytes)
				}
			}
		})
		finish()
		if most < limit/2 || most > limit*5/4 {
			t.Errorf("the state outside the store had up to %d bytes, with a limit of %d", most, limit)
		}
	})
}
