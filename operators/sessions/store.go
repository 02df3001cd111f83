package sessions

import (
	"bytes"
	"slices"
	"unsafe"

	"leat/dataflow"
	"leat/dataflow/rows"
	"leat/internal/headroom"
	"leat/operators/aggregates"
)

// store has the partial sessions that an owner has of one source partition, in slots: the event times of each, its
// group key and a row of accumulators. Except for bags, they are in a few slices without pointers. Free slots are used
// again.
//
// The sessions of a key form a ring in the order of time. Any two are at least the gap apart. An index leads to the
// newest session of a key, to which most rows belong. Each session has one valid timer, at its end or earlier. A timer
// that fires too early is set again, so that a session can grow without setting its timer each time.
type store struct {
	source uint32
	gap    int64
	list   *aggregates.List
	cells  *aggregates.Groups // hash and accumulators of each slot; it has no keys
	empty  int64              // size of cells without slots

	slots      []session
	unused     []uint32   // slots
	newest     rows.Index // newest session of each key
	keys       []byte
	unusedKeys int // bytes of keys no longer referred to
	timers     timers
	starts     lowestStarts
	indexes    map[string]sessionIndex // by group key; only of keys with many sessions

	dropped []droppedSession // sessions whose entries the next snapshot deletes
	written int64            // bytes the next incremental snapshot will take
	rewrite rewrite
	seen    uint64 // keeps the compiler from removing the reads of prefetch
}

// session is a partial session.
type session struct {
	key          uint64 // offset<<24 | length in store.keys
	first, last  dataflow.Time
	born         dataflow.Time // event time of a row that began it or a part of it; unique among the sessions of the key
	due          dataflow.Time // time of its valid timer, MinTime for none; other timers of the slot are ignored
	newer, older uint32        // neighbours in the ring; newer of the newest session is the oldest
	live         bool
	leaving      bool // listed in owner.closing
	persisted    bool // it has an entry in the state log
	indexed      bool // it is in store.indexes, like all sessions of its key
}

// droppedSession is a session that no longer exists.
type droppedSession struct {
	group byte
	key   []byte // key of its entry in the state log
}

func newStore(source int, gap int64, list *aggregates.List) *store {
	cells := list.NewGroups()
	return &store{source: uint32(source), gap: gap, list: list, cells: cells, empty: cells.SlotBytes(0)}
}

const (
	keyLengthBits = 24
	keyLengthMask = 1<<keyLengthBits - 1
)

// groupKey is the canonical key of a slot, a view.
func (s *store) groupKey(slot uint32) []byte {
	at, n := s.slots[slot].key>>keyLengthBits, s.slots[slot].key&keyLengthMask
	return s.keys[at : at+n : at+n]
}

// end returns the current end of a session.
func (s *store) end(slot uint32) dataflow.Time {
	return s.slots[slot].last + dataflow.Time(s.gap)
}

func (s *store) len() int { return len(s.slots) - len(s.unused) }

// place returns the bits of a hash for store.newest. The lowest byte is the key group, and an owner has only some.
func place(hash uint64) uint32 { return uint32(hash >> 8) }

// prefetchedRows is the number of rows for which prefetch reads ahead.
const prefetchedRows = 128

// prefetch brings the newest sessions of the next rows into the processor's cache, if there are too many to stay there.
// Each loop is short and has independent reads, so that the processor waits for many at once.
func (s *store) prefetch(hashes []uint64, rows []int32) {
	const fewSessions = 2048
	if s.len() < fewSessions {
		return
	}
	var memory [prefetchedRows]uint32
	slots, seen := memory[:0], s.seen
	for _, row := range rows[:min(len(rows), prefetchedRows)] {
		slots = append(slots, place(hashes[row]))
	}
	slots = s.newest.Guess(slots)
	for _, slot := range slots {
		seen += s.slots[slot].key + s.cells.Prefetch(slot)
	}
	for _, slot := range slots {
		if key := s.groupKey(slot); len(key) > 0 {
			seen += uint64(key[0])
		}
	}
	s.seen = seen
}

// find returns the newest session of a key.
func (s *store) find(hash uint64, key []byte) (newest uint32, found bool) {
	return s.newest.Find(place(hash), func(slot uint32) bool { return bytes.Equal(s.groupKey(slot), key) })
}

// isWithin reports whether t lies between the first and the last row of a session that ends after w.
func (s *store) isWithin(hash uint64, key []byte, t, w dataflow.Time) bool {
	newest, found := s.find(hash, key)
	if !found || t < s.slots[s.slots[newest].newer].first {
		return false
	}
	slot := s.before(newest, t+1)
	return t <= s.slots[slot].last && s.end(slot) > w
}

