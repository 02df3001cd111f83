package main

import (
	"fmt"
	"io"
	"strings"
	"time"

	"leat/cmd/internal/output"
	"leat/internal/usertext"
)

// progress draws a progress bar on a terminal. A nil progress draws nothing.
type progress struct {
	w       io.Writer
	total   int64  // bytes, 0 = not known
	unit    string // unit of the count, such as "records"
	started time.Time
	drawn   time.Time
}

// newProgress returns a progress bar, nil if w is not a terminal.
func newProgress(w io.Writer, total int64, unit string) *progress {
	if !terminal(w) {
		return nil
	}
	if text, ok := w.(output.TextWriter); ok {
		w = text.W // the bar needs control characters, which the TextWriter would escape
	}
	return &progress{w: w, total: total, unit: unit, started: time.Now()}
}

// update redraws the bar, at most ten times a second.
func (p *progress) update(done, count int64) {
	if p == nil || time.Since(p.drawn) < 100*time.Millisecond {
		return
	}
	p.drawn = time.Now()
	rate := float64(count) / max(time.Since(p.started).Seconds(), 1e-3)
	fmt.Fprintf(p.w, "\r\x1b[K%s", progressLine(done, p.total, count, rate, p.unit))
}

// finish removes the bar.
func (p *progress) finish() {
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
