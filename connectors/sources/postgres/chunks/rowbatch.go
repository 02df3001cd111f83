package chunks

import (
	"iter"

	"leat/connectors/sources/postgres/pgsql"
)

// RowBatch is a batch of copied rows, converted to records. Read delivers each chunk, which is the result of one COPY
// statement, as one or more batches.
type RowBatch struct {
	bytes []byte
	ends  []recordEnd
	After [][]byte // the key columns of the last row read so far, in text format

	First      bool           // whether the batch is the first of a chunk (the result of one COPY)
	Snapshot   pgsql.Snapshot // a snapshot taken no later than the one that read the rows; set only if First is true
	Partitions []uint32       // the OIDs of the table partitions that the COPY reads; set only if First is true
	Last       bool           // whether the batch is the last of the table
	Problem    string         // why the table cannot be read, with a remedy; no other field is set then

	// Skipped and Rewind are control messages from Read, used only for a table without a key. If one is set, no other
	// field is.
	//
	// If Skipped is set, the caller must send on it the IDs of the transactions that were skipped in the replication
	// stream. Read then takes a snapshot in which those transactions are visible. If Rewind is set, Read has ended, and
	// the caller must copy the table again from the first row.
	Skipped chan<- []uint32
	Rewind  bool

	spare chan<- *RowBatch
}

// recordEnd has the offsets in RowBatch.bytes at which the key and the value of a record end.
type recordEnd struct{ key, row int }

// Release returns the memory of the batch to Read for reuse.
func (b *RowBatch) Release() {
	select {
	case b.spare <- b:
	default:
	}
}

// Len returns the number of rows.
func (b *RowBatch) Len() int { return len(b.ends) }

// Records returns the key and the value of each row. They are valid until Release.
func (b *RowBatch) Records() iter.Seq2[[]byte, []byte] {
	return func(yield func(key, row []byte) bool) {
		from := 0
		for _, end := range b.ends {
			if !yield(b.bytes[from:end.key], b.bytes[end.key:end.row]) {
				return
			}
			from = end.row
		}
	}
}
