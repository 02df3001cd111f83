// Package results reads the logs of a query. A rebuild gives a query new logs; this package presents the logs of all
// its versions as one sequence of offsets.
package results

import (
	"encoding/json"
	"fmt"
	"slices"

	"leat/internal/fault"
	"leat/internal/memory"
	"leat/log"
	"leat/log/bus"
	"leat/queries/output"
	"leat/queries/spec"
)

// Rows are records of one of a query's own logs, in the order they were committed. Offsets have
// no gaps: row i has offset From+i. The caller owns the rows.
type Rows struct {
	Rows []json.RawMessage
	Keys [][]byte // of the records, see output.Marked
	// Changes is true if the rows replace or withdraw earlier ones.
	Changes bool
	From    log.Offset
	Next    log.Offset // offset for the next call
	// Skipped counts the requested rows before From that have been trimmed.
	Skipped int64
	// PastEnd is how far the requested offset is beyond the end of the log on this node.
	PastEnd int64
	// Truncated is true if there are fewer rows than were requested, although more follow at Next.
	Truncated bool
	// Complete is true if the query has ended and there are no rows after Next.
	Complete bool
	// Watermark is the watermark of the query in epoch ms; nil if there is none yet.
	Watermark *int64
	// Run identifies the run of the query. After a restart it changes and rows count from 0
	// again.
	Run string
	// Version is the ID of the version whose log has the rows. It is set only for Recomputed.
	Version string
	// Stopped is the error with which the query has failed, or nil.
	Stopped error
}

// Mark adds the members _op, _offset and _key to the rows, if they are changes.
func (r *Rows) Mark() {
	for i := 0; r.Changes && i < len(r.Rows); i++ {
		r.Rows[i] = output.Marked(r.Keys[i], r.Rows[i], r.From+log.Offset(i))
	}
}

// Bytes returns the memory of the rows and their keys.
func (r *Rows) Bytes() (total int) {
	for _, row := range r.Rows {
		total += rowOverhead + len(row)
	}
	for _, key := range r.Keys {
		total += len(key)
	}
	return total
}

// The limits of one read.
const (
	maxRows      = 1000
	maxRowsBytes = 16 << 20
)

// rowOverhead is the memory of a row besides its key and value, in bytes.
const rowOverhead = 64

// reader reads the rows of one call, from one or several logs.
type reader struct {
	topics bus.TopicReader
	meter  memory.Meter
	buf    []byte

	valueBytes int // of the rows of the current log
	bytes      int // memory of all rows so far
}

// scan adds the records up to an offset to rows, and advances rows.Next.
func (r *reader) scan(topic string, to log.Offset, rows *Rows) error {
	for more := true; more && rows.Next < to && !rows.Truncated; {
		from := rows.Next
		lacks, err := r.readOnce(topic, to, rows)
		if err != nil {
			return fmt.Errorf("read %s from offset %d: %w", topic, rows.Next, err)
		}
		if lacks > 0 { // the row is read again, so that it is not in memory during the wait
			r.buf = nil
			if err := r.meter.Reserve(lacks); err != nil {
				return err
			}
		}
		more = lacks > 0 || rows.Next > from
	}
	return nil
}

// readOnce is scan for one read of the log. If there is no memory for the first row, lacks is its size.
func (r *reader) readOnce(topic string, to log.Offset, rows *Rows) (lacks int, _ error) {
	defer r.meter.BeginRead()()
	frames, err := r.topics.Read(topic, 0, rows.Next, output.ReadBytes, r.buf)
	if err != nil {
		return 0, err
	}
	r.buf = frames.Bytes()
	cursor := frames.Records(rows.Next)
	for rows.Next < to {
		record, ok := cursor.Next()
		if !ok {
			break
		}
		size := rowOverhead + len(record.Key) + len(record.Value)
		if r.bytes == 0 && !r.meter.TryReserve(size) {
			return size, nil
		}
		if r.valueBytes >= maxRowsBytes || r.bytes > 0 && !r.meter.ReserveSpare(r.bytes+size) {
			rows.Truncated = true
			break
		}
		both, n := slices.Concat(record.Key, output.Readable(record.Value)), len(record.Key)
		rows.Keys, rows.Rows = append(rows.Keys, both[:n:n]), append(rows.Rows, both[n:])
		rows.Next = record.Offset + 1
		r.bytes += size
		r.valueBytes += len(record.Value)
	}
	return 0, cursor.Err()
}

// ReadLog reads up to limit rows from a log of the query, or fewer if they take more than 16 MiB. It waits for the
// memory of the first row, and ends where meter has none to spare.
//
// A log that does not exist yet is empty. If rows at from have been trimmed, it begins with the first row that exists.
func ReadLog(topics bus.TopicReader, topic string, from log.Offset, limit int, meter memory.Meter) (Rows, error) {
	return (&reader{topics: topics, meter: meter}).readLog(topic, from, limit)
}

func (r *reader) readLog(topic string, from log.Offset, limit int) (Rows, error) {
	rows := Rows{From: from, Next: from}
	if _, ok := r.topics.Topic(topic); !ok {
		return rows, nil
	}
	r.valueBytes = 0
	to := from + log.Offset(max(0, limit))
	for {
		err := r.scan(topic, to, &rows)
		f := fault.As(err)
		switch {
		case f != nil && f.Code == spec.CodeUnknownTopic && len(rows.Rows) == 0:
			return rows, nil // the topic exists, but its partition is not open yet
		case fault.KindOf(err) != fault.OutOfRange:
			return rows, err
		case len(rows.Rows) > 0:
			rows.Truncated = true
			return rows, nil // the next call reports the error
		}
		p, err := r.topics.Partition(topic, 0)
		if err != nil {
			return rows, nil // the log has just been deleted
		}
		first := p.First
		to += first - rows.Next
		rows.Skipped = int64(first - from)
		rows.From, rows.Next = first, first
	}
}

// Read is like ReadLog, but reads across the logs of all versions. It returns at most 1,000 rows.
func Read(topics bus.TopicReader, parts Parts, offset log.Offset, limit int, meter memory.Meter) (Rows, error) {
	rows, r := Rows{From: offset, Next: offset}, reader{topics: topics, meter: meter}
	if offset < 0 {
		return rows, fault.New(fault.Invalid, "invalid_offset", "offset %d is negative", offset)
	}
	limit = min(limit, maxRows)
	for _, p := range parts {
		at := max(p.From, rows.Next-p.Base)
		if at >= p.rows {
			continue
		}
		left := min(log.Offset(limit-len(rows.Rows)), p.rows-at)
		more, err := r.readLog(p.Topic, at, int(left))
		if err != nil || len(rows.Rows) > 0 && more.Skipped > 0 { // the next call reports the gap
			rows.Truncated = err == nil
			return rows, err
		}
		if len(rows.Rows) == 0 {
			rows.From = p.Base + more.From
			rows.Skipped = int64(rows.From - offset)
		}
		rows.Rows, rows.Next = append(rows.Rows, more.Rows...), p.Base+more.Next
		rows.Keys, rows.Truncated = append(rows.Keys, more.Keys...), more.Truncated
		if len(rows.Rows) >= limit || more.Next < p.rows {
			break
		}
	}
	return rows, nil
}
