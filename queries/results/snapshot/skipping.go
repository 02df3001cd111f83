package snapshot

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"sync"

	"leat/codecs"
	"leat/dataflow"
	"leat/log"
	"leat/queries/output"
	"leat/queries/plan"
	"leat/queries/relation"
	"leat/queries/results/view"
	"leat/queries/spec/sqltable"
	"leat/queries/sql/logical"
	"leat/queries/sql/scalar"
)

// Times has the only values of a column for which a statement needs rows.
type Times struct {
	Column int // one of Table.TimeColumns
	logical.TimeRange
	Nulls bool // it also needs the rows in which the column is null
}

// TimeColumns returns the columns by which records can be skipped, with the event time first. These are dates and
// timestamps, and the integers that are known to be times. If rows change, the column has to be in the key, so that all
// records of a row have the same time. That is only known of the windows of a query.
func (t Table) TimeColumns() (columns []int) {
	isResults := t.Kind == sqltable.Query && !t.IsServed()
	if !isResults && (t.Changes || t.Key != nil || t.Kind != sqltable.Declared && t.Kind != sqltable.Topic) {
		return nil
	}
	// A decoded key changes when its schema is registered, and record functions are evaluated for all columns or none.
	decodesKeys := slices.ContainsFunc(t.RecordParts(), dataflow.MetaColumn.DecodesKeys)
	for i := range t.Columns {
		c := &t.Columns[i]
		isEventTime := c == t.TimeColumn()
		isBound := isResults && (c.Name == relation.WindowStart || c.Name == relation.WindowEnd)
		switch {
		case t.Changes && !slices.Contains(t.Key, c.Name):
		case decodesKeys && c.RecordParts() != nil:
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
	times     Times
	topic     *frozenTopic
	summary   string // the name under which the zones are stored
	zones     *zoneMap
	zoneBytes int32
	ends      []log.Offset // by partition: where the run ends
	makers    sync.Pool    // of *zoneMaker
}

// addSkipper lets a run skip records of a table, if that is possible.
func (r *Reader) addSkipper(ctx context.Context, t *topics, p *plan.Plan, table Table) error {
	at := slices.IndexFunc(p.Sources, func(s plan.Source) bool { return s.ReadsTable(table.Definition) })
	if table.Times == nil || table.Pending != nil || at < 0 {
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
	s := &skipper{ctx: ctx, topic: topic, times: *table.Times, zoneBytes: cmp.Or(r.config.ZoneBytes, defaultZoneBytes)}
	s.makers.New = func() any { return newZoneMaker(source, table) }
	column := table.Columns[table.Times.Column].Path()
	decoding := fmt.Sprintln(table.SkipsBadRecords(), column, source.FormatIDOf([]codecs.Path{column}))
	s.zones = r.zones.get(fmt.Sprintln(topic.ID, topic.Partitions, decoding), len(topic.partitions))
	s.summary = zonesSummaryName(decoding)
	for i, at := range topic.partitions {
		s.zones.partitions[i].trim(max(at.First, kept))
		s.ends = append(s.ends, at.Next)
	}
	s.loadZones(r.summaries)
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
		err = s.addZones(p, begin, frames)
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
		if err := cmp.Or(context.Cause(s.ctx), s.addZones(p, begin, frames)); err != nil {
			return err
		}
		buf = frames.Bytes()
	}
	return nil
}

// addZones adds the zones of the records of a partition from an offset on, where its zones end.
func (s *skipper) addZones(p int32, begin log.Offset, frames log.Frames) error {
	maker := s.makers.Get().(*zoneMaker)
	defer s.makers.Put(maker)
	added, err := maker.zones(s.ctx, p, frames, begin, s.zoneBytes)
	if err != nil {
		return err
	}
	at, fullBytes := &s.topic.partitions[p], s.zoneBytes
	if begin < at.Local { // the zones of a long history have to fit into memory
		fullBytes = max(fullBytes, int32(min(at.TieredBytes/zonesPerStored/storedZones, math.MaxInt32/2)))
	}
	s.zones.partitions[p].add(begin, added, fullBytes, at.Local)
	return nil
}
