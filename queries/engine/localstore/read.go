package localstore

import (
	"errors"

	"github.com/cockroachdb/pebble/v2"
)

func get(db *pebble.DB, dst, key []byte) (value []byte, found bool, err error) {
	value, closer, err := db.Get(key)
	if errors.Is(err, pebble.ErrNotFound) {
		return dst, false, nil
	}
	if err != nil {
		return dst, false, err
	}
	return append(dst, value...), true, closer.Close()
}

// Get appends the value of a key to dst. For many keys, or keys that may not exist, Cursor.SeekPrefixGE is faster.
func (s *Store) Get(dst, key []byte) (value []byte, found bool, err error) {
	err = s.use(func() (err error) {
		s.scheduler.noteSeek(1)
		value, found, err = get(s.db, dst, key)
		return err
	})
	return value, found && err == nil, err
}

// Cursor reads the entries in the order of their keys. It implements keyed.Cursor, and is not safe for concurrent use.
// The methods that move it return false at the end, and after an error. So Error has to be checked then. The results of
// Key and Value are valid until it moves.
type Cursor struct {
	store *Store
	iter  *pebble.Iterator
	value []byte
}

// NewCursor returns a cursor that sees the batches so far, and no later ones. It sees the keys that are not less than
// from, and less than to. Each may be nil, and must not change while the cursor is open.
func (s *Store) NewCursor(from, to []byte) (*Cursor, error) {
	if err := s.hold(); err != nil {
		return nil, err
	}
	if to == nil {
		to = []byte(KeyLimit)
	}
	c := &Cursor{store: s}
	err := s.use(func() (err error) {
		c.iter, err = s.db.NewIter(&pebble.IterOptions{LowerBound: from, UpperBound: to, UseL6Filters: true})
		return err
	})
	if err != nil {
		_ = c.Close() // it returns err
		return nil, err
	}
	return c, nil
}

func (c *Cursor) move(to func(*pebble.Iterator) bool) (valid bool) {
	if c.store.Err() != nil {
		return false
	}
	defer c.store.survive(nil)
	var err error
	if valid = to(c.iter); valid {
		c.value, err = c.iter.ValueAndErr()
	} else {
		err = c.iter.Error()
	}
	if err != nil {
		c.store.Fail(err)
	}
	return valid && err == nil
}

// seek is like move. probes is what it costs in each table, see scheduler.noteSeek.
func (c *Cursor) seek(probes int64, to func(*pebble.Iterator) bool) bool {
	c.store.scheduler.noteSeek(probes)
	return c.move(to)
}

// SeekGE moves to the first key that is not less than the given one.
func (c *Cursor) SeekGE(key []byte) bool {
	return c.seek(seekProbes, func(i *pebble.Iterator) bool { return i.SeekGE(key) })
}

// SeekPrefixGE is like SeekGE, but until the next seek the cursor only sees keys with the same prefix, and cannot move
// backwards. It uses the Bloom filters.
func (c *Cursor) SeekPrefixGE(key []byte) bool {
	return c.seek(1, func(i *pebble.Iterator) bool { return i.SeekPrefixGE(key) })
}

// SeekLT moves to the last key that is less than the given one.
func (c *Cursor) SeekLT(key []byte) bool {
	return c.seek(seekProbes, func(i *pebble.Iterator) bool { return i.SeekLT(key) })
}

// First moves to the first key.
func (c *Cursor) First() bool { return c.seek(seekProbes, (*pebble.Iterator).First) }

// Last moves to the last key.
func (c *Cursor) Last() bool { return c.seek(seekProbes, (*pebble.Iterator).Last) }

// Next moves to the next key.
func (c *Cursor) Next() bool { return c.move((*pebble.Iterator).Next) }

// Prev moves to the previous key.
func (c *Cursor) Prev() bool { return c.move((*pebble.Iterator).Prev) }

// Key returns the current key.
func (c *Cursor) Key() []byte { return c.iter.Key() }

// Value returns the current value.
func (c *Cursor) Value() []byte { return c.value }

// Error returns the error of the store, see Store.Err.
func (c *Cursor) Error() error { return c.store.Err() }

// Close has to be called once. It returns the same as Error.
func (c *Cursor) Close() (err error) {
	defer c.store.drop()
	defer c.store.survive(&err)
	if c.iter != nil {
		_ = c.iter.Close() // move has seen its error
	}
	return c.Error()
}
