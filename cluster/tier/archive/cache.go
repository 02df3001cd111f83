package archive

import (
	"container/list"
	"maps"
	"sync"
	"time"

	"leat/cluster/state"
	"leat/cluster/tier/object"
	"leat/internal/memory"
	"leat/internal/tick"
)

const (
	// maxCacheBytes limits the cache of a node with much memory.
	maxCacheBytes = 256 << 20
	// idleTime is how long an unused entry stays, and how long a partition counts as being read.
	idleTime = 30 * time.Second
	// failureTime is how long the error of a download is returned before the download is repeated.
	failureTime = 500 * time.Millisecond
	// entryBytes is the memory of an entry without its contents.
	entryBytes = 300
)

// key identifies a block of an object, or its footer.
type key struct {
	object uint64 // state.Object.Random
	block  int
}

// footerBlock is key.block for the footer.
const footerBlock = -1

// stage says how soon an entry will be needed. The stages are in the order of eviction.
type stage uint8

const (
	passed     stage = iota // a reader has reached its end
	prefetched              // no reader has reached it yet
	current                 // a reader is within it
	awaited                 // a reader has asked for it, and has not got it yet
	numStages
)

// entry is a block or a footer.
type entry struct {
	key   key
	bytes int64 // of memory

	// These are set before done is closed.
	done   chan struct{}
	data   []byte
	blocks object.Blocks // of a footer
	err    error
	doneAt time.Time

	// These are guarded by cache.mu.
	streak  int // how many blocks a reader will have read in a row when it reaches this one
	stage   stage
	element *list.Element // nil once it has left the cache
	used    time.Time
}

func (e *entry) isDone() bool { return tick.IsClosed(e.done) }

func (e *entry) finish(err error) {
	e.err, e.doneAt = err, time.Now()
	close(e.done)
}

// cache has the entries that are downloaded or being downloaded. It exceeds its limit only for entries that a
// reader waits for.
type cache struct {
	pool *memory.Pool

	mu      sync.Mutex
	entries map[key]*entry
	lists   [numStages]list.List // of *entry, the least recently used first
	bytes   [numStages]int64
	readers map[state.PartitionID]time.Time // when each partition was last read
}

func (c *cache) init(pool *memory.Pool) {
	c.pool, c.entries, c.readers = pool, make(map[key]*entry), make(map[state.PartitionID]time.Time)
	pool.OnPressure(func(excess int64) {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.evict(c.size() - excess)
	})
}

// The caller of the following methods holds mu.

// limit leaves a quarter of the pool to uploads and other caches, and up to three quarters while they use that much.
// Otherwise the pool would evict the blocks that were read ahead, and they would be downloaded again.
func (c *cache) limit() int64 {
	whole := c.pool.Limit()
	others := min(max(c.pool.Used()-c.size(), whole/4), whole/4*3)
	return min(whole-others, maxCacheBytes)
}

func (c *cache) size() int64 {
	return c.bytes[passed] + c.bytes[prefetched] + c.bytes[current] + c.bytes[awaited]
}

// fits reports whether an entry can be added without evicting one that a reader has yet to pass.
func (c *cache) fits(bytes int64) bool { return c.size()-c.bytes[passed]+bytes <= c.limit() }

// find returns an entry, or nil if it has to be downloaded.
func (c *cache) find(k key) *entry {
	e := c.entries[k]
	if e != nil && e.isDone() && e.err != nil && time.Since(e.doneAt) >= failureTime {
		c.remove(e)
		return nil
	}
	return e
}

// add adds an entry that the caller has to download.
func (c *cache) add(k key, bytes int64, s stage) *entry {
	e := &entry{key: k, bytes: bytes + entryBytes, done: make(chan struct{})}
	c.evict(c.limit() - e.bytes)
	c.entries[k] = e
	c.pool.Add(e.bytes)
	c.link(e, s)
	return e
}

func (c *cache) link(e *entry, s stage) {
	e.stage, e.used, e.element = s, time.Now(), c.lists[s].PushBack(e)
	c.bytes[s] += e.bytes
}

func (c *cache) unlink(e *entry) {
	c.lists[e.stage].Remove(e.element)
	c.bytes[e.stage] -= e.bytes
	e.element = nil
}

// touch marks an entry as used.
func (c *cache) touch(e *entry, s stage) {
	if e.element != nil {
		c.unlink(e)
		c.link(e, s)
	}
}

// reach records that a reader asks for an entry.
func (c *cache) reach(e *entry) {
	if e.isDone() {
		c.touch(e, current)
	} else {
		c.touch(e, awaited)
	}
}

func (c *cache) remove(e *entry) {
	c.unlink(e)
	delete(c.entries, e.key)
	c.pool.Release(e.bytes)
}

// evict removes entries until the cache has at most size bytes. It skips those that are being downloaded.
// Of the prefetched entries, the newest are needed last.
func (c *cache) evict(size int64) {
	for s := range numStages {
		element, step := c.lists[s].Front(), (*list.Element).Next
		if s == prefetched {
			element, step = c.lists[s].Back(), (*list.Element).Prev
		}
		for element != nil && c.size() > size {
			e := element.Value.(*entry)
			element = step(element)
			if e.isDone() {
				c.remove(e)
			}
		}
	}
}

// The following methods take mu.

// advance is touch for a caller that does not hold mu.
func (c *cache) advance(e *entry, s stage) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.touch(e, s)
}

// dropObject removes all entries of an object.
func (c *cache) dropObject(o *state.Object) {
	c.removeIf(func(e *entry) bool { return e.key.object == o.Random })
}

func (c *cache) expire() {
	c.removeIf(func(e *entry) bool { return time.Since(e.used) >= idleTime })
	c.mu.Lock()
	defer c.mu.Unlock()
	maps.DeleteFunc(c.readers, func(_ state.PartitionID, last time.Time) bool { return time.Since(last) >= idleTime })
}

func (c *cache) removeIf(unwanted func(*entry) bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, e := range c.entries {
		if e.isDone() && unwanted(e) {
			c.remove(e)
		}
	}
}
