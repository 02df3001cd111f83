//go:build linux

package main

import (
	"regexp"
	"strconv"
	"time"
)

type jobLine struct {
	name      string
	perSecond float64
}

// jobLines parses the output of a benchmark whose unit counts millions of events.
func jobLines(text []byte, benchmark, unit string) []jobLine {
	var lines []jobLine
	pattern := regexp.MustCompile(`(?m)^` + benchmark + `/(\S+).*\s([0-9.]+) ` + unit + `\b`)
	for _, m := range pattern.FindAllSubmatch(text, -1) {
		rate, err := strconv.ParseFloat(string(m[2]), 64)
		if err == nil {
			lines = append(lines, jobLine{string(m[1]), rate * 1e6})
		}
	}
	return lines
}

// restart fills a node, kills it, and measures the time until it is ready again.
func (b *bench) restart() error {
	b.leat.kill()
	dir := b.data + "/filled"
	node, err := startLeat(b.ctx, b.binary, dir)
	if err != nil {
		return err
	}
	b.leat = node
	if _, err := b.fill(b.records); err != nil {
		return err
	}
	node.kill()
	began := time.Now()
	if b.leat, err = startLeat(b.ctx, b.binary, dir); err != nil {
		return err
	}
	b.report.add(row{what: "restart after SIGKILL with " + amount(float64(b.records)) + " records",
		rate: latency(time.Since(began))})
	return nil
}
