package engine

import (
	"leat/dataflow"
	"leat/log"
)

// recordBatch is some records of a partition, in the buffer of its reader.
type recordBatch struct {
	from    log.Cursor // position before the batch
	values  [][]byte
	offsets []log.Offset
	times   []dataflow.Time // append times
	headers []log.Headers   // nil if the plan reads none
	keys    [][]byte        // the same
	bytes   int
	shared  bool // the slices belong to a chunk
	batch   dataflow.Batch
}

func (b *recordBatch) reset() {
	if b.shared {
		*b = recordBatch{batch: b.batch}
	}
	b.values, b.offsets, b.times, b.bytes = b.values[:0], b.offsets[:0], b.times[:0], 0
	b.headers, b.keys = b.headers[:0], b.keys[:0]
}

// extend adds records that directly follow the last one of the batch, see log.Cursor.AppendValues.
func (b *recordBatch) extend(c *log.Cursor, count, maxBytes int) {
	last := len(b.values) - 1
	values, bytes := c.AppendValues(b.values, count, maxBytes)
	offsets, times := b.offsets, b.times
	offset, appended := offsets[last], times[last]
	for range values[last+1:] {
		offset++
		offsets, times = append(offsets, offset), append(times, appended)
	}
	b.values, b.offsets, b.times = values, offsets, times
	b.bytes += bytes
}

// ofSource returns the batch for the operators.
func (b *recordBatch) ofSource(source, maxRows int) *dataflow.Batch {
	rows := &b.batch
	rows.Source, rows.Rows, rows.Indivisible = source, len(b.values), len(b.values) == 1
	rows.Values, rows.Offsets, rows.Order, rows.MaxRows = b.values, b.offsets, b.offsets, maxRows
	rows.Times, rows.Headers, rows.RecordKeys = append(rows.Times[:0], b.times...), b.headers, b.keys
	return rows
}

// copyPart fills b with the records of another batch from index from on. It takes at most rows records and, after the
// first record, at most bytes bytes.
func (b *recordBatch) copyPart(of *recordBatch, from, rows, bytes int) {
	b.reset()
	to := from
	for to < len(of.values) && to-from < rows && (to == from || b.bytes+len(of.values[to]) <= bytes) {
		b.bytes += len(of.values[to])
		to++
	}
	b.values = append(b.values, of.values[from:to]...)
	b.offsets = append(b.offsets, of.offsets[from:to]...)
	b.times = append(b.times, of.times[from:to]...)
	if len(of.headers) > 0 {
		b.headers = append(b.headers, of.headers[from:to]...)
	}
	if len(of.keys) > 0 {
		b.keys = append(b.keys, of.keys[from:to]...)
	}
	b.batch.Decoded = false
}
