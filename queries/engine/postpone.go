package engine

import (
	"context"

	"leat/dataflow"
)

// Each epoch commit writes the rows that are waiting in a join, although most of them leave the join soon afterwards.
// If the groups after the join have many results, those results end epochs so often that nearly every row of the join
// is written.
//
// So during a backlog, only the operators up to the last join follow the watermark. The later operators get the
// watermark when the epoch is due. They then emit their results in several consecutive epochs, of which only the first
// has join rows to write. To them it looks like a watermark that jumps, so the results do not change.
//
// A job that can defer its state does not need this, and its recomputation relies on one watermark for all operators.

// Results are postponed once the unsaved rows reach postponeFactor*EpochBytes and the epoch's output reaches
// EpochBytes/postponeShare. Less output does not end epochs, and is best computed while other workers decode.
const postponeFactor, postponeShare = 2, 8

// postponesResults reports whether the operators after the last join should wait for the watermark.
func (m *watermarks) postponesResults() bool {
	most := m.flow.options.EpochBytes
	return !m.deferral.enabled && m.epoch.Bytes() >= most/postponeShare && m.flow.graph.ActsAfterHolders() &&
		m.flow.graph.ChangedBytes() >= int64(postponeFactor*most) && m.flow.hasBacklog() && m.limits.HasRoom() &&
		m.flow.sources.Watermark() < dataflow.MaxTime && m.flow.sources.WatermarkApart() <= m.advancedApart
}

// advanceJoins passes the watermark to the operators up to the last join.
func (m *watermarks) advanceJoins(ctx context.Context) error {
	m.coalesced = coalescedSteps{}
	for w := m.flow.sources.Watermark(); w > max(m.joined, m.progress.advanced); w = m.flow.sources.Watermark() {
		if err := m.flow.excuseOutages(); err != nil {
			return err
		}
		err := m.drainer.drain(ctx, func(sink dataflow.Sink) (done, moved bool, err error) {
			done, moved, err = m.flow.graph.AdvanceHolders(w, sink)
			m.changes.pending = m.changes.pending || moved && !done
			return done, moved, err
		})
		if err != nil {
			return err
		}
		m.joined = w
	}
	return nil
}

// hasPostponed reports whether some operators may not have received the current watermark of the inputs.
func (m *watermarks) hasPostponed() bool {
	return m.joined > m.progress.advanced || m.coalesced.steps > 0 || m.progress.mustPair
}
