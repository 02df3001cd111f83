// Package decoded remembers decoded documents, because decoding one takes longer than the rest of a SELECT by key.
package decoded

import (
	"bytes"

	"leat/internal/memory"
	"leat/log/bus"
)

// Expansion is an estimate of how many times the size of its JSON a decoded document takes.
const Expansion = 6

// Cache has the last value of some documents. The zero value is ready for use. It is safe for concurrent use.
type Cache[T any] struct {
	byKey memory.Cache[string, entry[T]]
}

// CountIn makes the cache count in a pool, of which it takes up to 1/32. See memory.Cache.CountIn.
func (c *Cache[T]) CountIn(pool *memory.Pool) { c.byKey.CountIn(pool, 32) }

type entry[T any] struct {
	text  []byte
	value T
}

// Load reads a document, and calls decode unless it has the same text as last time. The result must not be changed. It
// is the zero value if there is no such document.
func (c *Cache[T]) Load(
	docs bus.DocReader, shard uint64, key string, decode func(bus.Doc) (T, error),
) (value T, _ error) {
	doc, err := docs.Doc(shard, key)
	if err != nil {
		return value, err
	}
	doc.Key = key
	return c.Decode(doc, decode)
}

// Decode is like Load for a document that has been read.
func (c *Cache[T]) Decode(doc bus.Doc, decode func(bus.Doc) (T, error)) (value T, err error) {
	if doc.Version == 0 {
		return value, nil
	}
	last, ok := c.byKey.Get(doc.Key)
	if ok && bytes.Equal(last.text, doc.Value) {
		return last.value, nil
	}
	if value, err = decode(doc); err != nil {
		return value, err
	}
	c.byKey.Put(doc.Key, entry[T]{doc.Value, value}, int64(len(doc.Key)+(1+Expansion)*len(doc.Value)))
	return value, nil
}
