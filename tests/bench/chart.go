//go:build linux

package main

import "fmt"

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