// take returns the session for a row at t: the existing one that is less than the gap away, or a new one. If two are,
// it joins them first.
func (s *store) take(hash uint64, key []byte, t dataflow.Time) uint32 {
	newest, found := s.find(hash, key)
	if !found {
		slot := s.add(hash, key, t)
		s.slots[slot].newer, s.slots[slot].older = slot, slot
		s.newest.Add(place(hash), slot)
		return slot
	}
	gap := dataflow.Time(s.gap)
	if oldest := s.slots[newest].newer; t+gap <= s.slots[oldest].first { // the common case for a log in reverse order
		return s.insert(newest, hash, key, t)
	}
	slot := s.before(newest, t+gap)
	if t < s.slots[slot].last+gap {
		return s.extend(slot, t)
	}
	next := s.insert(slot, hash, key, t)
	if slot == newest {
		s.newest.Replace(place(hash), slot, next)
	}
	return next
}

// extend extends a session to a row at t. If the row is also less than the gap away from the previous session, it joins
// the two.
func (s *store) extend(slot uint32, t dataflow.Time) uint32 {
	x := &s.slots[slot]
	if o := &s.slots[x.older]; o.first < x.first && t < o.last+dataflow.Time(s.gap) {
		return s.join(x.older, slot)
	}
	if t < x.first {
		x.first = t
		s.starts.lower(slot, t)
	}
	x.last = max(x.last, t)
	return slot
}

// join makes one session of two neighbours, and returns its slot.
func (s *store) join(older, newer uint32) uint32 {
	first, last := s.slots[older].first, s.slots[newer].last
	into, from := s.list.JoinEither(s.cells, older, newer), newer
	if into == newer {
		from = older
	}
	s.dropEntry(from)
	s.release(from)
	s.slots[into].first, s.slots[into].last = first, last
	s.starts.lower(into, first)
	return into
}

// dropEntry makes the next snapshot delete the entry of a session, if it has one.
func (s *store) dropEntry(slot uint32) {
	if !s.slots[slot].persisted {
		return
	}
	key := s.appendStateKey(nil, slot)
	s.dropped = append(s.dropped, droppedSession{s.cells.KeyGroup(slot), key})
	s.written += int64(len(key))
}

// insert creates a session that is the next newer one after beside in the ring.
func (s *store) insert(beside uint32, hash uint64, key []byte, t dataflow.Time) uint32 {
	slot := s.add(hash, key, t)
	newer := s.slots[beside].newer
	s.slots[slot].newer, s.slots[slot].older = newer, beside
	s.slots[newer].older, s.slots[beside].newer = slot, slot
	if s.slots[beside].indexed {
		s.addToIndex(slot)
	}
	return slot
}

func (s *store) add(hash uint64, key []byte, t dataflow.Time) uint32 {
	var slot uint32
	if last := len(s.unused) - 1; last >= 0 {
		slot = s.unused[last]
		s.unused = s.unused[:last]
		s.cells.Reuse(slot, hash)
	} else {
		slot = s.cells.AddSlot(hash)
		s.slots = append(headroom.Grow(s.slots, 1), session{})
	}
	s.slots[slot] = session{key: uint64(len(s.keys))<<keyLengthBits | uint64(len(key)), first: t, last: t, born: t,
		live: true}
	s.keys = append(headroom.Grow(s.keys, len(key)), key...)
	s.starts.lower(slot, t)
	s.arm(slot)
	return slot
}

// arm sets the timer of a session to its end.
func (s *store) arm(slot uint32) {
	s.slots[slot].due = s.end(slot)
	s.timers.push(timer{s.slots[slot].due, slot})
}

// nextEnded returns a session whose end is at or before w. It returns each session once.
func (s *store) nextEnded(w dataflow.Time) (slot uint32, ok bool) {
	for len(s.timers) > 0 && s.timers[0].at <= w {
		t := s.timers.pop()
		x := &s.slots[t.slot]
		switch {
		case !x.live || x.due != t.at:
		case s.end(t.slot) > w:
			s.arm(t.slot)
		default:
			x.due = dataflow.MinTime
			return t.slot, true
		}
	}
	return 0, false
}

// isNewest reports whether a session is the newest of its key.
func (s *store) isNewest(x *session) bool { return s.slots[x.newer].first <= x.first }

