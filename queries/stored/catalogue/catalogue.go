// Package catalogue stores queries and their versions as replicated documents.
package catalogue

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"

	"leat/internal/fault"
	"leat/internal/memory"
	"leat/log/bus"
	"leat/queries/plan"
	"leat/queries/sink"
)

// The catalogue is stored in the metadata shard, in these documents:
//
//	query/{name}        an Entry
//	query-cleanup/{id}  a Cleanup, while a deleted version still has data
//	query-sequence      the last assigned ID. Every change of the catalogue writes this document and is fenced by
//	                    its version, so that concurrent changes conflict.
const (
	EntryPrefix   = "query/"
	CleanupPrefix = "query-cleanup/"
	sequenceKey   = "query-sequence"
)

// Catalogue reads and changes the stored queries. It parses a spec once for each version of its document. It is safe
// for concurrent use.
type Catalogue struct {
	topics  bus.Topics
	docs    bus.Documents
	spaces  sink.Namespaces
	formats plan.Formats
	kinds   sink.Kinds
	tables  TableCache

	mu    sync.Mutex
	known map[string]*Query // by the key of the document

	// base is nil unless the documents are an overlay of its own. Then an entry may change without the sequence.
	base    *Catalogue
	all     atomic.Pointer[listing] // always nil in an overlay
	readers atomic.Pointer[readerIndex]
	turn    chan struct{} // has an element while a call of Change has its turn
}

// New returns a catalogue. spaces may be nil if no query writes to a namespace, and formats if all records are JSON.
// kinds are required if a query may have a sink.
func New(
	topics bus.Topics, docs bus.Documents, spaces sink.Namespaces, formats plan.Formats, kinds sink.Kinds,
) *Catalogue {
	return &Catalogue{
		topics: topics, docs: docs, spaces: spaces, formats: formats, kinds: kinds,
		known: map[string]*Query{}, turn: make(chan struct{}, 1),
	}
}

// CountIn makes the caches count in a pool, see memory.Cache.CountIn.
func (c *Catalogue) CountIn(pool *memory.Pool) { c.tables.CountIn(pool) }

// Over returns a catalogue of other documents, such as an overlay of its own. Equal versions of a document have to be
// the same in both, because it takes over the specs that have been parsed.
func (c *Catalogue) Over(docs bus.Documents) *Catalogue {
	other := New(c.topics, docs, c.spaces, c.formats, c.kinds)
	other.Inherit(c)
	return other
}

// Inherit takes over the specs that another catalogue has parsed, see Over. It has to be the first call.
func (c *Catalogue) Inherit(other *Catalogue) {
	other.mu.Lock()
	defer other.mu.Unlock()
	c.known, c.base = maps.Clone(other.known), other
}

// Sequence returns a number that changes with each change of the catalogue or of a declaration.
func (c *Catalogue) Sequence() uint64 {
	doc, _ := c.docs.Doc(bus.MetaShard, sequenceKey) // after an error, reading the catalogue fails too
	return doc.Version
}

// Changed returns a channel that is closed when the catalogue may have changed.
func (c *Catalogue) Changed() <-chan struct{} { return c.docs.DocsChanged(bus.MetaShard) }

