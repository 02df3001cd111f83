package tables

import (
	"cmp"
	"slices"

	"leat/dataflow/keyed"
)

// Debezium writes a truncation once, to any partition. So a Table keeps the last one of each partition, and compares
// the records of the others with it, in whatever order they are read. The rows that it already has are deleted while
// changes are emitted, one batch at a time, so that a truncation takes no more memory than the rows do.

// truncated is a truncation.
type truncated struct {
	version      // without a row
	unswept bool // the table may still have rows that it deletes
}

// truncate applies a truncation.
func (t *Table) truncate(r *record) {
	t.addTruncation(truncated{version{place: r.place, position: r.position}, true})
}

func (t *Table) addTruncation(next truncated) {
	at := slices.IndexFunc(t.truncations, func(c truncated) bool { return c.place.partition == next.place.partition })
	switch {
	case at < 0:
		t.truncations = append(t.truncations, next)
	case next.place.offset >= t.truncations[at].place.offset: // otherwise the partition is being read again
		t.truncations[at] = next
	}
	t.beginSweep()
}

// isTruncated reports whether a row was written before a truncation, or is gone because of an omission.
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
	for i := range t.omissions {
		if t.omissions[i].deletes(v) {
			return true
		}
	}
	return false
}

// beginSweep is called when further rows may be truncated.
func (t *Table) beginSweep() { t.swept, t.written.truncations = keyed.Walk{}, false }

// sweeps reports whether the table may have truncated rows that it has not deleted yet.
func (t *Table) sweeps() bool {
	return len(t.omissions) > 0 || slices.ContainsFunc(t.truncations, func(c truncated) bool { return c.unswept })
}

// sweep deletes the truncated rows among the next rows of the table, at most a batch of them.
func (t *Table) sweep() {
	if !t.sweeps() {
		return
	}
	done := t.rows.Walk(&t.swept, maxEntries, func(e keyed.Entry) {
		var v version
		v.read(e.Key, e.Value)
		t.sweepRow(&v)
	})
	if done {
		for i := range t.truncations {
			t.truncations[i].unswept = false
		}
		t.omissions = nil
	}
}

// sweepRow deletes a row if it is truncated.
func (t *Table) sweepRow(v *version) (deleted bool) {
	if deleted = len(v.cells) > 0 && t.isTruncated(v); deleted {
		t.put(v.key, v, version{place: v.place, alias: v.alias})
	}
	return deleted
}
