package state

import (
	"leat/dataflow/keyed"
	"leat/queries/engine/epochstore"
)

// ownedCopy wraps the on-disk store of keyed state, and refuses reads once another job has claimed the query. From then
// on the store applies the new job's epochs, which do not match the state in this job's memory. This job's operators
// would find entries missing, and panic or never finish.
type ownedCopy struct {
	Copy
	logs *epochstore.Store
}

// NewCursor implements keyed.Disk. It fails if another job has claimed the query. One check, after the cursor is
// opened, is enough: the cursor reads a point-in-time snapshot, and a new job claims the query before it writes.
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
