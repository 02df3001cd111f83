package explain

import (
	"fmt"

	"leat/internal/usertext"
	"leat/queries/spec"
)

// Figures are the runtime statistics of a plan step: its counters since the query was created, and its current status.
type Figures struct {
	RowsIn     int64    `json:"rows_in"`
	RowsOut    int64    `json:"rows_out"`
	Busy       *float64 `json:"busy"` // fraction of time spent working, from 0 to 1; null for sinks
	StateBytes int64    `json:"state_bytes"`
	Watermark  *int64   `json:"watermark"` // the output watermark; null before the first event time
}

// Summary returns the figures as one line of text.
func (f *Figures) Summary() string {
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
