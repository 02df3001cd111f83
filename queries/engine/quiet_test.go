package engine

import (
	"testing"
	"time"
)

func TestWhichEpochsAreSkipped(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		change  func(q *quietEpochs)
		skipped bool
	}{
		"a quiet one":                 {func(*quietEpochs) {}, true},
		"one after the interval":      {func(*quietEpochs) { time.Sleep(time.Second) }, false},
		"one with something to write": {func(q *quietEpochs) { q.mustCommit = func() bool { return true } }, false},
		"one that has used a row":     {func(q *quietEpochs) { q.epoch.rows.Used++ }, false},
		"one with many rows":          {func(q *quietEpochs) { q.epoch.rows.In = quietBurst + maxQuietRows }, false},
		"one with more state":         {func(q *quietEpochs) { q.stateBytes = func() int64 { return 1 } }, false},
	} {
		withCommitter(t, func(r *commitRig) {
			q := &quietEpochs{quietEnv: quietEnv{
				commits: &r.committer, epoch: r.epoch, saved: &r.store.saved, clock: bubbleClock{}, describe: r.describe,
				interval:   func() time.Duration { return time.Second },
				mustCommit: func() bool { return false },
				stateBytes: func() int64 { return 0 },
			}}
			for range quietBurst {
				r.check(q.endEpoch(r.t.Context()))
			}
			r.wantStored(quietBurst, quietBurst)
			c.change(q)
			r.check(q.endEpoch(r.t.Context()))
			r.check(r.finish(0))
			if skipped := r.store.saved.Epoch == quietBurst; skipped != c.skipped || q.owesCommit() {
				r.t.Errorf("%s: skipped %v, a commit is due %v", name, skipped, q.owesCommit())
			}
			time.Sleep(time.Second)
			if q.owesCommit() != c.skipped {
				r.t.Errorf("%s: after the interval, a commit is due %v", name, q.owesCommit())
			}
		})
	}
}
