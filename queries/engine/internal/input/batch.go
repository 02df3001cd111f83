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
	times   []dataflow.Time // the time at which each record was appended to the partition
	headers []log.Headers   // record headers; nil if the query does not use them
	keys    [][]byte        // record keys; nil if the query does not use them
	Bytes   int
	shared  bool // whether the batch's slices point into a feed's memory, which must not be overwritten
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

// CopyPart fills b with the records of src, beginning with src.Values[start]. maxRows and maxBytes limit the number and
// the total size of the records, but at least one record is copied.
func (b *Batch) CopyPart(src *Batch, start, maxRows, maxBytes int) {
	b.Reset()
	end := start
	for end < len(src.Values) && end-start < maxRows && (end == start || b.Bytes+len(src.Values[end]) <= maxBytes) {
		b.Bytes += len(src.Values[end])
		end++
	}
	b.Values = append(b.Values, src.Values[start:end]...)
	b.Offsets = append(b.Offsets, src.Offsets[start:end]...)
	b.times = append(b.times, src.times[start:end]...)
	if len(src.headers) > 0 {
		b.headers = append(b.headers, src.headers[start:end]...)
	}
	if len(src.keys) > 0 {
		b.keys = append(b.keys, src.keys[start:end]...)
	}
	b.Rows.Decoded = false
}
