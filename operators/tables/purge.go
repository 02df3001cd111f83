package tables

import (
	"cmp"
	"encoding/binary"
	"slices"
	"strings"

	"leat/dataflow/keyed"
)

// purge is the progress of deleting the truncated rows. It is not stored, so it begins again after a restart.
//
// The order of a walk depends on the number of workers. So the rows are deleted in the order of their last changes:
// each walk finds the next of them. If rows are on disk, walks are too slow for that, and the rows are deleted in the
// order in which a single walk finds them.
type purge struct {
	walk   keyed.Walk
	onDisk bool // rows have been on disk since the purge began

	most   int     // number of the rows that a walk finds; 0 before the first one
	found  []stale // the first truncated rows that the walk has seen, and some later ones
	bytes  int64   // memory of found
	more   bool    // it has seen others, none of whose changes is before last
	last   uint64
	walked bool // the walk has ended, and found is sorted
}

// stale is a row that a purge is going to delete.
type stale struct {
	change uint64
	key    string
}

func (s stale) bytes() int64 { return 24 + int64(len(s.key)) }

// maxWalks is the number of walks in which a purge finds all rows of a large table. It limits their time, and the
// memory for the keys of each.
const maxWalks = 16

// beginPurge is called when further rows may be truncated.
func (t *Table) beginPurge() { t.purging = purge{} }

// purges reports whether the table may have truncated rows that it has not deleted yet.
func (t *Table) purges() bool {
	return len(t.omissions) > 0 || slices.ContainsFunc(t.truncations, func(c truncated) bool { return c.unpurged })
}

// purge does the next part of deleting the truncated rows. It deletes at most a batch of them.
func (t *Table) purge() {
	if !t.purges() {
		return
	}
	s, done := &t.purging, false
	if !s.onDisk && !t.rows.InMemory() {
		*s = purge{onDisk: true}
	}
	if s.onDisk {
		done = t.rows.Walk(&s.walk, maxEntries, func(e keyed.Entry) {
			var v version
			v.read(e.Key, e.Value)
			t.purgeRow(&v)
		})
	} else {
		done = (s.walked || t.findStale()) && t.deleteStale()
	}
	if done {
		for i := range t.truncations {
			t.truncations[i].unpurged = false
		}
		t.omissions, t.purging = nil, purge{}
	}
}

// findStale continues a walk, and reports whether it has ended.
func (t *Table) findStale() (walked bool) {
	s := &t.purging
	if s.most == 0 {
		s.most = maxEntries * (1 + int(t.rows.Len())/maxWalks/maxEntries)
	}
	s.walked = t.rows.Walk(&s.walk, maxWalks*maxEntries, func(e keyed.Entry) {
		if change, _ := binary.Uvarint(e.Value); s.more && change > s.last {
			return
		}
		var v version
		v.read(e.Key, e.Value)
		if len(v.cells) == 0 || !t.isTruncated(&v) {
			return
		}
		row := stale{v.change, string(e.Key)}
		s.found, s.bytes = append(s.found, row), s.bytes+row.bytes()
		if len(s.found) == 2*s.most {
			s.keepFirst()
		}
	})
	if s.walked {
		s.keepFirst()
	}
	return s.walked
}

// keepFirst sorts the rows that have been found, and drops those that are too many.
func (s *purge) keepFirst() {
	slices.SortFunc(s.found, func(x, y stale) int {
		if x.change != y.change {
			return cmp.Compare(x.change, y.change)
		}
		return strings.Compare(x.key, y.key) // rows from the state log may have no numbers
	})
	if len(s.found) <= s.most {
		return
	}
	for _, row := range s.found[s.most:] {
		s.bytes -= row.bytes()
	}
	s.found = slices.Delete(s.found, s.most, len(s.found))
	s.more, s.last = true, s.found[s.most-1].change
}

// deleteStale deletes the next rows that a walk has found, and reports whether the table has no others.
func (t *Table) deleteStale() (done bool) {
	s := &t.purging
	n := min(len(s.found), maxEntries)
	for _, row := range s.found[:n] {
		v, _ := t.lookup([]byte(row.key))
		t.purgeRow(&v)
		s.bytes -= row.bytes()
	}
	clear(s.found[:n])
	if s.found = s.found[n:]; len(s.found) > 0 {
		return false
	}
	done, *s = !s.more, purge{most: s.most}
	return done
}

// purgeRow deletes a row if it is truncated.
func (t *Table) purgeRow(v *version) (deleted bool) {
	if deleted = len(v.cells) > 0 && t.isTruncated(v); deleted {
		t.put(v.key, v, version{place: v.place, alias: v.alias})
	}
	return deleted
}
