package source

import (
	"context"
	"fmt"
	"slices"
	"sync"

	"leat/internal/fault"
	"leat/internal/howto"
	"leat/log/bus"
)

// The catalogue is stored in the metadata shard, in these documents:
//
//	source/{name}           an entry
//	source-deleted/{token}  the last entry of a deleted source, for a few minutes; see Manager.dropAgain
//	source-discovery/{token}   a discoveryReport, if the spec has or had schemas
//
// An entry is written before the topics and documents of its source, and is deleted after them. So whatever has no
// entry is left over and can be deleted.
const (
	entryPrefix     = "source/"
	deletedPrefix   = "source-deleted/"
	discoveryPrefix = "source-discovery/"
)

// entry is a source in the catalogue. One that was read from there is shared and immutable.
type entry struct {
	Spec      Spec   `json:"spec"`
	Token     string `json:"token"`
	CreatedMs int64  `json:"created_ms"`
	// Shard is that of the source while it has no topics.
	Shard  uint64       `json:"shard"`
	Tables []tableEntry `json:"tables"` // those of Spec.Tables in their order, then the discovered ones
	// Withheld is Discovery.Withheld of the time when the spec was stored. Later ones are in the discoveryReport, because
	// a change of the entry restarts the run.
	Withheld []Withheld `json:"withheld,omitempty"`
	// Requests is the highest number that a Table.Request has had. An added table gets a new number too, so that it is
	// copied even if its topic is left over from an earlier time.
	Requests uint64    `json:"requests,omitempty"`
	Paused   bool      `json:"paused,omitempty"`
	Deletion *deletion `json:"deletion,omitempty"` // nil unless the source is being deleted

	revision uint64 // the version of the document
}

// tableEntry is a Table in an entry.
type tableEntry struct {
	Name    string `json:"name"`
	Topic   string `json:"topic"`
	Request uint64 `json:"request,omitempty"`
	// FoundMs is when discovery has found the table; 0 if it was there when a spec was stored.
	FoundMs int64 `json:"found_ms,omitempty"`
}

// deletion describes a deletion in progress.
type deletion struct {
	KeepSlot bool   `json:"keep_slot,omitempty"`
	Error    string `json:"error,omitempty"` // of the last attempt
}

// source returns the source as its Kind sees it.
func (e *entry) source(restored uint64) Source {
	s := Source{
		Name: e.Spec.Name, Token: e.Token, Restored: restored, Connection: e.Spec.Connection, Options: e.Spec.Options,
		Schemas: e.Spec.Schemas, Except: e.Spec.Except, Withheld: e.Withheld,
	}
	for i, t := range e.Tables {
		table := e.specOf(i).table(t.Name)
		table.Topic, table.Request = t.Topic, t.Request
		s.Tables = append(s.Tables, table)
	}
	return s
}

func (e *entry) topics() (names []string) {
	for _, t := range e.Tables {
		names = append(names, t.Topic)
	}
	return names
}

// owns reports whether a topic has to exist for the source. e may be nil.
func (e *entry) owns(topic string) bool {
	return e.live() && slices.ContainsFunc(e.Tables, func(t tableEntry) bool { return t.Topic == topic })
}

// live reports whether the source exists and is not being deleted. e may be nil.
func (e *entry) live() bool { return e != nil && e.Deletion == nil }

// catalogue reads and changes the entries. It decodes each version of a document once. It is safe for concurrent use.
type catalogue struct {
	topics Topics
	docs   Documents

	mu    sync.Mutex
	known map[string]*entry // by the key of the document
}

func errUnknown(name string) error {
	return fault.New(fault.NotFound, "unknown_source", "there is no source %q", name)
}

