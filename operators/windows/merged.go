package windows

import (
	"bytes"
	"container/heap"
	"math"
	"slices"

	"leat/codecs"
	"leat/dataflow"
	"leat/dataflow/keyed"
	"leat/internal/headroom"
	"leat/operators/aggregates"
	"leat/operators/internal/blocks"
	"leat/operators/internal/entry"
	"leat/operators/internal/grouping"
)

// A window with panes that have spilled is emitted in chunks. A chunk has the next groups in the order of their keys,
// from the lists of those panes and from the emission of the groups in memory. The partials of a group are merged by
// source, then by pane, then from the oldest run to what is in memory. That is the order of their rows, so the result
// is the same as if nothing had spilled.
//
// The records of a pane are released when its last window has emitted them. Earlier windows leave them in the list.

// merging is the progress of such a window.
type merging struct {
	readers []*paneReader              // one for each pane that has spilled
	heads   paneReaders                // those with records left
	orders  map[*aggregates.Groups]int // of the parts in memory, see orderOf

	cells    *aggregates.Groups // the partials that have been decoded for the chunk
	groups   []mergedGroup      // the chunk
	at       int                // the first of them that has not been emitted
	partials []aggregates.Partial
	serial   []uint8 // all 0: the argument of FillChunk that lets one task make all rows
	buffer   []byte
	meter    headroom.Meter // a single group may be larger than the memory of the process
}

// mergedGroup is a group of a chunk.
type mergedGroup struct {
	key      []byte
	from, to int // in merging.partials
}

// paneReader reads the list of a pane.
type paneReader struct {
	*blocks.Queue
	rank     int    // of the pane among those of the window
	releases bool   // the window is the last one of the pane
	key      []byte // of the first group that has not been taken
}

// seek sets r.key, and reports whether there is a group.
func (r *paneReader) seek() bool {
	record, _, found := r.First()
	r.key = groupKeyOf(record)
	return found
}

// paneReaders is a heap, ordered by the next group and then by pane.
type paneReaders []*paneReader

func (h paneReaders) Len() int      { return len(h) }
func (h paneReaders) Swap(i, j int) { h[i], h[j] = h[j], h[i] }
func (h *paneReaders) Push(x any)   { *h = append(*h, x.(*paneReader)) }

func (h paneReaders) Less(i, j int) bool {
	order := bytes.Compare(h[i].key, h[j].key)
	return order < 0 || order == 0 && h[i].rank < h[j].rank
}

func (h *paneReaders) Pop() any {
	last := len(*h) - 1
	x := (*h)[last]
	*h = (*h)[:last]
	return x
}

// hasSpilledPane reports whether a pane of the closing window has spilled.
func (a *Aggregate) hasSpilledPane() bool {
	return a.disk.panes > 0 && slices.ContainsFunc(a.open, func(s *segment) bool { return s.spilled != nil })
}

// orderOf returns the place of a partial among those of its group. The partials of one list have the same place.
func (a *Aggregate) orderOf(source, rank int, inMemory bool) int {
	order := 2 * (source*len(a.open) + rank)
	if inMemory {
		order++
	}
	return min(order, math.MaxInt32)
}

// beginMerging begins to read the lists of the closing window, after the groups that have been emitted.
func (a *Aggregate) beginMerging(end dataflow.Time) {
	m := &merging{orders: map[*aggregates.Groups]int{}, cells: a.List.NewGroups()}
	for rank, s := range a.open {
		for _, p := range s.parts {
			m.orders[p.Groups] = a.orderOf(p.source, rank, true)
		}
		if s.spilled == nil {
			continue
		}
		r := &paneReader{Queue: a.disk.groups.Queue(listOf(s.pane)), rank: rank, releases: s.last <= end}
		m.readers = append(m.readers, r)
		found := r.seek()
		for ; found && !a.progress.holds(r.key); found = r.seek() {
			r.Take()
			if !r.releases {
				r.Pass()
			}
		}
		if found {
			m.heads = append(m.heads, r)
		}
	}
	heap.Init(&m.heads)
	a.merging = m
}

