package view

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"iter"
	"slices"
	"sync/atomic"

	"github.com/tidwall/btree"

	"leat/queries/node/localstore"
)

// store has the entries of tables, sorted by key.
type store interface {
	// cursor returns a snapshot that has at least the keys from one up to another.
	cursor(from, to []byte) (cursor, error)
	// write applies all changes or none, in their order. It may keep their keys and values.
	write(ctx context.Context, changes []change) error
	// load is like write for many entries, which come in the order of their keys, each once. A store on disk does not
	// lose the earlier writes in a crash if it keeps this one.
	load(ctx context.Context, entries iter.Seq[*change]) error
}

// cursor is like localstore.Cursor. A failure looks like the end of the entries, until Error or Close reports it.
type cursor interface {
	SeekGE(key []byte) bool
	Next() bool
	Key() []byte
	Value() []byte
	Error() error
	Close() error
}

// change sets the value of a key. Without a value it deletes the key, or all keys from it up to end.
type change struct{ key, value, end []byte }

// byKey returns changes of one space in the order of their keys. They are sorted by the first bytes of the keys as far
// as possible, because the keys themselves are not in the cache of the processor.
func byKey(changes []change) iter.Seq[*change] {
	type head struct {
		high, low uint64
		of        *change
	}
	heads := make([]head, len(changes))
	for i := range changes {
		var first [16]byte
		copy(first[:], changes[i].key[prefixLen:])
		heads[i] = head{binary.BigEndian.Uint64(first[:]), binary.BigEndian.Uint64(first[8:]), &changes[i]}
	}
	slices.SortFunc(heads, func(a, b head) int {
		switch {
		case a.high != b.high:
			return cmp.Compare(a.high, b.high)
		case a.low != b.low:
			return cmp.Compare(a.low, b.low)
		}
		return bytes.Compare(a.of.key, b.of.key)
	})
	return func(yield func(*change) bool) {
		for i := 0; i < len(heads) && yield(heads[i].of); i++ {
		}
	}
}

// diskError is an error of the store on disk.
type diskError struct{ error }

func (e diskError) Unwrap() error { return e.error }

func onDisk(err error) error {
	if err == nil {
		return nil
	}
	return diskError{err}
}

// diskStore is shared by all tables on disk.
type diskStore struct {
	localstore.Store
	dirty atomic.Bool // it has been written since the last flush
}

type diskCursor struct{ localstore.Cursor }

func (c diskCursor) Close() error { return onDisk(c.Cursor.Close()) }

func (s *diskStore) cursor(from, to []byte) (cursor, error) {
	c, err := s.NewCursor(from, to)
	return diskCursor{c}, onDisk(err)
}

func (s *diskStore) write(ctx context.Context, changes []change) error {
	batch := s.NewBatch()
	for _, c := range changes {
		switch {
		case c.value != nil:
			batch.Put(c.key, c.value)
		case c.end != nil:
			batch.DeleteRange(c.key, c.end)
		default:
			batch.Delete(c.key)
		}
	}
	defer s.dirty.Store(true)
	return onDisk(batch.Commit(ctx, nil)) // each table has its position in its header
}

func (s *diskStore) load(ctx context.Context, entries iter.Seq[*change]) error {
	return onDisk(s.Ingest(ctx, nil, func(t localstore.Writer) {
		for e := range entries {
			t.Put(e.key, e.value)
		}
	}))
}

// memoryStore has one table, whose lock guards it.
type memoryStore struct {
	tree   *btree.BTreeG[entry]
	frozen *btree.BTreeG[entry] // a copy of tree that all cursors share; nil if it has changed since the last cursor
	bytes  atomic.Int64
}

type entry struct{ key, value []byte }

// size includes the entry's share of the tree.
func (e entry) size() int64 { return int64(80 + cap(e.key) + cap(e.value)) }

func newMemoryStore() *memoryStore {
	less := func(a, b entry) bool { return bytes.Compare(a.key, b.key) < 0 }
	return &memoryStore{tree: btree.NewBTreeGOptions(less, btree.Options{NoLocks: true})}
}

func (s *memoryStore) cursor(_, _ []byte) (cursor, error) { return s.snapshot(), nil }

func (s *memoryStore) snapshot() cursor {
	if s.frozen == nil {
		s.frozen = s.tree.Copy()
	}
	return &memoryCursor{s.frozen.Iter()}
}

func (s *memoryStore) write(_ context.Context, changes []change) error {
	remove := func(old entry, found bool) {
		if found {
			s.bytes.Add(-old.size())
		}
	}
	for _, c := range changes {
		e := entry{c.key, c.value}
		switch {
		case c.value != nil:
			remove(s.tree.Set(e))
			s.bytes.Add(e.size())
		case c.end != nil:
			old := s.snapshot()
			for ok := old.SeekGE(c.key); ok && bytes.Compare(old.Key(), c.end) < 0; ok = old.Next() {
				remove(s.tree.Delete(entry{key: old.Key()}))
			}
		default:
			remove(s.tree.Delete(e))
		}
		s.frozen = nil
	}
	return nil
}

func (s *memoryStore) load(ctx context.Context, entries iter.Seq[*change]) (err error) {
	for e := range entries {
		err = cmp.Or(err, s.write(ctx, []change{*e}))
	}
	return err
}

type memoryCursor struct{ btree.IterG[entry] }

func (c *memoryCursor) SeekGE(key []byte) bool { return c.Seek(entry{key: key}) }
func (c *memoryCursor) Key() []byte            { return c.Item().key }
func (c *memoryCursor) Value() []byte          { return c.Item().value }
func (c *memoryCursor) Error() error           { return nil }
func (c *memoryCursor) Close() error           { return nil }
