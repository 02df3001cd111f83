package engine

import (
	"context"

	"leat/queries/engine/internal/state"
)

// safepoint does what is possible only while no operator runs: it stops the job, evicts state, and yields the memory
// lease. A job is at a safepoint between two steps, and between two portions of the operators' output.
type safepoint struct {
	flow          *flow
	state         *state.State
	meter         *jobMeter
	deferral      *deferral
	recomputation *recomputation
	commits       *committer
	lease         *leaseHolder
}

// stopIfAsked returns an error if the job has been stopped. It first saves any deferred state.
func (s *safepoint) stopIfAsked(ctx context.Context) error {
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	reason := context.Cause(s.deferral.stop)
	if reason == nil || s.recomputation.active {
		return nil
	}
	if s.deferral.isActive() {
		if err := s.commits.commitState(ctx); err != nil {
			return err
		}
	}
	if s.deferral.unsaved.Load() {
		if err := s.commits.finish(0); err != nil {
			return err
		}
	}
	return reason
}

// evictIfNeeded moves state to disk if it exceeds its memory allowance. Unsaved changes are committed first.
func (s *safepoint) evictIfNeeded(ctx context.Context) error {
	k := &s.state.Keyed
	if s.recomputation.active || !k.IsOverLimit() { // nothing can be committed during a recomputation
		return nil
	}
	if err := s.lease.beforeDisk(ctx); err != nil {
		return err
	}
	canEvict, unsaved, err := s.state.Spill()
	if err != nil || !canEvict {
		return err
	}
	if unsaved || s.deferral.isActive() {
		if err := s.commits.commitState(ctx); err != nil {
			return err
		}
	}
	if err := s.commits.finish(0); err != nil {
		return err
	}
	return k.Evict(ctx)
}

// pause is called between two portions of the operators' output. It returns an error if the job has been stopped, and
// keeps the state and the buffers within their limits.
func (s *safepoint) pause(ctx context.Context) error {
	if err := s.stopIfAsked(ctx); err != nil {
		return err
	}
	s.meter.noteOutput()
	// Measure again, because an operator may store the output of another.
	if err := s.flow.account.Remeasure(s.state.Limits.ResidentBytes()); err != nil {
		return err
	}
	if err := s.evictIfNeeded(ctx); err != nil {
		return err
	}
	return s.lease.duringOutput(ctx)
}