// release frees the slot of a session.
func (s *store) release(slot uint32) {
	x := &s.slots[slot]
	if x.indexed {
		s.removeFromIndex(slot)
	}
	hash := place(s.cells.Hash(slot))
	switch {
	case x.older == slot:
		s.newest.Remove(hash, slot)
	case s.isNewest(x):
		s.newest.Replace(hash, slot, x.older)
	}
	s.slots[x.newer].older, s.slots[x.older].newer = x.older, x.newer
	s.unusedKeys += int(x.key & keyLengthMask)
	s.starts.remove(slot, x.first)
	*x = session{}
	if slot == s.rewrite.slot {
		s.rewrite.values = aggregates.Position{}
	}
	s.unused = append(s.unused, slot)
	s.list.Reset(s.cells, slot)
}

// touch marks a session as changed since the last snapshot.
func (s *store) touch(slot uint32) {
	s.written += s.cells.MarkChanged(slot, int(s.slots[slot].key&keyLengthMask)+sessionStateBytes)
}

// settle frees unused memory after rows have been added.
func (s *store) settle() {
	s.list.Compact(s.cells)
	if len(s.timers) > minSlots && len(s.timers) > 2*s.len() {
		s.retime()
	}
	if s.unusedKeys < 64<<10 || 2*s.unusedKeys < len(s.keys) {
		return
	}
	used := len(s.keys) - s.unusedKeys
	keys := headroom.Make[byte](used + min(used, headroom.Step))
	for slot := range s.slots {
		if x := &s.slots[slot]; x.live {
			key := s.groupKey(uint32(slot))
			x.key = uint64(len(keys))<<keyLengthBits | uint64(len(key))
			keys = append(keys, key...)
		}
	}
	s.keys, s.unusedKeys = keys, 0
}

// minSlots is the number of slots above which memory is freed once half of them are unused.
const minSlots = 1024

// shrink frees the memory of unused slots. No session may be in owner.closing.
func (s *store) shrink() {
	if len(s.slots) <= minSlots || 2*s.len() > len(s.slots) {
		return
	}
	s.rewrite.renumber(s.slots)
	moved := s.cells.Retain(func(slot uint32) bool { return s.slots[slot].live })
	s.slots, s.unused = headroom.Clone(slices.DeleteFunc(s.slots, func(x session) bool { return !x.live })), nil
	for slot := range s.slots {
		x := &s.slots[slot]
		x.newer, x.older = moved[x.newer], moved[x.older]
	}
	s.newest = rows.Index{}
	for slot := range s.slots {
		if s.isNewest(&s.slots[slot]) {
			s.newest.Add(place(s.cells.Hash(uint32(slot))), uint32(slot))
		}
	}
	s.renumberIndexes(moved)
	s.timers, s.starts = nil, nil
	s.retime()
}

// retime removes invalid timers.
func (s *store) retime() {
	s.timers = s.timers[:0]
	for slot := range s.slots {
		if x := &s.slots[slot]; x.live && x.due != dataflow.MinTime {
			s.timers.push(timer{x.due, uint32(slot)})
		}
	}
}

// reset clears everything once there are no sessions left. A moderate amount of memory is kept.
func (s *store) reset() {
	if s.len() > 0 || len(s.slots) == 0 {
		return
	}
	s.written, s.rewrite, s.starts = 0, rewrite{}, nil
	for _, d := range s.dropped {
		s.written += int64(len(d.key))
	}
	if s.capacity() > maxSpareSessions {
		s.cells, s.slots, s.unused, s.keys, s.timers = s.list.NewGroups(), nil, nil, nil, nil
	} else {
		s.cells.Dirty.Clear()
		s.cells.Recycle()
		s.slots, s.unused, s.keys, s.timers = s.slots[:0], s.unused[:0], s.keys[:0], s.timers[:0]
	}
	s.unusedKeys = 0
}

// maxSpareSessions limits the memory that a partition without sessions keeps.
const maxSpareSessions = 1 << 20

// sessionBytes is the memory of a session besides its key and accumulators: its slot, its timer and its place in the
// index of the newest sessions.
const sessionBytes = int(unsafe.Sizeof(session{})+unsafe.Sizeof(timer{})) + 12

// bytes returns the size of the sessions, 0 if there are none. Free slots, unused keys and invalid timers do not count;
// settle and shrink keep each of them below the size of what is in use. Nor does the store itself, because the number
// of stores depends on that of the workers.
func (s *store) bytes() int64 {
	if s.len() == 0 {
		return 0
	}
	return s.cells.SlotBytes(s.len()) - s.empty + int64(s.len()*sessionBytes+len(s.keys)-s.unusedKeys)
}

// capacity returns the approximate memory that has been allocated.
func (s *store) capacity() int64 {
	return s.cells.Capacity() + int64(cap(s.slots)*sessionBytes+cap(s.keys))
}
