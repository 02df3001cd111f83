package joins

import (
	"fmt"
	"testing"

	"leat/dataflow"
	"leat/dataflow/keyed"
	"leat/dataflow/keyed/keyedtest"
	"leat/operators/internal/entry"
)

// TestSweep: a table on disk gets a new key in each millisecond. Its expired rows stay few, also if the job restarts
// many times in each ttl. Each row is visited a few times, and the last ones go when they have expired.
func TestSweep(t *testing.T) {
	t.Parallel()
	const ttl, rows = 1000, 20_000
	for _, c := range []struct{ restartEvery, mostRows int64 }{{1 << 30, ttl * 3 / 2}, {50, ttl * 5 / 2}} {
		var store keyed.Store
		var disk keyedtest.Disk
		s, visits := sweep{rows: &keyed.Map{}, passed: dataflow.MinTime}, 0
		store.Add(0, &s.rows.Space)
		for w := dataflow.Time(0); w <= rows+2*ttl; w++ {
			if int64(w)%c.restartEvery == 0 {
				passed := s.passed
				s = sweep{rows: s.rows}
				s.begin(w-1-ttl, w, passed)
			}
			if w < rows {
				s.rows.Put(fmt.Append(nil, w), entry.AppendTime(nil, w))
				s.note(w)
			}
			s.advance(w-ttl, w)
			for s.step(func(value []byte) dataflow.Time {
				visits++
				return entry.ReadTime(value)
			}) {
			}
			if w%100 == 0 {
				store.Snapshot(&disk, false)
				store.Evict(&disk, 0)
			}
			if n := s.rows.Len(); n > c.mostRows || w < rows && n < int64(min(w, ttl)) {
				t.Fatalf("%+v: %d rows at %d", c, n, w)
			}
		}
		if s.rows.Len() > 0 || visits > 8*rows {
			t.Errorf("%+v: %d rows are left after %d visits", c, s.rows.Len(), visits)
		}
	}
}
