package joins

import (
	"sort"

	"leat/dataflow"
)

// rowReader passes its next rows to take, in the order of their ranks. It returns true if take has refused a row, and
// the next call then begins with that row. take must not keep the key or the cells.
type rowReader func(take func(rowView) bool) (more bool)

// sliceReader returns a rowReader for those of some sorted rows that belong to a side.
func sliceReader(rows []rowView, side int) rowReader {
	return func(take func(rowView) bool) (more bool) {
		for ; len(rows) > 0; rows = rows[1:] {
			if rows[0].lane.side == side && !take(rows[0]) {
				return true
			}
		}
		return false
	}
}

// loadedRowBytes is about the memory that a row from the disk takes besides its key and cells.
const loadedRowBytes = 128

func (r *rowView) loadedBytes() int { return loadedRowBytes + len(r.key) + len(r.cells) }

// piece has the rows of a rowReader that a hotJoin currently holds in memory. They have one side and one key.
type piece struct {
	read  rowReader
	more  bool // read may have further rows
	due   int  // how many of the rows that have been read are due
	rows  []pieceRow
	cells []byte // memory of rows
}

// pieceRow is a row in a piece, without its key.
type pieceRow struct {
	rowView
	number int // counts the due rows of its side from 0; -1 if it is not due

	// Of a probing row.
	matched bool
	failed  bool // semi or anti join: the condition has failed for a pair
	done    bool // it needs no further partners in this pass
}

func (r *pieceRow) isDue() bool { return r.number >= 0 }

// open makes an empty piece at the beginning of some rows.
func (p *piece) open(read rowReader) {
	p.read, p.more, p.due = read, true, 0
	p.clear()
}

func (p *piece) clear() { p.rows, p.cells = p.rows[:0], p.cells[:0] }

// count returns the pieceRow.number of the next row that is read.
func (p *piece) count(isDue bool) (number int) {
	if !isDue {
		return -1
	}
	p.due++
	return p.due - 1
}

// add adds a copy of a row.
func (p *piece) add(r rowView, number int) {
	p.cells = append(doubled(p.cells, len(r.cells)), r.cells...)
	r.key, r.cells = nil, p.cells[len(p.cells)-len(r.cells):]
	p.rows = append(p.rows, pieceRow{rowView: r, number: number})
}

// between returns the range of indexes [first, end) of the rows between two times, both included.
func (p *piece) between(from, to dataflow.Time) (first, end int) {
	first = sort.Search(len(p.rows), func(i int) bool { return p.rows[i].t >= from })
	end = sort.Search(len(p.rows), func(i int) bool { return p.rows[i].t > to })
	return first, end
}
