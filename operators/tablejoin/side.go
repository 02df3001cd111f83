package tablejoin

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"iter"
	"slices"

	"leat/codecs"
	"leat/dataflow"
	"leat/operators/internal/entry"
)

// side has the rows of one side of a Join by their join keys. state.go describes the entries.
type side struct {
	rows    entries
	scope   scope    // the part of rows that this copy of the side works on
	journal *journal // nil unless its changes may have to be undone
	cells   []int    // columns that are stored
	filled  []int    // columns of the joined rows that they are for
	added   int      // how many of them edits have added; they are the last ones

	table  Table // nil = none
	unique bool  // the join key is the key of the table, so it is the id of each row
	refers bool  // the cells of a row are read from the table, if they have more than copied bytes
	copied int
	held   []heldRows // by the owner of the join key

	member, value []byte   // buffers
	columns       [][]byte // buffer
}

// scope is a keyed.Space, or the keyed.Part of an owner.
type scope interface {
	Len() int64
	Fetch(keys iter.Seq[[]byte])
	Prefetch(keys iter.Seq[[]byte])
}

// heldRows has the cells of rows that the table has replaced while the change is still in the queue. It has a list for
// each key of the table, in the order of the queue.
type heldRows map[string][][]byte

// The first byte of a member.
const (
	passedMember  = iota // like countedMember, and sorted before it: see Join.restoreRows
	countedMember        // equal rows without an id
	idMember             // one row with an id
	rankedMember         // followed by a rank, a member of one of the kinds above, and the length of the rank
	summaryMember        // see summary
)

// stored is an entry of a side.
type stored struct {
	member []byte // nil on a unique side
	cells  []byte // not nil; empty if the table has them
	number uint64 // higher than those of earlier entries
	copies uint64 // how many rows it stands for
	// matches is 1 more than the number of rows on the other side that the row matches, or 0 if that is not known. An
	// outer join counts them if the other side has many entries with the join key, so that it need not search those at
	// each change. A semi or an anti join with a condition counts them for all left rows, but only among the pairs that it
	// tests, see ranks.go.
	matches uint64
}

func readStored(member, value []byte) stored {
	r := entry.Reader{Src: value}
	e := stored{member: member, number: r.Uvarint(), copies: r.Uvarint(), matches: r.Uvarint()}
	e.cells = r.Src
	if e.isSpelled() {
		e.cells = e.name()[1:]
	}
	return e
}

// splitMember returns the rank in a member, which may be empty, and the member without it.
func splitMember(member []byte) (rank, name []byte) {
	if len(member) == 0 || member[0] != rankedMember {
		return nil, member
	}
	last := len(member) - 1
	end := 1 + int(member[last])
	return member[1:end], member[end:last]
}

// name returns the member without its rank.
func (e *stored) name() []byte {
	_, name := splitMember(e.member)
	return name
}

const (
	maxSpelled = 32   // bytes of cells up to which they are the member of equal rows
	digestMark = 0xFF // begins no cell
)

// isSpelled reports whether the member has the cells.
func (e *stored) isSpelled() bool {
	name := e.name()
	return len(name) > 0 && name[0] < idMember && (len(name) == 1 || name[1] != digestMark)
}

func (s *side) valueOf(e *stored) []byte {
	s.value = binary.AppendUvarint(binary.AppendUvarint(binary.AppendUvarint(s.value[:0], e.number), e.copies), e.matches)
	if !e.isSpelled() {
		s.value = append(s.value, e.cells...)
	}
	return s.value
}

// appendCells appends the cells of a row. It leaves out the last added ones as far as they are Missing, so that a
// retraction has the same cells as the row that was stored before they were added.
func (s *side) appendCells(dst []byte, columns *codecs.Columns, row int) []byte {
	n := len(s.cells)
	for n > len(s.cells)-s.added && columns.Cols[s.cells[n-1]].Kinds[row] == codecs.Missing {
		n--
	}
	return entry.AppendCells(dst, columns, s.cells[:n], row)
}

// memberOf returns the member of a kind for a row. It is valid until the next call.
func (s *side) memberOf(kind byte, r *row) []byte {
	s.member = s.member[:0]
	if len(r.rank) > 0 {
		s.member = append(append(s.member, rankedMember), r.rank...)
	}
	s.member = append(s.member, kind)
	switch {
	case kind == idMember:
		s.member = append(s.member, r.id...)
	case len(r.cells) <= maxSpelled:
		s.member = append(s.member, r.cells...)
	default:
		digest := sha256.Sum256(r.cells)
		s.member = append(append(s.member, digestMark), digest[:16]...)
	}
	if len(r.rank) > 0 {
		s.member = append(s.member, byte(len(r.rank)))
	}
	return s.member
}

// kind returns the kind of member that a new row gets.
func (r *row) kind() byte {
	if len(r.id) > 0 {
		return idMember
	}
	return countedMember
}

// get returns the entry of a kind for a row. If there is none, the result has no copies.
func (s *side) get(kind byte, r *row) stored {
	member := s.memberOf(kind, r)
	if value, found := s.rows.get(r.key, member); found {
		return readStored(member, value)
	}
	return stored{member: member, cells: r.cells}
}

