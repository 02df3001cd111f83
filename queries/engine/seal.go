package engine

import (
	"time"

	"leat/codecs/recordkey"
	"leat/dataflow"
	"leat/internal/fault"
	"leat/queries/engine/internal/cuts"
	"leat/queries/engine/internal/epochoutput"
	"leat/queries/engine/internal/epochstore"
	"leat/queries/engine/internal/eventtime"
	"leat/queries/engine/internal/state"
	"leat/queries/stored/checkpoint"
)

// sealer builds the checkpoint of an epoch from the other parts of the job.
type sealer struct {
	flow       *flow
	epoch      *epochoutput.Output
	store      *epochstore.Store
	limits     *state.Limits
	catchUp    *cuts.CatchUp
	downstream *eventtime.Downstream
	eventTime  *eventtime.Tracker
	progress   *progress
	changes    *changes
	alignment  *alignment
	warnings   *warnings

	measured time.Time // when the statistics of the plan steps were last added to a checkpoint
}

// seal makes the operators flush their caches, and returns the checkpoint to commit with the epoch. The checkpoint is
// complete except for the offsets of the saved state.
func (s *sealer) seal(markers []*checkpoint.IdleMarker, completed bool) (next checkpoint.Checkpoint, err error) {
	for i, marker := range markers {
		if marker != nil {
			s.flow.sources.Readers[i].Marker = marker
		}
	}
	if err := s.flow.graph.Flush(); err != nil {
		return next, err
	}
	if err := s.limits.CheckDisk(); err != nil {
		return next, err
	}
	if err := s.warnings.checkFirstTimes(s.store.Latest()); err != nil {
		return next, err
	}
	if next, err = s.nextCheckpoint(); err != nil {
		return next, err
	}
	if err := s.warnings.checkFirstKeys(s.store.LastEpoch(), &next); err != nil {
		return next, err
	}
	next.Completed = completed
	if completed {
		next.CatchUp = nil
	}
	s.alignment.rounds.Commit(s.alignment.emission(), &next)
	if s.changes.hasRewritten() {
		next.EndRewrite()
	}
	return next, nil
}

// nextCheckpoint returns the checkpoint of the next epoch, without the position in the state log.
func (s *sealer) nextCheckpoint() (checkpoint.Checkpoint, error) {
	next := *s.store.LastEpoch()
	next.Epoch++
	next.Rows, next.CatchUp = s.epoch.Rows, s.catchUp.Saved()
	next.StateBytes = s.limits.StateBytes()
	next.Draining = (s.progress.draining || s.progress.mustPair) && !s.changes.held()
	s.changes.partial = s.changes.held() && (s.changes.partial || s.progress.draining && s.epoch.Results.Count > 0)
	next.PartlyEmitted = s.changes.partial
	s.warnings.record(&next, s.store.Latest())
	if err := s.flow.graph.Lacks(); err != nil && !s.flow.sources.HasUnread() {
		return next, err
	}
	var err error
	if next.Now, err = s.changes.now.Progress(); err != nil {
		return next, err
	}
	if next.LogTime, err = s.logTimeProgress(); err != nil {
		return next, err
	}
	next.Advanced = nil
	if s.progress.advanced != dataflow.MinTime {
		next.Advanced = new(int64(s.progress.advanced))
	}
	next.OldestSession = nil
	if sessions := s.flow.built.Sessions; sessions != nil {
		if t := sessions.OldestStart(); t != dataflow.MaxTime {
			next.OldestSession = new(int64(t))
		}
	}
	now := s.flow.clock.Now()
	if !s.flow.plan.IsOnce() { // nobody reads a one-time plan's step statistics, which would dominate the checkpoint
		s.epoch.RecordSteps(&next, s.flow.sources.Steps(s.flow.graph), now.Sub(s.measured), now)
	}
	s.measured = now
	if err := s.flow.sources.Record(&next, s.flow.topics, s.alignment.holdsOutput()); err != nil {
		return next, err
	}
	waits, _ := s.flow.plan.Waits()
	for i := range next.Sources {
		next.Sources[i].LogTime = waits && s.flow.plan.Sources[i].FollowsLogTime()
		next.Sources[i].KeySchemas = s.flow.built.KeySchemas[i].Add(recordkey.Schemas{})
	}
	s.alignment.rounds.Describe(&next)
	if r := next.Rows; r.In != r.Used+r.Filtered+r.Late+r.DeadLettered {
		return next, fault.New(fault.Internal, "internal", "query %q lost count of its rows: %+v", s.flow.plan.Name, r)
	}
	return next, nil
}

// logTimeProgress returns the value for Checkpoint.LogTime, which only downstream queries need. The result is zero
// until the operators have processed the current watermark.
func (s *sealer) logTimeProgress() (checkpoint.LogTimeProgress, error) {
	if !s.downstream.WaitForWatermark() || s.progress.draining || s.progress.advanced < s.flow.sources.Watermark() {
		return checkpoint.LogTimeProgress{}, nil
	}
	return s.eventTime.LogTimeProgress()
}
