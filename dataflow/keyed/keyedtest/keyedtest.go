// Package keyedtest has a disk in memory, with which tests make operators evict and restore their keyed state.
package keyedtest

import (
	"bytes"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/tidwall/btree"

	"leat/dataflow/keyed"
)

// Disk has the entries that snapshots have written. It implements keyed.Writer and keyed.Disk. The zero value is empty.
type Disk struct {
	entries btree.Map[string, []byte]
	copying sync.Mutex   // a copy changes entries, and owners open their cursors at the same time
	Written int          // bytes of the keys and values that were written
	Read    atomic.Int64 // number of entries that cursors have visited
	Err     error        // if set, NewCursor returns it
}

// Put implements keyed.Writer.
func (d *Disk) Put(key, value []byte) {
	d.Written += len(key) + len(value)
	d.entries.Set(string(key), bytes.Clone(value))
}

// Delete implements keyed.Writer.
func (d *Disk) Delete(key []byte) {
	d.Written += len(key)
	d.entries.Delete(string(key))
}

// Len returns the number of entries.
func (d *Disk) Len() int { return d.entries.Len() }

// NewCursor implements keyed.Disk.
func (d *Disk) NewCursor() (keyed.Cursor, error) {
	d.copying.Lock()
	defer d.copying.Unlock()
	return &cursor{at: d.entries.Copy().Iter(), read: &d.Read}, d.Err
}

// Restore puts all entries in the memory of an empty store.
func (d *Disk) Restore(into *keyed.Store) (err error) {
	d.entries.Scan(func(key string, value []byte) bool {
		err = into.Restore([]byte(key), value, false)
		return err == nil
	})
	return err
}

// NewCursor returns a cursor over entries that no longer change. Like a real one, it overwrites its key and value when
// it moves.
func NewCursor(entries *btree.Map[string, []byte]) keyed.Cursor { return &cursor{at: entries.Iter()} }

type cursor struct {
	at         btree.MapIter[string, []byte]
	prefix     string // "" = any
	key, value []byte
	read       *atomic.Int64 // nil = not counted
}

func (c *cursor) SeekGE(key []byte) bool {
	c.prefix = ""
	return c.moved(c.at.Seek(string(key)))
}

func (c *cursor) SeekPrefixGE(key []byte) bool {
	c.prefix = string(key[:keyed.PrefixLen(key)])
	return c.moved(c.at.Seek(string(key)))
}

func (c *cursor) Next() bool { return c.moved(c.at.Next()) }

func (c *cursor) moved(ok bool) bool {
	clear(c.key)
	clear(c.value)
	if !ok {
		return false
	}
	if c.read != nil {
		c.read.Add(1)
	}
	c.key, c.value = append(c.key[:0], c.at.Key()...), append(c.value[:0], c.at.Value()...)
	return c.prefix == "" || keyed.PrefixLen(c.key) == len(c.prefix) && strings.HasPrefix(c.at.Key(), c.prefix)
}

func (c *cursor) Key() []byte   { return c.key }
func (c *cursor) Value() []byte { return c.value }
func (c *cursor) Error() error  { return nil }
func (c *cursor) Close() error  { return nil }
