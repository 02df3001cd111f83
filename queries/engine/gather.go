package engine

import "context"

// While several partitions have a backlog, a step has only one batch of one of them. Its watermark would release so few
// rows that the workers spend much of their time waiting for each other. So the operators get the watermark once for
// several steps. That is the same as a watermark that jumps, so the results do not change.

// The operators get the watermark after gatheredBatches times Options.BatchRows rows, or after maxGatheredSteps steps
// if the records are large.
const gatheredBatches, maxGatheredSteps = 2, 8

// gatheredSteps are the steps whose watermark the operators have not got.
type gatheredSteps struct{ steps, rows int64 }

func (g *gatheredSteps) add(rows int64) { g.steps, g.rows = g.steps+1, g.rows+rows }

// advanceIfDue is like advance, unless the watermark can wait for further steps.
func (m *watermarks) advanceIfDue(ctx context.Context) error {
	g := m.gathered
	if g.steps > 0 && g.steps < maxGatheredSteps && g.rows < int64(gatheredBatches*m.flow.options.BatchRows) &&
		m.flow.stateful && m.flow.hasBacklog() && m.limits.HasRoom() {
		return nil
	}
	return m.advance(ctx)
}
