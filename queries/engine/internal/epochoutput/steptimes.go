package epochoutput

import (
	"maps"
	"slices"
	"time"

	"leat/dataflow"
	"leat/log/bus"
	"leat/queries/stored/checkpoint"
)

// stepWork holds the row counts and the busy time of each plan step, indexed by the step's number in the graph.
type stepWork struct {
	passed []passedRows
	busy   []time.Duration
}

type passedRows struct {
	In, Out   int64
	unmatched [2]int64 // the net change in the number of unmatched rows on each side of a join; may be negative
}

func (p *passedRows) add(other passedRows) {
	p.In += other.In
	p.Out += other.Out
	for side, rows := range other.unmatched {
		p.unmatched[side] += rows
	}
}

// passedBetween returns how much the row counters of a plan step have grown between two checkpoints.
func passedBetween(from, to checkpoint.StepProgress) passedRows {
	p := passedRows{In: to.RowsIn - from.RowsIn, Out: to.RowsOut - from.RowsOut}
	var before [2]int64
	copy(before[:], from.Unmatched)
	copy(p.unmatched[:], to.Unmatched)
	for side, rows := range before {
		p.unmatched[side] -= rows
	}
	return p
}

func newStepWork(steps int) stepWork {
	return stepWork{make([]passedRows, steps), make([]time.Duration, steps)}
}

func (w *stepWork) reset() {
	clear(w.passed)
	clear(w.busy)
}

// take adds the statistics in o to w, and resets o. To approximate elapsed time, it divides o's processing times by the
// number of partitions that were processed in parallel (concurrency).
func (w *stepWork) take(o *stepWork, concurrency int) {
	for i := range o.passed {
		w.passed[i].add(o.passed[i])
		w.busy[i] += o.busy[i] / time.Duration(concurrency)
	}
	o.reset()
}

// changesUnmatched reports whether the number of unmatched rows has changed in any join.
func (w *stepWork) changesUnmatched() bool {
	return slices.ContainsFunc(w.passed, func(p passedRows) bool { return p.unmatched != [2]int64{} })
}

// StepTotals calls add with the total row counts and processing time of each plan step of a one-shot query. For a
// continuous query it does nothing.
func (e *Output) StepTotals(add func(name string, in, out int64, busy time.Duration)) {
	for i := 1; i < len(e.summed); i++ {
		add(e.summed[i].Name, e.steps.passed[i].In, e.steps.passed[i].Out, e.steps.busy[i])
	}
}

// AddCommitTime adds the duration of an epoch commit to the busy time of the last plan step, which writes the results.
func (e *Output) AddCommitTime(d time.Duration) { e.steps.busy[len(e.steps.busy)-1] += d }

// ResetSteps clears this epoch's row counts and busy times of the plan steps.
func (e *Output) ResetSteps() { e.steps.reset() }

// RewindSteps prevents double counting when a job replays input to recover its state. The replay covers the epochs
// between the last save of the state and checkpoint c. Those epochs are already counted in c, so RewindSteps subtracts
// their rows from each plan step's counts.
func (e *Output) RewindSteps(steps []dataflow.Step, c *checkpoint.Checkpoint) {
	for i, step := range steps {
		e.steps.passed[i] = passedBetween(c.Steps[step.Name], c.Deferred.Steps[step.Name])
	}
}

// stepClock measures the time spent in each plan step while a graph runs.
type stepClock struct {
	clock bus.Clock
	busy  []time.Duration // the time spent in each plan step
	step  int             // the plan step being timed; 0 for none
	since time.Time
}

// enter starts to time a plan step, and returns the step that was previously being timed.
func (c *stepClock) enter(step int) (prevStep int) {
	now := c.clock.Now()
	if c.step != 0 {
		c.busy[c.step] += now.Sub(c.since)
	}
	prevStep, c.step, c.since = c.step, step, now
	return prevStep
}

// RecordSteps adds this epoch's row counts and busy times to c.Steps. The epoch had the given length and ended at
// endTime.
func (e *Output) RecordSteps(c *checkpoint.Checkpoint, steps []dataflow.Step, length time.Duration, endTime time.Time) {
	work, old := &e.steps, checkpoint.Fading(length)
	if c.Steps = maps.Clone(c.Steps); c.Steps == nil {
		c.Steps = map[string]checkpoint.StepProgress{}
	}
	for i, step := range steps[1:] {
		passed, p := work.passed[i+1], c.Steps[step.Name]
		p.RowsIn += passed.In
		p.RowsOut += passed.Out
		if step.CountedInputs > 0 {
			// Update a copy of p.Unmatched, because earlier checkpoints share that slice.
			unmatched := make([]int64, step.CountedInputs)
			copy(unmatched, p.Unmatched)
			for side := range unmatched {
				unmatched[side] += passed.unmatched[side]
			}
			p.Unmatched = unmatched
		}
		p.StateBytes = step.StateBytes
		if w := int64(step.Watermark); step.Watermark != dataflow.MinTime && (p.Watermark == nil || w > *p.Watermark) {
			p.Watermark = &w
		}
		if length > 0 {
			share := min(1, float64(work.busy[i+1])/float64(length))
			p.Busy = float32(float64(p.Busy)*old + share*(1-old))
		}
		c.Steps[step.Name] = p
	}
	c.MeasuredMs = endTime.UnixMilli()
}
