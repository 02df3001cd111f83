package running

import (
	"cmp"
	"slices"

	"leat/dataflow"
	"leat/operators/aggregates"
)

// session has rows of a group, from all source partitions, that are less than the time to live apart. The times from
// start to end of two sessions of a group never overlap. Without a time to live, all times are 0.
type session struct {
	start, end dataflow.Time // the first event time, and the time to live after the last one
	common     aggregates.Partial
	parts      []part // by source, then by time; none if there are neither times nor ordered accumulators
}

// part has rows of a session from one source partition that are less than the time to live apart. The ordered
// accumulators of the parts are merged only when the session is emitted. So the result depends on the logs of the
// partitions alone, even for floats.
type part struct {
	source      uint32
	slot        uint32 // in cache.cells, if there are ordered accumulators
	first, last dataflow.Time
}

// rowOf is a row that is being added.
type rowOf struct {
	key          []byte
	hash         uint64
	source       uint32
	row          int32
	retracted    bool
	t, watermark dataflow.Time
	operands     aggregates.Operands // not set if the rows of the batch are deferred
}

// add adds a row to its group, which has the number n.
func (o *owner) add(n uint32, r *rowOf) {
	g := &o.groups[n]
	o.touch(n)
	if !g.used {
		o.noteUse(g)
	}
	switch {
	case !g.exists:
		o.create(g)
		o.begin(&g.session, r.key, r.t)
	case o.ttl == 0:
	case r.t >= g.end:
		o.retire(g, r.key)
		o.begin(&g.session, r.key, r.t)
	case r.t < g.start && !o.reachesNewest(g, r):
		return
	}
	o.addToSession(&g.session, r)
	if o.emitsChanges && !g.dirty {
		o.markDirty(n)
	}
}

// create makes a group exist. With a time to live, the results may still have the final row of an earlier group with
// the same key.
func (o *owner) create(g *group) { g.exists, g.shown = true, o.withdraws && o.ttl > 0 }

// begin makes an empty session that of a row at t.
func (o *owner) begin(s *session, key []byte, t dataflow.Time) {
	if o.ttl > 0 {
		s.start, s.end = t, t+o.ttl
		o.fresh.add(s.end, key)
		o.addStart(s.start, key)
	}
}

// extend makes a session cover the given times.
func (o *owner) extend(s *session, key []byte, start, end dataflow.Time) {
	s.end = max(s.end, end)
	if start < s.start {
		o.removeStart(s.start, key)
		s.start = start
		o.addStart(s.start, key)
	}
}

// retire makes the newest session of a group an earlier one, and leaves an empty session in its place.
func (o *owner) retire(g *group, key []byte) {
	o.addDeferred()
	o.putEarlier(key, &g.session)
	o.empty(&g.session)
	g.earlier++
}

// reachesNewest is called for a row before the newest session of its group. It joins the sessions that are less than
// the time to live away from the row. If the newest one is not among them, it adds the row and returns false.
func (o *owner) reachesNewest(g *group, r *rowOf) bool {
	var into *session
	if r.t+o.ttl > g.start {
		into = &g.session
	}
	for g.earlier > 0 {
		s := o.findEarlier(r.key, r.t, r.t+o.ttl)
		if s == nil {
			break
		}
		o.deleteEarlier(r.key, s)
		g.earlier--
		if into == nil {
			into = s
			continue
		}
		o.removeStart(s.start, r.key)
		o.extend(into, r.key, s.start, s.end)
		o.stored.Move(into.common, s.common, true)
		into.parts, s.parts = append(into.parts, s.parts...), nil
		sortParts(into.parts)
		o.free(s)
	}
	if into == &g.session {
		return true
	}
	if into == nil {
		into = o.newSession()
		o.begin(into, r.key, r.t)
	}
	o.addToSession(into, r)
	o.putEarlier(r.key, into)
	o.free(into)
	g.earlier++
	return false
}

