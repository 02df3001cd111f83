package sweep

import (
	"context"
	"time"

	"leat/log"
	"leat/queries/stored/checkpoint"
)

// A sweep deletes the keys that the new run of a query does not have. If it began too early, it would delete rows that
// the run is about to write. So it waits for these steps, in this order:
//
//  1. The job has read the records that its sources had when the sweep first asked.
//  2. It has closed the windows that earlier versions had closed, or its idle markers are overdue.
//  3. It has emitted all rows that follow from that.
//  4. The sink has written these rows. That step is taken by the pump, which gets the end of the results from step 3.
//
// A run that has completed needs only the last step.
//
// Invariants:
//
//  1. The goal of each step is fixed when the step begins. So a steady load cannot put off a sweep for ever.
//  2. The end of the results is taken after step 3, and stays the same from then on.
//  3. A question that cannot be answered delays the sweep, and never counts as a step.

// run is what readiness needs to know about the new run of a query.
type run interface {
	// checkpoint returns the last one. ok is false if it cannot be read now.
	checkpoint() (saved checkpoint.Checkpoint, ok bool)
	// sourceEnds returns the ends of the partitions of each source; nil if one of them is not known. rounds says that the
	// job follows cuts.
	sourceEnds(ctx context.Context, rounds bool) [][]log.Offset
	// markerPatience returns the time within which the job gets the idle markers that rows wait for; 0 if there are none.
	markerPatience(saved *checkpoint.Checkpoint) time.Duration
	// closedFewerWindows reports whether an earlier version may have closed windows that are open at the checkpoint.
	closedFewerWindows(saved *checkpoint.Checkpoint) bool
	// isSettled reports whether the job has emitted all rows that follow from the records it had read by an epoch.
	isSettled(epoch uint64) bool
	// resultsEnd returns the end of the results, including all that have been committed. ok is false if it is not known.
	resultsEnd(ctx context.Context) (end log.Offset, ok bool)
}

// readiness has the steps that have been taken. Its fields are set in this order.
type readiness struct {
	ends   [][]log.Offset // the goal of step 1, by source and partition
	readAt time.Time      // when step 1 was found to be done
	epoch  *uint64        // the epoch by which step 2 was done
	end    *log.Offset    // the end of the results after step 3
}

// check takes the steps that are possible now. Once step 3 is done, it returns the end of the results.
func (r *readiness) check(ctx context.Context, of run, now time.Time) (end log.Offset, ok bool) {
	if r.end != nil {
		return *r.end, true
	}
	saved, ok := of.checkpoint()
	if !ok {
		return 0, false
	}
	if r.epoch == nil && (saved.Completed || r.hasRead(ctx, of, &saved) && !r.awaitsMarkers(of, &saved, now)) {
		r.epoch = &saved.Epoch
	}
	if r.epoch == nil || !saved.Completed && !of.isSettled(*r.epoch) {
		return 0, false
	}
	if end, ok = of.resultsEnd(ctx); !ok {
		return 0, false
	}
	r.end = &end
	return end, true
}

// hasRead reports whether step 1 is done at a checkpoint.
func (r *readiness) hasRead(ctx context.Context, of run, saved *checkpoint.Checkpoint) bool {
	if r.ends == nil && len(saved.Sources) > 0 {
		r.ends = of.sourceEnds(ctx, saved.FollowsSource())
	}
	if r.ends == nil || len(saved.Sources) < len(r.ends) {
		return false
	}
	for i, ends := range r.ends {
		read := saved.Sources[i].Partitions
		for p, end := range ends {
			if p >= len(read) || read[p].Again != nil || read[p].Offset < end && !read[p].Finished() {
				return false
			}
		}
	}
	return true
}

// awaitsMarkers reports whether the job may be about to close windows that an earlier version has closed, because a
// partition has not got its idle marker yet. Their rows would be deleted and then written again.
func (r *readiness) awaitsMarkers(of run, saved *checkpoint.Checkpoint, now time.Time) bool {
	if r.readAt.IsZero() {
		r.readAt = now
	}
	patience := of.markerPatience(saved)
	return patience > 0 && now.Sub(r.readAt) < patience && of.closedFewerWindows(saved)
}
