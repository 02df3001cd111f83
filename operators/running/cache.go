package running

import (
	"cmp"
	"slices"
	"unsafe"

	"leat/codecs"
	"leat/dataflow/keyed"
	"leat/operators/aggregates"
)

// cache has decoded groups of one owner, with their newest sessions. The groups have numbers, which are valid until it
// is emptied.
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
	// kept is the memory above which it is emptied early. A small cache is faster if most groups are new, or
	// get all their rows within a short time. So this grows only if rows need many groups again, see fit.
	kept     int64
	reloaded int  // groups that were decoded from their entries, and have got rows
	loading  bool // many rows of the last batch had groups that were not cached
	removed  int  // groups that have been removed
}

// group is a group in the cache.
type group struct {
	session        // the newest one
	earlier uint64 // number of the other sessions
	written uint64 // hash of its row in the results, see dataflow.Written
	size    uint32 // of the value of its entry; 0 if it has none
	exists  bool   // otherwise the cache only knows that there is no such group
	shown   bool   // the results may have a row of it; only set if rows may have to be withdrawn
	dirty   bool   // the newest session has changed since it was last emitted
	used    bool   // it has got a row since it was loaded
	queued  bool   // it is known to be in spaces.pending
}

const (
	// maxCacheBytes limits the caches of all owners together, because the store has the same groups in less memory.
	maxCacheBytes = 64 << 20
	minKeptBytes  = 512 << 10
	groupBytes    = int64(unsafe.Sizeof(group{}))
	partBytes     = int64(unsafe.Sizeof(part{}))
	// A new entry is assumed to take this memory besides its key, and valueBytes for each aggregate.
	entryBytes, valueBytes = 56, 16
)

// load returns the number of a group, which need not exist. Pointers to other groups are invalid afterwards.
func (o *owner) load(hash uint64, key []byte) uint32 {
	n := o.heads.Find(hash, key)
	if int(n) == len(o.groups) {
		value, _ := o.entries.Get(key)
		o.admit(value)
	}
	return n
}

// reserve prepares the cache for up to n new groups. While it is small, its capacity grows in large steps, because
// append would copy it many times.
func (o *owner) reserve(n int) {
	const doubledGroups = 1 << 14
	if have := len(o.groups); have+n > cap(o.groups) && have >= n/2 && have < doubledGroups {
		n = max(n, 2*have)
		o.groups = slices.Grow(o.groups, n)
		o.heads.Reserve(n)
		if o.ordered {
			o.cells.Reserve(n)
		}
	}
}

// admit adds the group for the newest slot of heads. value is that of its entry, and empty if it has none.
func (o *owner) admit(value []byte) {
	n := len(o.groups)
	o.groups = slices.Grow(o.groups, 1)[:n+1]
	g := &o.groups[n]
	*g = group{session: session{common: o.heads.Partial(uint32(n), 0), parts: g.parts[:0]}}
	if len(value) == 0 {
		return
	}
	if edit := o.decodeGroup(g, value); edit < o.List.Edit() && g.earlier > 0 {
		o.renewEarlier(o.heads.Key(uint32(n)), edit)
		o.touch(uint32(n))
	}
}

// noteUse is called for the first row of a group since it was loaded.
func (o *owner) noteUse(g *group) {
	g.used = true
	if g.exists {
		o.reloaded++
	}
}

func (o *owner) loadKey(key []byte) uint32 { return o.load(codecs.KeyHash(key), key) }

// touch marks a group for the next flush.
func (o *owner) touch(n uint32) {
	if o.heads.Changed.Add(n) {
		size := cmp.Or(int(o.groups[n].size), entryBytes+valueBytes*o.List.Operands())
		o.unflushed += int64(len(o.heads.Key(n)) + size)
	}
}

// remove removes a group that has only one session.
func (o *owner) remove(n uint32) {
	g, key := &o.groups[n], o.heads.Key(n)
	if g.size > 0 {
		o.entries.Delete(key)
	}
	o.dequeue(n)
	o.discard(&g.session)
	o.empty(&g.session)
	*g = group{session: g.session}
	o.removed++
}

// discard is called for a session that has ended, before it is emptied.
func (o *owner) discard(s *session) {
	o.stored.Discard(s.common)
	for i := 0; o.ordered && i < len(s.parts); i++ {
		o.stored.Discard(o.slotOf(&s.parts[i]))
	}
}

// empty makes a session one without rows.
func (o *owner) empty(s *session) {
	o.List.Reset(s.common.Groups, s.common.Slot)
	for i := 0; o.ordered && i < len(s.parts); i++ {
		o.freeSlot(s.parts[i].slot)
	}
	o.parts -= len(s.parts)
	*s = session{common: s.common, parts: s.parts[:0]}
}

