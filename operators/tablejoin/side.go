package tablejoin

import (
	"bytes"

	"leat/codecs"
	"leat/dataflow/rows"
)

// side has the rows of one side of a Join.
type side struct {
	rows.Rows
	links  []link     // by row
	byKey  rows.Index // has the first row of each join key
	byData rows.Index // has the others, by all of their data

	unsaved []uint32 // rows that the state log does not have, and others
	gone    []gone   // rows that only the state log has
}

// link connects the rows with the same join key in a ring, in the order of their numbers.
type link struct {
	number         uint64 // unique, and larger than those of earlier rows
	next, previous uint32
	unsaved        bool // the state log does not have it
}

// gone names the entry of a removed row.
type gone struct {
	number uint64
	group  byte
}

func hashOf(text []byte) uint32 { return uint32(codecs.KeyHash(text)) }

// first returns the first row with a join key, rows.None if there is none.
func (s *side) first(key []byte) uint32 {
	if len(key) == 0 {
		return rows.None
	}
	row, found := s.byKey.Find(hashOf(key), func(row uint32) bool { return bytes.Equal(joinKey(s.Get(row)), key) })
	if !found {
		return rows.None
	}
	return row
}

// after returns the next row with the same join key, rows.None after the last one.
func (s *side) after(row, first uint32) uint32 {
	if next := s.links[row].next; next != first {
		return next
	}
	return rows.None
}

// add adds a row behind the others with its join key.
func (s *side) add(data []byte, number uint64) (row uint32) {
	key := joinKey(data)
	first := s.first(key)
	row = s.Add(data)
	if int(row) == len(s.links) {
		s.links = append(s.links, link{})
	}
	s.links[row] = link{number: number, next: row, previous: row}
	if first == rows.None {
		s.byKey.Add(hashOf(key), row)
		return row
	}
	s.byData.Add(hashOf(data), row)
	last := s.links[first].previous
	s.links[row].next, s.links[row].previous = first, last
	s.links[last].next, s.links[first].previous = row, row
	return row
}

// remove removes a row with this data.
func (s *side) remove(data []byte) (removed link, found bool) {
	key := joinKey(data)
	row := s.first(key)
	if row == rows.None {
		return link{}, false
	}
	if next := s.links[row].next; !bytes.Equal(s.Get(row), data) {
		is := func(row uint32) bool { return bytes.Equal(s.Get(row), data) }
		if row, found = s.byData.Find(hashOf(data), is); !found {
			return link{}, false
		}
		s.byData.Remove(hashOf(data), row)
	} else if next == row {
		s.byKey.Remove(hashOf(key), row)
	} else {
		s.byKey.Replace(hashOf(key), row, next)
		s.byData.Remove(hashOf(s.Get(next)), next)
	}
	removed = s.links[row]
	s.links[removed.previous].next, s.links[removed.next].previous = removed.next, removed.previous
	s.links[row].unsaved = false
	s.Remove(row)
	return removed, true
}
