// Package oneshot implements POST /broker/query and /broker/join: it reads a range of records once and returns the
// result. It stores nothing.
//
// Records that are not JSON objects or cannot be decoded in the format of the source are skipped and counted,
// as are records without a valid event time and those for which an expression fails.
//
// The package has its own executor, because a plan (see plan.Plan.Once) would change these released answers:
//
//   - A call that reaches its deadline, or a limit on records or memory, succeeds. It returns the result for the
//     records that it has read, and the exact offset at which to continue. A plan fails at such a limit.
//   - Rows are grouped by the text of their keys, so the number 1 and the string "1" are one group. The operators of a
//     plan compare typed keys.
//   - Numeric aggregates ignore values of other kinds. The count of the group still includes such a row. A plan rejects
//     the row as a dead letter.
//   - One pass returns both the first matching rows and the aggregates. A plan has one result.
//   - A join returns its pairs in the order of the left input, followed by the unmatched rows of each side. It counts
//     the unmatched rows of both sides even in an inner join or a truncated answer, and "dedupe_once" keeps only the
//     earliest match of each left row. The join operators of a plan do none of this.
package oneshot

import (
	"context"
	"errors"
	"fmt"
	"math"

	"leat/codecs"
	"leat/dataflow"
	"leat/log"
	"leat/queries/node/workload"
	"leat/queries/output"
	"leat/queries/spec"
)

// Source describes the records of one partition to read, and their format.
type Source struct {
	Topic     string     // "" = not given
	Partition int32      // -1 = not given
	Group     string     // "" = none
	Offset    log.Offset // -1 = not given: after the group's commit, else the first
	Limit     int        // records to read at most
	Mirrored  bool       // see bus.Topic; the timestamps of the records then take the place of their append times

	eventTime int             // column, -1 = append time
	instants  codecs.Instants // format of event times
	format    *codecs.InlineFormat
	schema    *spec.Node
	message   *spec.Node // nil = the first
	decoder   codecs.Decoder
	meta      []dataflow.MetaColumn // after the columns of the decoder
}

// Range is the range of offsets that a source refers to. Its end is the end of the partition at the time of the call.
type Range struct{ From, End log.Offset }

// Limits end the reading early. The result has the offset at which it ended.
type Limits struct {
	Records int   // per source
	Bytes   int   // kept in memory per source, about
	Memory  int64 // that the call may ask of its task, in bytes; 0 = no limit
	Answer  int   // bytes of rows in the result
}

// room returns the most that scan.kept may reach. The rest of Memory is for buffers and spare capacity.
func (l Limits) room() int {
	if l.Memory == 0 {
		return math.MaxInt
	}
	return int(min(max(1, (l.Memory-8*readBytes)/5*4), math.MaxInt))
}

// MaxRecords is the highest limit of records that a source may have, and the default.
const MaxRecords = 10_000_000

const (
	batchRows = 1024    // records decoded at a time
	readBytes = 1 << 20 // read at a time
	// assumedRecordBytes estimates the read buffer before the first read.
	assumedRecordBytes = 256
)

// scan decodes the records of one source, batch by batch.
type scan struct {
	source  *Source
	batch   dataflow.Batch
	bad     []bool // by row of the batch
	skipped int    // see QueryRows.Skipped
	rest    int    // rows of the batch that were not taken because ctx had ended or a limit was reached
	kept    int    // bytes that the caller of run holds for the rows so far
	task    *workload.Task
	account *workload.Account // for kept and the buffers; may be nil
}

