package sessions

import (
	"bytes"
	"cmp"
	"slices"

	"leat/dataflow"
	"leat/internal/headroom"
	"leat/operators/aggregates"
	"leat/operators/internal/grouping"
)

// closedSession is a session whose end the watermark has reached, or one that has changed.
type closedSession struct {
	start, end dataflow.Time
	prefix     uint64 // of the key, see grouping.KeyPrefix
	key        []byte // a view, which is valid until owner.tidy
	from, to   int32  // in owner.partials
	owner      uint8
}

// compare orders sessions as they are emitted.
func (c *closedSession) compare(other *closedSession) int {
	switch {
	case c.end != other.end:
		return cmp.Compare(c.end, other.end)
	case c.prefix != other.prefix:
		return cmp.Compare(c.prefix, other.prefix)
	}
	return bytes.Compare(c.key, other.key)
}

// cursor goes through the sessions of a key in a source partition, from the oldest.
type cursor struct {
	*store
	at, newest uint32
}

// collect lists the sessions that end at w or before. Invariant: if a session ends later, its partial session with the
// latest end has a timer. Partial sessions that have ended never change again.
func (o *owner) collect(w dataflow.Time) {
	if o.totals().due > w {
		return
	}
	o.counted = false
	for _, s := range o.used {
		for slot, ok := s.nextEnded(w); ok; slot, ok = s.nextEnded(w) {
			if !s.slots[slot].leaving {
				o.seek(s.cells.Hash(slot), s.groupKey(slot))
				if !o.continues(s.end(slot)) {
					o.collectGroup(w)
				}
			}
		}
	}
}

// continues reports whether the key of the cursors has a partial session that goes on past the end of another one. The
// timer of that session then finds the end of both.
func (o *owner) continues(end dataflow.Time) bool {
	return len(o.cursors) > 1 && slices.ContainsFunc(o.cursors, func(c cursor) bool {
		return c.first() < end && c.end(c.before(c.newest, end)) > end
	})
}

// collectGroup lists the sessions at the cursors that end at w or before.
func (o *owner) collectGroup(w dataflow.Time) {
	for c, found := o.nextSession(); found; c, found = o.nextSession() {
		if c.end > w {
			o.discard(c)
			return
		}
		for _, p := range o.partials[c.from:c.to] {
			o.stores[p.Order].slots[p.Slot].leaving = true
		}
		o.closing = append(headroom.Grow(o.closing, 1), c)
	}
}

// seek sets the cursors to the oldest sessions of a key.
func (o *owner) seek(hash uint64, key []byte) {
	o.cursors = o.cursors[:0]
	for _, s := range o.used {
		if newest, found := s.find(hash, key); found {
			o.cursors = append(o.cursors, cursor{s, s.slots[newest].newer, newest})
		}
	}
}

// nextSession returns the session at the cursors, with its partials, and moves the cursors past it.
func (o *owner) nextSession() (c closedSession, found bool) {
	oldest := o.oldest()
	if oldest < 0 {
		return c, false
	}
	c = closedSession{start: o.cursors[oldest].first(), key: o.cursors[oldest].groupKey(o.cursors[oldest].at),
		from: int32(len(o.partials)), owner: o.number}
	for c.end = c.start + 1; oldest >= 0 && o.cursors[oldest].first() < c.end; oldest = o.oldest() {
		at := &o.cursors[oldest]
		c.end = max(c.end, at.end(at.at))
		o.partials = append(headroom.Grow(o.partials, 1), at.cells.Partial(at.at, int32(at.source)))
		o.skip(oldest)
	}
	c.to, c.prefix = int32(len(o.partials)), grouping.KeyPrefix(c.key)
	if c.to-c.from > 1 {
		slices.SortStableFunc(o.partials[c.from:], func(x, y aggregates.Partial) int { return int(x.Order - y.Order) })
	}
	return c, true
}

// discard removes the partials of session c, which must be the last one listed.
func (o *owner) discard(c closedSession) {
	clear(o.partials[c.from:])
	o.partials = o.partials[:c.from]
}

// oldest returns the cursor whose session begins first; -1 if all are at the end.
func (o *owner) oldest() int {
	best := -1
	for i := range o.cursors {
		for c := &o.cursors[i]; c.store != nil && c.slots[c.at].leaving; {
			o.skip(i)
		}
		if c := &o.cursors[i]; c.store != nil && (best < 0 || c.first() < o.cursors[best].first()) {
			best = i
		}
	}
	return best
}

// skip moves a cursor to the next session.
func (o *owner) skip(i int) {
	if c := &o.cursors[i]; c.at == c.newest {
		c.store = nil
	} else {
		c.at = c.slots[c.at].newer
	}
}

func (c *cursor) first() dataflow.Time { return c.slots[c.at].first }

// forget removes a session that has been emitted. During a rewrite, its entries have to be deleted.
func (o *owner) forget(c *closedSession, rewriting bool) {
	for _, p := range o.partials[c.from:c.to] {
		if rewriting {
			o.stores[p.Order].dropEntry(p.Slot)
		}
		o.stores[p.Order].release(p.Slot)
	}
	o.counted = false
}

// maxSpareClosed is the largest capacity of a list whose memory is reused, in sessions.
const maxSpareClosed = 1 << 14

// tidy is called when all listed sessions have been emitted. It frees their memory.
func (o *owner) tidy() {
	if len(o.closing) == 0 {
		return
	}
	clear(o.closing)
	clear(o.partials)
	o.closing, o.partials, o.at, o.counted = o.closing[:0], o.partials[:0], 0, false
	if cap(o.closing) > maxSpareClosed || cap(o.partials) > maxSpareClosed {
		o.closing, o.partials = nil, nil
	}
	for _, s := range o.used {
		s.reset()
		s.shrink()
		s.settle()
	}
}
