package running

import (
	"cmp"
	"slices"
	"unsafe"

	"leat/codecs"
	"leat/dataflow/keyed"
	"leat/operators/aggregates"
	"leat/operators/internal/grouping"
)

// cache has decoded groups, with their newest sessions. The groups have numbers, which are valid until it is emptied.
type cache struct {
	groups []group
	// heads finds the groups by key. The slot of a group has its number, and the common accumulators. heads.Changed are
	// the groups whose entries are outdated.
	heads *aggregates.Groups
	// cells has the ordered accumulators of parts, and the common ones of the earlier sessions that are in use.
	cells     *aggregates.Groups
	freeSlots []uint32 // of cells
	parts     int      // roughly their number
	unflushed int64    // see Cached
	limit     int64    // memory above which the cache is emptied
	// kept is the memory above which it is emptied after an epoch. A small cache is faster if most groups are new, or
	// get all their rows within a short time. So this grows only if rows need many groups again, see fit.
	kept     int64
	reloaded int  // groups that were decoded from their entries, and have got rows
	loading  bool // many rows of the last chunk had groups that were not cached
	removed  int  // groups that have been removed
}

// group is a group in the cache.
type group struct {
	session        // the newest one
	earlier uint64 // number of the other sessions
	size    uint32 // of the value of its entry; 0 if it has none
	exists  bool   // otherwise the cache only knows that there is no such group
	shown   bool   // the results may have a row of it; only set if rows may have to be withdrawn
	dirty   bool   // the newest session has changed since it was last emitted
	used    bool   // it has got a row since it was loaded
	queued  bool   // it is known to be in spaces.pending
}

const (
	// maxCacheBytes limits the cache, because the store has the same groups in less memory.
	maxCacheBytes = 64 << 20
	minKeptBytes  = 2 << 20
	groupBytes    = int64(unsafe.Sizeof(group{}))
	partBytes     = int64(unsafe.Sizeof(part{}))
	// A new entry is assumed to take this memory besides its key, and valueBytes for each aggregate.
	entryBytes, valueBytes = 56, 16
)

// load returns the number of a group, which need not exist. Pointers to other groups are invalid afterwards.
func (a *Aggregate) load(hash uint64, key []byte) uint32 {
	n := a.heads.Find(hash, key)
	if int(n) == len(a.groups) {
		value, _ := a.entries.Get(key)
		a.admit(value)
	}
	return n
}

// reserve prepares the cache for up to n new groups. While it is small, its capacity grows in large steps, because
// append would copy it many times.
func (a *Aggregate) reserve(n int) {
	const doubledGroups = 1 << 14
	if have := len(a.groups); have+n > cap(a.groups) && have >= n/2 && have < doubledGroups {
		n = max(n, 2*have)
		a.groups = slices.Grow(a.groups, n)
		if a.heads.Reserve(n); a.ordered {
			a.cells.Reserve(n)
		}
	}
}

// admit adds the group for the newest slot of heads. value is that of its entry, and empty if it has none.
func (a *Aggregate) admit(value []byte) {
	n := len(a.groups)
	a.groups = slices.Grow(a.groups, 1)[:n+1]
	g := &a.groups[n]
	if *g = (group{session: session{common: a.heads.Partial(uint32(n), 0), parts: g.parts[:0]}}); len(value) > 0 {
		a.decodeGroup(g, value)
	}
}

// noteUse is called for the first row of a group since it was loaded.
func (a *Aggregate) noteUse(g *group) {
	if g.used = true; g.exists {
		a.reloaded++
	}
}

func (a *Aggregate) loadKey(key []byte) uint32 { return a.load(codecs.KeyHash(key), key) }

// chunkGroups returns how many groups to load for the next batch. Wide groups that are read from disk and do not fit in
// that batch may be evicted before the one after it, and would be read again and again.
func (a *Aggregate) chunkGroups() int {
	if a.entries.InMemory() || a.entries.Len() == 0 {
		return grouping.ChunkRows
	}
	return int(min(1+grouping.ChunkBytes*a.entries.Len()/a.entries.Bytes(), grouping.ChunkRows))
}

// touch marks a group for the next flush.
func (a *Aggregate) touch(n uint32) {
	if a.heads.Changed.Add(n) {
		size := cmp.Or(int(a.groups[n].size), entryBytes+valueBytes*a.List.Operands())
		a.unflushed += int64(len(a.heads.Key(n)) + size)
	}
}

// remove removes a group that has only one session.
func (a *Aggregate) remove(n uint32) {
	g, key := &a.groups[n], a.heads.Key(n)
	if g.size > 0 {
		a.entries.Delete(key)
	}
	a.dequeue(n)
	a.discard(&g.session)
	a.empty(&g.session)
	*g = group{session: g.session}
	a.removed++
}

// discard is called for a session that has ended, before it is emptied.
func (a *Aggregate) discard(s *session) {
	a.stored.Discard(s.common)
	for i := 0; a.ordered && i < len(s.parts); i++ {
		a.stored.Discard(a.slotOf(&s.parts[i]))
	}
}