func sortParts(parts []part) {
	slices.SortFunc(parts, func(x, y part) int {
		return cmp.Or(cmp.Compare(x.source, y.source), cmp.Compare(x.first, y.first))
	})
}

func (o *owner) addToSession(s *session, r *rowOf) {
	var ordered aggregates.Partial
	switch {
	case o.ttl > 0:
		o.extend(s, r.key, r.t, r.t+o.ttl)
		ordered = o.slotOf(o.partFor(s, r))
	case o.ordered:
		at := s.partsBefore(r.source, 0)
		if at == len(s.parts) || s.parts[at].source != r.source {
			s.parts = slices.Insert(s.parts, at, o.newPart(r.source, 0, 0))
		}
		ordered = o.slotOf(&s.parts[at])
	}
	switch d := &o.deferred; {
	case r.retracted:
		o.List.Retract(s.common.Groups, s.common.Slot, r.operands)
	case d.batch == nil:
		o.stored.AddTo(s.common, ordered, r.operands)
	case s.common.Groups == o.heads:
		d.add(r.row, s.common.Slot, ordered.Slot)
	default: // an earlier session is stored again at once
		o.List.Evaluate(r.operands, d.batch, int(r.row)) // prepare has found that no row fails
		o.stored.AddTo(s.common, ordered, r.operands)
	}
}

// partsBefore returns the number of parts that belong to an earlier source, or to the given one and begin before t.
func (s *session) partsBefore(source uint32, t dataflow.Time) int {
	low, high := 0, len(s.parts)
	for low < high {
		if p := &s.parts[(low+high)/2]; p.source < source || p.source == source && p.first < t {
			low = (low+high)/2 + 1
		} else {
			high = (low + high) / 2
		}
	}
	return low
}

// partFor returns the part for a row: the existing one that is less than the time to live away, or a new one. If two
// are, it joins them first.
func (o *owner) partFor(s *session, r *rowOf) *part {
	// endsAfter reports whether a part exists, belongs to the source of the row and ends after t.
	endsAfter := func(i int, t dataflow.Time) bool {
		return i >= 0 && s.parts[i].source == r.source && s.parts[i].last+o.ttl > t
	}
	at := s.partsBefore(r.source, r.t+o.ttl) - 1
	switch {
	case !endsAfter(at, r.t):
		// A session lasts as long as any partition has rows for it. The parts that have ended must not pile up meanwhile.
		for ; endsAfter(at-1, dataflow.MinTime) && o.stored.JoinsExactly(); at-- {
			i := s.partsBefore(r.source, dataflow.MinTime)
			if endsAfter(i+1, r.watermark) {
				break
			}
			o.joinParts(s, i)
		}
		at++
		s.parts = slices.Insert(s.parts, at, o.newPart(r.source, r.t, r.t))
	case endsAfter(at-1, r.t):
		at--
		o.joinParts(s, at)
	}
	p := &s.parts[at]
	p.first, p.last = min(p.first, r.t), max(p.last, r.t)
	return p
}

// joinParts joins part i and the next one.
func (o *owner) joinParts(s *session, i int) {
	into, from := &s.parts[i], &s.parts[i+1]
	into.last = from.last
	if o.ordered {
		o.addDeferred()
		o.stored.Move(o.slotOf(into), o.slotOf(from), false)
		o.freeSlot(from.slot)
	}
	s.parts = slices.Delete(s.parts, i+1, i+2)
}

// isWithin reports whether a row lies between the first and the last row of a part of its partition that ends after the
// watermark of the row.
func (o *owner) isWithin(r *rowOf) bool {
	g := &o.groups[o.load(r.hash, r.key)]
	s := &g.session
	if r.t < g.start && g.earlier > 0 {
		if s = o.findEarlier(r.key, r.t, r.t+1); s == nil {
			return false
		}
		defer o.free(s)
	}
	at := s.partsBefore(r.source, r.t+1) - 1
	return at >= 0 && s.parts[at].source == r.source && r.t <= s.parts[at].last && s.parts[at].last+o.ttl > r.watermark
}
