package windows

import (
	"sync"

	"leat/dataflow"
	"leat/operators/aggregates"
	"leat/operators/internal/entry"
)

// share is the state of an Aggregate for one source partition, or for all of them. Process accesses no other state, so
// partitions that have a share of their own can be processed concurrently. gather moves new panes to the segments.
type share struct {
	panes   map[pane]*panes
	last    *panes   // panes of the previous row
	fresh   []*panes // new panes, not yet in a segment
	changed []*panes // panes that have changed since the last gather
	dirty   []*panes // panes that have changed since the last OnChanges
	spares  *spares
	bytes   int64 // memory of panes
	written int64 // bytes the next incremental snapshot will take
}

// spares holds emptied panes for reuse. Their memory is not overwritten before that, so views of emitted rows stay
// valid. All shares of an Aggregate, and of its copies, use the same.
type spares struct {
	mu    sync.Mutex
	list  []*panes
	bytes int64
}

const maxSpareBytes = 16 << 20

// keep keeps the memory of panes if there is room for it.
func (s *spares) keep(p *panes) {
	size := p.Capacity()
	p.settled = 0
	p.Dirty.Clear()
	p.Recycle()
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.bytes+size <= maxSpareBytes {
		p.settled = size
		s.list = append(s.list, p)
		s.bytes += size
	}
}

// take returns panes for another pane.
func (s *spares) take(of pane, list *aggregates.List) *panes {
	s.mu.Lock()
	defer s.mu.Unlock()
	last := len(s.list) - 1
	if last < 0 {
		return &panes{pane: of, Groups: list.NewGroups()}
	}
	p := s.list[last]
	s.list[last] = nil
	s.list = s.list[:last]
	s.bytes -= p.settled
	p.pane, p.settled = of, 0
	return p
}

// use returns the groups of a pane in a share, and creates them if necessary.
func (a *Aggregate) use(s *share, of pane) *panes {
	if s.last != nil && s.last.pane == of {
		return s.last
	}
	a.settle(s)
	p := s.panes[of]
	if p == nil {
		p = s.spares.take(of, a.List)
		s.panes[of] = p
		s.fresh = append(s.fresh, p)
	}
	s.last = p
	return p
}

// settle compacts the last used panes after rows have been added, and updates the memory of the share.
func (a *Aggregate) settle(s *share) {
	if p := s.last; p != nil {
		a.List.Compact(p.Groups)
		s.recount(p)
	}
}

// recount updates the memory of the share after the size of some of its panes has changed.
func (s *share) recount(p *panes) {
	n := p.Bytes()
	s.bytes += n - p.settled
	p.settled = n
}

// oversized has panes that have inherited much more memory from spares than they use. That memory does not count as
// state, so it is freed when it adds up to more than maxSpareBytes.
type oversized map[*panes]struct{}

func isOversized(p *panes) bool { return p.Capacity() > 3*p.Bytes() }

func (o oversized) note(p *panes) {
	if isOversized(p) {
		o[p] = struct{}{}
	}
}

func (o oversized) trim() {
	var spare int64
	for p := range o {
		if isOversized(p) {
			spare += p.Capacity() - p.Bytes()
		} else {
			delete(o, p)
		}
	}
	if spare <= maxSpareBytes {
		return
	}
	for p := range o {
		p.Trim()
	}
	clear(o)
}

func (s *share) markChanged(p *panes, slot uint32) {
	if len(p.Changed.List()) == 0 {
		s.changed = append(s.changed, p)
	}
	s.written += p.MarkChanged(slot, stateKeyBytes+len(p.Key(slot)))
}

// drop removes panes that are in a segment.
func (s *share) drop(p *panes) {
	delete(s.panes, p.pane)
	s.written -= p.ChangedBytes()
	s.bytes -= p.settled
	if s.last == p {
		s.last = nil
	}
	s.spares.keep(p)
}

// gather adds new panes of a share to their segments, and marks the segments of changed panes as changed.
func (a *Aggregate) gather(source int) {
	s := a.shares[source]
	for _, p := range s.fresh {
		a.segment(p.pane).bySource[source] = p
	}
	for _, p := range s.changed {
		if of := a.segments[p.pane]; !of.changed {
			of.changed = true
			a.changed = append(a.changed, of)
		}
	}
	clear(s.fresh)
	clear(s.changed)
	s.fresh, s.changed = s.fresh[:0], s.changed[:0]
}

func (a *Aggregate) gatherAll() {
	for source := range a.shares {
		a.gather(source)
	}
}

// Divides implements dataflow.Divisible.
func (a *Aggregate) Divides() bool { return a.shared }

// Merge implements dataflow.Divisible.
func (a *Aggregate) Merge(from dataflow.Operator) {
	for i, s := range from.(*Aggregate).shares {
		a.shares[i].merge(a, s)
	}
}

// merge adds the panes of the same share of a copy of a, and leaves that empty.
func (s *share) merge(a *Aggregate, from *share) {
	for _, p := range from.fresh {
		if s.panes[p.pane] == nil {
			s.adopt(p, a.Changes)
			continue
		}
		s.join(a, p.pane, p.Groups)
		s.spares.keep(p)
	}
	from.spares = s.spares
	from.forget()
}

// forget empties a share of a copy, whose panes have been taken over or kept as spares.
func (s *share) forget() {
	clear(s.panes)
	clear(s.fresh)
	clear(s.changed)
	clear(s.dirty)
	s.fresh, s.changed, s.dirty = s.fresh[:0], s.changed[:0], s.dirty[:0]
	s.last, s.bytes, s.written = nil, 0, 0
}

// join adds partial results to those of a pane.
func (s *share) join(a *Aggregate, of pane, from *aggregates.Groups) {
	own := a.use(s, of)
	for slot := range uint32(from.Len()) {
		into := own.Find(from.Hash(slot), from.Key(slot))
		a.List.Join(own.Groups, into, from.Partial(slot, 0))
		s.markChanged(own, into)
		if a.Changes {
			s.markDirty(own, into)
		}
	}
	a.settle(s)
}

// Export implements dataflow.Divisible. For each pane there are the ends of its first and last window, and its groups.
func (a *Aggregate) Export() []byte {
	s := a.shares[0] // the only one in use
	exported := make([]byte, 0, s.written)
	for _, p := range s.fresh {
		exported = a.List.Export(entry.AppendTime(entry.AppendTime(exported, p.first), p.last), p.Groups)
		s.spares.keep(p)
	}
	s.forget()
	return exported
}

// Import implements dataflow.Divisible.
func (a *Aggregate) Import(exported []byte) (err error) {
	s := a.shares[0]
	read := s.spares.take(pane{}, a.List)
	defer s.spares.keep(read)
	for len(exported) > 0 {
		if len(exported) < 16 {
			return entry.ErrDamaged
		}
		of := pane{entry.ReadTime(exported), entry.ReadTime(exported[8:])}
		if exported, err = a.List.Import(exported[16:], read.Groups); err != nil {
			return err
		}
		s.join(a, of, read.Groups)
	}
	return nil
}

// adopt takes over panes of a copy. All their groups count as changed.
func (s *share) adopt(p *panes, changes bool) {
	s.panes[p.pane] = p
	s.fresh, s.changed = append(s.fresh, p), append(s.changed, p)
	s.bytes += p.settled
	s.written += p.ChangedBytes()
	if changes {
		s.dirty = append(s.dirty, p)
	}
}
