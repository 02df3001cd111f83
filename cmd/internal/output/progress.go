package output

import (
	"fmt"
	"io"
	"strings"
	"time"

	"leat/internal/usertext"
)

// Progress draws a progress bar on a terminal. A nil progress draws nothing.
type Progress struct {
	w       io.Writer
	total   int64  // bytes, 0 = not known
	unit    string // unit of the count, such as "records"
	started time.Time
	drawn   time.Time
}

// NewProgress returns a progress bar, nil if w is not a terminal.
func NewProgress(w io.Writer, total int64, unit string) *Progress {
	if !IsTerminal(w) {
		return nil
	}
	if text, ok := w.(TextWriter); ok {
		w = text.W // the bar needs control characters, which the TextWriter would escape
	}
	return &Progress{w: w, total: total, unit: unit, started: time.Now()}
}

// Update redraws the bar, at most ten times a second. done is in bytes, and count in the bar's unit.
func (p *Progress) Update(done, count int64) {
	if p == nil || time.Since(p.drawn) < 100*time.Millisecond {
		return
	}
	p.drawn = time.Now()
	rate := float64(count) / max(time.Since(p.started).Seconds(), 1e-3)
	fmt.Fprintf(p.w, "\r\x1b[K%s", progressLine(done, p.total, count, rate, p.unit))
}

// Finish removes the bar.
func (p *Progress) Finish() {
	if p != nil {
		fmt.Fprint(p.w, "\r\x1b[K")
	}
}

func progressLine(done, total, count int64, rate float64, unit string) string {
	tail := fmt.Sprintf("%s %s, %s/s", usertext.Thousands(count), unit, usertext.Thousands(int64(rate)))
	if total <= 0 {
		return tail
	}
	const width = 30
	filled := int(min(max(done*width/total, 0), width))
	return fmt.Sprintf("[%s%s] %3d%%  %s", strings.Repeat("=", filled), strings.Repeat(" ", width-filled),
		min(done*100/total, 100), tail)
}