// loadChunk makes the next chunk. It is empty at the end of the window.
func (a *Aggregate) loadChunk() {
	m, e := a.merging, &a.closing
	m.cells.Recycle()
	clear(m.partials)
	m.groups, m.partials, m.at = m.groups[:0], m.partials[:0], 0
	for size := 0; len(m.groups) < grouping.ChunkRows && size < grouping.ChunkBytes; {
		var key []byte
		if e.left() > 0 {
			l, entries := e.group(0)
			key = l.key(&entries[0])
		}
		switch {
		case len(m.heads) > 0 && (e.left() == 0 || bytes.Compare(m.heads[0].key, key) < 0):
			key = m.heads[0].key
		case e.left() == 0:
			return
		}
		from := len(m.partials)
		size += len(key) + a.addSpilledPartials(key)
		m.addResidentPartials(e, key)
		if len(m.partials)-from > 1 && !a.shared {
			slices.SortStableFunc(m.partials[from:], func(x, y aggregates.Partial) int { return int(x.Order - y.Order) })
		}
		m.groups = append(m.groups, mergedGroup{key, from, len(m.partials)})
	}
}

// addSpilledPartials decodes the partials that the lists have of the next group, and returns their size.
func (a *Aggregate) addSpilledPartials(key []byte) (size int) {
	m := a.merging
	for len(m.heads) > 0 && bytes.Equal(m.heads[0].key, key) {
		r := m.heads[0]
		group, _ := takeGroup(r.Queue, key, &m.buffer)
		size += len(group)
		m.meter.Add(len(group))
		for in := (entry.Reader{Src: group}); len(in.Src) > 0; {
			source, slot := a.readSource(&in), m.cells.AddSlot(0)
			if err := a.ReadWhole(&in, m.cells, slot); err != nil {
				keyed.Fail(err)
			}
			m.partials = append(m.partials, m.cells.Partial(slot, int32(a.orderOf(source, r.rank, false))))
		}
		switch {
		case !r.seek():
			heap.Pop(&m.heads)
		case len(m.heads) > 1:
			heap.Fix(&m.heads, 0)
		}
	}
	return size
}

// readSource reads the number of a source from an encoded group.
func (a *Aggregate) readSource(in *entry.Reader) int {
	source := in.Uvarint()
	if in.Bad || source >= uint64(a.sources) {
		keyed.Fail(entry.ErrDamaged)
	}
	return int(source)
}

// addResidentPartials adds the partials that memory has of the next group.
func (m *merging) addResidentPartials(e *emission, key []byte) {
	if e.left() == 0 {
		return
	}
	l, entries := e.group(0)
	if !bytes.Equal(l.key(&entries[0]), key) {
		return
	}
	for _, at := range entries {
		groups := l.parts[at.part]
		m.partials = append(m.partials, groups.Partial(at.slot, int32(m.orders[groups])))
	}
	e.at++
}

// fillMerged is fill for a window with panes that have spilled.
func (a *Aggregate) fillMerged(limit int) (rows int) {
	m := a.merging
	if m.at == len(m.groups) {
		a.loadChunk()
	}
	groups := m.groups[m.at:min(m.at+limit, len(m.groups))]
	var owners []uint8
	if a.Changes { // large groups keep data from their results
		m.serial = codecs.Resize(m.serial, len(groups))
		owners = m.serial
		for _, g := range groups {
			a.Shown.Load(&a.disk.marks, g.key)
		}
	}
	start, end := a.bounds(a.closing.end)
	return a.FillChunk(len(groups), owners, func(s *grouping.Scratch, row int) {
		g := &groups[row]
		s.FillRow(g.key, m.partials[g.from:g.to], start, end)
	})
}

// advanceMerged is advance for a window with panes that have spilled.
func (a *Aggregate) advanceMerged(rows int) {
	m := a.merging
	if rows > 0 {
		m.at += rows
		a.progress.emitted = append(a.progress.emitted[:0], m.groups[m.at-1].key...)
		a.progress.changed = true
	}
	if m.at < len(m.groups) {
		return
	}
	for _, r := range m.readers {
		if r.releases {
			r.Release()
		} else {
			r.Pass()
		}
	}
	if len(m.heads) == 0 && a.closing.left() == 0 {
		a.merging = nil
		a.closed(a.closing.end)
	}
}
