package oracle

import (
	"cmp"
	"maps"
	"math"
	"slices"
)

// A session of a key is a run of rows from all partitions, in order of event time, with less than the gap between two
// neighbours. It begins at its first event time and ends one gap after its last.
//
// In each partition, rows are folded into partial sessions in the order of the log. A row merges the partial sessions
// of its partition that are less than the gap away from it, in order of time, and is then added to the result. A row
// without such sessions begins a new one. In the end, the remaining partial sessions are merged in order of partition
// and time.

// sessionWindows groups all used rows into sessions, and makes a window of each.
func (e *evaluation) sessionWindows() {
	for key, rows := range e.sessions {
		type place struct {
			t            int64
			partition, i int
		}
		var all []place
		for p, list := range rows.rows {
			for i, entry := range list {
				all = append(all, place{entry.t, p, i})
			}
		}
		slices.SortFunc(all, func(a, b place) int { return cmp.Compare(a.t, b.t) })
		for from := 0; from < len(all); {
			to := from + 1
			for to < len(all) && all[to].t-all[to-1].t < e.q.Window {
				to++
			}
			g := &group{keys: rows.keys, rows: make([][]entry, len(rows.rows)), start: all[from].t}
			end := all[to-1].t + e.q.Window
			if e.q.Window == endless {
				end = math.MaxInt64
			}
			run := all[from:to]
			slices.SortFunc(run, func(a, b place) int {
				return cmp.Or(cmp.Compare(a.partition, b.partition), cmp.Compare(a.i, b.i))
			})
			for _, at := range run {
				g.rows[at.partition] = append(g.rows[at.partition], rows.rows[at.partition][at.i])
			}
			if e.windows[end] == nil {
				e.windows[end] = map[string]*group{}
			}
			e.windows[end][key] = g
			g.replaced = e.q.Running && to < len(all)
			from = to
		}
	}
}

// isWithinSession reports whether a row below the watermark w of its partition p lies between the first and the last
// row of a session of this partition that ends after w. Such a row is not late: it does not change where sessions begin
// and end.
func (e *evaluation) isWithinSession(p int, record value, t, w int64) bool {
	if !e.q.Session {
		return false
	}
	_, key, ok := keysOf(e.q.GroupBy, record)
	if !ok || e.sessions[key] == nil {
		return false
	}
	var times []int64
	for _, row := range e.sessions[key].rows[p] {
		times = append(times, row.t)
	}
	slices.Sort(times)
	for from := 0; from < len(times); {
		to := from
		for to+1 < len(times) && times[to+1]-times[to] < e.q.Window {
			to++
		}
		if times[from] <= t && t <= times[to] {
			return times[to]+e.q.Window > w
		}
		from = to + 1
	}
	return false
}

// part is a set of rows that are folded on their own: first the parts that were merged into it, then its cells in the
// order of the log.
type part struct {
	joined []part
	cells  []cell
}

// all returns the cells of a part in the order in which they are folded.
func (p part) all() (list []cell) {
	for _, j := range p.joined {
		list = append(list, j.all()...)
	}
	return append(list, p.cells...)
}

// panes divides the rows of one partition into groups that belong to the same windows, or into partial sessions, in
// order of time. add adds a row to a part.
func panes(rows []entry, add func(*part, entry)) (list []part) {
	if len(rows) > 0 && rows[0].gap > 0 {
		return partialSessions(rows, add)
	}
	byPane := map[[2]int64]*part{}
	for _, e := range rows {
		if byPane[e.pane] == nil {
			byPane[e.pane] = &part{}
		}
		add(byPane[e.pane], e)
	}
	for _, pane := range slices.SortedFunc(maps.Keys(byPane),
		func(a, b [2]int64) int { return slices.Compare(a[:], b[:]) }) {
		list = append(list, *byPane[pane])
	}
	return list
}

func partialSessions(rows []entry, add func(*part, entry)) (list []part) {
	type session struct {
		part
		first, last int64
	}
	var open []session // in order of time
	for _, e := range rows {
		joined := session{first: e.t, last: e.t}
		var near, others []session
		for _, s := range open {
			if e.t < s.last+e.gap && s.first < e.t+e.gap {
				near = append(near, s)
				joined.first, joined.last = min(joined.first, s.first), max(joined.last, s.last)
			} else {
				others = append(others, s)
			}
		}
		if len(near) == 1 {
			joined.part = near[0].part
		} else {
			for _, s := range near {
				joined.joined = append(joined.joined, s.part)
			}
		}
		add(&joined.part, e)
		open = append(others, joined)
		slices.SortFunc(open, func(a, b session) int { return cmp.Compare(a.first, b.first) })
	}
	for _, s := range open {
		list = append(list, s.part)
	}
	return list
}
