package snapshot

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"sync"

	"leat/codecs"
	"leat/log"
	"leat/queries/plan"
	"leat/queries/plan/relation"
	"leat/queries/results/output"
	"leat/queries/results/view"
	"leat/queries/sql/logical"
	"leat/queries/sql/scalar"
	"leat/queries/sql/sqltable"
)

// Times has the only values of a column for which a statement needs rows.
type Times struct {
	Column int // one of Table.TimeColumns
	logical.TimeRange
}

// TimeColumns returns the columns by which records can be skipped, with the event time first. These are dates and
// timestamps, and the integers that are known to be times. If rows change, the column has to be in the key, so that all
// records of a row have the same time. That is only known of the windows of a query.
func (t Table) TimeColumns() (columns []int) {
	isResults := t.Kind == sqltable.Query && !t.IsServed()
	if t.RecordParts() != nil ||
		!isResults && (t.Changes || t.Key != nil || t.Kind != sqltable.Declared && t.Kind != sqltable.Topic) {
		return nil
	}
	for i := range t.Columns {
		c := &t.Columns[i]
		isEventTime := c == t.TimeColumn()
		isBound := isResults && (c.Name == relation.WindowStart || c.Name == relation.WindowEnd)
		switch {
		case t.Changes && !slices.Contains(t.Key, c.Name):
		case !scalar.HasDate(c.Type) && (!c.Type.IsInteger() || !isEventTime && !isBound):
		case isEventTime:
			columns = slices.Insert(columns, 0, i)
		default:
			columns = append(columns, i)
		}
	}
	return columns
}

// skipper reads a topic for one run, without the zones that the run does not need. It adds the zones of the records
// that no statement has read before. It is safe for concurrent use.
type skipper struct {
	ctx       context.Context // of the run
	source    *plan.Source
	paths     []codecs.Path // of the column
	times     logical.TimeRange
	zones     *zoneMap
	zoneBytes int32
	ends      []log.Offset // by partition: where the run ends
	decoders  sync.Pool    // of *timeDecoder
}

// addSkipper lets a run skip records of a table, if that is possible.
func (r *Reader) addSkipper(ctx context.Context, t *topics, p *plan.Plan, table Table) error {
	at := slices.IndexFunc(p.Sources, func(s plan.Source) bool { return s.ReadsTable(table.Definition) })
	if table.Times == nil || at < 0 {
		return nil
	}
	source := &p.Sources[at]
	topic := t.frozen[source.Topic]
	for i := range p.Sources {
		if topic == nil || i != at && p.Sources[i].Topic == source.Topic { // the other one may need other records
			return nil
		}
	}
	kept, err := r.keptRows(source)
	if err != nil {
		return err
	}
	s := &skipper{
		ctx: ctx, source: source, paths: []codecs.Path{pathOf(table.Columns[table.Times.Column])},
		times: table.Times.TimeRange, zoneBytes: cmp.Or(r.config.ZoneBytes, defaultZoneBytes),
	}
	s.zones = r.zones.get(fmt.Sprint(topic.ID, topic.Partitions, " ", source.FormatIDOf(s.paths)), len(topic.partitions))
	for i, at := range topic.partitions {
		s.zones.partitions[i].trim(max(at.First, kept))
		s.ends = append(s.ends, at.Next)
	}
	t.skippers[source.Topic] = s
	return nil
}

// keptRows returns the offset before which a source gets the rows that a view has kept of trimmed results. These have
// other offsets after each trim, so they cannot have zones.
func (r *Reader) keptRows(source *plan.Source) (log.Offset, error) {
	if source.Writer == nil || !source.Writer.Table {
		return 0, nil
	}
	q, err := r.version(source.Writer)
	if err != nil {
		return 0, err
	}
	kept, _, err := view.ReadCopy(r.config.Docs, q.Shard, q.ID)
	return kept.Results, err
}

// readFunc reads a partition from an offset.
type readFunc func(from log.Offset, maxBytes int, buf []byte) (log.Frames, error)

// read returns the next records of a partition that the run may need. To its reader, the others look like the gaps that
// compaction leaves.
func (s *skipper) read(p int32, from log.Offset, maxBytes int, buf []byte, read readFunc) (log.Frames, error) {
	list := &s.zones.partitions[p]
	if next := min(list.skip(from, s.times), s.ends[p]); next > from {
		return log.SkippedFrames(buf, next), nil
	}
	frames, err := read(from, maxBytes, buf)
	if begin := list.end(); err == nil && from <= begin && begin < frames.Next() {
		err = s.addZones(list, begin, frames)
	}
	if err == nil && list.skip(from, s.times) >= frames.Next() { // the new zones show that they are not needed
		return log.SkippedFrames(frames.Bytes(), frames.Next()), nil
	}
	return frames, err
}

// complete adds the zones of all records up to the ends of the run.
func (s *skipper) complete(p int32, read readFunc) error {
	list := &s.zones.partitions[p]
	var buf []byte
	for begin := list.end(); begin < s.ends[p]; begin = list.end() {
		frames, err := read(begin, output.ReadBytes, buf)
		if err != nil || frames.Next() <= begin {
			return err
		}
		if err := cmp.Or(context.Cause(s.ctx), s.addZones(list, begin, frames)); err != nil {
			return err
		}
		buf = frames.Bytes()
	}
	return nil
}

// timeDecoder has the memory for decoding the times of some records.
type timeDecoder struct {
	decoder codecs.Decoder
	framed  codecs.FramedDecoder // nil unless the decoder has to be prepared
	values  [][]byte
	cells   codecs.Columns
}

// maxDecodedRows is how many records are decoded at once.
const maxDecodedRows = 4096

// addZones adds the zones of the records from an offset on to a list that ends there.
func (s *skipper) addZones(list *zoneList, begin log.Offset, frames log.Frames) error {
	d, _ := s.decoders.Get().(*timeDecoder)
	if d == nil {
		d = &timeDecoder{}
		d.decoder, d.framed = s.source.DecoderOf(s.paths)
	}
	defer s.decoders.Put(d)
	var added []zone
	records := frames.Records(begin)
	for more := true; more; {
		z := zone{end: frames.Next()}
		for d.values = d.values[:0]; z.bytes < s.zoneBytes && len(d.values) < maxDecodedRows; {
			offset, _, value, ok := records.NextValue()
			if !ok {
				z.end, more = frames.Next(), false
				break
			}
			d.values = append(d.values, value)
			z.end, z.rows, z.bytes = offset+1, z.rows+1, z.bytes+int32(len(value))+1 // empty records count too
		}
		var err error
		if z.times, err = d.times(s.ctx); err != nil {
			return err
		}
		added = append(added, z)
	}
	if err := records.Err(); err != nil {
		return err
	}
	list.add(begin, added, s.zoneBytes)
	return nil
}

// times returns the range of the times in values. It is empty if there are no values.
func (d *timeDecoder) times(ctx context.Context) (logical.TimeRange, error) {
	times := logical.TimeRange{Low: math.MaxInt64, High: math.MinInt64}
	if len(d.values) == 0 {
		return times, nil
	}
	if d.framed != nil {
		if err := d.framed.Prepare(ctx, d.values); err != nil {
			return times, fmt.Errorf("prepare to decode times: %w", err)
		}
	}
	d.decoder.Decode(d.values, &d.cells) // all cells of a record that cannot be decoded are null
	for row := range d.values {
		key, ok := logical.TimeKey(d.cells.Cols[0].Value(row))
		if !ok {
			return logical.AllTimes(), nil
		}
		times = logical.TimeRange{Low: min(times.Low, key), High: max(times.High, key)}
	}
	return times, nil
}
