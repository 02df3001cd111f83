package chunks

import (
	"iter"

	"leat/connectors/sources/postgres/pgsql"
)

// Piece is a batch of copied rows, converted to records. A chunk, which is the result of one COPY statement, is
// delivered as one or more pieces.
type Piece struct {
	bytes []byte
	ends  []recordEnd
	After [][]byte // the key columns of the last row read so far, in text format

	First      bool           // it is the first piece of its chunk
	Snapshot   pgsql.Snapshot // if First: a snapshot that is no newer than the chunk's
	Partitions []uint32       // if First: the OIDs of the partitions that the chunk reads
	Last       bool           // it is the last piece of the table
	Problem    string         // why the table cannot be read, with a remedy; no other field is set then

	// Skipped and Rewind occur only for a table without a key. If one is set, no other field is.
	//
	// Skipped is a request from Read. The receiver must reply with the IDs of the transactions that it has skipped in
	// the replication stream, so that Read can take a snapshot that sees them. Rewind means that Read has ended, and
	// that the copy has to restart at the first row.
	Skipped chan<- []uint32
	Rewind  bool

	spare chan<- *Piece
}

// recordEnd has the offsets in Piece.bytes at which the key and the value of a record end.
type recordEnd struct{ key, row int }

// Release returns the memory of the piece to Read for reuse.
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
