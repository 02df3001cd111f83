package engine

import "context"

// While several partitions have a backlog, a step of the job processes only one batch of one partition. Advancing the
// watermark after each step would release so few rows that the workers would spend much of their time waiting for each
// other. The watermarks of several steps are therefore coalesced. To the operators this looks like a watermark that
// jumps, so the results do not change.

// The operators get the watermark after coalescedBatches times Options.BatchRows rows, or after maxCoalescedSteps steps
// if the records are large.
const coalescedBatches, maxCoalescedSteps = 2, 8

// coalescedSteps counts the steps of the job's loop, and their rows, since the operators last got a watermark.
type coalescedSteps struct{ steps, rows int64 }

func (g *coalescedSteps) add(rows int64) { g.steps, g.rows = g.steps+1, g.rows+rows }

// advanceIfDue passes the watermark to the operators, unless it can be coalesced with the watermarks of later steps.
func (m *watermarks) advanceIfDue(ctx context.Context) error {
	g := m.coalesced
	if g.steps > 0 && g.steps < maxCoalescedSteps && g.rows < int64(coalescedBatches*m.flow.options.BatchRows) &&
		m.flow.stateful && m.flow.hasBacklog() && m.limits.HasRoom() {
		return nil
	}
	return m.advance(ctx)
}
