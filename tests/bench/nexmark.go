//go:build linux

package main

import (
	"errors"
	"fmt"
	"os/exec"
	"strconv"
)

// nexmark measures the queries of examples/nexmark, by processor time.
func (e *engineBench) nexmark() error {
	cmd := exec.CommandContext(e.ctx, "go", "test", "leat/examples/nexmark", "-run", "^$", "-bench",
		"^BenchmarkQueries$",
		"-cpu", "1", "-benchtime", "4x", "-count", strconv.Itoa(e.rounds))
	text, err := cmd.CombinedOutput()
	if err != nil {
		return fmt.Errorf("run the benchmark of examples/nexmark: %w: %s", err, clip(text))
	}
	rows := nexmarkRows(text)
	if len(rows) == 0 {
		return errors.New("the benchmark of examples/nexmark printed no figures")
	}
	e.report.add(rows...)
	return nil
}

// nexmarkRows returns the median rate of each query in the benchmark's output, in the order of the output.
func nexmarkRows(text []byte) (rows []row) {
	var names []string
	rounds := map[string][]float64{}
	for _, l := range jobLines(text, "BenchmarkQueries", "Mevents/core-s") {
		if rounds[l.name] == nil {
			names = append(names, l.name)
		}
		rounds[l.name] = append(rounds[l.name], l.perSecond)
	}
	for _, name := range names {
		rows = append(rows, row{what: "Nexmark " + name, rate: amount(median(rounds[name])) + " events/s per core",
			detail: true})
	}
	return rows
}
