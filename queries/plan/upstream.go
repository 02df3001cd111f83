package plan

import (
	"context"
	"slices"

	"leat/codecs"
	"leat/dataflow"
	"leat/operators"
	"leat/queries/output"
	"leat/queries/sink"
)

// Upstream relates the event times of a source to the progress of the query whose sink writes its topic, the writer.
// The reader may take any member of the writer's rows as its event time. The relation is exact for the bounds of
// windows and for the writer's own event time, which is what the other members are assumed to be close to.
type Upstream struct {
	// Unordered means that a row may be older than the rows before it in its partition, so that only the progress of the
	// writer tells when a window of the reader is complete.
	Unordered bool
	// ByPartition means that each partition has the rows of certain partitions of the writer's source, and advances with
	// these. Otherwise the rows are one sequence that is spread over the partitions, and Earliest applies.
	ByPartition bool

	writer *Plan
	reader *Source
	bound  boundKind
	field  []codecs.Path // ByPartition: the field of the writer's records that becomes the event time; nil if unknown
}

// SinkInput is the ID of the step whose rows a sink of the results writes.
const SinkInput = stepResults

// boundKind says what bounds the event times of the rows that a writer has yet to write.
type boundKind uint8

const (
	lastRow      boundKind = iota // the rows that it has written: they are in order, or nothing better is known
	ownWatermark                  // its watermark
	lastInGroup                   // the end of an open session minus the gap
	firstInGroup                  // the start of its oldest open window or session
)

// WritesTopic reports whether a sink of the query writes a topic, which another query may read.
func (p *Plan) WritesTopic() bool {
	return slices.ContainsFunc(p.Sinks, func(s sink.Sink) bool { return s.Topic != "" })
}

// Upstream returns the relation of a source to the query that writes its topic with the sink to.
func (p *Plan) Upstream(source int, writer *Plan, to *sink.Sink) Upstream {
	s := &p.Sources[source]
	u := Upstream{writer: writer, reader: s}
	var origin []codecs.Path
	if s.EventTime >= 0 && s.EventTime < len(s.Paths) {
		origin = writer.originOf(s.Paths[s.EventTime])
	}
	switch {
	case s.byArrival():
	case to.Log != output.Results || writer.Tables:
		u.Unordered = true
	case writer.Window != nil:
		u.ofGroups(origin)
	case len(writer.Sources) > 1:
		u.Unordered, u.bound = true, ownWatermark
	case writer.bound.storesRows: // it releases its rows in the order of their event times
		u.bound = ownWatermark
	default:
		u.ByPartition, u.Unordered, u.field = true, writer.Sources[0].WatermarkDelay() > 0, origin
	}
	return u
}

// byArrival reports whether the event times are those at which the records were produced or appended.
func (s *Source) byArrival() bool {
	if meta := s.EventTime - len(s.Paths); meta >= 0 && meta < len(s.Meta) {
		of := s.Meta[meta].Of
		return of == dataflow.AppendTime || of == dataflow.ProduceTime || of == dataflow.GivenTime
	}
	return s.EventTime < 0
}

// originOf returns the field that a member of the output rows is a copy of, as a list of one; nil if it is computed.
func (p *Plan) originOf(member codecs.Path) []codecs.Path {
	steps := member.Steps()
	if p.Select == nil || len(steps) == 0 {
		return []codecs.Path{member}
	}
	for _, o := range p.Select {
		if _, is := o.Expr.IsField(); is && o.Name == steps[0].Member {
			return []codecs.Path{codecs.NewPath(slices.Concat(o.Expr.Field().Steps(), steps[1:])...)}
		}
	}
	return nil
}

// ofGroups describes a writer of grouped rows, of which the reader takes the member origin.
func (u *Upstream) ofGroups(origin []codecs.Path) {
	w, name, fn := u.writer.Window, "", ""
	if origin != nil && len(origin[0].Steps()) == 1 {
		name = origin[0].Steps()[0].Member
	}
	for _, a := range u.writer.bound.aggregates {
		if a.Name == name {
			fn = a.Fn
		}
	}
	latest := slices.Contains([]string{"max", "last", "last_value"}, fn)
	switch {
	case !u.writer.Changes && (name == windowEnd || name == windowStart && !isSession(w)):
		return // windows are written in the order of their ends
	case name == windowEnd, w.Running && w.TTLMs == 0:
		u.bound = ownWatermark
	case latest && isSession(w):
		u.bound = lastInGroup
	default:
		u.bound = firstInGroup
	}
	u.Unordered = true
}

// Earliest returns a lower bound of the event times of the rows that the writer has yet to write; MaxTime if they are
// not older than the rows that it has written. watermark is the one up to which its output is complete, and oldest the
// start of its oldest open session, MaxTime without one.
func (u *Upstream) Earliest(watermark, oldest dataflow.Time) dataflow.Time {
	w := u.writer.Window
	switch {
	case u.bound == lastRow:
		return dataflow.MaxTime
	case watermark == dataflow.MaxTime, watermark == dataflow.MinTime:
		return watermark
	case u.bound == lastInGroup:
		watermark = watermark.Minus(max(w.SessionMs, w.TTLMs))
	case u.bound == firstInGroup && isSession(w):
		watermark = min(watermark, oldest)
	case u.bound == firstInGroup:
		size, every := lengths(w)
		calendar := calendarOperator(w.Calendar, every)
		_, start := operators.TumblingWindow(calendar.At(watermark).Minus(size), every)
		watermark = calendar.Begin(start)
	}
	return watermark.Minus(joinSpan(u.writer.bound.Spec))
}

// After returns the watermark that the reader would have after a record of the writer's source, if the writer passed
// it on. ok is false if the event time cannot be told from the record.
func (u *Upstream) After(ctx context.Context, record []byte) (w dataflow.Time, ok bool) {
	from := &u.writer.Sources[0]
	columns := from.decode(ctx, u.field, [][]byte{record})
	if columns == nil {
		return 0, false
	}
	ms, err := u.reader.Instants.Of(columns.Cols[0].Value(0))
	return dataflow.Time(ms).Minus(max(from.WatermarkDelay(), u.reader.WatermarkDelay())), err == nil
}

// decode decodes fields from records of the source. It returns nil if there is nothing to decode, or a schema is
// missing.
func (s *Source) decode(ctx context.Context, paths []codecs.Path, records [][]byte) *codecs.Columns {
	if len(paths) == 0 || len(records) == 0 {
		return nil
	}
	decoder, framed := s.DecoderOf(paths)
	if framed != nil && framed.Prepare(ctx, records) != nil {
		return nil
	}
	columns := &codecs.Columns{}
	decoder.Decode(records, columns)
	return columns
}
