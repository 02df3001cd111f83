package engine

import (
	"testing"
	"time"

	"leat/queries/stored/checkpoint"
)

// endEpoch reads a record, and then ends the epoch like a job that has caught up.
func (r *commitRig) endEpoch(record string) {
	r.t.Helper()
	r.read(record)
	r.check(r.quiet.endEpoch(r.t.Context()))
}

func addResult(q *quietEpochs) { q.epoch.Results.Add(nil, []byte("{}")) }

func TestWhichEpochsAreExtended(t *testing.T) {
	t.Parallel()
	const longest = 200 * time.Millisecond
	for name, c := range map[string]struct {
		change   func(q *quietEpochs)
		extended bool
	}{
		"one that has changed the state": {func(*quietEpochs) {}, true},
		"one after the interval":         {func(*quietEpochs) { time.Sleep(longest) }, false},
		"one with output":                {addResult, false},
		"one that a statement waits for": {(*quietEpochs).hurry, false},
	} {
		withOpenJob(t, "", Options{QuietInterval: time.Second, EpochInterval: longest}, func(r *commitRig) {
			q := &r.quiet
			r.endEpoch(usedRecord)
			r.wantStored(1, 1)
			c.change(q)
			r.endEpoch(usedRecord)
			r.check(r.commits.finish(0))
			if extended := r.store.Saved.Epoch == 1; extended != c.extended || r.store.Skipped != nil || q.needsCommit() {
				r.t.Errorf("%s: extended %v, skipped %v, a commit is due %v", name, extended, r.store.Skipped, q.needsCommit())
			}
			time.Sleep(longest)
			if q.needsCommit() != c.extended {
				r.t.Errorf("%s: after the interval, a commit is due %v", name, q.needsCommit())
			}
		})
	}
}

func TestWhichEpochsAreSkipped(t *testing.T) {
	t.Parallel()
	manyRows := checkpoint.RowCounts{In: maxQuietRows - 1, Filtered: maxQuietRows - 1} // the epoch reads one more
	for name, c := range map[string]struct {
		change  func(q *quietEpochs)
		skipped bool
	}{
		"a quiet one":                 {func(*quietEpochs) {}, true},
		"one after the interval":      {func(*quietEpochs) { time.Sleep(time.Second) }, false},
		"one with something to write": {addResult, false},
		"a full one with a used row":  {func(q *quietEpochs) { q.epoch.Rows.Add(checkpoint.RowCounts{In: 1, Used: 1}) }, false},
		"one with many rows":          {func(q *quietEpochs) { q.epoch.Rows.Add(manyRows) }, false},
		"a full one with other state": {func(q *quietEpochs) { q.store.Saved.StateBytes++ }, false},
	} {
		withOpenJob(t, "", Options{QuietInterval: time.Second, EpochRows: 1}, func(r *commitRig) {
			q := &r.quiet
			for range quietBurst {
				r.endEpoch(filteredRecord)
			}
			r.wantStored(quietBurst, quietBurst)
			c.change(q)
			r.endEpoch(filteredRecord)
			r.check(r.commits.finish(0))
			if skipped := r.store.Saved.Epoch == quietBurst; skipped != c.skipped || q.needsCommit() {
				r.t.Errorf("%s: skipped %v, a commit is due %v", name, skipped, q.needsCommit())
			}
			time.Sleep(time.Second)
			if q.needsCommit() != c.skipped {
				r.t.Errorf("%s: after the interval, a commit is due %v", name, q.needsCommit())
			}
		})
	}
}
