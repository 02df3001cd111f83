// Package decoded remembers decoded documents, because decoding one takes longer than the rest of a SELECT by key.
package decoded

import (
	"bytes"
	"sync"

	"leat/log/bus"
)

// maxDocuments is the number at which a Cache begins again, so that deleted documents do not add up.
const maxDocuments = 1024

// Cache has the last value of some documents. The zero value is ready for use. It is safe for concurrent use.
type Cache[T any] struct {
	mu    sync.Mutex
	byKey map[string]entry[T]
}

type entry[T any] struct {
	text  []byte
	value T
}

// Documents has the documents of shards.
type Documents interface {
	Doc(shard uint64, key string) (bus.Doc, error)
}

// Load reads a document, and calls decode unless it has the same text as last time. The result must not be changed. It
// is the zero value if there is no such document.
func (c *Cache[T]) Load(docs Documents, shard uint64, key string, decode func(bus.Doc) (T, error)) (value T, _ error) {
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
	c.mu.Lock()
	last, ok := c.byKey[doc.Key]
	c.mu.Unlock()
	if ok && bytes.Equal(last.text, doc.Value) {
		return last.value, nil
	}
	if value, err = decode(doc); err != nil {
		return value, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.byKey == nil || len(c.byKey) >= maxDocuments {
		c.byKey = map[string]entry[T]{}
	}
	c.byKey[doc.Key] = entry[T]{doc.Value, value}
	return value, nil
}
