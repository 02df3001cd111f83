package input

import (
	"leat/dataflow"
	"leat/log"
)

// Batch holds consecutive records of one partition. Its values point into the partition reader's buffer.
type Batch struct {
	from    log.Cursor // the partition reader's position before the batch
	Values  [][]byte
	Offsets []log.Offset
	times   []dataflow.Time // append times
	headers []log.Headers   // record headers; nil if the query does not use them
	keys    [][]byte        // record keys; nil if the query does not use them
	Bytes   int
	shared  bool // the slices point into a feed's memory, so they must not be overwritten
	Rows    dataflow.Batch
}

func (b *Batch) Reset() {
	if b.shared {
		*b = Batch{Rows: b.Rows}
	}
	b.Values, b.Offsets, b.times, b.Bytes = b.Values[:0], b.Offsets[:0], b.times[:0], 0
	b.headers, b.keys = b.headers[:0], b.keys[:0]
}

// extend appends up to count records that directly follow the last record of the batch, see log.Cursor.AppendValues.
func (b *Batch) extend(c *log.Cursor, count, maxBytes int) {
	last := len(b.Values) - 1
	values, bytes := c.AppendValues(b.Values, count, maxBytes)
	offsets, times := b.Offsets, b.times
	offset, appended := offsets[last], times[last]
	for range values[last+1:] {
		offset++
		offsets, times = append(offsets, offset), append(times, appended)
	}
	b.Values, b.Offsets, b.times = values, offsets, times
	b.Bytes += bytes
}

// ForOperators returns the records as a batch for the dataflow graph. maxRows limits the number of rows into which
// UNNEST may expand them.
func (b *Batch) ForOperators(source, maxRows int) *dataflow.Batch {
	rows := &b.Rows
	rows.Source, rows.Rows, rows.Indivisible = source, len(b.Values), len(b.Values) == 1
	rows.Values, rows.Offsets, rows.Order, rows.MaxRows = b.Values, b.Offsets, b.Offsets, maxRows
	rows.Times, rows.Headers, rows.RecordKeys = append(rows.Times[:0], b.times...), b.headers, b.keys
	return rows
}

// CopyPart fills b with the records of another batch, starting at index from. The parameters rows and bytes limit the
// number and the total size of the records, but at least one record is copied.
func (b *Batch) CopyPart(of *Batch, from, rows, bytes int) {
	b.Reset()
	to := from
	for to < len(of.Values) && to-from < rows && (to == from || b.Bytes+len(of.Values[to]) <= bytes) {
		b.Bytes += len(of.Values[to])
		to++
	}
	b.Values = append(b.Values, of.Values[from:to]...)
	b.Offsets = append(b.Offsets, of.Offsets[from:to]...)
	b.times = append(b.times, of.times[from:to]...)
	if len(of.headers) > 0 {
		b.headers = append(b.headers, of.headers[from:to]...)
	}
	if len(of.keys) > 0 {
		b.keys = append(b.keys, of.keys[from:to]...)
	}
	b.Rows.Decoded = false
}