func (s *side) put(key []byte, e *stored) {
	s.noteEntry(key, e.member)
	s.rows.put(key, e.member, s.valueOf(e))
}

func (s *side) delete(key, member []byte) (found bool) {
	s.noteEntry(key, member)
	return s.rows.delete(key, member)
}

// add adds a row. One with an id is known to be new, so the disk is not read.
func (s *side) add(kind byte, r *row, number uint64) {
	if kind == idMember {
		e := stored{member: s.memberOf(kind, r), number: number, copies: 1}
		if !s.isInTable(r) {
			e.cells = r.cells
		}
		s.noteNewEntry(r.key, e.member)
		s.rows.insert(r.key, e.member, s.valueOf(&e))
		return
	}
	e := s.get(kind, r)
	if e.copies++; e.copies == 1 {
		e.number = number
	}
	s.put(r.key, &e)
}

// remove removes a row. One with an id may be among the counted ones, because the state log has no ids.
func (s *side) remove(r *row) {
	s.release(r)
	if len(r.id) > 0 && s.delete(r.key, s.memberOf(idMember, r)) || s.unique {
		return
	}
	for _, kind := range [...]byte{countedMember, passedMember} {
		switch e := s.get(kind, r); {
		case e.copies == 1:
			s.delete(r.key, e.member)
			return
		case e.copies > 1:
			e.copies--
			s.put(r.key, &e)
			return
		}
	}
}

// isInTable reports whether the entry of a row has no cells, because they are read from the table.
func (s *side) isInTable(r *row) bool { return s.refers && len(r.id) > 0 && len(r.cells) > s.copied }

// hold keeps the cells of a row that the table has retracted, until the row is removed.
func (s *side) hold(r row) {
	if !s.isInTable(&r) {
		return
	}
	held := s.heldWith(r.key)
	if *held == nil {
		*held = heldRows{}
	}
	(*held)[string(r.id)] = append((*held)[string(r.id)], r.cells)
}

// heldWith returns the held rows of the owner of a join key.
func (s *side) heldWith(key []byte) *heldRows {
	if len(s.held) == 1 {
		return &s.held[0]
	}
	return &s.held[dataflow.OwnerOf(codecs.KeyHash(key), len(s.held))]
}

// release undoes hold.
func (s *side) release(r *row) {
	if !s.isInTable(r) {
		return
	}
	held := *s.heldWith(r.key)
	list := held[string(r.id)]
	s.noteHeld(held, r.id, list)
	if len(list) > 1 {
		held[string(r.id)] = list[1:]
	} else {
		delete(held, string(r.id))
	}
}

// cellsOf returns the cells of an entry, and how many bytes it has read for them. They are nil if the table has lost
// the row, which takes a filter or a join key that had another value when the row was retracted.
func (s *side) cellsOf(key []byte, e *stored, a *arena) (cells []byte, read int) {
	if len(e.cells) > 0 || len(s.cells) == 0 || s.table == nil {
		return e.cells, len(e.cells)
	}
	id := key
	if !s.unique {
		id = e.name()[1:]
	}
	if list := (*s.heldWith(key))[string(id)]; list != nil {
		return list[0], len(list[0])
	}
	all := s.table.Emitted(id)
	s.columns = s.columns[:0]
	for r := (entry.Reader{Src: all}); len(r.Src) > 0 && !r.Bad; {
		rest := r.Src
		r.Value()
		s.columns = append(s.columns, rest[:len(rest)-len(r.Src)])
	}
	cells = a.begin()
	for _, c := range s.cells {
		if c >= len(s.columns) {
			return nil, 0
		}
		cells = append(cells, s.columns[c]...)
	}
	return a.end(cells), len(all)
}

// page has consecutive entries of a join key, sorted by their numbers. So if one page has all of them, the rows are in
// the order in which they came.
type page struct {
	entries []stored
	next    []byte // the member with which the next page begins; nil if there is none
	read    bool
}

// read fills a page with at most n entries, beginning with the member from.
func (s *side) read(p *page, key, from []byte, n int) {
	s.readRanges(p, key, from, n, []memberRange{{}})
}

// readRanges is like read for the members in some ranges, which are in order. A range without to has no end.
func (s *side) readRanges(p *page, key, from []byte, n int, ranges []memberRange) {
	*p = page{entries: p.entries[:0], read: true}
	if len(key) == 0 || s.scope.Len() == 0 {
		return
	}
	size := 0
	for i := 0; i < len(ranges) && p.next == nil; i++ {
		to := ranges[i].to
		if bytes.Compare(from, ranges[i].from) < 0 {
			from = ranges[i].from
		}
		if to != nil && bytes.Compare(from, to) >= 0 {
			continue
		}
		s.rows.scan(key, from, func(e stored) bool {
			if to != nil && bytes.Compare(e.member, to) >= 0 {
				return false
			}
			if len(p.entries) == n || size >= maxBytes {
				p.next = e.member
				return false
			}
			p.entries, size = append(p.entries, e), size+len(e.member)+len(e.cells)
			return true
		})
	}
	if len(p.entries) > 1 {
		slices.SortFunc(p.entries, func(x, y stored) int { return cmp.Compare(x.number, y.number) })
	}
}
