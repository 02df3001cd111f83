package log

import (
	"container/list"
	"slices"
	"sync"
	"sync/atomic"
)

// cacheBytes limits the unpacked batches in memory.
const cacheBytes = 4 * MaxUnpackedBytes

// batchCache has the unpacked batches of all partitions. When its memory is full, it drops the batches that their
// readers have passed, and moves the others to a file. So readers that take turns in many partitions do not cause a
// batch to be unpacked for each read. It is safe for concurrent use.
type batchCache struct {
	limit   func() int // of bytes
	buffers bufferPool
	file    spillFile

	mu           sync.Mutex
	memory, disk cacheTier
	bytes        int            // of the batches in memory
	unused       []*cachedBatch // dropped and without users; unlock frees them
}

// cacheTier has lists of *cachedBatch, the most recently used first.
type cacheTier struct {
	open   list.List // readers are within them
	passed list.List
}

// cachedBatches are the batches of one partition in a batchCache.
type cachedBatches struct {
	all   []*cachedBatch // guarded by batchCache.mu
	count atomic.Int32   // len(all), so that other partitions need no lock
}

// cachedBatch has the records of an unpacked batch, either in memory or in the file.
type cachedBatch struct {
	dividedFrame // its frame is constant; it has no parts if the batch could not be unpacked
	cuts         int
	owner        *cachedBatches
	ready        chan struct{} // closed when parts, records and spilled have their final values
	records      []byte
	spilled      spilled

	// Guarded by batchCache.mu.
	users   int  // calls that have acquired it
	readers int  // an estimate of the readers that have begun it and not yet asked for the record after it
	touched bool // it was read since the last call of dropIdle
	dropped bool
	list    *list.List // nil while it is unpacked or moved
	element *list.Element
}

// acquire returns the batch with a record, or nil. The caller has to release it.
func (c *batchCache) acquire(of *cachedBatches, from Offset, cuts int) *cachedBatch {
	if of.count.Load() == 0 {
		return nil
	}
	c.mu.Lock()
	defer c.unlock()
	return c.find(of, from, cuts)
}

// acquireOrAdd is like acquire for a record of the batch f. If the cache does not have that batch, it adds it without
// records. Then the caller has to unpack it and call loaded, and other readers wait for that.
func (c *batchCache) acquireOrAdd(of *cachedBatches, f frame, from Offset, cuts int) (b *cachedBatch, added bool) {
	c.mu.Lock()
	defer c.unlock()
	if b := c.find(of, from, cuts); b != nil {
		return b, false
	}
	b = &cachedBatch{cuts: cuts, owner: of, ready: make(chan struct{}), users: 1, readers: 1, touched: true}
	b.frame, of.all = f, append(of.all, b)
	of.count.Add(1)
	return b, true
}

// find is acquire for a caller that holds mu.
func (c *batchCache) find(of *cachedBatches, from Offset, cuts int) *cachedBatch {
	i := slices.IndexFunc(of.all, func(b *cachedBatch) bool { return b.cuts == cuts && b.base <= from && from < b.end() })
	if i < 0 {
		return nil
	}
	b := of.all[i]
	if from == b.base || b.readers == 0 {
		b.readers++
	}
	b.users, b.touched = b.users+1, true
	if b.list != nil {
		c.enlist(b)
	}
	return b
}

// pass notes that a reader has passed the batch that ends at an offset, if there is one.
func (c *batchCache) pass(of *cachedBatches, end Offset) {
	if of.count.Load() == 0 {
		return
	}
	c.mu.Lock()
	defer c.unlock()
	for _, b := range of.all {
		if b.end() == end && b.readers > 0 {
			b.readers--
			if b.list != nil {
				c.enlist(b)
			}
		}
	}
}

// enlist puts a batch at the front of the list to which it belongs. The caller must hold mu.
func (c *batchCache) enlist(b *cachedBatch) {
	tier := &c.memory
	if b.records == nil {
		tier = &c.disk
	}
	to := &tier.open
	if b.readers == 0 {
		to = &tier.passed
	}
	if b.list == to {
		to.MoveToFront(b.element)
		return
	}
	c.delist(b)
	b.list, b.element, c.bytes = to, to.PushFront(b), c.bytes+cap(b.records)
}

// delist removes a batch from its list, if it is in one. The caller must hold mu.
func (c *batchCache) delist(b *cachedBatch) {
	if b.list != nil {
		b.list.Remove(b.element)
		b.list, c.bytes = nil, c.bytes-cap(b.records)
	}
}

