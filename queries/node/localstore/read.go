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

func (s *pebbleStore) Get(dst, key []byte) (value []byte, found bool, err error) {
	err = s.use(func() (err error) {
		s.scheduler.noteSeek(1)
		value, found, err = get(s.db, dst, key)
		return err
	})
	return value, found && err == nil, err
}

// pebbleCursor implements Cursor.
type pebbleCursor struct {
	store *pebbleStore
	iter  *pebble.Iterator
	value []byte
}

func (s *pebbleStore) NewCursor(from, to []byte) (Cursor, error) {
	if err := s.hold(); err != nil {
		return nil, err
	}
	if to == nil {
		to = []byte(KeyLimit)
	}
	c := &pebbleCursor{store: s}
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

func (c *pebbleCursor) move(to func(*pebble.Iterator) bool) (valid bool) {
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
func (c *pebbleCursor) seek(probes int64, to func(*pebble.Iterator) bool) bool {
	c.store.scheduler.noteSeek(probes)
	return c.move(to)
}

func (c *pebbleCursor) SeekGE(key []byte) bool {
	return c.seek(seekProbes, func(i *pebble.Iterator) bool { return i.SeekGE(key) })
}

func (c *pebbleCursor) SeekPrefixGE(key []byte) bool {
	return c.seek(1, func(i *pebble.Iterator) bool { return i.SeekPrefixGE(key) })
}

func (c *pebbleCursor) First() bool { return c.seek(seekProbes, (*pebble.Iterator).First) }

func (c *pebbleCursor) Next() bool { return c.move((*pebble.Iterator).Next) }

func (c *pebbleCursor) Key() []byte { return c.iter.Key() }

func (c *pebbleCursor) Value() []byte { return c.value }

func (c *pebbleCursor) Error() error { return c.store.Err() }

func (c *pebbleCursor) Close() (err error) {
	defer c.store.drop()
	defer c.store.survive(&err)
	if c.iter != nil {
		_ = c.iter.Close() // move has seen its error
	}
	return c.Error()
}
