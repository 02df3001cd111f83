package windows

import (
	"sync"

	"leat/operators/aggregates"
)

// spares holds emptied parts for reuse. Their memory is not overwritten before that, so views of emitted rows stay
// valid. All owners use the same.
type spares struct {
	mu    sync.Mutex
	list  []*part
	bytes int64
}

const maxSpareBytes = 16 << 20

// keep keeps the memory of a part if there is room for it.
func (s *spares) keep(p *part) {
	size := p.Capacity()
	*p = part{Groups: p.Groups}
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

// take returns a part without groups.
func (s *spares) take(list *aggregates.List) *part {
	s.mu.Lock()
	defer s.mu.Unlock()
	last := len(s.list) - 1
	if last < 0 {
		return &part{Groups: list.NewGroups()}
	}
	p := s.list[last]
	s.list[last] = nil
	s.list = s.list[:last]
	s.bytes -= p.settled
	p.settled = 0
	return p
}

// drop frees the memory of all parts.
func (s *spares) drop() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.list, s.bytes = nil, 0
}

// oversized has parts that have inherited much more memory from spares than they use. That memory does not count as
// state, so it is freed when it adds up to more than maxSpareBytes.
type oversized map[*part]struct{}

func isOversized(p *part) bool { return p.Capacity() > 3*p.Bytes() }

func (o oversized) note(p *part) {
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
