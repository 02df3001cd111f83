package chunks

import (
	"iter"

	"leat/connectors/sources/postgres/pgsql"
)

// Piece has some rows of a chunk, as records.
type Piece struct {
	bytes []byte
	ends  []recordEnd
	After [][]byte // the texts of the key of the last row so far

	First      bool           // of its chunk
	Snapshot   pgsql.Snapshot // not newer than that of its chunk
	Partitions []uint32       // the OIDs of those that its chunk reads, if it is the first piece
	Last       bool           // of the table
	Problem    string         // why the table cannot be read, and what helps; the other fields are empty then

	// These are for a table without a key. A piece that has one of them has nothing else.
	Skipped chan<- []uint32 // the reader is about to take its snapshot, and waits for keylessCopy.skipped
	Rewind  bool            // see errRewind

	spare chan<- *Piece
}

// recordEnd has the positions in piece.bytes at which the key and the row of a record end.
type recordEnd struct{ key, row int }

// Release lets the reader use the memory of the piece again.
func (p *Piece) Release() {
	select {
	case p.spare <- p:
	default:
	}
}

// Len returns the number of rows.
func (p *Piece) Len() int { return len(p.ends) }

// Records returns the key and the value of each row. They are valid until Release.
func (p *Piece) Records() iter.Seq2[[]byte, []byte] {
	return func(yield func(key, row []byte) bool) {
		from := 0
		for _, end := range p.ends {
			if !yield(p.bytes[from:end.key], p.bytes[end.key:end.row]) {
				return
			}
			from = end.row
		}
	}
}
