package engine

import (
	"testing"
	"time"

	"leat/queries/querytest"
)

func newQuietEpochs(r *commitRig, longest time.Duration) *quietEpochs {
	return &quietEpochs{quietEnv: quietEnv{
		commits: &r.committer, epoch: r.epoch, saved: &r.store.Saved, clock: querytest.BubbleClock{}, describe: r.describe,
		interval:   func() time.Duration { return time.Second },
		longest:    func() time.Duration { return longest },
		mustCommit: func() bool { return false },
		stateBytes: func() int64 { return 0 },
		changed:    func() int64 { return 0 },
	}}
}

func TestWhichEpochsAreExtended(t *testing.T) {
	t.Parallel()
	const longest = 200 * time.Millisecond
	for name, c := range map[string]struct {
		change   func(q *quietEpochs)
		extended bool
	}{
		"one that has changed the state": {func(*quietEpochs) {}, true},
		"one after the interval":         {func(*quietEpochs) { time.Sleep(longest) }, false},
		"one with output":                {func(q *quietEpochs) { q.mustCommit = func() bool { return true } }, false},
		"one that a statement waits for": {(*quietEpochs).hurry, false},
	} {
		withCommitter(t, func(r *commitRig) {
			q := newQuietEpochs(r, longest)
			q.changed = func() int64 { return 1 }
			r.check(q.endEpoch(r.t.Context()))
			r.wantStored(1, 1)
			c.change(q)
			r.check(q.endEpoch(r.t.Context()))
			r.check(r.finish(0))
			if extended := r.store.Saved.Epoch == 1; extended != c.extended || r.skipped != nil || q.needsCommit() {
				r.t.Errorf("%s: extended %v, skipped %v, a commit is due %v", name, extended, r.skipped, q.needsCommit())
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
	for name, c := range map[string]struct {
		change  func(q *quietEpochs)
		skipped bool
	}{
		"a quiet one":                 {func(*quietEpochs) {}, true},
		"one after the interval":      {func(*quietEpochs) { time.Sleep(time.Second) }, false},
		"one with something to write": {func(q *quietEpochs) { q.mustCommit = func() bool { return true } }, false},
		"a full one with a used row":  {func(q *quietEpochs) { q.epoch.Rows.Used++ }, false},
		"one with many rows":          {func(q *quietEpochs) { q.epoch.Rows.In = quietBurst + maxQuietRows }, false},
		"a full one with more state":  {func(q *quietEpochs) { q.stateBytes = func() int64 { return 1 } }, false},
	} {
		withCommitter(t, func(r *commitRig) {
			q := newQuietEpochs(r, 0)
			for range quietBurst {
				r.check(q.endEpoch(r.t.Context()))
			}
			r.wantStored(quietBurst, quietBurst)
			c.change(q)
			r.check(q.endEpoch(r.t.Context()))
			r.check(r.finish(0))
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