// run reads the range and calls take for every batch, until take returns false or fails. It
// returns the offset after the last record read, and how many were read. If the deadline of ctx
// passes, the result covers what has been read by then.
func (s *scan) run(
	ctx context.Context, reader output.Reader, r Range, limit int, take func() (more bool, err error),
) (next log.Offset, consumed int, err error) {
	limit = min(limit, s.source.Limit)
	s.batch.StopAt(ctx.Done())
	var buf []byte
	s.task = workload.From(ctx)
	buffers := int(min(max(0, r.End-r.From), log.Offset(limit), readBytes/assumedRecordBytes)) * assumedRecordBytes
	hold := func() error { return s.account.Set(int64(2*max(buffers, len(buf)) + s.kept + s.kept/4)) }
	for next = r.From; next < r.End && consumed < limit; {
		if hold() != nil || ctx.Err() != nil {
			return next, consumed, unfinished(ctx, consumed)
		}
		frames, err := reader.Read(s.source.Topic, s.source.Partition, next, readBytes, buf)
		if err != nil {
			return next, consumed, fmt.Errorf("read %s/%d: %w", s.source.Topic, s.source.Partition, err)
		}
		if frames.Empty() { // only hidden records are left
			return max(next, min(frames.Next(), r.End)), consumed, nil
		}
		buf = frames.Bytes()
		cursor := frames.Records(next)
		for more := true; more; {
			s.batch.Values, s.batch.Offsets, s.batch.Times = s.batch.Values[:0], s.batch.Offsets[:0], s.batch.Times[:0]
			s.batch.Headers, s.batch.RecordKeys = s.batch.Headers[:0], s.batch.RecordKeys[:0]
			for len(s.batch.Values) < batchRows && consumed < limit && next < r.End {
				record, ok := cursor.Next()
				if !ok {
					more = false
					break
				}
				if record.Offset >= r.End {
					next = r.End
					break
				}
				if s.source.Mirrored {
					record.TimeMs = record.TimestampMs()
				}
				s.batch.Values = append(s.batch.Values, record.Value)
				s.batch.Offsets = append(s.batch.Offsets, record.Offset)
				s.batch.Times = append(s.batch.Times, dataflow.Time(record.TimeMs))
				s.batch.Headers = append(s.batch.Headers, record.Headers)
				s.batch.RecordKeys = append(s.batch.RecordKeys, record.Key)
				next = record.Offset + 1
				consumed++
			}
			if cursor.Err() != nil {
				return next, consumed, fmt.Errorf("read %s/%d: %w", s.source.Topic, s.source.Partition, cursor.Err())
			}
			if len(s.batch.Values) == 0 {
				break
			}
			s.decode()
			more, err := take()
			if err == nil && hold() != nil && s.rest == 0 {
				return next, consumed, unfinished(ctx, consumed)
			}
			if s.rest > 0 && err == nil {
				next, consumed = s.batch.Offsets[s.batch.Rows-s.rest], consumed-s.rest
				return next, consumed, unfinished(ctx, consumed)
			}
			if err != nil || !more {
				return next, consumed, err
			}
		}
	}
	return next, consumed, nil
}

// unfinished returns the error of a range that was not read to its end because ctx ended; nil if
// its deadline passed after something was read.
func unfinished(ctx context.Context, consumed int) error {
	if consumed > 0 && errors.Is(ctx.Err(), context.DeadlineExceeded) {
		return nil
	}
	return context.Cause(ctx)
}

// decode fills the columns and times of the batch.
func (s *scan) decode() {
	s.batch.Rows = len(s.batch.Values)
	s.bad = append(s.bad[:0], make([]bool, s.batch.Rows)...)
	for _, e := range s.source.decoder.Decode(s.batch.Values, &s.batch.Columns) {
		s.bad[e.Row] = true
	}
	s.batch.Partition = s.source.Partition
	s.batch.AppendMeta(s.source.meta)
	if s.source.eventTime < 0 {
		return
	}
	for row := range s.batch.Rows {
		if s.bad[row] {
			continue
		}
		t, ok := s.source.time(s.batch.Columns.Cols[s.source.eventTime].Value(row))
		s.batch.Times[row], s.bad[row] = t, !ok
	}
}

// time converts an event time.
func (s *Source) time(v codecs.Value) (dataflow.Time, bool) {
	ms, err := s.instants.Of(v)
	return dataflow.Time(ms), err == nil && ms >= -maxTime && ms <= maxTime
}

// maxTime bounds times and spans so that their sums do not overflow.
const maxTime = 1 << 53

// projection writes a row as JSON: some of its fields, or the whole record.
type projection struct {
	names   []string
	columns []int
	whole   int // column of the record, if there are no names
}

func (p *projection) append(dst []byte, b *dataflow.Batch, row int) []byte {
	if len(p.names) == 0 {
		return codecs.AppendJSON(dst, b.Columns.Cols[p.whole].Value(row))
	}
	dst = append(dst, '{')
	for i, name := range p.names {
		if i > 0 {
			dst = append(dst, ',')
		}
		dst = append(codecs.AppendJSONString(dst, name), ':')
		dst = codecs.AppendJSON(dst, b.Columns.Cols[p.columns[i]].Value(row))
	}
	return append(dst, '}')
}