// loaded publishes a batch that acquireOrAdd has added, and makes room for it.
func (c *batchCache) loaded(b *cachedBatch) {
	c.mu.Lock()
	if b.parts == nil {
		c.drop(b)
	} else if !b.dropped {
		c.enlist(b)
	}
	close(b.ready)
	c.unlock()
	c.shrink()
}

// shrink drops or spills batches until the others fit into memory.
func (c *batchCache) shrink() {
	for old := c.evict(); old != nil; old = c.evict() {
		c.spill(old)
	}
}

// evict drops passed batches until the others fit into memory. If that is not enough, it returns a batch that the
// caller has to spill.
func (c *batchCache) evict() *cachedBatch {
	c.mu.Lock()
	defer c.unlock()
	limit := c.limit()
	for c.bytes > limit && c.memory.passed.Len() > 0 {
		c.drop(c.memory.passed.Back().Value.(*cachedBatch))
	}
	if c.bytes <= limit {
		return nil
	}
	b := c.memory.open.Back().Value.(*cachedBatch)
	c.delist(b)
	b.users++
	// It takes the place of passed batches, so that the file grows only with the number of readers.
	for need := len(b.records); need > 0 && c.disk.passed.Len() > 0; {
		old := c.disk.passed.Back().Value.(*cachedBatch)
		need -= len(old.spilled.pages) * spillPageBytes
		c.drop(old)
	}
	return b
}

// spill replaces a batch from evict by a copy in the file. If there is no room for that, the batch is dropped.
func (c *batchCache) spill(b *cachedBatch) {
	defer c.release(b)
	place, ok := c.file.write(b.records)
	c.mu.Lock()
	defer c.unlock()
	moved := &cachedBatch{dividedFrame: b.dividedFrame, cuts: b.cuts, owner: b.owner, ready: b.ready, spilled: place,
		readers: b.readers, touched: true}
	switch {
	case !ok:
	case b.dropped:
		c.unused = append(c.unused, moved)
	default:
		b.owner.all = append(b.owner.all, moved)
		b.owner.count.Add(1)
		c.enlist(moved)
	}
	c.drop(b)
}

// release ends the use of a batch.
func (c *batchCache) release(b *cachedBatch) {
	c.mu.Lock()
	defer c.unlock()
	if b.users--; b.users == 0 && b.dropped {
		c.unused = append(c.unused, b)
	}
}

// drop removes a batch from the cache. Its users can still read it. The caller must hold mu.
func (c *batchCache) drop(b *cachedBatch) {
	if b.dropped {
		return
	}
	c.delist(b)
	b.dropped = true
	b.owner.all = slices.DeleteFunc(b.owner.all, func(other *cachedBatch) bool { return other == b })
	b.owner.count.Add(-1)
	if b.users == 0 {
		c.unused = append(c.unused, b)
	}
}

// unlock unlocks mu, and then frees the unused batches, because closing a large file takes time.
func (c *batchCache) unlock() {
	unused := c.unused
	c.unused = nil
	c.mu.Unlock()
	for _, b := range unused {
		c.buffers.put(b.records)
		if b.spilled.file != nil {
			c.file.release(b.spilled)
		}
	}
}

// dropIdle drops the batches that were not read since its last call.
func (c *batchCache) dropIdle() {
	c.mu.Lock()
	defer c.unlock()
	for _, l := range []*list.List{&c.memory.open, &c.memory.passed, &c.disk.open, &c.disk.passed} {
		for e := l.Front(); e != nil; {
			b := e.Value.(*cachedBatch)
			e = e.Next()
			if b.touched {
				b.touched = false
			} else {
				c.drop(b)
			}
		}
	}
}

// dropAll removes the batches of a partition.
func (c *batchCache) dropAll(of *cachedBatches) {
	c.mu.Lock()
	defer c.unlock()
	for len(of.all) > 0 {
		c.drop(of.all[0])
	}
}

// read returns about maxBytes of the records of an acquired batch, beginning with the part that has the record from. It
// waits until the batch is unpacked. It returns false if that has failed, or if the file is damaged.
func (c *batchCache) read(b *cachedBatch, from Offset, maxBytes int, buf []byte) (Frames, bool) {
	<-b.ready
	if b.parts == nil {
		return Frames{}, false
	}
	first, end := b.choose(from, maxBytes)
	start, size := int(b.parts[first].pos), int(b.parts[end].pos-b.parts[first].pos)
	if b.records != nil {
		return b.frames(append(buf[:0], b.records[start:start+size]...), from, first, end), true
	}
	buf = slices.Grow(buf[:0], size)[:size]
	if b.spilled.readAt(buf, start) == nil && b.intact(buf, first, end) {
		return b.frames(buf, from, first, end), true
	}
	c.mu.Lock()
	defer c.unlock()
	c.drop(b)
	return Frames{}, false
}
