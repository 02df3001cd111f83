package engine

import (
	"fmt"
	"sync/atomic"

	"leat/dataflow/keyed"
	"leat/internal/fault"
	"leat/log/bus"
	"leat/queries/engine/checkpoint"
)

// ownedCopy is a local copy that can only be read while the job owns the query. After a takeover the copy gets the
// epochs of the new owner, which do not fit the state that this job has in memory. Its operators would find entries
// missing, and panic or never finish.
type ownedCopy struct {
	Copy
	docs             Documents
	shard            uint64
	id, query, owner string
	confirmed        atomic.Uint64 // a version of the checkpoint that has this owner
}

// ownCopy wraps c so that it can be read only while the owner of s owns the query. It returns nil if c is nil.
func ownCopy(c Copy, s *store) Copy {
	if c == nil {
		return nil
	}
	return &ownedCopy{Copy: c, docs: s.docs, shard: s.shard, id: s.id, query: s.query, owner: s.owner}
}

// NewCursor implements keyed.Disk. A cursor sees the copy as it was when it was opened, and an owner claims the query
// before it writes an epoch. So it is enough to look at the checkpoint once, afterwards.
func (c *ownedCopy) NewCursor() (keyed.Cursor, error) {
	cursor, err := c.Copy.NewCursor()
	if err != nil {
		return nil, err
	}
	if err := c.checkOwner(); err != nil {
		_ = cursor.Close() // it has not been used
		return nil, err
	}
	return cursor, nil
}

func (c *ownedCopy) checkOwner() error {
	doc, err := c.docs.Doc(c.shard, checkpoint.Key(c.id))
	if err != nil {
		return fmt.Errorf("look at the checkpoint: %w", err)
	}
	if doc.Version == 0 || doc.Version == c.confirmed.Load() {
		return nil
	}
	stored, err := bus.DecodeDoc[struct {
		Owner string `json:"owner"`
	}](doc)
	if err != nil {
		return err
	}
	if stored.Owner != c.owner {
		return fault.New(fault.Conflict, "fenced", "query %q is run by another owner", c.query)
	}
	c.confirmed.Store(doc.Version)
	return nil
}
