package windows

import (
	"cmp"
	"fmt"
	"slices"
)

func tumblingRows(events []event) []string {
	return groupRows(events, func(at int64) (start, end int64) { return at - at%windowMs, at - at%windowMs + windowMs })
}

func sessionRows(events []event) []string {
	return groupRows(events, func(at int64) (start, end int64) { return at, at + gapMs })
}

// groupRows aggregates the events of each user whose windows overlap. The rows are sorted by end, and then by user.
func groupRows(events []event, windowOf func(at int64) (start, end int64)) (rows []string) {
	type group struct {
		user, n, total, last int
		start, end           int64
	}
	var groups []*group
	var open [users]*group
	for _, e := range events {
		start, end := windowOf(e.at)
		g := open[e.user]
		if g == nil || g.end <= start {
			g = &group{user: e.user, start: start}
			groups, open[e.user] = append(groups, g), g
		}
		g.n, g.total, g.last, g.end = g.n+1, g.total+e.id, e.id, end
	}
	slices.SortFunc(groups, func(a, b *group) int { return cmp.Or(cmp.Compare(a.end, b.end), a.user-b.user) })
	for _, g := range groups {
		rows = append(rows, fmt.Sprintf(`{"user":%d,"n":%d,"total":%d,"last":%d,"window_start":%d,"window_end":%d}`,
			g.user, g.n, g.total, g.last, g.start, g.end))
	}
	return rows
}

func pairRows(clicks, visits []event) (rows []string) {
	for _, c := range clicks {
		for _, v := range visits {
			if c.user == v.user && max(c.at-v.at, v.at-c.at) <= intervalMs {
				rows = append(rows, fmt.Sprintf(`{"click":%d,"visit":%d}`, c.id, v.id))
			}
		}
	}
	return rows
}
