package engine

import (
	"maps"
	"slices"
	"time"

	"leat/dataflow"
	"leat/queries/engine/checkpoint"
)

// stepWork has the rows and the time of the steps, by their number in the graph.
type stepWork struct {
	passed []passedRows
	busy   []time.Duration
}

type passedRows struct {
	In, Out   int64
	unmatched [2]int64 // by side of a join; may be negative
}

func (p *passedRows) add(other passedRows) {
	p.In += other.In
	p.Out += other.Out
	for side, rows := range other.unmatched {
		p.unmatched[side] += rows
	}
}

// passedBetween returns what has to be added to the counters in from to get those in to.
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

// take moves the work in o to w. atOnce is the number of sources that were processed at the same time; the time of o is
// divided by it.
func (w *stepWork) take(o *stepWork, atOnce int) {
	for i := range o.passed {
		w.passed[i].add(o.passed[i])
		w.busy[i] += o.busy[i] / time.Duration(atOnce)
	}
	o.reset()
}

// changesUnmatched reports whether the number of rows without a partner has changed in any join.
func (w *stepWork) changesUnmatched() bool {
	return slices.ContainsFunc(w.passed, func(p passedRows) bool { return p.unmatched != [2]int64{} })
}

// StepTotal is the work of a step in a whole run. Time in which several workers have run it counts once.
type StepTotal struct {
	In, Out int64
	Busy    time.Duration
}

// totals returns the work by the names of the steps.
func (w *stepWork) totals(steps []dataflow.Step) map[string]StepTotal {
	totals := map[string]StepTotal{}
	for i := 1; i < len(steps); i++ {
		totals[steps[i].Name] = StepTotal{w.passed[i].In, w.passed[i].Out, w.busy[i]}
	}
	return totals
}

// stepClock measures the time of each step while a graph runs.
type stepClock struct {
	clock Clock
	busy  []time.Duration // by step
	step  int             // current step, 0 for none
	since time.Time
}

// enter begins the work of a step, and returns the step that was worked on before.
func (c *stepClock) enter(step int) (before int) {
	now := c.clock.Now()
	if c.step != 0 {
		c.busy[c.step] += now.Sub(c.since)
	}
	before, c.step, c.since = c.step, step, now
	return before
}

// addSteps sets the progress of the steps, which have done some work in the span before now.
func addSteps(c *checkpoint.Checkpoint, steps []dataflow.Step, work *stepWork, span time.Duration, now time.Time) {
	old := checkpoint.Fading(span)
	if c.Steps = maps.Clone(c.Steps); c.Steps == nil {
		c.Steps = map[string]checkpoint.StepProgress{}
	}
	for i, step := range steps[1:] {
		passed, p := work.passed[i+1], c.Steps[step.Name]
		p.RowsIn += passed.In
		p.RowsOut += passed.Out
		if step.CountedInputs > 0 {
			unmatched := make([]int64, step.CountedInputs) // earlier checkpoints share p.Unmatched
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
		if span > 0 {
			share := min(1, float64(work.busy[i+1])/float64(span))
			p.Busy = float32(float64(p.Busy)*old + share*(1-old))
		}
		c.Steps[step.Name] = p
	}
	c.MeasuredMs = now.UnixMilli()
}
