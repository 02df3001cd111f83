package plan

import (
	"fmt"
	"slices"

	"leat/internal/usertext"
	"leat/queries/spec"
)

// Figures are the counters of a step since the query was created, and its current status.
type Figures struct {
	RowsIn     int64    `json:"rows_in"`
	RowsOut    int64    `json:"rows_out"`
	Busy       *float64 `json:"busy"` // share of time, from 0 to 1; null for sinks
	StateBytes int64    `json:"state_bytes"`
	Watermark  *int64   `json:"watermark"` // of its output; null before the first event time
}

// Live returns the plan with the figures of its nodes, by their IDs. All output forms of the plan include them.
func (p *Plan) Live(figures map[string]Figures) *Plan {
	live := *p
	live.figures = figures
	return &live
}

// figuresOf returns the figures of a node, nil for a plan without any.
func (p *Plan) figuresOf(id string) *Figures {
	if p.figures == nil {
		return nil
	}
	f, known := p.figures[id]
	if !known { // the step has not processed anything yet
		f.Busy = new(float64)
	}
	return &f
}

func (f *Figures) text() string {
	text := fmt.Sprintf("%s rows in, %s out", usertext.Thousands(f.RowsIn), usertext.Thousands(f.RowsOut))
	if f.Busy != nil {
		text += fmt.Sprintf(", busy %.1f%%", 100**f.Busy)
	}
	if f.StateBytes > 0 {
		text += fmt.Sprintf(", %s bytes of state", usertext.Thousands(f.StateBytes))
	}
	if f.Watermark != nil {
		text += ", watermark " + spec.InstantText(*f.Watermark)
	}
	return text
}

// figureLines returns the figures of the given nodes, one line for each that the plan has.
func (p *Plan) figureLines(ids ...string) (lines []string) {
	if p.figures == nil {
		return nil
	}
	for _, n := range p.nodes() {
		if slices.Contains(ids, n.ID) {
			lines = append(lines, n.ID+": "+n.Figures.text())
		}
	}
	return lines
}
