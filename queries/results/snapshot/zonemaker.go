package snapshot

import (
	"context"
	"fmt"

	"leat/codecs"
	"leat/dataflow"
	"leat/log"
	"leat/operators"
	"leat/queries/plan"
	"leat/queries/sql/logical"
)

// maxDecodedRows is how many records are decoded at once.
const maxDecodedRows = 4096

// zoneMaker decodes one column of records, and makes their zones. It is not safe for concurrent use.
type zoneMaker struct {
	decoder  codecs.Decoder
	framed   codecs.FramedDecoder    // nil unless the decoder has to be prepared
	records  operators.RecordDecoder // nil unless the column calls a record function
	changes  bool                    // a record may replace a row, so one without a time may belong to any time
	skipsBad bool                    // the table leaves out the records that fail to decode
	batch    dataflow.Batch
}

func newZoneMaker(source *plan.Source, table Table) *zoneMaker {
	column := table.Columns[table.Times.Column]
	m := &zoneMaker{changes: table.Changes}
	m.decoder, m.framed = source.DecoderOf([]codecs.Path{column.Path()})
	m.skipsBad = table.SkipsBadRecords()
	if column.RecordParts() != nil {
		m.records = m.decoder.(operators.RecordDecoder)
	}
	return m
}

// zones returns the zones of the records of a partition from an offset on. A zone is full at fullBytes.
func (m *zoneMaker) zones(
	ctx context.Context, partition int32, frames log.Frames, begin log.Offset, fullBytes int32,
) (list []zone, _ error) {
	records := frames.Records(begin)
	m.batch.Partition = partition
	for more := true; more; {
		var z zone
		if z, more = m.fill(&records, fullBytes); !more {
			z.end = frames.Next()
		}
		if err := m.setTimes(ctx, &z); err != nil {
			return nil, err
		}
		list = append(list, z)
	}
	return list, records.Err()
}

// fill reads the records of the next zone into the batch, and returns that zone without its times.
func (m *zoneMaker) fill(records *log.Cursor, fullBytes int32) (z zone, more bool) {
	b := &m.batch
	b.Rows, b.Values, b.Offsets, b.Times = 0, b.Values[:0], b.Offsets[:0], b.Times[:0]
	b.Headers, b.RecordKeys = b.Headers[:0], b.RecordKeys[:0]
	for ; z.bytes < fullBytes && b.Rows < maxDecodedRows; b.Rows++ {
		r, ok := records.Next()
		if !ok {
			return z, false
		}
		b.Values = append(b.Values, r.Value)
		if m.records != nil {
			b.Offsets, b.Times = append(b.Offsets, r.Offset), append(b.Times, dataflow.Time(r.TimeMs))
			b.Headers, b.RecordKeys = append(b.Headers, records.Headers()), append(b.RecordKeys, r.Key)
		}
		z.end, z.rows, z.bytes = r.Offset+1, z.rows+1, z.bytes+int32(len(r.Value))+1 // empty records count too
	}
	return z, true
}

// setTimes sets the times of the zone whose records are in the batch.
func (m *zoneMaker) setTimes(ctx context.Context, z *zone) error {
	z.times = logical.NoTimes()
	bad, err := m.decode(ctx)
	if err != nil {
		return err
	}
	for row, record := range m.batch.Values {
		v := m.batch.Columns.Cols[0].Value(row) // null if the record is bad
		if key, ok := logical.TimeKey(v); ok {
			z.times = z.times.Hull(logical.TimeRange{Low: key, High: key})
			continue
		}
		failed, hidden := len(bad) > 0 && bad[0].Row == row, false
		if failed {
			hidden = m.skipsBad && !m.mayLackSchema(record) || len(record) == 0 || bad[0].Reason == codecs.OtherMessage
			bad = bad[1:]
		}
		if m.changes || !v.IsNull() || failed && !hidden {
			z.times = logical.AllTimes()
			return nil
		}
		z.nulls = z.nulls || !failed
	}
	return nil
}

// mayLackSchema reports whether a bad record may become good, because the schema of its frame is registered later.
func (m *zoneMaker) mayLackSchema(record []byte) bool {
	_, _, hasID := codecs.CutConfluent(record)
	_, _, hasFingerprint := codecs.CutSingleObject(record)
	return m.framed != nil && (hasID || hasFingerprint)
}

// decode decodes the column in the batch.
func (m *zoneMaker) decode(ctx context.Context) ([]codecs.RowError, error) {
	b := &m.batch
	if b.Rows == 0 {
		return nil, nil
	}
	if m.framed != nil {
		if err := m.framed.Prepare(ctx, b.Values); err != nil {
			return nil, fmt.Errorf("prepare to decode times: %w", err)
		}
	}
	if m.records != nil {
		return m.records.DecodeRecords(b), nil
	}
	return m.decoder.Decode(b.Values, &b.Columns), nil
}
