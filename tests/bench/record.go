//go:build linux

package main

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"os"
	"regexp"
	"runtime"
	"slices"
)

// measurement is the latest result of a row, as it was printed, with the machine that it was measured on.
type measurement struct {
	What     string `json:"what"`
	Rate     string `json:"rate,omitempty"`
	P50      string `json:"p50,omitempty"`
	P99      string `json:"p99,omitempty"`
	Compared string `json:"compared,omitempty"`
	machine
}

type machine struct {
	Processors int    `json:"processors"`
	Model      string `json:"model,omitempty"` // "" if it is not known
	Go         string `json:"go"`
}

var modelName = regexp.MustCompile(`(?m)^model name\s*: (.+)$`)

func thisMachine() machine {
	m := machine{Processors: runtime.NumCPU(), Go: runtime.Version()}
	info, _ := os.ReadFile("/proc/cpuinfo") // without it the model is unknown, as it is on most ARM machines
	if found := modelName.FindSubmatch(info); found != nil {
		m.Model = string(found[1])
	}
	return m
}

func (m machine) String() string {
	return fmt.Sprintf("%s (%s) with %s", plural(m.Processors, "processor"), cmp.Or(m.Model, "model not recorded"), m.Go)
}

// readMeasurements reads a file with one measurement on each line.
func readMeasurements(path string) (all []measurement, err error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	for line := range bytes.Lines(text) {
		var m measurement
		if err := json.Unmarshal(line, &m); err != nil {
			return nil, fmt.Errorf("%s, line %d: %w", path, len(all)+1, err)
		}
		all = append(all, m)
	}
	return all, nil
}

// recordRows adds rows to a file of measurements. Each replaces the measurement with its name, and the others stay.
func recordRows(path string, rows []row, on machine) error {
	all, err := readMeasurements(path)
	if err != nil {
		return err
	}
	for _, r := range rows {
		fresh := measurement{r.what, r.rate, latency(r.p50), latency(r.p99), r.against, on}
		if at := slices.IndexFunc(all, func(m measurement) bool { return m.What == r.what }); at >= 0 {
			all[at] = fresh
		} else {
			all = append(all, fresh)
		}
	}
	var text bytes.Buffer
	for _, m := range all {
		if err := json.NewEncoder(&text).Encode(m); err != nil {
			return err
		}
	}
	return os.WriteFile(path, text.Bytes(), 0o644)
}
