//go:build linux

package main

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"text/template"
)

// The page of benchmarks and the headline figures of the README are made from a template and the recorded measurements.
// Sentences and tables take their figures from the same measurements, so they cannot disagree. The paths are relative
// to the root of the repository.
const (
	measurementsFile = "tests/bench/page/measurements.ndjson"
	templateFile     = "tests/bench/page/benchmarks.tmpl"
	pageFile         = "docs/benchmarks.md"
	chartFile        = "docs/images/nexmark.svg"
	readmeFile       = "README.md"

	headlinesBegin = "<!-- make bench -->\n"
	headlinesEnd   = "<!-- end -->\n"
)

// publish records the rows of a run, and writes the documents of the repository in the working directory.
func publish(run *report) error {
	if len(run.rows) == 0 {
		return errors.New("there is no row to record: check -rows and -only")
	}
	if err := recordRows(measurementsFile, run.rows, thisMachine()); err != nil {
		return fmt.Errorf("record the rows: %w", err)
	}
	if run.chart != nil {
		if err := os.WriteFile(chartFile, run.chart, 0o644); err != nil {
			return err
		}
	}
	page, readme, err := renderDocuments(".")
	if err != nil {
		return fmt.Errorf("the rows are in %s, but the page cannot be written: %w", measurementsFile, err)
	}
	return errors.Join(os.WriteFile(pageFile, []byte(page), 0o644), os.WriteFile(readmeFile, []byte(readme), 0o644))
}

// renderDocuments returns the texts of the page and of the README.
func renderDocuments(root string) (page, readme string, err error) {
	all, err1 := readMeasurements(filepath.Join(root, measurementsFile))
	layout, err2 := template.ParseFiles(filepath.Join(root, templateFile))
	old, err3 := os.ReadFile(filepath.Join(root, readmeFile))
	if err := errors.Join(err1, err2, err3); err != nil {
		return "", "", err
	}
	before, rest, _ := strings.Cut(string(old), headlinesBegin)
	_, after, found := strings.Cut(rest, headlinesEnd)
	if !found {
		return "", "", fmt.Errorf("%s has no lines %q and %q", readmeFile, headlinesBegin, headlinesEnd)
	}
	var text, headlines strings.Builder
	f := &pageFigures{all: all}
	err = errors.Join(layout.Execute(&text, f), layout.ExecuteTemplate(&headlines, "headlines", f))
	return text.String(), before + headlinesBegin + headlines.String() + headlinesEnd + after, err
}

// pageFigures gives the template its figures.
type pageFigures struct {
	all      []measurement
	machines []string // of the measurements that have been used since the last call of Machines
}

var placeholder = regexp.MustCompile(`\{[^{}]+\}`)

// From replaces the placeholders in a text with the figures of the row with a name. They are {rate}, {p50}, {p99}, and
// quotations from the row's comparison in which # stands for the wanted figure: {# of Redis} becomes "0.73".
//
// A name that ends with * selects all rows that begin with it. A placeholder then becomes a range like "0.73 to 1.14".
func (f *pageFigures) From(name, text string) (filled string, err error) {
	rows := f.named(name)
	if len(rows) == 0 {
		return "", fmt.Errorf("the row %q has not been measured", name)
	}
	for _, m := range rows {
		if on := m.machine.String(); !slices.Contains(f.machines, on) {
			f.machines = append(f.machines, on)
		}
	}
	filled = placeholder.ReplaceAllStringFunc(text, func(wanted string) string {
		figure, bad := rangeOfFigures(rows, strings.Trim(wanted, "{}"))
		err = cmp.Or(err, bad)
		return figure
	})
	return filled, err
}

// Has reports whether a row has been measured. The name is as in From.
func (f *pageFigures) Has(name string) bool { return len(f.named(name)) > 0 }

// Machines returns a sentence that says where the figures since its last call were measured.
func (f *pageFigures) Machines() string {
	used := f.machines
	f.machines = nil
	if len(used) == 1 {
		return "Measured on " + used[0] + "."
	}
	return "Measured partly on " + strings.Join(used, ", and partly on ") + "."
}

func (f *pageFigures) named(name string) (rows []measurement) {
	prefix, isPrefix := strings.CutSuffix(name, "*")
	for _, m := range f.all {
		if m.What == name || isPrefix && strings.HasPrefix(m.What, prefix) {
			rows = append(rows, m)
		}
	}
	return rows
}

// rangeOfFigures returns the figure of one row, or the lowest and the highest one of several.
func rangeOfFigures(rows []measurement, wanted string) (string, error) {
	var ratios []float64
	for _, m := range rows {
		figure := m.figure(wanted)
		if figure == "" {
			return "", fmt.Errorf("the row %q has no {%s}; is the other system installed?", m.What, wanted)
		}
		if len(rows) == 1 {
			return figure, nil
		}
		ratio, err := strconv.ParseFloat(figure, 64)
		if err != nil {
			return "", fmt.Errorf("a range needs figures without units: %w", err)
		}
		ratios = append(ratios, ratio)
	}
	return fmt.Sprintf("%.2f to %.2f", slices.Min(ratios), slices.Max(ratios)), nil
}

// figure returns the text for a placeholder, or "" if the measurement does not have it.
func (m measurement) figure(wanted string) string {
	before, after, isQuotation := strings.Cut(wanted, "#")
	if !isQuotation {
		return map[string]string{"rate": m.Rate, "p50": m.P50, "p99": m.P99}[wanted]
	}
	const number = `((?:more than )?\d+(?:\.\d+)?(?: (?:µs|ms|s|MiB/s|MiB|MB|M|k)\b)?)`
	found := regexp.MustCompile(regexp.QuoteMeta(before) + number + regexp.QuoteMeta(after)).FindStringSubmatch(m.Compared)
	if found == nil {
		return ""
	}
	return found[1]
}
