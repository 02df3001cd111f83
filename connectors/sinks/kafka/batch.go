package kafka

import (
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"leat/log"
	"leat/queries/output"
	"leat/queries/sink"
	"leat/queries/sink/records"
)

// The limits of one transaction. A single row may exceed batchBytes. batchSkips bounds the size of a position.
const (
	batchRows  = 4 * sink.BatchRows
	batchBytes = 4 * sink.BatchBytes
	batchSkips = 256
)

// firstBatchBytes limits the first batch of a writer. Under a quota or on a slow link, a full batch may time out at
// each attempt.
const firstBatchBytes = 64 << 10

// batch has the records of one transaction, and the position after them.
type batch struct {
	position
	sink *sink.Sink
	time time.Time

	records []*kgo.Record
	bytes   int        // of their keys, values and headers
	lastRow log.Offset // of the last record
	// usedConfig means that a row was skipped because of the topic's settings.
	usedConfig bool

	chunk []byte // the bytes of the newest records, and room for more
}

// sizeOf returns the size of the key, the value and the headers of a record.
func sizeOf(r *log.Record) int { return len(r.Key) + len(r.Value) + len(r.Headers) }

// add copies the record of a row.
func (b *batch) add(row *records.Row) {
	from := &row.Record
	r := &kgo.Record{Topic: b.sink.Format.Topic, Key: b.clone(from.Key), Value: b.clone(from.Value), Timestamp: b.time}
	if b.sink.Follow {
		r.Partition = output.RoutePartition(row.LogKey)
	}
	if len(from.Headers) > 0 {
		nulls := from.Attributes.Origin().NullHeaders
		for name, value := range log.Headers(b.clone(from.Headers)).All() {
			if slices.Contains(nulls, len(r.Headers)) {
				value = nil
			}
			r.Headers = append(r.Headers, kgo.RecordHeader{Key: string(name), Value: value})
		}
	}
	b.records = append(b.records, r)
	b.bytes += sizeOf(from)
	b.lastRow = row.Offset
}

// clone is like bytes.Clone with fewer allocations.
func (b *batch) clone(data []byte) []byte {
	if data == nil {
		return nil
	}
	if len(data) >= cap(b.chunk)-len(b.chunk) {
		b.chunk = make([]byte, 0, len(data)+b.bytes/4)
	}
	b.chunk = append(b.chunk, data...)
	return slices.Clip(b.chunk[len(b.chunk)-len(data):])
}