// empty makes a session one without rows.
func (a *Aggregate) empty(s *session) {
	a.List.Reset(s.common.Groups, s.common.Slot)
	for i := 0; a.ordered && i < len(s.parts); i++ {
		a.freeSlot(s.parts[i].slot)
	}
	a.parts -= len(s.parts)
	*s = session{common: s.common, parts: s.parts[:0]}
}

// newSession returns an empty session that is not the newest of a group. The caller has to free it.
func (a *Aggregate) newSession() *session { return &session{common: a.cells.Partial(a.newSlot(), 0)} }

func (a *Aggregate) free(s *session) {
	a.empty(s)
	a.freeSlots = append(a.freeSlots, s.common.Slot)
}

func (a *Aggregate) slotOf(p *part) aggregates.Partial { return a.cells.Partial(p.slot, 0) }

func (a *Aggregate) newSlot() (slot uint32) {
	last := len(a.freeSlots) - 1
	if last < 0 {
		return a.cells.AddSlot(0)
	}
	slot, a.freeSlots = a.freeSlots[last], a.freeSlots[:last]
	return slot
}

func (a *Aggregate) freeSlot(slot uint32) {
	a.List.Reset(a.cells, slot)
	a.freeSlots = append(a.freeSlots, slot)
}

// variable returns the memory of the texts and bags in the cache.
func (c *cache) variable() int64 { return c.heads.Variable() + c.cells.Variable() }

// compact frees the texts that have been replaced.
func (a *Aggregate) compact() {
	a.List.Compact(a.heads)
	a.List.Compact(a.cells)
}

// isFull reports whether the cache has reached its limit.
func (c *cache) isFull() bool { return c.bytes() > c.limit }

// bytes returns the memory of the cache without its spare capacity.
func (c *cache) bytes() int64 {
	return c.heads.Bytes() + c.cells.SlotBytes(c.cells.Len()) + int64(len(c.groups))*groupBytes + int64(c.parts)*partBytes
}

// trim empties the cache if it is full.
func (a *Aggregate) trim() {
	if a.isFull() {
		a.recycle()
	}
}

// recycle empties the cache, and keeps its memory.
func (a *Aggregate) recycle() {
	a.flush()
	a.changes.listed = nil
	a.heads.Dirty.Clear()
	a.heads.Recycle()
	a.cells.Recycle()
	a.groups, a.freeSlots, a.parts, a.reloaded, a.removed = a.groups[:0], a.freeSlots[:0], 0, 0, 0
}

// flush writes the changed groups to the spaces.
func (a *Aggregate) flush() {
	changed := a.heads.Changed.List()
	for i, n := range changed {
		if i%keyed.PrefetchedKeys == 0 {
			a.prefetch(changed[i:min(len(changed), i+keyed.PrefetchedKeys)])
		}
		g, key := &a.groups[n], a.heads.Key(n)
		if !g.exists {
			continue
		}
		if a.Value = a.appendGroup(a.Value[:0], g); g.size > 0 {
			a.entries.Put(key, a.Value)
		} else {
			a.entries.Insert(key, a.Value)
		}
		if g.size == 0 && a.entries.Len() == 1 {
			a.noteOutput()
		}
		if g.size = uint32(len(a.Value)); g.dirty && !g.queued {
			a.pending.Put(key, nil)
			g.queued = true
		}
	}
	a.heads.ForgetChanges()
	a.unflushed = 0
}

// prefetch prepares the use of the entries of some groups.
func (a *Aggregate) prefetch(groups []uint32) {
	a.entries.Prefetch(func(yield func([]byte) bool) {
		for i := 0; i < len(groups) && yield(a.heads.Key(groups[i])); i++ {
		}
	})
}

// Flush implements dataflow.Cacher.
func (a *Aggregate) Flush() {
	a.flush()
	a.timers.flush()
	a.findOldestStart()
	if a.entries.Len() == 0 {
		a.emitted.Delete(nil)
		a.Release()
	} else if len(a.heads.Dirty.List()) == 0 && len(a.changes.listed) == 0 {
		a.fit()
	}
	a.compact()
}

// fit empties the cache if most of its groups have ended. If it is larger than cache.kept, it is emptied or allowed to
// grow. Half of the limit is left to the next epoch, because the groups that have changed would have to be queued if
// the cache became full then.
func (a *Aggregate) fit() {
	switch size := a.bytes(); {
	case 2*a.removed > len(a.groups): // compact would free the memory that the next groups need
		a.recycle()
	case size <= min(a.kept, a.limit/2):
	case size <= a.limit/2 && 4*a.reloaded > len(a.groups):
		a.kept = 2 * size
	default:
		a.recycle()
	}
}

// Release implements dataflow.Cacher.
func (a *Aggregate) Release() {
	a.cache = cache{heads: a.List.NewGroups(), cells: a.List.NewGroups(), limit: a.limit, kept: minKeptBytes}
	a.timers.release()
	a.changes.listed, a.ends.sorted = nil, nil
}

// Cached implements dataflow.Cacher.
func (a *Aggregate) Cached() (memory, unflushed int64) {
	timers := int64(a.timers.bytes())
	if cap(a.groups) == 0 {
		return timers, timers
	}
	memory = a.heads.Capacity() + a.cells.Capacity() + int64(cap(a.groups))*groupBytes + int64(a.parts)*partBytes
	return memory + timers, a.unflushed + timers
}
