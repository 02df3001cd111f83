package oracle

import (
	"cmp"
	"maps"
	"slices"
	"strings"
)

// first returns the first rows of each value of Per in order. Equal rows keep their order.
func (r *Ranking) first(all []flowRow) (rows []flowRow) {
	per := func(a, b flowRow) int {
		for _, name := range r.Per {
			if c := compare(a.record.named(name), b.record.named(name)); c != 0 {
				return c
			}
		}
		return 0
	}
	all = slices.Clone(all)
	slices.SortStableFunc(all, func(a, b flowRow) int {
		c := per(a, b)
		for i := 0; c == 0 && i < len(r.By); i++ {
			name, falling := strings.CutPrefix(r.By[i], "-")
			x, y := a.record.named(name), b.record.named(name)
			c = compare(x, y)
			if falling || x.none() || y.none() { // rows without a value come last
				c = -c
			}
		}
		return c
	})
	for i, row := range all {
		if i < r.N || per(row, all[i-r.N]) != 0 {
			rows = append(rows, row)
		}
	}
	return rows
}

// inOrderOfTies returns rows in the order in which equal ones are ranked: by group and then by start, or by event time.
// The generator makes sure that equal rows of tables have the same members.
func inOrderOfTies(rows []flowRow) []flowRow {
	return slices.SortedStableFunc(slices.Values(rows), func(a, b flowRow) int {
		if a.group == nil {
			return cmp.Compare(a.t, b.t)
		}
		return cmp.Or(slices.CompareFunc(a.group.keys, b.group.keys, compare), cmp.Compare(a.group.start, b.group.start))
	})
}

// firstOfWindows returns the first rows of each window of a stream without groups.
func (at steps) firstOfWindows(f flow) flow {
	windows := map[int64][]flowRow{}
	for _, r := range f.rows {
		_, _, ends, _ := at.s.windows(r.t, r.watermark, r.watermark != unmoved)
		if len(ends) == 0 {
			at.late(r)
		}
		for _, end := range ends {
			r.record = r.record.withMember("window_start", ofInt(end-at.s.Window)).withMember("window_end", ofInt(end))
			windows[end] = append(windows[end], r)
		}
	}
	first := flow{lanes: 1, watermark: f.watermark}
	for _, end := range slices.Sorted(maps.Keys(windows)) {
		if end > f.watermark {
			break
		}
		for _, r := range at.s.Ranking.first(at.output(inOrderOfTies(windows[end]))) {
			first.rows = append(first.rows, flowRow{record: r.record, t: end - 1, watermark: unmoved})
		}
	}
	return first
}

// named returns the field with a name that may have dots.
func (v value) named(name string) value {
	var path []Step
	for member := range strings.SplitSeq(name, ".") {
		path = append(path, Step{Member: member})
	}
	return v.at(path)
}
