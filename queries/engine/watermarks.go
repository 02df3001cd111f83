package engine

import (
	"context"

	"leat/dataflow"
	"leat/queries/engine/internal/epochoutput"
	"leat/queries/engine/internal/state"
	"leat/queries/stored/checkpoint"
)

// The operators get the watermark of the sources after each step. During a backlog they may get it later, see
// coalesce.go and postpone.go.
//
// Invariants:
//
//  1. The watermark of the operators never decreases, and never exceeds that of the sources.
//  2. A watermark counts as advanced only when the operators have emitted all rows that it releases, which may take
//     several epochs.

// watermarksEnv is what watermarks need from their job.
type watermarksEnv struct {
	flow     *flow
	epoch    *epochoutput.Output
	changes  *changes
	limits   *state.Limits
	deferral *deferral
	drainer  *drainer
	ceiling  func() dataflow.Time // the highest watermark that the operators may get
}

// watermarks passes the watermark of the sources to the operators.
type watermarks struct {
	watermarksEnv
	advanced      dataflow.Time  // the last watermark whose output is fully emitted
	advancedApart dataflow.Time  // likewise for the inputs marked plan.Source.Apart
	joined        dataflow.Time  // the joins' watermark, if it is ahead of advanced
	coalesced     coalescedSteps // work done since the operators last got a watermark
	mustPair      bool           // a join may have rows to pair, so pass the watermark even if it has not moved
}

// reset prepares m for newly built operators, which have not received a watermark yet.
func (m *watermarks) reset() {
	m.advanced, m.advancedApart, m.joined = dataflow.MinTime, dataflow.MinTime, dataflow.MinTime
	m.noteRows()
}

// noteRows records that the operators have received rows, which a join may have to pair.
func (m *watermarks) noteRows() { m.mustPair = m.flow.plan.PairsOnArrival }

// advance passes the watermark to the operators, and commits as many epochs as their output needs. Idle markers
// committed with those epochs may raise the watermark further. At the end of a bounded run the watermark is MaxTime.
func (m *watermarks) advance(ctx context.Context) error {
	if m.postponesResults() {
		return m.advanceJoins(ctx)
	}
	return m.advanceAll(ctx)
}

// advanceAll is like advance, but always passes the watermark to all operators, including those after the last join.
func (m *watermarks) advanceAll(ctx context.Context) error {
	m.coalesced = coalescedSteps{}
	for {
		w := min(m.flow.sources.Watermark(), m.ceiling())
		apart := max(m.advancedApart, m.flow.sources.WatermarkApart())
		if w <= m.advanced && apart == m.advancedApart && !m.mustPair {
			break
		}
		m.flow.graph.SetApart(apart)
		err := m.drainer.drain(ctx, func(sink dataflow.Sink) (done, moved bool, err error) {
			done, moved, err = m.flow.graph.Advance(w, sink)
			m.changes.pending = m.changes.pending || moved && !done // a join has passed rows to the operators after it
			return done, moved, err
		})
		if err != nil {
			return err
		}
		m.advanced, m.advancedApart, m.mustPair = w, apart, false
	}
	m.limits.NoteWatermark()
	return nil
}

// followLogTime advances watermarks with the log time where possible, and reports whether any has moved.
func (j *Job) followLogTime(ctx context.Context) (moved bool, err error) {
	if j.turn.isAwaited() {
		j.eventTime.StopLogTimer() // not needed: the job wakes up when its pause ends
		return false, nil
	}
	if moved, err = j.eventTime.FollowLogTime(ctx); moved {
		j.deferral.mustSave = true // a recomputation could not derive these idle markers from the records
	}
	return moved, err
}

// logTimeProgress returns the value for Checkpoint.LogTime, which only downstream queries need. The result is zero
// until the operators have processed the current watermark.
func (j *Job) logTimeProgress() (checkpoint.LogTimeProgress, error) {
	if !j.downstream.waitForWatermark() || j.drainer.active || j.watermarks.advanced < j.flow.sources.Watermark() {
		return checkpoint.LogTimeProgress{}, nil
	}
	return j.eventTime.LogTimeProgress()
}
