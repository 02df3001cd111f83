//go:build linux

package main

import (
	"fmt"
	"io"
	"strings"
	"time"
)

// row is one line of the printed table. The page finds its figures by its name and by the words of its comparison.
type row struct {
	what     string
	rate     string
	p50, p99 time.Duration // 0 = not measured
	against  string        // comparison with other rows
	detail   bool          // it is printed, but not recorded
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

// report prints rows, and collects those that may be recorded.
type report struct {
	out   io.Writer
	only  string // a row is collected only if its name contains this
	rows  []row
	chart []byte // of Nexmark; nil unless rows has its summary
}

func (p *report) add(rows ...row) {
	for _, r := range rows {
		fmt.Fprint(p.out, r)
		if p.collects(r) {
			p.rows = append(p.rows, r)
		}
	}
}

func (p *report) collects(r row) bool { return !r.detail && strings.Contains(r.what, p.only) }
