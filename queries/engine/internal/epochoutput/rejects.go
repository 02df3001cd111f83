package epochoutput

import (
	"encoding/base64"
	"strconv"

	"leat/codecs"
	"leat/dataflow"
	"leat/queries/engine/internal/input"
	"leat/queries/output"
	"leat/queries/plan"
)

// rejectEncoder encodes records for the log of late rows and for the dead-letter log. output.Reject decodes them. The
// two formats are, respectively:
//
//	{"topic","partition","offset","event_time","watermark","window_start","window_end","value_b64"}
//	{"topic","partition","offset","operator","reason","value_b64"}
//
// If a stage defined under "with" rejects the row, the record also has a "stage" field after "offset".
//
// In the dead letter of a grouped or joined row, partition and offset are null, and the value is the row as JSON. For a
// joined row, that JSON has the fields that the query uses, keyed by their paths.
type rejectEncoder struct {
	readers []*input.Reader // partition readers, indexed by Batch.Source; used only for their metadata
	once    bool            // true for a one-shot query, whose dead letters include the table name
	buf     []byte
	row     []byte
}

func (e *rejectEncoder) late(b *dataflow.Batch, row int, in plan.Origin, start, end dataflow.Time) []byte {
	e.head(b, row)
	e.stage(in.Stage)
	e.number(`,"event_time":`, int64(b.Times[row]))
	e.number(`,"watermark":`, int64(b.Watermarks[row]))
	e.number(`,"window_start":`, int64(start))
	e.number(`,"window_end":`, int64(end))
	return e.value(b.Value(row))
}

func (e *rejectEncoder) dead(b *dataflow.Batch, row int, in plan.Origin, operator, reason string) []byte {
	e.head(b, row)
	e.stage(in.Stage)
	if e.once && b.Source >= 0 && e.readers[b.Source].Source.TableName() != "" {
		e.buf = codecs.AppendJSONString(append(e.buf, `,"table":`...), e.readers[b.Source].Source.TableName())
	}
	e.buf = append(e.buf, `,"operator":`...)
	e.buf = codecs.AppendJSONString(e.buf, operator)
	e.buf = append(e.buf, `,"reason":`...)
	e.buf = codecs.AppendJSONString(e.buf, output.Truncate(reason, output.MaxReasonBytes))
	if b.Source < 0 {
		return e.value(e.groupedRow(b, row, in.Grouped))
	}
	return e.value(b.Value(row))
}

func (e *rejectEncoder) head(b *dataflow.Batch, row int) {
	e.buf = append(e.buf[:0], `{"topic":`...)
	if b.Source < 0 {
		topic := "" // a query over constants reads no topic
		if len(e.readers) > 0 {
			topic = e.readers[0].Topic
		}
		e.buf = codecs.AppendJSONString(e.buf, topic)
		e.buf = append(e.buf, `,"partition":null,"offset":null`...)
		return
	}
	from := e.readers[b.Source]
	e.buf = codecs.AppendJSONString(e.buf, from.Topic)
	e.number(`,"partition":`, int64(from.Partition))
	e.number(`,"offset":`, int64(b.Offsets[row]))
}

func (e *rejectEncoder) stage(name string) {
	if name != "" {
		e.buf = codecs.AppendJSONString(append(e.buf, `,"stage":`...), name)
	}
}

func (e *rejectEncoder) number(field string, n int64) {
	e.buf = append(e.buf, field...)
	e.buf = strconv.AppendInt(e.buf, n, 10)
}

func (e *rejectEncoder) value(v []byte) []byte {
	e.buf = append(e.buf, `,"value_b64":"`...)
	e.buf = base64.StdEncoding.AppendEncode(e.buf, v)
	e.buf = append(e.buf, `"}`...)
	return e.buf
}

// maxDeadRowBytes limits the size of a grouped or joined row in a dead letter. Values that do not fit are written as
// null. Without a limit, an array built by the "collect" aggregate could be too large for a record, or for clients.
const maxDeadRowBytes = 4 << 20

func (e *rejectEncoder) groupedRow(b *dataflow.Batch, row int, names []string) []byte {
	e.row = append(e.row[:0], '{')
	if b.Names != nil {
		names = b.Names
	}
	// The batch may have fewer columns than names, because later operators add columns. Skip the extra names.
	for i, name := range names[:min(len(names), len(b.Columns.Cols))] {
		if i > 0 {
			e.row = append(e.row, ',')
		}
		e.row = append(codecs.AppendJSONString(e.row, name), ':')
		v := b.Columns.Cols[i].Value(row)
		if len(e.row)+len(v.Str) > maxDeadRowBytes {
			v = codecs.NullValue()
		}
		e.row = codecs.AppendJSON(e.row, v)
	}
	e.row = append(e.row, '}')
	return e.row
}
