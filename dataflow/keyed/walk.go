package keyed

import "iter"

// Entry is an entry of a space. In a Map it has no Member.
type Entry struct {
	Key, Member, Value []byte
	Deleted            bool // set by Changes only
}

func (s *Space) entryOf(name, value []byte) Entry {
	if s.lists == nil {
		return Entry{Key: name, Value: value}
	}
	key, member := Cut(name)
	return Entry{Key: key, Member: member, Value: value}
}

// Walk is the position of a pass over all entries of a space. The zero value is the beginning. It is not stored, so a
// pass begins again after a restart.
type Walk struct {
	era     int
	shrinks int
	row     uint32 // the next row in memory
	onDisk  bool   // the rows in memory have been visited
	after   []byte // see readDisk
}

// Walk continues a pass over the entries, in no particular order. It calls visit with the current values of at most n
// entries, and reports whether the pass has ended. w is then at the beginning again.
//
// Each entry that exists during the whole pass is visited at least once. It may be visited again if part of the space
// is on disk, or if most entries have been deleted. Entries that are added during the pass may or may not be visited.
// The space may be changed between the calls, and by visit.
func (s *Space) Walk(w *Walk, n int, visit func(Entry)) (done bool) {
	return s.walk(w, n, func(name, value []byte) { visit(s.entryOf(name, value)) })
}

// walk visits memory first and the disk second. An entry that is evicted before its row has been visited is on disk by
// the time that the second part begins.
func (s *Space) walk(w *Walk, n int, visit func(name, value []byte)) (done bool) {
	if w.era != s.era {
		*w = Walk{era: s.era}
	}
	if w.shrinks != s.shrinks {
		w.shrinks, w.row = s.shrinks, 0
	}
	for ; !w.onDisk && int(w.row) < s.rows.Len(); w.row++ {
		if !s.rows.Has(w.row) || s.marks[w.row]&deleted != 0 {
			continue
		}
		if n--; n < 0 {
			return false
		}
		visit(s.entry(w.row))
	}
	if w.onDisk = true; s.partial && !s.walkDisk(w, n, visit) {
		return false
	}
	*w = Walk{era: s.era}
	return true
}

func (s *Space) walkDisk(w *Walk, n int, visit func(name, value []byte)) (done bool) {
	if n <= 0 {
		return false
	}
	var read [][2][]byte
	w.after = s.readDisk(w.after, func(name, value []byte) bool {
		read = append(read, [2][]byte{s.keep(name), s.keep(value)})
		n -= 1 + len(value)>>10 // so that few large values are in memory at once
		return n > 0
	})
	for _, e := range read {
		switch row, cached := s.find(hashOf(e[0]), e[0]); {
		case !cached:
			visit(e[0], e[1])
		case s.marks[row]&deleted == 0:
			visit(s.entry(row))
		}
	}
	return w.after == nil
}

// Changes returns the entries that were put or deleted since the last snapshot, each once. With all, it returns all
// existing entries instead, which have to be in memory. The space must not be changed until the loop has ended.
func (s *Space) Changes(all bool) iter.Seq[Entry] {
	return func(yield func(Entry) bool) {
		s.eachChange(all, func(name, value []byte, gone bool) bool {
			e := s.entryOf(name, value)
			e.Deleted = gone
			return yield(e)
		})
	}
}

func (s *Space) eachChange(all bool, yield func(name, value []byte, gone bool) bool) {
	if all {
		for row := range uint32(s.rows.Len()) {
			if s.rows.Has(row) && s.marks[row]&deleted == 0 {
				if name, value := s.entry(row); !yield(name, value, false) {
					return
				}
			}
		}
		return
	}
	// A row may be in the list twice, if it was dropped and its number was used again.
	unique := s.dirty[:0]
	for _, row := range s.dirty {
		if s.marks[row]&changed != 0 {
			s.marks[row] &^= changed
			unique = append(unique, row)
		}
	}
	for _, row := range unique {
		s.marks[row] |= changed
	}
	s.dirty = unique
	for _, row := range unique {
		name, value := s.entry(row)
		gone := s.marks[row]&deleted != 0
		if gone {
			value = nil
		}
		if !yield(name, value, gone) {
			return
		}
	}
}

// maxSpareRows is the longest list of changed rows whose memory is reused.
const maxSpareRows = 1 << 18

// forgetChanges is called after a snapshot.
func (s *Space) forgetChanges() {
	for _, row := range s.dirty {
		if s.marks[row] &^= changed | unlogged; s.marks[row]&deleted != 0 && !s.partial {
			s.drop(row, false)
		}
	}
	if s.dirty, s.changed = s.dirty[:0], 0; cap(s.dirty) > maxSpareRows {
		s.dirty = nil
	}
	s.shrink()
	s.closeCursor() // it keeps files of the disk that have been replaced
}
