// Package output describes the logs that a query writes: their names, the keys of their records, and how to read them.
package output

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"unicode/utf8"

	"leat/codecs"
	"leat/internal/fault"
	"leat/log"
	"leat/log/bus"
	"leat/operators"
)

// Log is one of a query's own logs. The value is its name in documents and plans.
type Log string

// The logs of a query. Results, Late and Dead may each have a sink.
const (
	Results Log = "results"
	Late    Log = "late"  // rows that came after their window had closed
	Dead    Log = "dead"  // rows that could not be processed
	State   Log = "state" // what the operators keep in memory
	// Keyed has the state that may be larger than memory. Only queries with such state have it.
	Keyed Log = "keyed"
	// View has the rows that a view still needs of trimmed results. It exists once some have been
	// trimmed.
	View Log = "view"
)

// ResultsStep is the ID of the last step of every plan, which writes Results. Checkpoints store it.
const ResultsStep = "results"

// Topic returns the internal topic with the log of a query. It has one partition.
func (l Log) Topic(id string) string { return "$" + string(l) + "/" + id }

// Owner reverses Topic. ok is false if the topic has no such log.
func (l Log) Owner(topic string) (id string, ok bool) { return strings.CutPrefix(topic, l.Topic("")) }

// Topics returns the topics of the logs that every query has.
func Topics(id string) []string {
	return []string{Results.Topic(id), Late.Topic(id), Dead.Topic(id), State.Topic(id)}
}

// Open creates the topic of a log if it cannot be used yet. The entry in the topic table is not sufficient, because the
// creator may have stopped before the topic's shard had the partition.
func Open(ctx context.Context, topics bus.Topics, topic string, shard uint64) error {
	_, err := topics.Partition(topic, 0)
	if fault.KindOf(err) == fault.NotFound {
		_, err = topics.CreateInternal(ctx, topic, shard)
	}
	if err != nil {
		return fmt.Errorf("create the log %q: %w", topic, err)
	}
	return nil
}

// MaxReasonBytes limits the reason for rejecting or not writing a row.
const MaxReasonBytes = 256

// Truncate shortens s to at most n bytes without splitting a character.
func Truncate(s string, n int) string {
	if len(s) <= n {
		return s
	}
	for n > 0 && !utf8.RuneStart(s[n]) {
		n--
	}
	return s[:n]
}

// maxReadableDepth is the nesting up to which a row can be part of an answer: encoding/json, which also many clients
// use, refuses text that is nested more than 10,000 deep.
const maxReadableDepth = 9_990

// Readable returns a stored row as it is given to clients. Old results may have rows of any depth. What is
// nested too deeply in them is replaced by null, because a single such row would make its whole page unreadable.
func Readable(row []byte) []byte {
	if codecs.NestsDeeper(row, maxReadableDepth) {
		return codecs.CutDeeper(row, operators.MaxRowDepth)
	}
	return row
}

// Range is the records of a log from an offset up to, but not including, another.
type Range struct {
	Topic    string
	From, To log.Offset
}

// Range returns a range of this log of a query.
func (l Log) Range(id string, from, to log.Offset) Range { return Range{l.Topic(id), from, to} }

// ReadBytes is the amount of a log that is read at once.
const ReadBytes = 256 << 10

// Reader reads records. Errors are faults.
type Reader interface {
	// Read is log.Partition.Read.
	Read(topic string, p int32, from log.Offset, maxBytes int, buf []byte) (log.Frames, error)
}

// Partitions describes partitions. Errors are faults.
type Partitions interface {
	Partition(topic string, p int32) (bus.Partition, error)
}

// ReadRemaining is like Reader.Read, but passes the records that have been deleted since the caller chose from. at is
// the offset from which the frames count.
func ReadRemaining(
	topics Partitions, records Reader, topic string, p int32, from log.Offset, maxBytes int, buf []byte,
) (frames log.Frames, at log.Offset, err error) {
	for {
		if frames, err = records.Read(topic, p, from, maxBytes, buf); fault.KindOf(err) != fault.OutOfRange {
			return frames, from, err
		}
		now, unknown := topics.Partition(topic, p)
		if unknown != nil || now.First <= from {
			return frames, from, err
		}
		from = now.First
	}
}

// RetryTrimmed calls a function that chooses its offsets and reads them, and has no other effect. It calls it again, a
// few times, if the records are deleted in between.
func RetryTrimmed[T any](read func() (T, error)) (T, error) {
	const maxAttempts = 4
	for attempt := 1; ; attempt++ {
		result, err := read()
		if fault.KindOf(err) != fault.OutOfRange || attempt == maxAttempts {
			return result, err
		}
	}
}

