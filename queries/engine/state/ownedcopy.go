package state

import (
	"leat/dataflow/keyed"
	"leat/queries/engine/epochstore"
)

// ownedCopy is a local copy that refuses reads once another job owns the query. After a takeover the copy receives the
// epochs of the new owner, which do not match the state in this job's memory. Its operators would miss entries, and
// panic or never finish.
type ownedCopy struct {
	Copy
	logs *epochstore.Store
}

// NewCursor implements keyed.Disk. One check of the owner, after the cursor is opened, is enough: a cursor reads a
// snapshot of the copy, and a new owner claims the query before it writes an epoch.
func (c *ownedCopy) NewCursor() (keyed.Cursor, error) {
	cursor, err := c.Copy.NewCursor()
	if err != nil {
		return nil, err
	}
	if err := c.logs.CheckOwner(); err != nil {
		_ = cursor.Close() // the cursor is unused, so its error does not matter
		return nil, err
	}
	return cursor, nil
}
