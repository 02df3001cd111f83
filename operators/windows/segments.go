package windows

import (
	"cmp"
	"container/heap"
	"slices"

	"leat/dataflow"
	"leat/operators/aggregates"
	"leat/operators/internal/journal"
)

// pane is identified by the ends of the first and the last window that its rows belong to.
type pane struct{ first, last dataflow.Time }

// compare returns the order in which panes are merged.
func (p pane) compare(other pane) int {
	return cmp.Or(cmp.Compare(p.last, other.last), cmp.Compare(p.first, other.first))
}

// segment holds the groups of one pane.
type segment struct {
	journal.Link[segment]
	pane
	parts     []*part  // by owner, then by source; nil once the segment has been dropped, and after a spill
	spilled   *spilled // nil unless it has groups on disk
	groups    []int    // by source: the number of groups in its parts
	open      bool     // listed in Aggregate.open
	changed   bool     // listed in Aggregate.changed
	dirty     bool     // listed in Aggregate.dirty
	persisted bool     // the state log has entries of it
}

// search returns the index of the first part that is not before that of an owner and a source.
func (s *segment) search(owner, source int) int {
	at, _ := slices.BinarySearchFunc(s.parts, owner, func(p *part, owner int) int {
		return cmp.Or(p.owner-owner, p.source-source)
	})
	return at
}

// partsOf returns the parts of an owner.
func (s *segment) partsOf(owner int) []*part { return s.parts[s.search(owner, 0):s.search(owner+1, 0)] }

// gather adds the new parts of all owners to their segments, and lists the segments of changed parts. Receive cannot do
// that, because segments belong to all owners.
func (a *Aggregate) gather() {
	for _, o := range a.owners {
		if o == nil || len(o.touched) == 0 {
			continue
		}
		for _, p := range o.touched {
			p.touched = false
			if p.segment == nil {
				a.adopt(p)
			}
			s := p.segment
			a.countGroups(p, p.Len())
			if !s.changed && len(p.Changed.List()) > 0 {
				s.changed, a.changed = true, append(a.changed, s)
			}
			if !s.dirty && a.Changes {
				s.dirty, a.dirty = true, append(a.dirty, s)
			}
			if s.open { // no row is on time for a window that has closed, but summaries must not depend on that
				o.closing.forgetSummaries()
			}
		}
		clear(o.touched)
		o.touched = o.touched[:0]
	}
}

// adopt adds a new part to its segment, and creates that if necessary.
func (a *Aggregate) adopt(p *part) {
	s := a.segments[p.pane]
	if s == nil {
		s = a.addSegment(p.pane)
	}
	p.segment, s.parts = s, slices.Insert(s.parts, s.search(p.owner, p.source), p)
	if s.open {
		a.owners[p.owner].closing.enter(p)
	}
}

// addSegment adds a segment without groups.
func (a *Aggregate) addSegment(of pane) *segment {
	s := &segment{pane: of, groups: make([]int, a.sources)}
	a.segments[of] = s
	a.listed.Add(s, true)
	heap.Push(&a.order, of)
	return s
}

// countGroups records how many groups a part has, and updates a.tableBytes.
func (a *Aggregate) countGroups(p *part, n int) {
	total := &p.segment.groups[p.source]
	if *total > 0 {
		a.tableBytes -= aggregates.TableBytes(*total)
	}
	*total, p.counted = *total+n-p.counted, n
	if *total > 0 {
		a.tableBytes += aggregates.TableBytes(*total)
	}
}

// drop removes a segment. If it is open, the caller removes it from a.open.
func (a *Aggregate) drop(s *segment) {
	delete(a.segments, s.pane)
	a.listed.Remove(s)
	a.removeParts(s)
	if s.persisted {
		a.dropped = append(a.dropped, s.pane)
	}
	if s.spilled != nil {
		d := &a.disk
		is := func(other *segment) bool { return other == s }
		d.panes, d.overdue, d.stale = d.panes-1, slices.DeleteFunc(d.overdue, is), slices.DeleteFunc(d.stale, is)
		delete(d.unsaved, s)
		if d.panes == 0 {
			d.largest = 0
		}
	}
}

// removeParts frees the groups that a segment has in memory.
func (a *Aggregate) removeParts(s *segment) {
	for _, p := range s.parts {
		a.countGroups(p, 0)
		o := a.owners[p.owner]
		if s.open {
			o.closing.expire(p.source, s.last)
		}
		delete(a.roomy, p)
		o.remove(p)
		a.spares.keep(p)
	}
	s.parts = nil // if it is listed as changed or dirty, there is nothing left to do
}

// paneHeap orders panes by their first window.
type paneHeap []pane

func (h paneHeap) Len() int           { return len(h) }
func (h paneHeap) Less(i, j int) bool { return h[i].first < h[j].first }
func (h paneHeap) Swap(i, j int)      { h[i], h[j] = h[j], h[i] }
func (h *paneHeap) Push(x any)        { *h = append(*h, x.(pane)) }
func (h *paneHeap) Pop() any {
	old := *h
	x := old[len(old)-1]
	*h = old[:len(old)-1]
	return x
}
