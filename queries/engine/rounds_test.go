package engine

import (
	"errors"
	"slices"
	"testing"

	"leat/dataflow"
	"leat/log"
	"leat/queries/engine/activity"
)

// TestRoundIsIncompleteWhileDraining: epochs that end in the middle of the operators' output are not whole, even if the
// job knows of no changes that they hold back.
func TestRoundIsIncompleteWhileDraining(t *testing.T) {
	t.Parallel()
	withBank(t, func(r *bankRig) {
		r.copied(1)
		r.options.EpochBytes = 1
		q := r.query("q", bankSums)
		left := 3
		emit := func(to dataflow.Sink) (done, moved bool, err error) {
			left--
			return left == 0, true, to.Rows(&dataflow.Batch{Source: -1, Selected: []int32{0}, Values: [][]byte{[]byte("{}")}})
		}
		r.adapt = func(j *Job) {
			j.status.send = func(a activity.Activity) {
				if a.Phase == activity.Resting && left == 3 {
					if err := errors.Join(j.drainer.drain(r.t.Context(), emit), j.flush(r.t.Context())); err != nil {
						r.t.Error(err)
					}
				}
			}
		}
		q.start()
		r.mu.Lock()
		defer r.mu.Unlock()
		if !slices.Equal(slices.Compact(slices.Clone(q.wholes)), []log.Offset{0, 1, 4}) || q.results != 4 {
			r.t.Errorf("Whole was at %v of %d results", q.wholes, q.results)
		}
	})
}
