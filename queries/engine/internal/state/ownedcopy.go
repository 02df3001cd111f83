package state

import (
	"leat/dataflow/keyed"
	"leat/queries/engine/internal/epochstore"
)

// ownedCopy wraps the on-disk store of keyed state, and fails reads once another job has claimed the query. After such
// a claim, the store applies the new job's epochs and diverges from the old job's in-memory state. Without this check,
// the old job's operators could find entries missing, and panic or hang.
type ownedCopy struct {
	Copy
	logs *epochstore.Store
}

// NewCursor implements keyed.Disk. It fails if another job has claimed the query.
//
// The cursor reads a point-in-time snapshot, and a new job always claims the query before it writes. So it is enough to
// check ownership once, after opening the cursor.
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
