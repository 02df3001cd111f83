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
	takenBack    bool
	t, watermark dataflow.Time
	operands     aggregates.Operands
}

// add adds a row to its group.
func (a *Aggregate) add(r *rowOf) {
	n := a.load(r.hash, r.key)
	g := &a.groups[n]
	if a.touch(n); !g.used {
		a.noteUse(g)
	}
	switch {
	case !g.exists:
		a.create(g)
		a.begin(&g.session, r.key, r.t)
	case a.ttl == 0:
	case r.t >= g.end:
		a.retire(g, r.key)
		a.begin(&g.session, r.key, r.t)
	case r.t < g.start && !a.reachesNewest(g, r):
		return
	}
	a.addToSession(&g.session, r)
	if a.Changes && !g.dirty {
		a.markDirty(n)
	}
}

// create makes a group exist. With a time to live, the results may still have the final row of an earlier group with
// the same key.
func (a *Aggregate) create(g *group) { g.exists, g.shown = true, a.withdraws && a.ttl > 0 }

// begin makes an empty session that of a row at t.
func (a *Aggregate) begin(s *session, key []byte, t dataflow.Time) {
	if a.ttl > 0 {
		s.start, s.end = t, t+a.ttl
		a.timers.add(s.end, key)
		a.addStart(s.start, key)
	}
}

// extend makes a session cover the given times.
func (a *Aggregate) extend(s *session, key []byte, start, end dataflow.Time) {
	if s.end = max(s.end, end); start < s.start {
		a.removeStart(s.start, key)
		s.start = start
		a.addStart(s.start, key)
	}
}

// retire makes the newest session of a group an earlier one, and leaves an empty session in its place.
func (a *Aggregate) retire(g *group, key []byte) {
	a.putEarlier(key, &g.session)
	a.empty(&g.session)
	g.earlier++
}

// reachesNewest is called for a row before the newest session of its group. It joins the sessions that are less than
// the time to live away from the row. If the newest one is not among them, it adds the row and returns false.
func (a *Aggregate) reachesNewest(g *group, r *rowOf) bool {
	var into *session
	if r.t+a.ttl > g.start {
		into = &g.session
	}
	for g.earlier > 0 {
		s := a.findEarlier(r.key, r.t, r.t+a.ttl)
		if s == nil {
			break
		}
		a.deleteEarlier(r.key, s)
		if g.earlier--; into == nil {
			into = s
			continue
		}
		a.removeStart(s.start, r.key)
		a.extend(into, r.key, s.start, s.end)
		a.stored.Move(into.common, s.common, true)
		into.parts, s.parts = append(into.parts, s.parts...), nil
		sortParts(into.parts)
		a.free(s)
	}
	if into == &g.session {
		return true
	}
	if into == nil {
		into = a.newSession()
		a.begin(into, r.key, r.t)
	}
	a.addToSession(into, r)
	a.putEarlier(r.key, into)
	a.free(into)
	g.earlier++
	return false
}

func sortParts(parts []part) {
	slices.SortFunc(parts, func(x, y part) int {
		return cmp.Or(cmp.Compare(x.source, y.source), cmp.Compare(x.first, y.first))
	})
}

func (a *Aggregate) addToSession(s *session, r *rowOf) {
	var ordered aggregates.Partial
	switch {
	case a.ttl > 0:
		a.extend(s, r.key, r.t, r.t+a.ttl)
		ordered = a.slotOf(a.partFor(s, r))
	case a.ordered:
		at := s.partsBefore(r.source, 0)
		if at == len(s.parts) || s.parts[at].source != r.source {
			s.parts = slices.Insert(s.parts, at, a.newPart(r.source, 0, 0))
		}
		ordered = a.slotOf(&s.parts[at])
	}
	if r.takenBack {
		a.List.TakeBack(s.common.Groups, s.common.Slot, r.operands)
	} else {
		a.stored.AddTo(s.common, ordered, r.operands)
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
func (a *Aggregate) partFor(s *session, r *rowOf) *part {
	// endsAfter reports whether a part exists, belongs to the source of the row and ends after t.
	endsAfter := func(i int, t dataflow.Time) bool {
		return i >= 0 && s.parts[i].source == r.source && s.parts[i].last+a.ttl > t
	}
	at := s.partsBefore(r.source, r.t+a.ttl) - 1
	switch {
	case !endsAfter(at, r.t):
		// A session lasts as long as any partition has rows for it. The parts that have ended must not pile up meanwhile.
		for ; endsAfter(at-1, dataflow.MinTime) && a.stored.JoinsExactly(); at-- {
			i := s.partsBefore(r.source, dataflow.MinTime)
			if endsAfter(i+1, r.watermark) {
				break
			}
			a.joinParts(s, i)
		}
		at++
		s.parts = slices.Insert(s.parts, at, a.newPart(r.source, r.t, r.t))
	case endsAfter(at-1, r.t):
		at--
		a.joinParts(s, at)
	}
	p := &s.parts[at]
	p.first, p.last = min(p.first, r.t), max(p.last, r.t)
	return p
}

// joinParts joins part i and the next one.
func (a *Aggregate) joinParts(s *session, i int) {
	into, from := &s.parts[i], &s.parts[i+1]
	if into.last = from.last; a.ordered {
		a.stored.Move(a.slotOf(into), a.slotOf(from), false)
		a.freeSlot(from.slot)
	}
	s.parts = slices.Delete(s.parts, i+1, i+2)
}

// isWithin reports whether a row lies between the first and the last row of a part of its partition that ends after the
// watermark of the row.
func (a *Aggregate) isWithin(r *rowOf) bool {
	g := &a.groups[a.load(r.hash, r.key)]
	s := &g.session
	if r.t < g.start && g.earlier > 0 {
		if s = a.findEarlier(r.key, r.t, r.t+1); s == nil {
			return false
		}
		defer a.free(s)
	}
	at := s.partsBefore(r.source, r.t+1) - 1
	return at >= 0 && s.parts[at].source == r.source && r.t <= s.parts[at].last && s.parts[at].last+a.ttl > r.watermark
}
