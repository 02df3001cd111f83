package otlp

import (
	"cmp"
	"fmt"
	"iter"
	"strconv"

	"google.golang.org/protobuf/encoding/protowire"
)

// The numbers of the fields that the flattener reads itself. The first three are the same for all signals.
const (
	requestResources protowire.Number = 1
	resourceScopes   protowire.Number = 2
	scopeItems       protowire.Number = 2

	logTime, logObserved, logSeverity, logSeverityText = 1, 11, 2, 3
	spanStart, spanEnd                                 = 7, 8
	dataPoints, pointTime                              = 1, 3
)

// metricTypes are the fields of a metric that can hold its data points, with the members that they add.
var metricTypes = []struct {
	number  protowire.Number
	members string
}{
	{5, `,"type":"gauge","temporality":null`}, {7, `,"type":"sum"`}, {9, `,"type":"histogram"`},
	{10, `,"type":"exponential_histogram"`}, {11, `,"type":"summary","temporality":null`},
}

// Options are the limits of Flatten, and its time.
type Options struct {
	RecordBytes int
	// TotalBytes limits all records together, each of which repeats its resource.
	TotalBytes int
	NowNs      uint64 // the time of the items that have none
}

// Take gets a record, which is valid during the call, and its number in the request, from 1. It may reject the record
// with a reason. An error ends the request.
type Take func(number int, record []byte) (reason string, err error)

// Flatten passes the record of each item in a Protobuf request to take. The error is that of take, or Invalid
// "malformed_request"; the caller then has to discard the records.
func (s Signal) Flatten(request []byte, o Options, take Take) (Rejected, error) {
	f := &flattener{limit: o.RecordBytes, signal: s, options: o, take: take}
	f.tooLarge = fmt.Sprintf("its record is over the limit of %d bytes", f.limit)
	var m fields
	top := signals()[s].layout
	f.parse(top, request, &m)
	for l, resource := range f.children(top, &m, requestResources) {
		f.service = append(f.service[:0], "null"...)
		f.share(&f.resource, l, resource, "")
		for l, scope := range f.children(l, resource, resourceScopes) {
			f.share(&f.scope, l, scope, f.resource.unfit)
			for l, item := range f.children(l, scope, scopeItems) {
				if s == Metrics {
					f.points(l, item)
				} else {
					f.item(l, item, f.scope.unfit)
				}
			}
		}
	}
	return f.rejected, f.err
}

// flattener is the state of Flatten.
type flattener struct {
	writer
	signal  Signal
	options Options
	take    Take

	resource, scope, metric shared
	own, record             []byte
	items, total            int
	rejected                Rejected
}

// shared has members that several items have in common.
type shared struct {
	members []byte
	unfit   string // why these items are rejected
}

// children iterates over the messages in a repeated field, until there is an error.
func (f *flattener) children(l *layout, m *fields, number protowire.Number) iter.Seq2[*layout, *fields] {
	return func(yield func(*layout, *fields) bool) {
		var occurrence field
		var child fields
		l = l.byNumber[number].message
		for part := m.bytes[number]; len(part) > 0 && f.err == nil; {
			part = f.next(part, &occurrence)
			if occurrence.number != number {
				continue
			}
			child = fields{}
			f.parse(l, occurrence.bytes, &child)
			if f.err != nil || !yield(l, &child) {
				return
			}
		}
	}
}

// share sets the members of a message that has items. unfit is that of its parent.
func (f *flattener) share(s *shared, l *layout, m *fields, unfit string) {
	f.unfit = unfit
	s.members = f.members(s.members[:0], l, m)
	s.unfit = f.unfit
}

// points handles the data points of a metric.
func (f *flattener) points(l *layout, metric *fields) {
	for _, t := range metricTypes {
		if !metric.has(t.number) {
			continue
		}
		var data fields
		of := l.byNumber[t.number].message
		f.parse(of, metric.bytes[t.number], &data)
		f.share(&f.metric, l, metric, f.scope.unfit)
		f.metric.members = f.members(append(f.metric.members, t.members...), of, &data)
		for l, point := range f.children(of, &data, dataPoints) {
			f.item(l, point, f.metric.unfit)
		}
	}
}

// item passes on the record of an item, or counts it as rejected. unfit is that of its parent.
func (f *flattener) item(l *layout, m *fields, unfit string) {
	f.items++
	f.unfit = unfit
	if f.total > f.options.TotalBytes {
		f.unfit = "the request is full" // never the first reason
	}
	if f.unfit == "" {
		f.writeRecord(l, m)
	}
	if f.unfit == "" && f.err == nil {
		if f.total += len(f.record); f.total > f.options.TotalBytes {
			f.unfit = fmt.Sprintf("the records of the request take more than %d bytes: send smaller batches", f.options.TotalBytes)
		} else {
			f.unfit, f.err = f.take(f.items, f.record)
		}
	}
	if f.unfit != "" {
		if f.rejected.Count++; f.rejected.Count == 1 {
			f.rejected.Reason = fmt.Sprintf("Item %d is left out: %s", f.items, f.unfit)
		}
	}
}

// writeRecord sets f.record, unless it sets f.unfit.
func (f *flattener) writeRecord(l *layout, m *fields) {
	own, at := f.own[:0], m.scalars[pointTime]
	switch f.signal {
	case Logs:
		at = cmp.Or(m.scalars[logTime], m.scalars[logObserved])
		own = f.severity(append(own, `,"severity":`...), m)
	case Traces:
		at = cmp.Or(m.scalars[spanEnd], m.scalars[spanStart])
	}
	own = f.members(own, l, m)
	if f.signal == Traces {
		own = appendDuration(append(own, `,"duration_ms":`...), m.scalars[spanStart], m.scalars[spanEnd])
	}
	f.own = own
	out := f.time(append(f.record[:0], `{"time":`...), cmp.Or(at, f.options.NowNs))
	parts := [...][]byte{f.service, f.metric.members, own, f.scope.members, f.resource.members}
	size := len(`,"service":}`)
	for _, part := range parts {
		size += len(part)
	}
	if f.stops(out, size) {
		return
	}
	out = append(out, `,"service":`...)
	for _, part := range parts {
		out = append(out, part...)
	}
	f.record = append(out, '}')
}

// severity appends the text of a log record's severity. Some libraries send only the number, whose name it then is.
func (f *flattener) severity(out []byte, m *fields) []byte {
	const levels, steps = 6, 4
	text, n := m.bytes[logSeverityText], m.scalars[logSeverity]-1
	if len(text) > 0 || n >= levels*steps {
		return f.text(out, text)
	}
	out = append(append(out, '"'), [levels]string{"TRACE", "DEBUG", "INFO", "WARN", "ERROR", "FATAL"}[n/steps]...)
	if n%steps > 0 {
		out = strconv.AppendUint(out, n%steps+1, 10)
	}
	return append(out, '"')
}

// appendDuration appends the milliseconds between two times, exactly and with at least one decimal.
func appendDuration(out []byte, startNs, endNs uint64) []byte {
	if startNs == 0 || endNs == 0 {
		return append(out, "null"...)
	}
	if endNs < startNs {
		out, startNs, endNs = append(out, '-'), endNs, startNs
	}
	ns := endNs - startNs
	out = strconv.AppendUint(out, ns/1e6, 10)
	point := len(out)
	out = strconv.AppendUint(out, 1e6+ns%1e6, 10) // the point replaces the leading 1
	out[point] = '.'
	for len(out) > point+2 && out[len(out)-1] == '0' {
		out = out[:len(out)-1]
	}
	return out
}
