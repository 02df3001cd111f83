package state

import (
	"leat/dataflow/keyed"
	"leat/queries/engine/epochstore"
)

// ownedCopy is a local copy that can only be read while the job owns the query. After a takeover the copy gets the
// epochs of the new owner, which do not fit the state that this job has in memory. Its operators would find entries
// missing, and panic or never finish.
type ownedCopy struct {
	Copy
	logs *epochstore.Store
}

// NewCursor implements keyed.Disk. A cursor sees the copy as it was when it was opened, and an owner claims the query
// before it writes an epoch. So it is enough to look at the checkpoint once, afterwards.
func (c *ownedCopy) NewCursor() (keyed.Cursor, error) {
	cursor, err := c.Copy.NewCursor()
	if err != nil {
		return nil, err
	}
	if err := c.logs.CheckOwner(); err != nil {
		_ = cursor.Close() // it has not been used
		return nil, err
	}
	return cursor, nil
}
