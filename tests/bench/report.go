//go:build linux

package main

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"
)

// row is one line of the table.
type row struct {
	what     string
	rate     string
	p50, p99 time.Duration // 0 = not measured
	against  string        // comparison with other rows
	detail   bool          // the document has it in its text, not in the table
}

func rowOf(what, unit string, perAnswer float64, s series, against string) row {
	return row{what: what, rate: amount(s.perSecond()*perAnswer) + " " + unit, p50: s.quantile(0.5),
		p99: s.quantile(0.99), against: against}
}

const tableHead = "| what | rate | P50 | P99 | compared, in the same run |\n|---|---|---|---|---|\n"

func (r row) String() string {
	return fmt.Sprintf("| %s | %s | %s | %s | %s |\n", r.what, r.rate, latency(r.p50), latency(r.p99), r.against)
}

// amount formats a number with three significant digits.
func amount(v float64) string {
	for _, unit := range []struct {
		size float64
		name string
	}{{1e6, " M"}, {1e3, " k"}} {
		if v >= unit.size {
			return three(v/unit.size) + unit.name
		}
	}
	return three(v)
}

func three(v float64) string {
	switch {
	case v >= 99.95:
		return fmt.Sprintf("%.0f", v)
	case v >= 9.995:
		return fmt.Sprintf("%.1f", v)
	default:
		return fmt.Sprintf("%.2f", v)
	}
}

func latency(d time.Duration) string {
	switch {
	case d == 0:
		return ""
	case d < time.Millisecond:
		return fmt.Sprintf("%d µs", d.Microseconds())
	case d >= time.Second:
		return three(d.Seconds()) + " s"
	default:
		return three(float64(d)/float64(time.Millisecond)) + " ms"
	}
}

// The generated part of the document is between these lines: a sentence on the machine and the run, then the table. The
// rest is written by hand.
const (
	tableBegin = "<!-- make bench -->\n"
	tableEnd   = "<!-- end -->\n"
)

// report prints rows, and collects those for the document.
type report struct {
	out   io.Writer
	table strings.Builder
}

func (p *report) add(rows ...row) {
	for _, r := range rows {
		fmt.Fprint(p.out, r)
		if !r.detail {
			p.table.WriteString(r.String())
		}
	}
}

// writeTable updates the table of a document. A row replaces the one with the same name, or is added at the end.
// measured, unless it is empty, replaces the sentence on the machine and the run.
func writeTable(path, measured, rows string) error {
	document, err := os.ReadFile(path)
	if err != nil {
		return fmt.Errorf("write the figures: %w", err)
	}
	changed, err := replaceTable(document, measured, rows)
	if err == nil {
		err = os.WriteFile(path, changed, 0o644)
	}
	if err != nil {
		return fmt.Errorf("write the figures to %s: %w", path, err)
	}
	return nil
}

func replaceTable(document []byte, measured, rows string) ([]byte, error) {
	before, rest, found := bytes.Cut(document, []byte(tableBegin))
	old, after, ended := bytes.Cut(rest, []byte(tableEnd))
	if !found || !ended {
		return nil, fmt.Errorf("there are no lines %q and %q", strings.TrimSpace(tableBegin),
			strings.TrimSpace(tableEnd))
	}
	where, oldRows, _ := strings.Cut(string(old), tableHead)
	if measured == "" {
		measured = where
	}
	rows = mergeRows(oldRows, rows)
	return slices.Concat(before, []byte(tableBegin+measured+tableHead+rows+tableEnd), after), nil
}

// mergeRows returns the old rows, with those replaced whose first cell is that of a fresh row, followed by the
// remaining fresh rows.
func mergeRows(old, fresh string) string {
	rows := make(map[string]string)
	for row := range strings.Lines(fresh) {
		rows[firstCell(row)] = row
	}
	var out strings.Builder
	for row := range strings.Lines(old) {
		name := firstCell(row)
		if again, ok := rows[name]; ok {
			row = again
			delete(rows, name)
		}
		out.WriteString(row)
	}
	for row := range strings.Lines(fresh) {
		if _, left := rows[firstCell(row)]; left {
			out.WriteString(row)
		}
	}
	return out.String()
}

func firstCell(row string) string {
	name, _, _ := strings.Cut(strings.TrimPrefix(row, "| "), " |")
	return name
}
