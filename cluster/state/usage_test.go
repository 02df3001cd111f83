package state

import (
	"fmt"
	"runtime"
	"strings"
	"testing"

	"leat/log"
)

func liveHeap() int64 {
	var stats runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&stats)
	return int64(stats.HeapAlloc)
}

const someTimeMs = 1_800_000_000_000

func valueKey(i int) string { return fmt.Sprintf("%s%08d", PrefixOf("pages"), i) }

func putValue(s *State, i, size int, expiresMs int64) Put {
	return Put{Key: valueKey(i), Doc: Doc{
		Value: make([]byte, size), Version: s.DocVersion() + 1, CreatedMs: someTimeMs, UpdatedMs: someTimeMs,
		ExpiresMs: expiresMs,
	}}
}

// TestUsageMatchesHeap is not parallel, because it measures the heap of the process.
func TestUsageMatchesHeap(t *testing.T) {
	const many = 30_000
	id := PartitionID{Topic: 1}
	values := func(size int) func(*State, int) Op {
		return func(s *State, i int) Op { return putValue(s, i, size, 0) }
	}
	remember := func(_ *State, i int) Op { return Remember{ID: id, Key: HashKey(fmt.Sprint(i))} }
	for _, c := range []struct {
		name string
		part Part
		n    int
		op   func(s *State, i int) Op
	}{
		{"tiny values", Values, many, values(1)},
		{"tiny values in any order", Values, many, func(s *State, i int) Op {
			return putValue(s, i*i*7919%99_999_989, 1, 0)
		}},
		{"values of 300 bytes", Values, many, values(300)},
		{"values of 4 KiB", Values, 1000, values(4 << 10)},
		{"values of 32 KiB", Values, 200, values(32 << 10)},
		{"values of 1 MB", Values, 10, values(1e6)},
		{"values that expire", Values, many, func(s *State, i int) Op { return putValue(s, i, 1, someTimeMs) }},
		{"expired values", Values, many + 1, func(s *State, i int) Op {
			if i == many {
				return Clock{TimeMs: someTimeMs}
			}
			return putValue(s, i, 500, someTimeMs)
		}},
		{"replaced values", Values, 4000, func(s *State, i int) Op { return putValue(s, i%2000, 8000, 0) }},
		{"values that became small", Values, 4000, func(s *State, i int) Op {
			return putValue(s, i%2000, 16000-i/2000*12000, 0)
		}},
		{"idempotency keys", Idempotency, many, remember},
		{"a window of idempotency keys that moves", Idempotency, 4 * KeyWindow, remember},
		{"producers", Idempotency, ActiveProducers, func(_ *State, i int) Op {
			return Produced{Partition: id, ID: int64(i), Batch: ProducedBatch{Count: 1}}
		}},
		{"offsets", Metadata, many, func(_ *State, i int) Op { return Commit{ID: GroupID{id, fmt.Sprint("group", i)}} }},
		{"offsets with notes", Metadata, 5000, func(_ *State, i int) Op {
			return Commit{ID: GroupID{id, fmt.Sprintf("%200d", i)}, Note: &Note{Metadata: strings.Repeat("x", 1000)}}
		}},
		{"jobs", Metadata, many, func(_ *State, i int) Op {
			return SetJob{GroupID{id, "workers"}, Job{Offset: log.Offset(i), DueMs: someTimeMs, State: Scheduled}}
		}},
		{"jobs with keys", Metadata, many, func(_ *State, i int) Op {
			return SetJob{GroupID{id, "workers"}, Job{Offset: log.Offset(i), Key: uint64(i+1) * 0x9e3779b97f4a7c15}}
		}},
		{"queues", Metadata, many, func(_ *State, i int) Op { return SetCursor{ID: GroupID{id, fmt.Sprint("group", i)}} }},
		{"leases", Metadata, many, func(_ *State, i int) Op {
			return Lease{ID: GroupID{id, "workers"}, Record: Record{Offset: log.Offset(i), UntilMs: someTimeMs}}
		}},
	} {
		before, s := liveHeap(), New()
		Open{ID: id}.Apply(s)
		for i := range c.n {
			c.op(s, i).Apply(s)
			s.TakeChanges()
		}
		heap := liveHeap() - before
		ratio := float64(s.Usage()[c.part]) / float64(heap)
		t.Logf("%s: %d bytes each, estimate %.2f", c.name, heap/int64(c.n), ratio)
		if ratio < 0.85 || ratio > 1.25 {
			t.Errorf("%s: estimated %d bytes, and the heap has %d", c.name, s.Usage()[c.part], heap)
		}
		Drop{Topic: id.Topic}.Apply(s)
		Clock{TimeMs: 2 * someTimeMs}.Apply(s)
		for _, d := range s.docs.Values() {
			key, _ := d.read()
			Delete{Key: key}.Apply(s)
		}
		if left := s.Usage(); left != (Usage{}) {
			t.Errorf("%s: %v bytes remain after everything is deleted", c.name, left)
		}
	}
}

// TestReplayIsLimited is not parallel, because it measures the heap of the process.
func TestReplayIsLimited(t *testing.T) {
	const size, keys, limit = 100_000, 100, 1 << 20
	before, s := liveHeap(), New()
	s.SetReplaying(true)
	s.LimitReplay(limit)
	for i := range 4 * keys {
		putValue(s, i%keys, size, 0).Apply(s)
		s.TakeChanges()
	}
	heap := liveHeap() - before
	s.SetReplaying(false)
	if state := s.Usage()[Values]; state < size*keys || heap > state+3*limit {
		t.Errorf("the replay took %d bytes for a state of %d", heap, state)
	}
}

func TestViewsRetainReplacedValues(t *testing.T) {
	t.Parallel()
	s := New()
	for i := range 3 {
		putValue(s, i, 1000, 0).Apply(s)
	}
	one, view := s.Usage()[Values]/3, s.Freeze()
	s.Track(view)
	for range 5 {
		putValue(s, 0, 1000, 0).Apply(s)
		putValue(s, 9, 1000, 0).Apply(s)
	}
	Delete{Key: valueKey(1)}.Apply(s)
	if got := s.Retained(); got != 2*one {
		t.Errorf("the view retains %d bytes, want two values of %d", got, one)
	}
	s.Untrack(view)
	if got := s.Retained(); got != 0 {
		t.Errorf("%d bytes are retained without a view", got)
	}
}
