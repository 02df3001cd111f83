package promtext

import (
	"bytes"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// Family collects the samples of a gauge or a counter.
type Family struct {
	name, kind, help string
	labels           []string
	order            []int // the indexes of labels, sorted by name

	text []byte // a line for each sample
	ends []int  // of these lines
}

// NewFamily returns a family without samples. kind is "gauge" or "counter". help must not have a backslash or a line
// break.
func NewFamily(name, kind, help string, labels ...string) *Family {
	f := &Family{name: name, kind: kind, help: help, labels: labels}
	for i := range labels {
		f.order = append(f.order, i)
	}
	slices.SortFunc(f.order, func(a, b int) int { return strings.Compare(labels[a], labels[b]) })
	return f
}

// Add adds a sample. It needs a value for each label, in the order that NewFamily was given. No two samples may have
// the same values.
func (f *Family) Add(sample float64, values ...string) {
	f.text = append(f.text, f.name...)
	separator := byte('{')
	for _, i := range f.order {
		f.text = AppendLabel(append(f.text, separator), f.labels[i], values[i])
		separator = ','
	}
	if len(f.order) > 0 {
		f.text = append(f.text, '}')
	}
	f.text = append(strconv.AppendFloat(append(f.text, ' '), sample, 'g', -1, 64), '\n')
	f.ends = append(f.ends, len(f.text))
}

// Append appends the family, unless it has no samples. The labels of a sample are sorted by their names, as in
// Prometheus's library. The lines are sorted too, so that their order does not depend on that of the calls of Add.
func (f *Family) Append(dst []byte) []byte {
	if len(f.ends) == 0 {
		return dst
	}
	lines, start := make([][]byte, len(f.ends)), 0
	for i, end := range f.ends {
		lines[i], start = f.text[start:end], end
	}
	slices.SortFunc(lines, bytes.Compare)
	dst = fmt.Appendf(dst, "# HELP %s %s\n# TYPE %[1]s %[3]s\n", f.name, f.help, f.kind)
	dst = slices.Grow(dst, len(f.text))
	for _, line := range lines {
		dst = append(dst, line...)
	}
	return dst
}
