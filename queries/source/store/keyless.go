package store

import (
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"slices"
	"strconv"

	"leat/log"
)

// In a table without a key, the key of a record is the Digest of its row in hexadecimal, a hyphen, and the offset at
// which the row was added. So equal rows have different keys, and adding a row needs no lookup. Removing a row deletes
// any one of the keys that begin with its digest.

// Digest stands for the JSON of a row.
type Digest [16]byte

// DigestOf returns the digest of a row.
func DigestOf(row []byte) Digest {
	sum := sha256.Sum256(row)
	return Digest(sum[:len(Digest{})])
}

// MaxGeneratedKey is the greatest length of a key that Add generates.
const MaxGeneratedKey = 2*len(Digest{}) + len("-9223372036854775807")

func (d Digest) appendPrefix(dst []byte) []byte { return append(hex.AppendEncode(dst, d[:]), '-') }

func (d Digest) appendKey(dst []byte, added log.Offset) []byte {
	return strconv.AppendInt(d.appendPrefix(dst), int64(added), 10)
}

// multiset has the effect of the calls of Add and Remove that the index of a table does not have yet.
type multiset struct {
	// indexed and next are those of the table after the last call. If they differ, the multiset is out of date.
	indexed, next log.Offset
	rows          map[Digest]equalRows
}

// equalRows is the part of a multiset for one digest.
type equalRows struct {
	added []log.Offset // of the rows that are newer than the index and have not been removed
	// removed is a key of the index. It has been deleted, and so have all keys with the digest that sort before it.
	removed string
}

// currentMultiset returns nil if the table has none that is up to date.
func (t *TableWriter) currentMultiset() *multiset {
	if m := t.multiset; m != nil && (m.indexed != t.indexed || m.next != t.next) {
		t.multiset = nil
	}
	return t.multiset
}

// update records a call of Add or Remove. If that takes too much memory, all tables give up their multisets.
func (m *multiset) update(t *TableWriter, d Digest, rows equalRows) {
	m.rows[d], m.next = rows, t.next
	if w := t.w; w.index.multisetBytes < recentBytes {
		w.index.multisetBytes += recentOverhead + len(rows.removed)
	} else {
		for _, other := range w.tables {
			other.multiset = nil
		}
		w.index.multisetBytes = 0
	}
}

// Add adds a row to a table without a key, and copies its arguments.
func (t *TableWriter) Add(headers log.Headers, row []byte) {
	d, at, m := DigestOf(row), t.next, t.currentMultiset()
	var room [MaxGeneratedKey]byte
	t.Put(headers, d.appendKey(room[:0], at), row)
	if m != nil {
		rows := m.rows[d]
		rows.added = append(rows.added, at)
		m.update(t, d, rows)
	}
}

// Remove deletes one of the rows with a digest from a table without a key, and reports whether there was one. It may
// first mark the changes so far with position. The first call for a table reads its whole topic.
func (t *TableWriter) Remove(headers log.Headers, d Digest, position any) (found bool, err error) {
	m := t.currentMultiset()
	if m == nil {
		if err := t.w.Mark(position); err != nil {
			return false, err
		}
		if err := t.updateIndex(); err != nil {
			return false, err
		}
		m = &multiset{indexed: t.indexed, next: t.next, rows: map[Digest]equalRows{}}
		t.multiset = m
	}
	rows := m.rows[d]
	var key []byte
	if last := len(rows.added) - 1; last >= 0 {
		key, rows.added = d.appendKey(nil, rows.added[last]), rows.added[:last]
	} else if key, err = t.indexedAfter(d, rows.removed); key != nil {
		rows.removed = string(key)
	} else {
		return false, err
	}
	t.Put(headers, key, nil)
	m.update(t, d, rows)
	return true, nil
}

// indexedAfter returns the first key of the index that has a digest and sorts after another key, or nil.
func (t *TableWriter) indexedAfter(d Digest, after string) (key []byte, err error) {
	prefix := d.appendPrefix(nil)
	from := slices.Clone(t.indexKey(prefix))
	table, to := len(from)-len(prefix), append(slices.Clip(from), 0xff)
	if after != "" {
		from = append(append(from[:table], after...), 0)
	}
	keys, err := t.w.index.store.NewCursor(from, to)
	if err != nil {
		return nil, err
	}
	for ok := keys.First(); ok; ok = keys.Next() {
		var p Previous
		if p, err = t.recordAt(log.Offset(binary.BigEndian.Uint64(keys.Value()))); err != nil {
			break
		}
		if len(p.Row) > 0 {
			key = slices.Clone(keys.Key()[table:])
			break
		}
	}
	if err = errors.Join(err, keys.Close()); err != nil {
		return nil, err
	}
	return key, nil
}

// digestsPerPage is the number of digests that a DigestList keeps in memory.
const digestsPerPage = 4096

// DigestList is a list of any length, whose full pages are in the local store of a Writer. A Writer has room for one
// list, so using a new one invalidates those before.
type DigestList struct {
	w     *Writer
	pages uint64
	last  []byte // the page that is being filled
}

// NewDigestList returns an empty list.
func (w *Writer) NewDigestList() *DigestList { return &DigestList{w: w} }

// pageKey returns a key of the local store that sorts after those of all tables.
func pageKey(page uint64) []byte { return binary.BigEndian.AppendUint64([]byte{0xfe}, page) }

// Append adds a digest at the end of the list.
func (l *DigestList) Append(d Digest) error {
	if l.last = append(l.last, d[:]...); len(l.last) < digestsPerPage*len(d) {
		return nil
	}
	if err := l.w.openIndex(); err != nil {
		return err
	}
	changes := l.w.index.store.NewBatch()
	changes.Put(pageKey(l.pages), l.last)
	l.pages, l.last = l.pages+1, l.last[:0]
	return changes.Commit(l.w.ctx, []byte{0})
}

// Each calls a function with each digest, until that returns false or an error. It reports whether it got to the end.
func (l *DigestList) Each(use func(Digest) (bool, error)) (all bool, err error) {
	var page []byte
	for n := range l.pages + 1 {
		if n == l.pages {
			page = l.last
		} else if page, all, err = l.w.index.store.Get(page[:0], pageKey(n)); !all {
			return false, err
		}
		for d := range slices.Chunk(page, len(Digest{})) {
			if all, err = use(Digest(d)); !all || err != nil {
				return false, err
			}
		}
	}
	return true, nil
}