// TimeAt returns the append time of the first record of a partition from an offset on.
func TimeAt(topics Reader, topic string, p int32, offset log.Offset) (ms int64, ok bool) {
	r, ok := RecordAt(topics, topic, p, offset)
	return r.TimeMs, ok
}

// RecordAt returns the first record of a partition from an offset on, if there is one and it can be read.
func RecordAt(topics Reader, topic string, p int32, offset log.Offset) (log.Record, bool) {
	frames, err := topics.Read(topic, p, offset, 1, nil)
	if err != nil {
		return log.Record{}, false
	}
	cursor := frames.Records(offset)
	r, ok := cursor.Next()
	return r, ok
}

// Visit calls visit for the records in a range of offsets, until it returns false or an error. The record is valid only
// during the call. A log that ends before to is Corrupt. buf is a buffer for reuse.
func Visit(
	ctx context.Context, topics Reader, topic string, from, to log.Offset, buf *[]byte,
	visit func(*log.Record) (more bool, err error),
) error {
	for from < to {
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		frames, err := topics.Read(topic, 0, from, ReadBytes, *buf)
		if err != nil {
			return fmt.Errorf("read %s from offset %d: %w", topic, from, err)
		}
		if frames.Empty() {
			return fault.New(fault.Corrupt, "corrupt_record", "%s ends at offset %d, before %d", topic, from, to)
		}
		cursor := frames.Records(from)
		record, ok := cursor.Next()
		for ; ok && record.Offset < to; record, ok = cursor.Next() {
			if more, err := visit(&record); err != nil || !more {
				return err
			}
		}
		if err := cursor.Err(); err != nil {
			return fmt.Errorf("read %s: %w", topic, err)
		}
		*buf, from = frames.Bytes(), frames.Next()
	}
	return nil
}

// Scan calls take with the values and keys of the records in a range of offsets, several at a time; first is the offset
// of the first one. The values and keys are valid only during the call. Scan stops after maxBytes bytes, if that is not
// 0, or at the end of the log, and returns the offset after the last record. buf is a buffer for reuse.
func Scan(
	topics Reader, topic string, from, to log.Offset, maxBytes int, buf *[]byte,
	take func(first log.Offset, values, keys [][]byte),
) (end log.Offset, err error) {
	return ScanHeaders(topics, topic, from, to, maxBytes, buf, nil, take)
}

// ScanHeaders is like Scan. Unless headers is nil, it has the headers of the records during each call of take.
func ScanHeaders(
	topics Reader, topic string, from, to log.Offset, maxBytes int, buf *[]byte, headers *[]log.Headers,
	take func(first log.Offset, values, keys [][]byte),
) (end log.Offset, err error) {
	var values, keys [][]byte
	size := 0
	for end = from; end < to && (maxBytes == 0 || size < maxBytes); {
		frames, err := topics.Read(topic, 0, end, ReadBytes, *buf)
		if err != nil {
			return end, fmt.Errorf("read %s from offset %d: %w", topic, end, err)
		}
		if frames.Empty() {
			return end, nil
		}
		*buf = frames.Bytes()
		values, keys = values[:0], keys[:0]
		first := end
		cursor := frames.Records(end)
		for end < to && (maxBytes == 0 || size < maxBytes) {
			r, ok := cursor.Next()
			if !ok {
				break
			}
			if headers != nil {
				*headers = append((*headers)[:len(values)], r.Headers)
			}
			values, keys = append(values, r.Value), append(keys, r.Key)
			size += len(r.Value)
			end = r.Offset + 1
		}
		if err := cursor.Err(); err != nil {
			return end, fmt.Errorf("read %s: %w", topic, err)
		}
		take(first, values, keys)
	}
	return end, nil
}

// FilterError returns the error of a request whose filter has failed for a row.
func FilterError(cause error) error {
	return fault.New(fault.Unprocessable, "row_failed", "the filter fails for a row: %s; add a condition before it that "+
		"excludes such rows", Truncate(cause.Error(), MaxReasonBytes))
}

// Details returns the details in the headers of a result, for codecs.MergeDetails; nil if it has none.
func Details(headers log.Headers) []byte {
	details, _ := headers.Get([]byte(operators.DetailsHeader))
	return details
}

// OneLine returns a row without line breaks. A whole record has those with which it was produced.
func OneLine(row []byte) []byte {
	if bytes.IndexByte(row, '\n') < 0 && bytes.IndexByte(row, '\r') < 0 {
		return row
	}
	var line bytes.Buffer
	if json.Compact(&line, row) != nil {
		return row
	}
	return line.Bytes()
}
