package tables

import (
	"cmp"
	"encoding/binary"
	"slices"

	"leat/operators/internal/entry"
)

// Debezium writes a truncation once, to any partition. So a Table keeps the last one of each partition, and compares
// the records of the others with it, in whatever order they are read. The rows that it already has are deleted while
// changes are emitted, one batch at a time, so that a truncation takes no more memory than the rows do.

// truncated is a truncation.
type truncated struct {
	version      // without a row
	unswept bool // the table may still have rows that it deletes
	unsaved bool
}

const (
	truncationEntry = 't'
	truncationBytes = 128
)

// truncate applies a truncation.
func (t *Table) truncate(r *record) {
	t.addTruncation(truncated{version{place: r.place, position: r.position}, true, true})
}

func (t *Table) addTruncation(next truncated) {
	at := slices.IndexFunc(t.truncations, func(c truncated) bool { return c.place.partition == next.place.partition })
	switch {
	case at < 0:
		t.truncations = append(t.truncations, next)
		t.bytes += truncationBytes
	case next.place.offset >= t.truncations[at].place.offset: // otherwise the partition is being read again
		t.truncations[at] = next
	}
	t.swept = 0
}

// isTruncated reports whether a row was written before a truncation.
func (t *Table) isTruncated(v *version) bool {
	for i := range t.truncations {
		c := &t.truncations[i]
		order := cmp.Compare(v.place.offset, c.place.offset)
		if v.place.partition != c.place.partition {
			if order = v.position.Compare(c.position); order == 0 && v.place.before(c.place) {
				order = -1
			}
		}
		if order < 0 {
			return true
		}
	}
	return false
}

// sweep deletes the truncated rows among the next changes. If there are no changes, it deletes further rows of the
// table, at most a batch of them.
func (t *Table) sweep() {
	if !slices.ContainsFunc(t.truncations, func(c truncated) bool { return c.unswept }) {
		return
	}
	for _, c := range t.changes[:min(maxChanges, len(t.changes))] {
		t.sweepRow(c.row)
	}
	if len(t.changes) > 0 {
		return
	}
	for ; int(t.swept) < t.rows.Len() && len(t.changes) < maxChanges; t.swept++ {
		if t.rows.Has(t.swept) {
			t.sweepRow(t.swept)
		}
	}
	if int(t.swept) >= t.rows.Len() {
		for i := range t.truncations {
			c := &t.truncations[i]
			c.unswept, c.unsaved = false, c.unsaved || c.unswept
		}
	}
}

func (t *Table) sweepRow(number uint32) {
	if v := versionOf(t.rows.Get(number)); len(v.cells) > 0 && t.isTruncated(&v) {
		t.put(number, true, v.key, version{place: v.place, alias: v.alias})
	}
}

func (c *truncated) entry() (key, value []byte) {
	key = binary.AppendUvarint([]byte{truncationEntry}, uint64(c.place.partition))
	value = appendPosition(appendPlace(nil, c.place), c.position)
	if c.unswept {
		return key, append(value, 1)
	}
	return key, append(value, 0)
}

func (t *Table) restoreTruncation(value []byte) error {
	r := entry.Reader{Src: value}
	c := truncated{version: version{place: readPlace(&r), position: readPosition(&r)}}
	unswept := r.Byte()
	if r.Bad || len(r.Src) > 0 || unswept > 1 {
		return entry.ErrDamaged
	}
	c.unswept = unswept == 1
	t.addTruncation(c)
	return nil
}
