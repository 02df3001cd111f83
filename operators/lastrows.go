package operators

import (
	"encoding/binary"
	"math"
	"slices"

	"leat/codecs"
	"leat/dataflow/keyed"
	"leat/operators/internal/entry"
)

// lastRows has the hash of each written row that is not final or withdrawn. Its entries have canonical keys:
//
//	key            value
//	null, group    hash u64 | start varint | job uvarint | others uvarint    see lastRow
//	start, group   hash u64                                                  the row of any other window
//
// The view, and a sink with one key for all windows of a group, have the row that was written last. So an unchanged row
// is written again after a row of an earlier window, or a withdrawal. That holds for a row that is not final only if
// the same job has written the other one, because a new job emits all open windows although they have not changed.
type lastRows struct {
	saved *keyed.Map // nil without Project.KeepHashes
	// unsaved takes its place until RowHashes.AreSaved. Only store knows it.
	unsaved *keyed.Map
	store   keyed.Store

	// These are for the current batch.
	rows     *keyed.Map // saved or unsaved
	job      uint64
	replaced []replacedHash
	keys     []byte // of replaced

	group, key, value []byte // buffers
}

// lastRow describes the row of a group that was written last.
type lastRow struct {
	hash   uint64 // 0 if the row is final or a withdrawal
	start  int64  // of its window; noWindow if hash is 0
	job    uint64 // see RowHashes.Job
	others uint64 // number of entries for other windows of the group
}

// noWindow is before all windows.
const noWindow = math.MinInt64

// replacedHash is an entry as it was before a change. value is nil if it did not exist.
type replacedHash struct{ key, value []byte }

// maxUnsavedBytes limits lastRows.unsaved. Beyond it the hashes are dropped, so the next rows are written.
const maxUnsavedBytes = 32 << 20

// begin starts a batch of rows with these keys.
func (l *lastRows) begin(h *RowHashes, keys [][]byte) {
	l.job = h.Job
	// A node that is behind may get the hashes of one that has seen the upgrade of the cluster.
	if l.saved == nil || l.saved.Len() == 0 && !h.AreSaved() {
		if l.unsaved == nil {
			l.unsaved = &keyed.Map{}
			l.store.Add(0, &l.unsaved.Space)
		}
		l.rows = l.unsaved
		return
	}
	l.rows = l.saved
	for walk, done := (keyed.Walk{}), l.unsaved == nil; !done; {
		done = l.unsaved.Walk(&walk, keyed.FetchedKeys, func(e keyed.Entry) { l.saved.Insert(e.Key, e.Value) })
	}
	l.dropUnsaved()
	l.saved.Fetch(func(yield func([]byte) bool) {
		for _, key := range keys {
			l.split(key)
			if !yield(l.group) {
				return
			}
		}
	})
}

// end ends the batch.
func (l *lastRows) end() {
	clear(l.replaced)
	l.replaced, l.keys = l.replaced[:0], Reusable(l.keys)
	l.store.ForgetChanges()
	if l.unsaved != nil && l.unsaved.Bytes() > maxUnsavedBytes {
		l.dropUnsaved()
	}
}

func (l *lastRows) dropUnsaved() { l.unsaved, l.store = nil, keyed.Store{} }

// split sets l.group to the key of the lastRow for the key of an output row, and returns the start of its window. That
// is 0 without windows.
func (l *lastRows) split(key []byte) (start int64) {
	if key[0] == WithdrawnKey {
		key = key[1:]
	}
	window, group, _ := codecs.DecodeKey(key) // the Project has just made the key
	l.group = append(codecs.AppendKey(l.group[:0], codecs.NullValue()), group...)
	if window.Kind != codecs.Int {
		return 0
	}
	return window.Int()
}

// keyOf returns the key for another window of the group in l.group. It is valid until the next call.
func (l *lastRows) keyOf(start int64) []byte {
	_, group, _ := codecs.DecodeKey(l.group)
	l.key = append(codecs.AppendKey(l.key[:0], codecs.IntValue(start)), group...)
	return l.key
}

// changes records an output row, and reports whether it has to be written.
func (l *lastRows) changes(key []byte, hash uint64, final bool) bool {
	start, withdrawn := l.split(key), key[0] == WithdrawnKey
	stored, _ := l.rows.Get(l.group)
	last := decodeLastRow(stored)
	follows := last.start < start && (final || last.job == l.job)
	if !withdrawn && !follows && l.hashOf(&last, start) == hash {
		if final {
			l.remove(&last, start)
			l.putLast(stored, last)
		}
		return false
	}
	l.remove(&last, start)
	if last.hash != 0 {
		l.value = binary.BigEndian.AppendUint64(l.value[:0], last.hash)
		l.set(l.keyOf(last.start), nil, l.value)
		last.others++
	}
	last.hash, last.start, last.job = hash, start, l.job
	if final || withdrawn {
		last.hash, last.start = 0, noWindow
	}
	l.putLast(stored, last)
	return true
}

// forget removes the hash of a row.
func (l *lastRows) forget(key []byte) {
	start := l.split(key)
	stored, _ := l.rows.Get(l.group)
	last := decodeLastRow(stored)
	l.remove(&last, start)
	l.putLast(stored, last)
}

// hashOf returns the hash of a window's row, or 0.
func (l *lastRows) hashOf(last *lastRow, start int64) uint64 {
	if last.start == start {
		return last.hash
	}
	if value := l.other(last, start); value != nil {
		return binary.BigEndian.Uint64(value)
	}
	return 0
}

// other returns the entry for a window other than that of last, or nil.
func (l *lastRows) other(last *lastRow, start int64) (value []byte) {
	if last.others > 0 {
		value, _ = l.rows.Get(l.keyOf(start))
	}
	return value
}

// remove removes the hash of a window's row. The caller has to store last.
func (l *lastRows) remove(last *lastRow, start int64) {
	if last.start == start {
		last.hash, last.start = 0, noWindow
	} else if value := l.other(last, start); value != nil {
		l.set(l.key, value, nil)
		last.others--
	}
}

func decodeLastRow(value []byte) lastRow {
	if value == nil {
		return lastRow{start: noWindow}
	}
	r := entry.Reader{Src: value[8:]}
	return lastRow{binary.BigEndian.Uint64(value), r.Varint(), r.Uvarint(), r.Uvarint()}
}

// putLast replaces the entry of l.group, whose value is old.
func (l *lastRows) putLast(old []byte, last lastRow) {
	if last.hash == 0 && last.others == 0 {
		l.set(l.group, old, nil)
		return
	}
	l.value = binary.AppendVarint(binary.BigEndian.AppendUint64(l.value[:0], last.hash), last.start)
	l.value = binary.AppendUvarint(binary.AppendUvarint(l.value, last.job), last.others)
	l.set(l.group, old, l.value)
}

// set changes the value of a key from old to next, so that undo can revert it. nil stands for no entry.
func (l *lastRows) set(key, old, next []byte) {
	switch {
	case old == nil && next == nil:
		return
	case next == nil:
		l.rows.Remove(key, len(old))
	default:
		l.rows.Keep(key, next, old == nil)
	}
	from := len(l.keys)
	l.keys = append(l.keys, key...)
	l.replaced = append(l.replaced, replacedHash{l.keys[from:], old})
}

// undo reverts the changes of the current batch.
func (l *lastRows) undo() {
	for _, r := range slices.Backward(l.replaced) {
		if r.value == nil {
			l.rows.Delete(r.key)
		} else {
			l.rows.Put(r.key, r.value)
		}
	}
}
