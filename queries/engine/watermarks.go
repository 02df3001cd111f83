package engine

import (
	"context"

	"leat/dataflow"
	"leat/queries/engine/checkpoint"
	"leat/queries/engine/epochoutput"
	"leat/queries/engine/state"
)

// The operators get the watermark of the sources after each step. During a backlog they may get it later, see
// coalesce.go and postpone.go.
//
// Invariants:
//
//  1. The watermark of the operators never decreases, and never exceeds that of the sources.
//  2. It counts as advanced only when the operators have emitted all that it releases, which may take several epochs.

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
	advanced      dataflow.Time  // the watermark that the operators have fully acted on
	advancedApart dataflow.Time  // the same for the sources with plan.Source.Apart
	joined        dataflow.Time  // if it is later than advanced, the joins have acted on it
	coalesced     coalescedSteps // since the operators last got a watermark
	mustPair      bool           // a join may have rows to pair, so the watermark is due even if it has not moved
}

// reset is called for new operators, which have not had a watermark.
func (m *watermarks) reset() {
	m.advanced, m.advancedApart, m.joined = dataflow.MinTime, dataflow.MinTime, dataflow.MinTime
	m.noteRows()
}

// noteRows is called when the operators have got rows.
func (m *watermarks) noteRows() { m.mustPair = m.flow.plan.PairsOnArrival }

// advance passes the watermark to the operators, over as many epochs as their output takes. The
// idle markers of one of these epochs may move it on. At the end of a bounded run the watermark
// is MaxTime.
func (m *watermarks) advance(ctx context.Context) error {
	if m.postponesResults() {
		return m.advanceJoins(ctx)
	}
	return m.advanceAll(ctx)
}

// advanceAll is advance without postponing results.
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

// followLogTime reports whether the log time has moved a watermark.
func (j *Job) followLogTime(ctx context.Context) (moved bool, err error) {
	if j.turn.isAwaited() {
		j.eventTime.StopLogTimer() // the end of the wait wakes the job
		return false, nil
	}
	if moved, err = j.eventTime.FollowLogTime(ctx); moved {
		j.deferral.mustSave = true // a recomputation would not find the markers in the records
	}
	return moved, err
}

// logTimeProgress returns Checkpoint.LogTime. Only the readers of the results need it. It is known only when the
// operators have acted on the present watermark.
func (j *Job) logTimeProgress() (checkpoint.LogTimeProgress, error) {
	if !j.downstream.waitForWatermark() || j.drainer.active || j.watermarks.advanced < j.flow.sources.Watermark() {
		return checkpoint.LogTimeProgress{}, nil
	}
	return j.eventTime.LogTimeProgress()
}
