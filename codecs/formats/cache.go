package formats

import (
	"maps"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"weak"

	"leat/codecs/protocodec"
	"leat/codecs/registry"
	"leat/internal/memory"
)

const (
	// minDecoderBytes is the memory for the parsed schemas of a decoder, if the cache has less.
	minDecoderBytes = 16 << 20
	// All parsed schemas together may take crowdedFactor times the memory of one decoder. Beyond that, a decoder keeps
	// only crowdedDecoderBytes between batches.
	crowdedFactor       = 3
	crowdedDecoderBytes = 1 << 20
)

// Cache has parsed schemas for several libraries. The zero value has a fixed limit. It is safe for concurrent use.
type Cache struct {
	recent   memory.Cache[int, *schema] // by ID
	inUse    weakByID[schema]           // finds evicted schemas that a decoder still has
	compiler protocodec.Compiler
	parsing  registry.ParseLimiter
	// live is the memory of the schemas that have not been garbage collected; nil if it is not counted. It is a separate
	// object, so that their cleanups do not keep the cache alive.
	live *atomic.Int64
}

// NewCache returns a cache that takes up to half of a pool, which may be nil.
func NewCache(pool *memory.Pool) *Cache {
	c := &Cache{live: new(atomic.Int64)}
	c.recent.CountIn(pool, 2)
	return c
}

// fits reports whether one decoder may keep parsed schemas of so many bytes.
func (c *Cache) fits(bytes int64) bool { return bytes <= minDecoderBytes || bytes <= c.recent.Limit() }

// isCrowded reports whether the cache and all decoders together have too many parsed schemas.
func (c *Cache) isCrowded() bool { return c.live != nil && !c.fits(c.live.Load()/crowdedFactor) }

// parse returns a registered schema in parsed form.
func (c *Cache) parse(source *registry.Schema) *schema {
	if s := c.find(source); s != nil {
		return s
	}
	defer c.parsing.Begin(source.Text, source.Sources)()
	if s := c.find(source); s != nil { // it was parsed during the wait
		return s
	}
	s := parseWith(&c.compiler, source)
	if live := c.live; live != nil {
		live.Add(s.bytes)
		runtime.AddCleanup(s, func(bytes int64) { live.Add(-bytes) }, s.bytes)
	}
	c.inUse.put(s.id, s)
	c.recent.Put(s.id, s, s.bytes, s.shared...)
	return s
}

// find returns nil if a schema has to be parsed. The ID is not enough, because a dry run and the mode IMPORT can give
// it to another schema.
func (c *Cache) find(source *registry.Schema) *schema {
	s, recent := c.recent.Get(source.ID)
	if !recent {
		s = c.inUse.get(source.ID)
	}
	if s == nil || !isSame(s.source, source) {
		return nil
	}
	if !recent {
		c.recent.Put(s.id, s, s.bytes, s.shared...)
	}
	return s
}

func isSame(a, b *registry.Schema) bool {
	return a == b || a.Type == b.Type && a.Text == b.Text && a.FirstSubject == b.FirstSubject &&
		slices.Equal(a.References, b.References) && slices.Equal(a.Sources, b.Sources)
}

// weakByID has schemas by ID, without keeping them in memory. It is safe for concurrent use.
type weakByID[T any] struct {
	mu      sync.Mutex
	byID    map[int]weak.Pointer[T]
	pruneAt int // the number of entries at which those of collected schemas are deleted
}

// get returns nil if there is no such schema.
func (w *weakByID[T]) get(id int) *T {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.byID[id].Value()
}

func (w *weakByID[T]) put(id int, s *T) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.byID == nil {
		w.byID = map[int]weak.Pointer[T]{}
	}
	if len(w.byID) >= w.pruneAt {
		maps.DeleteFunc(w.byID, func(_ int, p weak.Pointer[T]) bool { return p.Value() == nil })
		w.pruneAt = 2 * len(w.byID)
	}
	w.byID[id] = weak.Make(s)
}