// newSession returns an empty session that is not the newest of a group. The caller has to free it.
func (o *owner) newSession() *session { return &session{common: o.cells.Partial(o.newSlot(), 0)} }

func (o *owner) free(s *session) {
	o.empty(s)
	o.freeSlots = append(o.freeSlots, s.common.Slot)
}

func (o *owner) slotOf(p *part) aggregates.Partial { return o.cells.Partial(p.slot, 0) }

func (o *owner) newSlot() (slot uint32) {
	last := len(o.freeSlots) - 1
	if last < 0 {
		return o.cells.AddSlot(0)
	}
	slot, o.freeSlots = o.freeSlots[last], o.freeSlots[:last]
	return slot
}

func (o *owner) freeSlot(slot uint32) {
	o.List.Reset(o.cells, slot)
	o.freeSlots = append(o.freeSlots, slot)
}

// variable returns the memory of the texts and bags in the cache.
func (c *cache) variable() int64 { return c.heads.Variable() + c.cells.Variable() }

// compact frees the texts that have been replaced.
func (o *owner) compact() {
	o.List.Compact(o.heads)
	o.List.Compact(o.cells)
}

// isFull reports whether the cache has reached its limit.
func (o *owner) isFull() bool { return o.bytes() > o.limit }

// bytes returns the memory of the cache without its spare capacity.
func (c *cache) bytes() int64 {
	return c.heads.Bytes() + c.cells.SlotBytes(c.cells.Len()) + int64(len(c.groups))*groupBytes + int64(c.parts)*partBytes
}

// trim is called between two steps of work. It empties the cache if it is full, or if that is cheap and keeps it in the
// cache of the processor. A group with a bag gains too much from being written only once in an epoch.
func (o *owner) trim() {
	switch size := o.bytes(); {
	case size > o.limit:
		o.recycle()
	case size > o.kept && !o.hasBags && !o.hasChanges():
		o.fit()
	}
}

// hasChanges reports whether the cache has groups for OnChanges, which recycle would have to queue.
func (o *owner) hasChanges() bool {
	return len(o.heads.Dirty.List()) > 0 || len(o.listed) > 0
}

// recycle empties the cache, and keeps its memory.
func (o *owner) recycle() {
	o.flush()
	o.listed = nil
	o.heads.Dirty.Clear()
	o.heads.Recycle()
	o.cells.Recycle()
	o.groups, o.freeSlots, o.parts, o.reloaded, o.removed = o.groups[:0], o.freeSlots[:0], 0, 0, 0
}

// flush writes the changed groups to the spaces.
func (o *owner) flush() {
	changed := o.heads.Changed.List()
	for i, n := range changed {
		if i%keyed.PrefetchedKeys == 0 {
			o.prefetch(changed[i:min(len(changed), i+keyed.PrefetchedKeys)])
		}
		g, key := &o.groups[n], o.heads.Key(n)
		if !g.exists {
			continue
		}
		o.stored.UseKeyGroup(o.heads.Hash(n))
		o.Value = o.appendGroup(o.Value[:0], g)
		if g.size > 0 {
			o.entries.Put(key, o.Value)
		} else {
			o.entries.Insert(key, o.Value)
		}
		g.size = uint32(len(o.Value))
		if g.dirty && !g.queued {
			o.pending.Put(key, nil)
			g.queued = true
		}
	}
	o.heads.ForgetChanges()
	o.unflushed = 0
}

// prefetch prepares the use of the entries of some groups.
func (o *owner) prefetch(groups []uint32) {
	o.entries.Part(o.number).Prefetch(func(yield func([]byte) bool) {
		for i := 0; i < len(groups) && yield(o.heads.Key(groups[i])); i++ {
		}
	})
}

// fit empties the cache if most of its groups have ended. If it is larger than cache.kept, it is emptied or allowed to
// grow. Half of the limit is left to the next epoch, because the groups that have changed would have to be queued if
// the cache became full then.
func (o *owner) fit() {
	switch size := o.bytes(); {
	case 2*o.removed > len(o.groups): // compact would free the memory that the next groups need
		o.recycle()
	case size <= min(o.kept, o.limit/2):
	case (size <= o.limit/2 || o.transient) && 4*o.reloaded > len(o.groups):
		o.kept = 2 * size
	default:
		o.recycle()
	}
}

// release frees the cache. It has to follow a flush.
func (o *owner) release() {
	o.cache = cache{heads: o.stored.NewCommon(), cells: o.List.NewGroups(), kept: minKeptBytes}
	o.listed, o.buffer, o.taken, o.fresh = nil, nil, nil, newTimers{}
}

// capacity returns the memory that the cache has allocated.
func (c *cache) capacity() int64 {
	if cap(c.groups) == 0 {
		return 0
	}
	return c.heads.Capacity() + c.cells.Capacity() + int64(cap(c.groups))*groupBytes + int64(c.parts)*partBytes
}
