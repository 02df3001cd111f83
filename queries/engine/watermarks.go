package engine

import (
	"context"

	"leat/dataflow"
	"leat/queries/engine/internal/epochoutput"
	"leat/queries/engine/internal/state"
)

// The operators get the watermark of the sources after each step. During a backlog they may get it later, see
// coalesce.go and postpone.go.
//
// Invariants:
//
//  1. The watermark of the operators never decreases, and never exceeds that of the sources.
//  2. A watermark counts as advanced only when the operators have emitted all rows that it releases, which may take
//     several epochs.

// watermarks passes the watermark of the sources to the operators.
type watermarks struct {
	flow          *flow
	epoch         *epochoutput.Output
	limits        *state.Limits
	progress      *progress
	changes       *changes
	deferral      *deferral
	recomputation *recomputation
	drainer       *drainer
	handover      *handover

	advancedApart dataflow.Time  // like progress.advanced, for the inputs marked plan.Source.Apart
	joined        dataflow.Time  // the joins' watermark, if it is ahead of progress.advanced
	coalesced     coalescedSteps // work done since the operators last got a watermark
}

// reset prepares m for newly built operators, which have not received a watermark yet.
func (m *watermarks) reset() {
	m.progress.advanced, m.advancedApart, m.joined = dataflow.MinTime, dataflow.MinTime, dataflow.MinTime
	m.noteRows()
}

// noteRows records that the operators have received rows, which a join may have to pair.
func (m *watermarks) noteRows() { m.progress.mustPair = m.flow.plan.PairsOnArrival }

// advance passes the watermark to the operators, and commits as many epochs as their output needs. Idle markers
// committed with those epochs may raise the watermark further. At the end of a bounded run the watermark is MaxTime.
func (m *watermarks) advance(ctx context.Context) error {
	if m.postponesResults() && !m.handover.isActive() {
		return m.advanceJoins(ctx)
	}
	return m.advanceAll(ctx)
}

// advanceAll is like advance, but always passes the watermark to all operators, including those after the last join.
func (m *watermarks) advanceAll(ctx context.Context) error {
	m.coalesced = coalescedSteps{}
	for {
		w := min(m.flow.sources.Watermark(), m.recomputation.watermarkCeiling(), m.handover.watermarkCeiling())
		apart := max(m.advancedApart, m.flow.sources.WatermarkApart())
		if m.handover.postponesEnd() {
			w, apart = m.beforeEnd(w, apart)
		}
		if w <= m.progress.advanced && apart == m.advancedApart && !m.progress.mustPair {
			break
		}
		if err := m.flow.excuseOutages(); err != nil {
			return err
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
		m.progress.advanced, m.advancedApart, m.progress.mustPair = w, apart, false
	}
	m.limits.NoteWatermark()
	return nil
}

// beforeEnd replaces the watermarks that would end a bounded run, so that the operators keep their last rows.
func (m *watermarks) beforeEnd(w, apart dataflow.Time) (_, _ dataflow.Time) {
	if w == dataflow.MaxTime {
		w = max(m.progress.advanced, min(m.flow.sources.HighestWatermark(), dataflow.MaxTime-1))
	}
	if apart == dataflow.MaxTime && m.flow.sources.Finished() {
		apart = m.advancedApart
	}
	return w, apart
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
