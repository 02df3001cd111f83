package engine

import (
	"context"

	"leat/dataflow"
)

// Each epoch writes the rows that are waiting in a join, although most of them leave it a moment later. If groups after
// the join have many results, these fill an epoch again and again, and nearly every row of the join is written.
//
// So during a backlog, only the operators up to the last join follow the watermark. The others get it when the epoch is
// due, and then emit their results in several epochs in a row, of which only the first has rows of the join to write.
// For those operators it is the same as a watermark that jumps, so the results do not change.
//
// A job that can defer its state does not need this, and its recomputation relies on one watermark for all operators.

// Results are postponed once the unsaved rows take postponeFactor times Options.EpochBytes, and the epoch has
// 1/postponeShare of that much output. Few results do not end epochs, and are best made while other workers decode.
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
	for w := m.flow.sources.Watermark(); w > max(m.joined, m.advanced); w = m.flow.sources.Watermark() {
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

// hasPostponed reports whether some operators may not have got the watermark of the sources.
func (m *watermarks) hasPostponed() bool {
	return m.joined > m.advanced || m.coalesced.steps > 0 || m.mustPair
}
