package joins

import (
	"slices"

	"leat/dataflow"
	"leat/operators/internal/entry"
)

// hotInterval implements hotRows for a key of a spilledInterval. The rows that the matcher has taken are due.
type hotInterval struct {
	index *rowIndex
	taken []rowView // of the key, sorted by rank; not empty
}

func (h hotInterval) isDue(r rowView) bool {
	return compareRows(h.taken[0], r) <= 0 && compareRows(r, h.taken[len(h.taken)-1]) <= 0
}

func (h hotInterval) dueRows(side int) rowReader { return sliceReader(h.taken, side) }

func (h hotInterval) contenders() rowReader {
	if !slices.ContainsFunc(h.taken, func(r rowView) bool { return r.lane.side == Right }) {
		return h.dueRows(Left)
	}
	from, _ := h.index.reach.span(Right, h.taken[0].t)
	to := h.taken[len(h.taken)-1].t
	if h.index.outer[Right] { // later left rows decide whether a right row is unmatched
		_, to = h.index.reach.span(Right, to)
	}
	return h.partners(Left, from, to)
}

func (h hotInterval) partners(side int, from, to dataflow.Time) rowReader {
	next := entry.AppendTime(nil, min(from, h.taken[0].t))
	return func(take func(rowView) bool) (more bool) {
		h.index.scan(side, h.taken[0].key, next, to, func(r rowView) bool {
			if !take(r) {
				next, more = r.appendRank(nil), true
			}
			return !more
		})
		return more
	}
}
