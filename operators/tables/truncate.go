package tables

import (
	"cmp"
	"slices"
)

// Debezium writes a truncation once, to any partition. So a Table keeps the last one of each partition, and compares
// the records of the others with it, in whatever order they are read. The rows that it already has are deleted while
// changes are emitted, one batch at a time, so that a truncation takes little more memory than the rows do.

// truncated is a truncation.
type truncated struct {
	version       // without a row
	unpurged bool // the table may still have rows that it deletes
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
	t.beginPurge()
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
