package joins

import (
	"fmt"
	"testing"

	"leat/dataflow"
	"leat/dataflow/keyed"
	"leat/dataflow/keyed/keyedtest"
	"leat/operators/internal/entry"
)

// TestSweep: a table on disk gets a new key in each millisecond. Its expired rows stay few, each row is visited a few
// times, and the last ones go when they have expired.
func TestSweep(t *testing.T) {
	t.Parallel()
	const ttl, rows = 1000, 20_000
	var store keyed.Store
	var disk keyedtest.Disk
	s, visits := sweep{rows: &keyed.Map{}}, 0
	store.Add(0, &s.rows.Space)
	s.begin(-ttl, 0)
	for w := dataflow.Time(0); w <= rows+ttl; w++ {
		if w < rows {
			s.rows.Put(fmt.Append(nil, w), entry.AppendTime(nil, w))
			s.note(w)
		}
		s.advance(w-ttl, w)
		for s.step(func(value []byte) bool {
			visits++
			return entry.ReadTime(value) < w-ttl
		}) {
		}
		if w%100 == 0 {
			store.Snapshot(&disk, false)
			store.Evict(&disk, 0)
		}
		if n := s.rows.Len(); n > ttl*3/2 || w < rows && n < int64(min(w, ttl)) {
			t.Fatalf("%d rows at %d", n, w)
		}
	}
	if s.rows.Len() > 0 || visits > 3*rows {
		t.Errorf("%d rows are left after %d visits", s.rows.Len(), visits)
	}
}