// Find returns a query by name. The error is NotFound "unknown_query" if there is none.
func (c *Catalogue) Find(name string) (*Query, error) {
	if last := c.all.Load(); last != nil && last.sequence == c.Sequence() {
		byName := func(q *Query, name string) int { return strings.Compare(q.Name, name) }
		if at, found := slices.BinarySearchFunc(last.queries, name, byName); found {
			return last.queries[at], nil
		}
	}
	doc, err := c.docs.Doc(bus.MetaShard, EntryPrefix+name)
	if err != nil {
		return nil, err
	}
	if doc.Version == 0 {
		return nil, fault.New(fault.NotFound, "unknown_query", "there is no query %q", name)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	q, err := c.parsed(doc)
	if err == nil {
		c.known[doc.Key] = q
	}
	return q, err
}

// Readable is like Find, but also returns an error if the spec can no longer be parsed.
func (c *Catalogue) Readable(name string) (*Query, error) {
	q, err := c.Find(name)
	if err == nil && q.Unreadable != nil {
		return nil, q.Unreadable
	}
	return q, err
}

// listing is a result of All. It is at least as new as its sequence.
type listing struct {
	sequence uint64
	queries  []*Query
}

// All returns the queries, sorted by name, in a slice that the caller may change. If a document cannot be decoded, it
// returns the other queries and an error.
func (c *Catalogue) All() ([]*Query, error) {
	sequence := c.Sequence()
	if last := c.all.Load(); last != nil && last.sequence == sequence {
		return slices.Clone(last.queries), nil
	}
	list, err := c.readAll()
	if err == nil && sequence != 0 && c.base == nil {
		c.all.Store(&listing{sequence, slices.Clone(list)})
	}
	return list, err
}

func (c *Catalogue) readAll() (list []*Query, err error) {
	docs, err := c.docs.Docs(bus.MetaShard, EntryPrefix)
	if err != nil {
		return nil, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	known := make(map[string]*Query, len(docs))
	for _, doc := range docs {
		q, bad := c.parsed(doc)
		if bad != nil {
			err = bad
			continue
		}
		known[doc.Key] = q
		list = append(list, q)
	}
	c.known = known
	return list, err
}

func (c *Catalogue) parsed(doc bus.Doc) (*Query, error) {
	if q := c.known[doc.Key]; q != nil && q.Revision == doc.Version {
		return q, nil
	}
	return c.decode(doc)
}

// Change changes the catalogue in one transaction. prepare is called with the current catalogue and adds to the
// transaction; if it returns done, there is nothing to write. It may be called again after a conflict. It must not take
// long, or call Change.
//
// A change that adds no query, version or declaration is accepted on a full disk. It needs almost no space, and may be
// the way to free some.
//
// Of simultaneous transactions only one succeeds. So after a conflict, the calls on this node take turns until none is
// left. They still compete with other nodes, for as long as those make changes and the context lasts.
func (c *Catalogue) Change(ctx context.Context, prepare func(*bus.Txn, *IDs) (done bool, err error)) error {
	var last uint64 // version of the sequence in the previous attempt
	hasTurn := false
	for attempt, futile := 0, 0; ; attempt++ {
		if !hasTurn && (attempt > 0 || len(c.turn) > 0) {
			select {
			case c.turn <- struct{}{}:
				hasTurn = true
				defer func() { <-c.turn }()
			case <-ctx.Done():
				return fault.New(fault.Unavailable, "overloaded", "too many queries are being changed at once; try again")
			}
		}
		version, conflict, err := c.attempt(ctx, prepare)
		if version == last {
			futile++
		}
		last = version
		if !conflict || futile == maxAttempts {
			return err
		}
	}
}

// ChangeUnmodified is like Change, but stores nothing if the entry of q has been modified or deleted since it was read.
// It is for loops that notice such a modification, and examine the query again.
func (c *Catalogue) ChangeUnmodified(ctx context.Context, q *Query, prepare func(*bus.Txn, *IDs) (bool, error)) error {
	return c.Change(ctx, func(t *bus.Txn, ids *IDs) (done bool, err error) {
		if now, err := c.Find(q.Name); err != nil || now.Revision != q.Revision {
			return true, nil
		}
		return prepare(t, ids)
	})
}

// ChangeSlowly is like Change for a prepare that may take long. Other changes do not wait for it, and it fails if they
// keep interfering.
func (c *Catalogue) ChangeSlowly(ctx context.Context, prepare func(*bus.Txn, *IDs) (done bool, err error)) error {
	for n := 1; ; n++ {
		if _, conflict, err := c.attempt(ctx, prepare); !conflict || n == maxAttempts {
			return err
		}
	}
}

// maxAttempts is the number of conflicts after which a change fails. Change counts only those that are not explained by
// another change of the catalogue.
const maxAttempts = 16

// attempt tries a change once. It returns the version of the sequence that it has read, and whether the error is a
// conflict of the transaction.
func (c *Catalogue) attempt(
	ctx context.Context, prepare func(*bus.Txn, *IDs) (done bool, err error),
) (version uint64, conflict bool, err error) {
	if err := c.topics.Barrier(ctx, bus.MetaShard); err != nil {
		return 0, false, fmt.Errorf("wait for the log to catch up: %w", err)
	}
	sequence, err := c.docs.Doc(bus.MetaShard, sequenceKey)
	if err != nil {
		return 0, false, err
	}
	var ids IDs
	if sequence.Version != 0 {
		last, err := strconv.ParseUint(string(sequence.Value), 10, 64)
		if err != nil {
			return 0, false, fault.New(fault.Corrupt, "corrupt_record", "document %q: %w", sequenceKey, err)
		}
		ids = IDs(last)
	}
	t := bus.Txn{Shard: bus.MetaShard, Fence: &bus.Fence{Key: sequenceKey, Version: sequence.Version}}
	issued := ids
	if done, err := prepare(&t, &ids); err != nil || done {
		return sequence.Version, false, err
	}
	t.Frees = t.Frees || ids == issued && !slices.ContainsFunc(t.Puts, c.isNew)
	t.Puts = append(t.Puts, bus.Doc{Key: sequenceKey, Value: []byte(ids.last())})
	_, err = c.docs.Transact(ctx, t)
	return sequence.Version, fault.KindOf(err) == fault.Conflict, err
}

// isNew reports whether a document would add a query or a declaration.
func (c *Catalogue) isNew(doc bus.Doc) bool {
	if strings.HasPrefix(doc.Key, CleanupPrefix) {
		return false
	}
	present, _ := c.docs.Doc(bus.MetaShard, doc.Key) // after an error, the document counts as new
	return present.Version == 0
}

// Alter is like Change, for an existing query. verb describes the change in errors.
func (c *Catalogue) Alter(
	ctx context.Context, verb, name string, prepare func(*bus.Txn, *IDs, *Query) (done bool, err error),
) error {
	err := c.Change(ctx, func(t *bus.Txn, ids *IDs) (bool, error) {
		q, err := c.Find(name)
		if err != nil {
			return true, err
		}
		return prepare(t, ids, q)
	})
	if err != nil {
		return fmt.Errorf("%s query %q: %w", verb, name, err)
	}
	return nil
}

// IDs assigns the IDs of versions.
type IDs uint64

func (s *IDs) last() string { return strconv.FormatUint(uint64(*s), 10) }

// Issued reports whether an ID has been assigned.
func (s *IDs) Issued(id string) bool {
	n, err := strconv.ParseUint(id, 10, 64)
	return err == nil && n <= uint64(*s)
}

// Next assigns a new ID.
func (s *IDs) Next() string {
	*s++
	return s.last()
}
