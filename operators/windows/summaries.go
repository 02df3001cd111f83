package windows

import (
	"slices"
	"sort"

	"leat/dataflow"
	"leat/operators/aggregates"
)

// A hopping window may consist of thousands of panes, nearly all of which are also in the next window. So neighbouring
// panes are joined into summaries, which form a tree. The hop of a pane is the start of its last window, divided by the
// distance of the windows. A block of level n has the panes of 4^n consecutive hops, beginning at a multiple of 4^n. A
// window is covered by the largest blocks that lie within it, at most six of each level:
//
//	hops     3   4 5 6 7   8 ... 11   12 ... 15   16 ... 31   32 ... 35   36   37
//	level    0   1         1          1           2           1           0    0
//
// A block is joined once, when a window first needs it, and again only if a pane of late rows is added to it. Partials
// are joined in the order in which they would be merged, and nothing is subtracted, so no result changes. Moments of
// floats would be rounded differently, so blocks that have any get no summary.
//
// Summaries are not state: they are not stored, and are not counted in StateBytes. One is kept only if it takes at most
// half the memory of what it replaces. So all of them together take no more than the panes do.

// levelBits is the binary logarithm of the number of blocks that form a block of the next level.
const levelBits = 2

// levelsOf returns the highest level that is worth a summary: its blocks are at most half as long as a window.
func levelsOf(size, every int64) (levels int) {
	for hops := size / every; hops >= 2<<levelBits; hops >>= levelBits {
		levels++
	}
	return levels
}

// span describes a window in hops.
type span struct {
	size, every int64
	from, to    int64 // the hops of its panes; to is the first after them
	levels      int   // see levelsOf
}

// spanOf returns the span of the window with the given end.
func (a *Aggregate) spanOf(end dataflow.Time) span {
	s := span{size: a.size, every: a.every, levels: a.levels}
	s.from = s.hopOf(end)
	s.to = s.from + (a.size+a.every-1)/a.every
	return s
}

// hopOf returns the hop of a pane from the end of its last window.
func (s *span) hopOf(last dataflow.Time) int64 { return int64(last.Minus(s.size)) / s.every }

// window has the parts of an owner that belong to a window, and is moved from one window to the next.
type window struct {
	lanes []lane // by source
	// only limits the summaries to some keys, and they are then kept whatever their size. nil = all keys.
	only *aggregates.Groups
	listing
}

// lane has the parts of one source.
type lane struct {
	parts     []*part // in the order of panes
	summaries map[block]summary
	from      int64 // no summary begins before this hop
}

// block is identified by its level and its first hop.
type block struct {
	level int
	hop   int64
}

// summary has the joined parts of a block.
type summary struct {
	groups *aggregates.Groups // nil if joining does not pay, or would change results
	parts  int                // how many the block had; parts are only added to it, so this shows whether it has changed
}

// enter adds a part.
func (w *window) enter(p *part) {
	for len(w.lanes) <= p.source {
		w.lanes = append(w.lanes, lane{})
	}
	l := &w.lanes[p.source]
	at := len(l.parts)
	for at > 0 && l.parts[at-1].compare(p.pane) > 0 {
		at--
	}
	l.parts = slices.Insert(l.parts, at, p)
}

// expire removes the parts of a source whose last window ends at or before the given time.
func (w *window) expire(source int, end dataflow.Time) {
	l := &w.lanes[source]
	for len(l.parts) > 0 && l.parts[0].last <= end {
		l.parts[0], l.parts = nil, l.parts[1:]
	}
	if len(l.parts) == 0 {
		l.summaries = nil
	}
}

func (w *window) forgetSummaries() {
	for source := range w.lanes {
		w.lanes[source].summaries = nil
	}
}

// empty removes all parts.
func (w *window) empty() {
	clear(w.lanes)
	w.only = nil
}

// cover returns an empty listing whose parts have the partials of the window, in the order in which they are merged.
func (w *window) cover(s span, list *aggregates.List) *listing {
	w.reset()
	for source := range w.lanes {
		c := covering{span: s, lane: &w.lanes[source], list: list, only: w.only}
		c.forgetExpired()
		w.parts = c.appendCover(w.parts, c.parts, s.levels)
	}
	return &w.listing
}

// covering finds the blocks of a window in one lane.
type covering struct {
	span
	*lane
	list *aggregates.List
	only *aggregates.Groups
}

// forgetExpired removes the summaries that begin before the window.
func (c *covering) forgetExpired() {
	for hop := c.lane.from; hop < c.span.from && len(c.summaries) > 0; hop++ {
		for level := 1; level <= c.levels && hop&(1<<(level*levelBits)-1) == 0; level++ {
			delete(c.summaries, block{level, hop})
		}
	}
	c.lane.from = c.span.from
}

// appendCover appends what stands for some consecutive parts, using blocks up to a level.
func (c *covering) appendCover(cover []*aggregates.Groups, parts []*part, level int) []*aggregates.Groups {
	if level == 0 || len(parts) == 1 {
		for _, p := range parts {
			cover = append(cover, p.Groups)
		}
		return cover
	}
	for hops := int64(1) << (level * levelBits); len(parts) > 0; {
		b := block{level, c.hopOf(parts[0].last) &^ (hops - 1)}
		after := dataflow.Time((b.hop + hops) * c.every).Plus(c.size)
		n := max(1, sort.Search(len(parts), func(i int) bool { return parts[i].last >= after }))
		if n > 1 && b.hop >= c.span.from && b.hop+hops <= c.to && c.summaryOf(b, parts[:n]) != nil {
			cover = append(cover, c.summaries[b].groups)
		} else {
			cover = c.appendCover(cover, parts[:n], level-1)
		}
		parts = parts[n:]
	}
	return cover
}

// summaryOf returns the summary of a block with the given parts, or nil if it has none.
func (c *covering) summaryOf(b block, parts []*part) *aggregates.Groups {
	s := c.summaries[b]
	if s.parts != len(parts) {
		s = summary{c.join(c.appendCover(nil, parts, b.level-1)), len(parts)}
		if c.summaries == nil {
			c.summaries = map[block]summary{}
		}
		c.summaries[b] = s
	}
	return s.groups
}

// join returns the summary of some Groups, or nil.
func (c *covering) join(all []*aggregates.Groups) *aggregates.Groups {
	var replaced int64
	for _, from := range all {
		replaced += from.Bytes()
	}
	joined := c.list.NewGroups()
	for _, from := range all {
		if !c.joinGroups(joined, from) {
			return nil
		}
		c.list.Compact(joined)
		if c.only == nil && 2*joined.Bytes() > replaced {
			return nil
		}
	}
	return joined
}

// joinGroups adds the groups of from to a summary. It returns false if that would change a result.
func (c *covering) joinGroups(to, from *aggregates.Groups) (exact bool) {
	fewer, other := from, c.only
	if other != nil && other.Len() < from.Len() {
		fewer, other = other, fewer
	}
	for i := range uint32(fewer.Len()) {
		hash, key, slot := fewer.Hash(i), fewer.Key(i), i
		if other != nil {
			at, found := other.Lookup(hash, key)
			if !found {
				continue
			}
			if other == from {
				slot = at
			}
		}
		if !c.list.JoinsExactlyFrom(from.Partial(slot, 0)) {
			return false
		}
		into := to.Find(hash, key)
		c.list.Join(to, into, from.Partial(slot, 0))
		if c.only != nil && from.Dirty.Has(slot) {
			to.Dirty.Add(into)
		}
	}
	return true
}