// find returns an entry as this node knows it, or nil if there is none.
func (c *catalogue) find(name string) (*entry, error) {
	doc, err := c.docs.Doc(bus.MetaShard, entryPrefix+name)
	if err != nil || doc.Version == 0 {
		return nil, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.decoded(doc)
}

// latest is like find, but sees every change that any node has acknowledged before the call.
func (c *catalogue) latest(ctx context.Context, name string) (*entry, error) {
	if err := c.topics.Barrier(ctx, bus.MetaShard); err != nil {
		return nil, fmt.Errorf("wait for the log to catch up: %w", err)
	}
	return c.find(name)
}

// all returns the entries, sorted by name. If a document cannot be decoded, it returns the others and an error.
func (c *catalogue) all() (list []*entry, err error) {
	docs, err := c.docs.Docs(bus.MetaShard, entryPrefix)
	if err != nil {
		return nil, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	known := make(map[string]*entry, len(docs))
	for _, doc := range docs {
		e, bad := c.decoded(doc)
		if bad != nil {
			err = bad
			continue
		}
		known[doc.Key], list = e, append(list, e)
	}
	c.known = known
	return list, err
}

func (c *catalogue) decoded(doc bus.Doc) (*entry, error) {
	if e := c.known[doc.Key]; e != nil && e.revision == doc.Version {
		return e, nil
	}
	e, err := bus.DecodeDoc[entry](doc)
	if err != nil {
		return nil, err
	}
	e.revision = doc.Version
	return &e, nil
}

// change replaces the entry of a source, and returns the one that it has then. prepare gets the latest entry, or nil
// if there is none. It returns a changed copy, or its argument if there is nothing to write. It is called again if
// somebody else has changed the entry in the meantime.
func (c *catalogue) change(ctx context.Context, name string, prepare func(old *entry) (*entry, error)) (*entry, error) {
	const tries = 16
	for n := 1; ; n++ {
		old, err := c.latest(ctx, name)
		if err != nil {
			return nil, err
		}
		next, err := prepare(old)
		if err != nil || next == old {
			return next, err
		}
		t := bus.Txn{
			Shard: bus.MetaShard, Fence: &bus.Fence{Key: entryPrefix + name},
			Puts:  []bus.Doc{{Key: entryPrefix + name, Value: bus.EncodeDoc(next)}},
			Frees: next.Paused || next.Deletion != nil, // both have to work while the disk is full
		}
		if old != nil {
			t.Fence.Version = old.revision
		}
		result, err := c.docs.Transact(ctx, t)
		if err == nil {
			next.revision = result.Versions[0]
			return next, c.topics.Barrier(ctx, bus.MetaShard)
		}
		if !bus.IsFenced(err) || n == tries {
			return nil, err
		}
	}
}

// alter is like change, for a source that has to exist and must not be in deletion. edit changes a copy of its entry,
// and reports whether it has.
func (c *catalogue) alter(ctx context.Context, name string, edit func(*entry) (bool, error)) (*entry, error) {
	return c.change(ctx, name, func(old *entry) (*entry, error) {
		if old == nil {
			return nil, errUnknown(name)
		}
		if old.Deletion != nil {
			return nil, errDeleting(name)
		}
		next := *old
		next.Tables = slices.Clone(old.Tables)
		if changed, err := edit(&next); !changed || err != nil {
			return old, err
		}
		return &next, nil
	})
}

func errChanged(name string) error {
	return fault.New(fault.Conflict, "fenced", "source %q has been changed", name)
}

func errDeleting(name string) error {
	return fault.New(fault.Conflict, "source_deleting", "source %q is being deleted, and its status says what that "+
		"waits for: wait, or leave its slot in the database with %s", name, howto.AbandonSource.For(name))
}

// source returns the Source of an entry. Source.Restored comes from the metadata shard, so that it stays the same when
// the source moves.
func (c *catalogue) source(ctx context.Context, e *entry) (Source, error) {
	doc, err := c.docs.Doc(bus.MetaShard, bus.RestoredKey)
	if err != nil || doc.Version == 0 || doc.UpdatedMs != 0 {
		return e.source(doc.Version), err
	}
	// The document gets its final version, which is unique, with the first transaction of the shard after the restore.
	if _, err := c.docs.Transact(ctx, bus.Txn{Shard: bus.MetaShard, Deletes: []string{entryPrefix}}); err != nil {
		return Source{}, err
	}
	if err := c.topics.Barrier(ctx, bus.MetaShard); err != nil {
		return Source{}, err
	}
	doc, err = c.docs.Doc(bus.MetaShard, bus.RestoredKey)
	return e.source(doc.Version), err
}

// shardOf returns the shard of a source, which is that of its topics.
func (c *catalogue) shardOf(e *entry) uint64 {
	for _, t := range e.Tables {
		if topic, ok := c.topics.Topic(t.Topic); !ok || !topic.Owned {
			continue
		}
		if at, ok := c.topics.Locate(t.Topic, 0); ok {
			return at.Shard
		}
	}
	return e.Shard
}
