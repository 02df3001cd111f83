//go:build linux

package main

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// The document shows the chart and the table of the queries between these lines. chartFile is relative to the document.
const (
	chartBegin = "<!-- chart -->\n"
	chartEnd   = "<!-- end of chart -->\n"
	chartFile  = "images/nexmark.svg"
)

// writeChart writes the chart of the Nexmark queries, and shows it in a document above a table of their costs.
func writeChart(path string, results []nexmarkResult) error {
	document, err := os.ReadFile(path)
	if err != nil {
		return fmt.Errorf("write the chart: %w", err)
	}
	before, rest, found := bytes.Cut(document, []byte(chartBegin))
	_, after, ended := bytes.Cut(rest, []byte(chartEnd))
	if !found || !ended {
		return fmt.Errorf("write the chart: %s has no lines %q and %q", path, chartBegin, chartEnd)
	}
	section := fmt.Sprintf("%s![Leat reaches %s](%s)\n\n%s%s", chartBegin, summary(results), chartFile,
		costTable(results), chartEnd)
	return errors.Join(os.WriteFile(filepath.Join(filepath.Dir(path), chartFile), chart(results), 0o644),
		os.WriteFile(path, slices.Concat(before, []byte(section), after), 0o644))
}

// costTable returns a Markdown table with a row for each query.
func costTable(results []nexmarkResult) string {
	var table strings.Builder
	table.WriteString("| query | times Flink | busy cores | written | for a byte of results | state written |\n" +
		"|---|---|---|---|---|---|\n")
	for _, r := range results {
		fmt.Fprintf(&table, "| %s | %.1f | %.2f | %s | %s | %s |\n", r.name, r.ratio(), r.cost.busyCores(),
			megabytes(r.cost.written), r.cost.perResultByte(), megabytes(r.cost.state))
	}
	return table.String()
}

// chart draws a bar for the ratio of each query, and a line where both engines are equal. It has a background of its
// own, so that it looks the same on light and dark pages.
func chart(results []nexmarkResult) []byte {
	const width, top, step, left, longest = 760, 84, 22, 56, 440.0
	bottom, most := top+step*len(results), 1.0
	for _, r := range results {
		most = max(most, r.ratio())
	}
	svg := fmt.Appendf(nil, `<svg xmlns="http://www.w3.org/2000/svg" width="%[1]d" height="%[2]d" `+
		`viewBox="0 0 %[1]d %[2]d" font-family="sans-serif" font-size="13" fill="#1f2328">
<rect width="100%%" height="100%%" rx="6" fill="#f6f8fa"/>
<text x="16" y="28" font-size="16" font-weight="bold">Nexmark: how many times as fast as Flink SQL</text>
<text x="16" y="48">%[3]s</text>
`, width, bottom+30, summary(results))
	text := func(x float64, y int, anchor, content string) {
		svg = fmt.Appendf(svg, `<text x="%.0f" y="%d" text-anchor="%s">%s</text>`+"\n", x, y, anchor, content)
	}
	text(width-116, top-8, "end", "Leat, events/s")
	text(width-16, top-8, "end", "Flink, events/s")
	equal := left + longest/most
	for i, r := range results {
		y, length := top+step*i, longest*r.ratio()/most
		svg = fmt.Appendf(svg, `<rect x="%d" y="%d" width="%.1f" height="16" fill="#0969da"/>`+"\n", left, y+3, length)
		text(left-8, y+16, "end", r.name)
		text(max(left+length, equal)+6, y+16, "start", fmt.Sprintf("%.1f", r.ratio()))
		text(width-116, y+16, "end", amount(r.leat))
		text(width-16, y+16, "end", amount(r.flink))
	}
	svg = fmt.Appendf(svg, `<path d="M%.1f %dV%d" stroke="#1f2328"/>`+"\n", equal, top, bottom+4)
	text(equal, bottom+18, "middle", "Flink = 1")
	return append(svg, "</svg>\n"...)
}
