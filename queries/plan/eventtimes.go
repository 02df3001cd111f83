package plan

import (
	"context"
	"slices"

	"leat/codecs"
	"leat/dataflow"
	"leat/log"
	"leat/queries/expr"
	"leat/queries/relation"
)

// timeOrigin describes how the event time of a source is computed from the fields of a row. That row may belong to an
// upstream query. The zero value means that the origin is unknown.
type timeOrigin struct {
	fields []codecs.Path
	expr   *expr.Expr // its column i is fields[i]; nil if fields[0] is itself the event time
}

// timeOrigin returns how the event time of a source is computed from the records of its topic.
func (p *Plan) timeOrigin(source int) timeOrigin {
	s := &p.Sources[source]
	if s.EventTime >= 0 && s.EventTime < len(s.Paths) {
		return timeOrigin{fields: []codecs.Path{s.Paths[s.EventTime]}}
	}
	in, number := p.stageOf(source)
	from := in.sources[number]
	if c := from.computedAt(from.eventTime); c != nil {
		return computedTime(c.expr, from.fields.Paths)
	}
	return timeOrigin{}
}

// computedTime returns the origin of the event time e, where fields are the paths of the source's columns. The origin
// is unknown if e uses anything else, such as the result of a lookup.
func computedTime(e *expr.Expr, fields []codecs.Path) (o timeOrigin) {
	columns := slices.Compact(slices.Sorted(slices.Values(e.Columns())))
	for _, column := range columns {
		if column >= len(fields) {
			return timeOrigin{}
		}
		o.fields = append(o.fields, fields[column])
	}
	o.expr = e.WithColumns(func(column int) int { return max(0, slices.Index(columns, column)) })
	return o
}

// before translates an origin in the output rows of writer to the rows before its "select". It can follow only one
// expression along a chain of queries, so a time that is computed twice has an unknown origin.
func (o timeOrigin) before(writer *stage) timeOrigin {
	if _, n := relation.Find[relation.Extend](writer.rows); n != nil {
		isReplaced := func(field codecs.Path) bool { return n.Resolve(field) != n.Inputs[0].Resolve(field) }
		if slices.ContainsFunc(o.fields, isReplaced) {
			return timeOrigin{}
		}
	}
	if writer.selects == nil {
		return o
	}
	earlier := timeOrigin{expr: o.expr}
	for _, member := range o.fields {
		steps := member.Steps()
		e := writer.selected(steps)
		if e == nil {
			return timeOrigin{}
		}
		if _, isField := e.IsField(); !isField {
			if o.expr == nil && len(steps) == 1 && writer.Window == nil && len(writer.Sources) == 1 {
				return computedTime(e, writer.sources[0].fields.Paths)
			}
			return timeOrigin{}
		}
		field := codecs.NewPath(slices.Concat(e.Field().Steps(), steps[1:])...)
		if slices.ContainsFunc(earlier.fields, field.Equal) {
			return timeOrigin{}
		}
		earlier.fields = append(earlier.fields, field)
	}
	return earlier
}

// selected returns the "select" expression for the first element of path, or nil if there is none.
func (s *stage) selected(path []codecs.Step) *expr.Expr {
	for _, o := range s.selects {
		if len(path) > 0 && o.Name == path[0].Member {
			return o.Expr
		}
	}
	return nil
}

// of returns the event times of the given records of s, skipping records without one.
func (o timeOrigin) of(ctx context.Context, s *Source, records [][]byte, as codecs.Instants) (times []dataflow.Time) {
	columns := s.Decode(ctx, o.fields, records)
	if columns == nil {
		return nil
	}
	value := func(row int) (codecs.Value, error) { return columns.Cols[0].Value(row), nil }
	if o.expr != nil {
		e := o.expr.Value()
		value = func(row int) (codecs.Value, error) { return e.Eval(&dataflow.Batch{Columns: *columns}, row) }
	}
	for row := range records {
		v, err := value(row)
		if err != nil {
			continue
		}
		if ms, err := as.Of(v); err == nil && ms <= dataflow.MaxEventTime && ms >= -dataflow.MaxEventTime {
			times = append(times, dataflow.Time(ms))
		}
	}
	return times
}

// eventTimes returns the event times of records, skipping those that are invalid or seem to be in another unit. If the
// time is in an unnested array, it reads only the first element, and only if the time is a plain field.
func (s *Source) eventTimes(ctx context.Context, from *sourceStep, records []log.Record) (times []dataflow.Time) {
	b := batchOf(records)
	if s.Writer != nil {
		for row := range records {
			if stamp, _ := stampReader(s.Writer, false)(b, row); stamp.Time != dataflow.MinTime {
				times = append(times, stamp.Time)
			}
		}
		return times
	}
	if s.EventTime < 0 {
		return b.Times
	}
	if path, ok := from.inFirstElement(from.eventTime); ok {
		return slices.DeleteFunc(timeOrigin{fields: []codecs.Path{path}}.of(ctx, s, b.Values, s.Instants), hasOtherUnit)
	}
	value, reads := dataflow.Expr(dataflow.Column(s.EventTime)), []int{s.EventTime}
	if c := from.computedAt(from.eventTime); c != nil {
		e := from.layout.expr(c.expr)
		value, reads = e.Value(), e.Columns()
	}
	columns := s.decodeRecords(ctx, b)
	if columns == nil || slices.ContainsFunc(reads, func(c int) bool { return c >= len(s.Paths)+len(s.Meta) }) {
		return nil
	}
	b.Columns = *columns
	b.AppendMeta(s.Meta)
	for row := range records {
		b.BeginRow()
		v, failure := value.Eval(b, row)
		ms, err := s.Instants.Of(v)
		if failure == nil && err == nil && ms <= dataflow.MaxEventTime && ms >= -dataflow.MaxEventTime &&
			!hasOtherUnit(dataflow.Time(ms)) {
			times = append(times, dataflow.Time(ms))
		}
	}
	return times
}

func batchOf(records []log.Record) *dataflow.Batch {
	b := &dataflow.Batch{Rows: len(records)}
	for _, r := range records {
		b.Values, b.RecordKeys = append(b.Values, r.Value), append(b.RecordKeys, r.Key)
		b.Headers = append(b.Headers, r.AllHeaders())
		b.Offsets, b.Times = append(b.Offsets, r.Offset), append(b.Times, dataflow.Time(r.TimeMs))
	}
	return b
}

// hasOtherUnit reports whether t seems to be in a unit other than milliseconds.
func hasOtherUnit(t dataflow.Time) bool {
	unit := codecs.ApparentUnit(codecs.IntValue(int64(t)))
	return t != 0 && unit != codecs.UnstatedUnit && unit != codecs.Milliseconds
}

// inFirstElement returns the record path of the value that column has in the first unnested row. ok is false if column
// is not a field of an array element.
func (s *sourceStep) inFirstElement(column int) (path codecs.Path, ok bool) {
	for _, u := range s.unnests() {
		if i := slices.Index(u.columns, column); i >= 0 {
			array, nested := s.inFirstElement(u.array)
			if !nested {
				array = u.Path
			}
			return array.Concat(codecs.NewPath(codecs.Step{IsIndex: true})).Concat(u.paths[i]), true
		}
	}
	return path, false
}
