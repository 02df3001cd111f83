package registry

import (
	"sync"
	"unique"

	"leat/codecs"
	"leat/internal/memory"
)

// entry is a cached schema. version is the version of its document.
type entry struct {
	schema  *Schema
	version uint64
	parsed  parsed // nil if it has not been needed yet
}

// cache has schemas by their IDs. The zero cache is empty.
type cache struct{ entries memory.Cache[int, *entry] }

// get returns the entry for a schema ID, or nil if there is none for this version of the document.
func (c *cache) get(id int, version uint64) *entry {
	if e, found := c.entries.Get(id); found && e.version == version {
		return e
	}
	return nil
}

func (c *cache) put(e *entry) {
	bytes, shared := e.schema.Memory()
	if e.parsed != nil {
		own, imports := e.parsed.memory()
		bytes, shared = bytes+own, append(shared, imports...)
	}
	c.entries.Put(e.schema.ID, e, bytes, shared...)
}

// Memory estimates the bytes of the schema, and those of its Sources. The schemas of a registry share the texts of
// their sources for as long as one of these results is in use.
func (s *Schema) Memory() (own int64, sources []memory.Shared) {
	for _, source := range s.Sources {
		sources = append(sources, memory.Shared{ID: unique.Make(source.Text), Bytes: int64(len(source.Text))})
	}
	return int64(256 + len(s.Text) + 128*(len(s.References)+len(s.Sources))), sources
}

// largeText is the size of a schema with its sources from which a ParseLimiter makes it wait.
const largeText = 16 << 10

// ParseLimiter lets one large schema be parsed at a time, because a parser takes up to a hundred times the size of the
// text. The zero value is ready for use.
type ParseLimiter struct{ large sync.Mutex }

// Begin waits until a schema may be parsed. The caller must not wait for anything before it calls end.
func (l *ParseLimiter) Begin(text string, sources []codecs.NamedSchema) (end func()) {
	size := len(text)
	for _, s := range sources {
		size += len(s.Text)
	}
	if size < largeText {
		return func() {}
	}
	l.large.Lock()
	return l.large.Unlock
}
