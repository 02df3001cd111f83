//go:build linux

package main

import (
	"cmp"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
)

// The last release, as in docs/upgrading.md.
const (
	releaseName   = "release 0.8"
	releaseCommit = "249ae9d93"
)

// runIn runs a command in a directory, and returns its output.
func (s *settings) runIn(dir, program string, args ...string) ([]byte, error) {
	cmd := exec.CommandContext(s.ctx, program, args...)
	cmd.Dir = dir
	out, err := cmd.CombinedOutput()
	if err != nil {
		return nil, fmt.Errorf("run %s %s: %w: %s", filepath.Base(program), args[0], err, clip(out))
	}
	return out, nil
}

// releaseSource returns a directory with the source of the last release, from the history of the repository.
func (s *settings) releaseSource() (string, error) {
	dir, archive := filepath.Join(s.data, "release"), filepath.Join(s.data, "release.tar")
	if _, err := os.Stat(dir); err == nil {
		return dir, nil
	}
	root, err := s.source()
	if err != nil {
		return "", err
	}
	if _, err := s.runIn(root, "git", "archive", "--prefix=release/", "-o", archive, releaseCommit); err != nil {
		return "", fmt.Errorf("%w; a shallow clone needs git fetch --unshallow", err)
	}
	_, err = s.runIn(s.data, "tar", "-xf", archive)
	return dir, err
}

// releaseBinary returns the program of the last release.
func (s *settings) releaseBinary() (string, error) {
	if s.release != "" {
		return s.release, nil
	}
	dir, err := s.releaseSource()
	if err == nil {
		_, err = s.runIn(dir, "go", "build", "-o", "leat", "./cmd/leat")
	}
	return filepath.Join(dir, "leat"), err
}

// releaseBenchmarks compares the benchmarks of the engine alone with those in the source of the last release.
func (e *engineBench) releaseBenchmarks() error {
	formats, err := e.benchmarkBoth("queries/engine", "BenchmarkFormats", "^(avro|protobuf)$")
	if err != nil {
		return err
	}
	for _, b := range formats {
		e.report.add(releaseRow("engine alone, "+b.name, "events/s per core", b.sides[0], b.sides[1]))
	}
	nexmark, err := e.benchmarkBoth("examples/nexmark", "BenchmarkQueries", "")
	if err != nil {
		return err
	}
	var ratios []float64
	for _, b := range nexmark {
		r := releaseRow("Nexmark "+b.name, "events/s per core", b.sides[0], b.sides[1])
		r.detail, ratios = true, append(ratios, b.sides[0].ratio(b.sides[1]))
		e.report.add(r)
	}
	least := slices.Min(ratios)
	e.report.add(row{what: "beside " + releaseName + ": the Nexmark queries",
		against: fmt.Sprintf("%.2f of %s in the median of %d, at least %.2f (%s)", median(ratios), releaseName, len(ratios),
			least, nexmark[slices.Index(ratios, least)].name)})
	return nil
}

// pairedBenchmark has the rounds of a benchmark in this source and in that of the release.
type pairedBenchmark struct {
	name  string
	sides [2]series
}

// benchmarkBoth runs the parts of a benchmark that match a pattern in both sources, and returns those that both have.
func (e *engineBench) benchmarkBoth(pkg, benchmark, parts string) (all []pairedBenchmark, err error) {
	now, err1 := e.source()
	then, err2 := e.releaseSource()
	if err := cmp.Or(err1, err2); err != nil {
		return nil, err
	}
	for round := range e.rounds {
		for side, root := range []string{now, then} {
			dir, program := filepath.Join(root, pkg), filepath.Join(e.data, fmt.Sprint(benchmark, side))
			if round == 0 {
				if _, err := e.runIn(dir, "go", "test", "-c", "-vet=off", "-o", program); err != nil {
					return nil, err
				}
			}
			text, err := e.runIn(dir, program, "-test.run=^$", "-test.bench=^"+benchmark+"$/"+parts, "-test.cpu=1",
				fmt.Sprintf("-test.benchtime=%dx", e.scaled(4)))
			if err != nil {
				return nil, err
			}
			for _, l := range jobLines(text, benchmark, "Mevents/core-s") {
				at := slices.IndexFunc(all, func(b pairedBenchmark) bool { return b.name == l.name })
				if at < 0 {
					at, all = len(all), append(all, pairedBenchmark{name: l.name})
				}
				all[at].sides[side] = append(all[at].sides[side], outcome{perSecond: l.perSecond})
			}
		}
	}
	all = slices.DeleteFunc(all, func(b pairedBenchmark) bool { return len(b.sides[0]) != len(b.sides[1]) })
	if len(all) == 0 {
		return nil, fmt.Errorf("%s of %s printed no figures that both sources have", benchmark, pkg)
	}
	return all, nil
}
