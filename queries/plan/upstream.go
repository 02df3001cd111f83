package plan

import (
	"context"
	"slices"

	"leat/dataflow"
	"leat/operators/windows"
	"leat/queries/plan/relation"
	"leat/queries/results/output"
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
	time   timeOrigin // ByPartition: how the event time follows from a record of the writer's source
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
	return newUpstream(&p.Sources[source], p.timeOrigin(source), writer, to)
}

// Through returns the relation of the same source to the query that writes the source of the writer, with the sink to.
// u has to be ByPartition.
func (u *Upstream) Through(writer *Plan, to *sink.Sink) Upstream {
	return newUpstream(u.reader, u.time, writer, to)
}

// newUpstream relates the source s, whose event time is time in the rows of writer, to that query.
func newUpstream(s *Source, time timeOrigin, writer *Plan, to *sink.Sink) Upstream {
	u := Upstream{writer: writer, reader: s}
	origin := time.before(writer.last())
	switch {
	case s.byArrival():
	case to.Log != output.Results || writer.Tables:
		u.Unordered = true
	case writer.Window != nil:
		u.ofGroups(origin)
	case len(writer.Sources) > 1 || writer.HasStages() || writer.last().ranked != nil:
		u.Unordered, u.bound = true, ownWatermark
	case writer.last().storesRows: // it releases its rows in the order of their event times
		u.bound = ownWatermark
	default:
		u.ByPartition, u.Unordered, u.time = true, writer.Sources[0].WatermarkDelay() > 0, origin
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

// ofGroups describes a writer of grouped rows, of which the reader takes the member origin.
func (u *Upstream) ofGroups(origin timeOrigin) {
	w, name, fn := u.writer.Window, "", ""
	if origin.expr == nil && origin.fields != nil && len(origin.fields[0].Steps()) == 1 {
		name = origin.fields[0].Steps()[0].Member
	}
	for _, a := range u.writer.last().groups.aggregates {
		if a.Name == name {
			fn = a.Fn
		}
	}
	latest := slices.Contains([]string{"max", "last", "last_value"}, fn)
	switch {
	case !u.writer.Changes && (name == relation.WindowEnd || name == relation.WindowStart && !isSession(w)):
		return // windows are written in the order of their ends
	case name == relation.WindowEnd, w.Endless():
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
		size, every := sizeAndSlide(w)
		calendar := calendarOperator(w.Calendar, every)
		_, start := windows.TumblingWindow(calendar.At(watermark).Minus(size), every)
		watermark = calendar.Begin(start)
	}
	for _, s := range u.writer.stages { // a member may have the time of any row that went into it
		if s.Final && s.Window != nil { // its groups have been allowed for
			watermark = watermark.Minus(s.joinSpan())
		} else {
			watermark = watermark.Minus(s.span())
		}
	}
	return watermark
}

// After returns a lower bound of the event times of the rows that follow the last records of a partition of the
// writer's source. ok is false if the event time cannot be told from the records.
//
// The reader may never get these records, so that they must not make its own rows late. Therefore a single record does
// not count unless it is the only one, and the bound allows for as much disorder as the records show.
func (u *Upstream) After(ctx context.Context, records [][]byte) (w dataflow.Time, ok bool) {
	from := &u.writer.Sources[0]
	times := u.time.of(ctx, from, records, u.reader.Instants)
	if len(times) == 0 {
		return 0, false
	}
	highest, delay := dataflow.MinTime, max(from.WatermarkDelay(), u.reader.WatermarkDelay())
	disorder := delay
	for _, t := range times {
		highest = max(highest, t)
		disorder = max(disorder, int64(highest-t))
	}
	return min(slices.Min(times[max(0, len(times)-2):]).Minus(delay), highest.Minus(disorder)), true
}
