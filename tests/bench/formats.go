//go:build linux

package main

import (
	"fmt"
	"os/exec"
	"strings"
)

// formats measures the processor time of one query over the same events in each format, compared with hand-written
// loops and with loops that use decoding libraries. It runs BenchmarkFormats of package engine and of the codec
// packages.
func (e *engineBench) formats() error {
	var rounds []map[string]float64
	for range e.rounds {
		cmd := exec.CommandContext(e.ctx, "go", "test", "leat/queries/engine", "leat/codecs/avrocodec",
			"leat/codecs/protocodec",
			"-p", "1", "-run", "^$", "-bench", "^BenchmarkFormats$", "-cpu", "1", "-benchtime", "4x")
		text, err := cmd.CombinedOutput()
		if err != nil {
			return fmt.Errorf("run the benchmarks of the formats: %w: %s", err, clip(text))
		}
		rounds = append(rounds, formatRound(text))
	}
	rows, err := formatRows(rounds)
	e.report.add(rows...)
	return err
}

// formatRound parses the rates that the benchmarks have printed, by name.
func formatRound(text []byte) map[string]float64 {
	rates := map[string]float64{}
	for _, l := range jobLines(text, "BenchmarkFormats", "Mevents/core-s") {
		rates[strings.ReplaceAll(l.name, "_", " ")] = l.perSecond
	}
	return rates
}

// formatRows makes the rows of the report from the rates of each round.
func formatRows(rounds []map[string]float64) (rows []row, err error) {
	seriesOf := func(name string) (s series) {
		for _, round := range rounds {
			if round[name] == 0 {
				err = fmt.Errorf("the benchmarks of the formats printed no figure of %q", name)
			}
			s = append(s, outcome{perSecond: round[name]})
		}
		return s
	}
	for _, f := range []struct{ title, name, library, decoder string }{
		{"Avro", "avro", "avro by hamba", "hamba/avro"},
		{"Protobuf", "protobuf", "protobuf by dynamicpb", "dynamicpb"},
	} {
		engine, hand, library := seriesOf(f.name), seriesOf(f.name+" by hand"), seriesOf(f.library)
		rows = append(rows, row{
			what: "engine alone, the same query, " + f.title, rate: amount(engine.perSecond()) + " events/s per core",
			against: fmt.Sprintf("%.2f of a loop written by hand, %.1f of one around %s",
				engine.ratio(hand), engine.ratio(library), f.decoder),
		})
	}
	if err != nil {
		return nil, err
	}
	return rows, nil
}
