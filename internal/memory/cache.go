package memory

import (
	"container/list"
	"sync"
)

const (
	// uncountedBytes is the limit of a Cache without a pool.
	uncountedBytes = 128 << 20
	// maxPoolBytes caps the pool of which a Cache gets a share, because entries that are never read again stay until
	// the cache is full.
	maxPoolBytes = 1 << 30
	entryBytes   = 160 // of an entry without its value
)

// Cache is an LRU cache that is limited in bytes. It always keeps the most recently used entry, so that a value which
// exceeds the limit is not computed again for every use.
//
// The zero value is ready for use, and has a fixed limit. A Cache is safe for concurrent use, and must not be copied.
type Cache[K comparable, V any] struct {
	pool  *Pool
	share int64

	mu      sync.Mutex
	byKey   map[K]*list.Element
	byUse   list.List   // of *cacheEntry, the most recently used first
	holders map[any]int // the number of entries for each Shared.ID
	bytes   int64
}

// Shared is memory that several entries of a Cache may refer to. It counts once.
type Shared struct {
	ID    any // comparable
	Bytes int64
}

type cacheEntry[K comparable, V any] struct {
	key    K
	value  V
	bytes  int64
	shared []Shared
}

// CountIn makes the cache count in pool, and limits it to 1/share of the pool's limit. It must be called before the
// first use. The pool keeps the cache from being garbage collected. A nil pool has no effect.
func (c *Cache[K, V]) CountIn(pool *Pool, share int64) {
	c.pool, c.share = pool, share
	pool.OnPressure(func(int64) {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.evict()
	})
}

// Limit returns the bytes that the cache may hold now.
func (c *Cache[K, V]) Limit() int64 {
	if c.pool == nil {
		return uncountedBytes
	}
	return min(c.pool.Limit(), maxPoolBytes) / c.share
}

// Get returns the value of a key.
func (c *Cache[K, V]) Get(key K) (value V, found bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	element := c.byKey[key]
	if element == nil {
		return value, false
	}
	c.byUse.MoveToFront(element)
	return element.Value.(*cacheEntry[K, V]).value, true
}

// Put sets the value of a key. bytes is the memory of both, without shared.
func (c *Cache[K, V]) Put(key K, value V, bytes int64, shared ...Shared) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.byKey == nil {
		c.byKey, c.holders = map[K]*list.Element{}, map[any]int{}
	}
	if old := c.byKey[key]; old != nil {
		c.remove(old)
	}
	entry := &cacheEntry[K, V]{key, value, entryBytes + bytes, shared}
	c.byKey[key] = c.byUse.PushFront(entry)
	c.count(entry.bytes)
	for _, s := range shared {
		c.holders[s.ID]++
		if c.holders[s.ID] == 1 {
			c.count(s.Bytes)
		}
	}
	c.evict()
}

// The methods below need mu.

func (c *Cache[K, V]) count(bytes int64) {
	c.bytes += bytes
	c.pool.Add(bytes)
}

func (c *Cache[K, V]) evict() {
	for limit := c.Limit(); c.bytes > limit && c.byUse.Len() > 1; {
		c.remove(c.byUse.Back())
	}
}

func (c *Cache[K, V]) remove(element *list.Element) {
	entry := c.byUse.Remove(element).(*cacheEntry[K, V])
	delete(c.byKey, entry.key)
	c.count(-entry.bytes)
	for _, s := range entry.shared {
		c.holders[s.ID]--
		if c.holders[s.ID] == 0 {
			delete(c.holders, s.ID)
			c.count(-s.Bytes)
		}
	}
}
