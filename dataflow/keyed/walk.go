package keyed

import "iter"

// Entry is an entry of a space. In a Map it has no Member.
type Entry struct {
	Key, Member, Value []byte
	Deleted            bool // set by Changes only
}

func (p *Part) entryOf(name, value []byte) Entry {
	if p.lists == nil {
		return Entry{Key: name, Value: value}
	}
	key, member := Cut(name)
	return Entry{Key: key, Member: member, Value: value}
}

// Walk is the position of a pass over all entries of a space. The zero value is the beginning. It is not stored, so a
// pass begins again after a restart.
type Walk struct {
	owner int
	position
}

// position is the place of a pass in a part.
type position struct {
	era     int
	shrinks int
	row     uint32 // the next row in memory
	onDisk  bool   // the rows in memory have been visited
	after   []byte // see readDisk
}

// Walk continues a pass over the entries, in no particular order. It calls visit with the current values of at most n
// entries, fewer if they are large (see Weight), and reports whether the pass has ended. w is then at the beginning
// again.
//
// Each entry that exists during the whole pass is visited at least once. It may be visited again if part of the space
// is on disk, or if most entries have been deleted. Entries that are added during the pass may or may not be visited.
// The space may be changed between the calls, and by visit.
func (s *Space) Walk(w *Walk, n int, visit func(Entry)) (done bool) {
	for ; w.owner < len(s.parts); w.owner, w.position = w.owner+1, (position{}) {
		p := s.parts[w.owner]
		if p != nil && !p.walk(&w.position, &n, func(name, value []byte) { visit(p.entryOf(name, value)) }) {
			return false
		}
	}
	w.owner = 0
	return true
}

// Walk is Space.Walk for the entries of one owner, who needs a Walk of its own.
func (p *Part) Walk(w *Walk, n int, visit func(Entry)) (done bool) {
	return p.walk(&w.position, &n, func(name, value []byte) { visit(p.entryOf(name, value)) })
}

// walk visits memory first and the disk second. An entry that is evicted before its row has been visited is on disk by
// the time that the second pass begins. It subtracts the visited entries from n.
func (p *Part) walk(w *position, n *int, visit func(name, value []byte)) (done bool) {
	if w.era != p.era {
		*w = position{era: p.era}
	}
	if w.shrinks != p.shrinks {
		w.shrinks, w.row = p.shrinks, 0
	}
	for ; !w.onDisk && int(w.row) < p.rows.Len(); w.row++ {
		if !p.rows.Has(w.row) || p.marks[w.row]&deleted != 0 {
			continue
		}
		if *n <= 0 {
			return false
		}
		name, value := p.entry(w.row)
		p.last, *n = w.row, *n-Weight(name, value)
		visit(name, value)
	}
	w.onDisk = true
	if p.partial && !p.walkDisk(w, n, visit) {
		return false
	}
	*w = position{era: p.era}
	return true
}

// Weight returns how many entries an entry counts for in work that is limited by their number, so that few large ones
// are read into memory at once. The name may be as long as the value.
func Weight(name, value []byte) int { return 1 + (len(name)+len(value))>>10 }

func (p *Part) walkDisk(w *position, n *int, visit func(name, value []byte)) (done bool) {
	if *n <= 0 {
		return false
	}
	var read [][2][]byte
	w.after = p.readDisk(w.after, func(name, value []byte) bool {
		read = append(read, [2][]byte{p.keep(name), p.keep(value)})
		*n -= Weight(name, value)
		return *n > 0
	})
	for _, e := range read {
		switch row, cached := p.find(hashOf(e[0]), e[0]); {
		case !cached:
			visit(e[0], e[1])
		case p.marks[row]&deleted == 0:
			visit(p.entry(row))
		}
	}
	return w.after == nil
}

// Changes returns the entries that were put or deleted since the last snapshot, each once. With all, it returns all
// existing entries instead, which have to be in memory. The space must not be changed until the loop has ended.
func (s *Space) Changes(all bool) iter.Seq[Entry] {
	return func(yield func(Entry) bool) {
		for p := range s.eachPart {
			for e := range p.Changes(all) {
				if !yield(e) {
					return
				}
			}
		}
	}
}

// Changes is Space.Changes for the entries of one owner.
func (p *Part) Changes(all bool) iter.Seq[Entry] {
	return func(yield func(Entry) bool) {
		p.eachChange(all, func(name, value []byte, gone bool) bool {
			e := p.entryOf(name, value)
			e.Deleted = gone
			return yield(e)
		})
	}
}

func (p *Part) eachChange(all bool, yield func(name, value []byte, gone bool) bool) {
	if all {
		for row := range uint32(p.rows.Len()) {
			if p.rows.Has(row) && p.marks[row]&deleted == 0 {
				if name, value := p.entry(row); !yield(name, value, false) {
					return
				}
			}
		}
		return
	}
	// A row may be in the list twice, if it was dropped and its number was used again.
	unique := p.dirty[:0]
	for _, row := range p.dirty {
		if p.marks[row]&changed != 0 {
			p.marks[row] &^= changed
			unique = append(unique, row)
		}
	}
	for _, row := range unique {
		p.marks[row] |= changed
	}
	p.dirty = unique
	for i, row := range unique {
		if i%PrefetchedKeys == 0 {
			p.rows.Prefetch(unique[i:min(len(unique), i+PrefetchedKeys)], p.marks[row]&deleted == 0)
		}
		name, value := p.entry(row)
		gone := p.marks[row]&deleted != 0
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
func (p *Part) forgetChanges() {
	gone := p.dirty[:0]
	for _, row := range p.dirty {
		if p.marks[row] &^= changed | unlogged; p.marks[row]&deleted != 0 && !p.partial {
			p.marks[row], gone = 0, append(gone, row)
		}
	}
	if len(gone) > 0 {
		p.dropAll(gone)
	}
	p.dirty, p.changed = p.dirty[:0], 0
	if cap(p.dirty) > maxSpareRows {
		p.dirty = nil
	}
	p.shrink()
	p.closeCursor() // it keeps files of the disk that have been replaced
}
