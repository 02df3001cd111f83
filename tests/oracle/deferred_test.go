package oracle

import (
	"cmp"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"leat/queries/engine"
	"leat/queries/plan"
	"leat/queries/querytest/fakebus"
	"leat/queries/stored/checkpoint"
)

// chooseDeferral lets most schedules commit results without the state, for a few epochs or for the whole backlog.
func (s *schedule) chooseDeferral(c *Case) {
	g := newGenerator(c.Seed, 59, leaves{})
	s.options.SaveInterval = pick(g, 0, 10*time.Second, time.Hour, time.Hour)
	s.options.Commits = pick(g, 1, 2, 0)
}

// favourDeferral changes some schedules of a repeatable plan, so that nearly every epoch leaves out the state and many
// jobs are killed.
func (s *schedule) favourDeferral(p *plan.Plan) {
	if s.options.SaveInterval == time.Hour && p.Repeatable() {
		s.options.Backlog, s.options.EpochBytes, s.options.KeyedMemory = 1, 1, 0
		s.options.EpochRows, s.trouble = min(cmp.Or(s.options.EpochRows, 20), 20), max(s.trouble, 0.1)
	}
}

// recomputations counts the jobs that were killed while their checkpoint was ahead of the saved state.
type recomputations struct {
	all        int
	withRows   int // results had been committed since the save
	inTheMidst int // of the output of a watermark
}

// recomputedTally adds up the recomputations of many runs. It is safe for concurrent use.
type recomputedTally struct{ all, withRows, inTheMidst atomic.Int64 }

func (r *recomputedTally) add(got recomputations) {
	r.all.Add(int64(got.all))
	r.withRows.Add(int64(got.withRows))
	r.inTheMidst.Add(int64(got.inTheMidst))
}

// check fails if all is set and no job had to continue from the middle of the output of a watermark.
func (r *recomputedTally) check(t *testing.T, all bool) {
	t.Helper()
	t.Logf("%d jobs were killed before they had saved their state, %d of them after results, and %d within a watermark",
		r.all.Load(), r.withRows.Load(), r.inTheMidst.Load())
	if all && r.inTheMidst.Load() == 0 {
		t.Error("the schedules do not reach all phases of a recomputation")
	}
}

// checkDeferred is called after each job. It fails if the job has not repeated the results of the one before, or has
// ended by itself without saving its state.
func (e *caseRun) checkDeferred(ended bool) error {
	saved, _, err := checkpoint.Load(e.Bus, fakebus.DataShard, queryID)
	if err != nil {
		return err
	}
	for _, w := range saved.Warnings {
		if strings.HasPrefix(w, engine.RecomputedWarning) {
			return errors.New(w)
		}
	}
	d := saved.Deferred
	if d == nil {
		return nil
	}
	if ended {
		return fmt.Errorf("epoch %d is the last one, and has left out the state", saved.Epoch)
	}
	e.recomputed.all++
	if saved.Rows.Out > d.Rows.Out {
		e.recomputed.withRows++
		if !hasActedOnWatermark(&saved, e.plan) {
			e.recomputed.inTheMidst++
		}
	}
	return nil
}
