// Package formats determines the format of a topic's records: by the codecs.FormatSpec of the query, the registered
// schema of the topic, and the schema IDs in the frames of records. It is the only package that combines formats and
// registered schemas. Code that reads records uses codecs.Format.
package formats

import (
	"context"
	"fmt"
	"sync/atomic"

	"leat/codecs/registry"
	"leat/internal/readscope"
)

// Schemas has the methods of registry.Registry that are needed to read records.
type Schemas interface {
	ByID(id int) (*registry.Schema, error)
	At(subject string, number int) (registry.Version, error)
	Every(subject string) ([]registry.Version, error)
	SubjectsOf(id int) ([]string, error)
	LastID(ctx context.Context) (int, error)
	Changed() (state uint64, next <-chan struct{})
}

// Registry has the methods of registry.Registry that a Library needs.
type Registry interface {
	Schemas
	Subjects(ctx context.Context, prefix string, hidden registry.Hidden) ([]string, error)
	Register(ctx context.Context, subject string, d registry.Draft) (registry.Version, error)
	Check(ctx context.Context, subject string, number int, d registry.Draft) (ok bool, reasons []string, err error)
}

// Library returns the formats of topics, for reading with Source and for writing with Sink. It is safe for concurrent
// use.
type Library struct {
	registry Schemas  // nil if there are no registered schemas
	whole    Registry // the same without the limit of Within; nil if the library is read-only
	last     atomic.Int64
	known    weakByID[schema]          // those that this library has found by ID
	sources  weakByID[registry.Schema] // likewise; see sourceByID
	cache    *Cache
	firsts   atomic.Pointer[firstMessageCache]
}

// New returns a library that uses the schemas of registry, which may be nil.
func New(registry Registry) *Library { return new(Cache).Library(registry) }

// Library is like New for a library that keeps its parsed schemas in c.
func (c *Cache) Library(registry Registry) *Library {
	return &Library{registry: registry, whole: registry, cache: c}
}

// NewReadOnly returns a library whose methods Sink and Within must not be called.
func NewReadOnly(schemas Schemas) *Library { return &Library{registry: schemas, cache: new(Cache)} }

type localKey struct{}

// Local returns a context in which a Library uses the schemas that this node knows, and so never waits. These include
// the pinned schemas of the queries that the node knows.
func Local(ctx context.Context) context.Context { return context.WithValue(ctx, localKey{}, true) }

// catchUp waits until this node knows all schemas that were registered before the call.
func (l *Library) catchUp(ctx context.Context) error {
	if l.registry == nil || ctx.Value(localKey{}) != nil {
		return nil
	}
	last, err := l.registry.LastID(ctx)
	if err != nil {
		return fmt.Errorf("look for new schemas: %w", err)
	}
	for seen := l.last.Load(); int64(last) > seen && !l.last.CompareAndSwap(seen, int64(last)); {
		seen = l.last.Load()
	}
	return nil
}

// catchUpWithRecords is like catchUp for the schemas of records, which may be newer than the request that reads them.
func (l *Library) catchUpWithRecords(ctx context.Context) error {
	return l.catchUp(readscope.Without(ctx))
}

// byID returns the schema with an ID, which must not be greater than the last registered one.
func (l *Library) byID(id int) (*schema, error) {
	if known := l.known.get(id); known != nil {
		return known, nil
	}
	registered, err := l.sourceByID(id)
	if err != nil {
		return nil, err
	}
	s := l.cache.parse(registered)
	l.known.put(id, s)
	return s, nil
}

// sourceByID is like byID, but does not parse the schema. While the result is in use, byID cannot fail for the ID.
func (l *Library) sourceByID(id int) (*registry.Schema, error) {
	if source := l.sources.get(id); source != nil {
		return source, nil
	}
	source, err := l.registry.ByID(id)
	if err == nil {
		l.sources.put(id, source)
	}
	return source, err
}
