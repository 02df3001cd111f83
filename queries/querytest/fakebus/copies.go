package fakebus

import (
	"bytes"
	"context"
	"sync"

	"github.com/tidwall/btree"

	"leat/dataflow/keyed"
	"leat/dataflow/keyed/keyedtest"
	"leat/internal/fault"
	"leat/log"
	"leat/queries/output"
	"leat/queries/stored/keyedlog"
)

// Copy is a local copy of the keyed log of a query, in memory. It implements engine.Copy, and advances only when it is
// asked to. It is safe for concurrent use.
type Copy struct {
	Bus *Bus
	ID  string // of the query

	mu      sync.Mutex
	entries *btree.Map[string, []byte]
	next    log.Offset // 0 = there is no copy
}

// Discard deletes the contents, as a node does if they are damaged.
func (c *Copy) Discard() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.entries, c.next = nil, 0
}

// check discards a copy that needs records which have been trimmed. It returns the first offset of the log.
func (c *Copy) check() (first log.Offset, err error) {
	p, err := c.Bus.Partition(output.Keyed.Topic(c.ID), 0)
	if err == nil && c.next < p.First {
		c.entries, c.next = nil, 0
	}
	return p.First, err
}

// Open implements engine.Copy.
func (c *Copy) Open(context.Context) (log.Offset, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	_, err := c.check()
	return c.next, err
}

// Advance implements engine.Copy.
func (c *Copy) Advance(ctx context.Context, next log.Offset) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	first, err := c.check()
	if err != nil || next <= c.next {
		return err
	}
	entries := &btree.Map[string, []byte]{}
	if c.entries != nil {
		entries = c.entries.Copy()
	}
	reader := keyedlog.Reader{Topics: c.Bus, ID: c.ID}
	last, err := reader.Replay(ctx, max(c.next, first), next, 0, func(key, value []byte, deleted bool) error {
		if deleted {
			entries.Delete(string(key))
		} else {
			entries.Set(string(key), bytes.Clone(value))
		}
		return nil
	})
	if err == nil {
		c.entries, c.next = entries, last.Next
	}
	return err
}

// Release implements engine.Copy.
func (c *Copy) Release() {}

// NewCursor implements keyed.Disk.
func (c *Copy) NewCursor() (keyed.Cursor, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.entries == nil {
		return nil, fault.New(fault.Unavailable, "not_ready", "the local copy has been discarded")
	}
	return keyedtest.NewCursor(c.entries.Copy()), nil
}
