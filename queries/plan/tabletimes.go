package plan

import (
	"context"
	"slices"

	"leat/codecs"
	"leat/dataflow"
	"leat/log"
	"leat/queries/plan/relation"
	"leat/queries/plan/sample"
	"leat/queries/spec"
)

// TableGaps returns the gaps of a running query. n needs Topics and Records.
func (n Names) TableGaps(ctx context.Context, p *Plan) []sample.TableGap {
	return p.tableGaps(ctx, n.reader().Outer, false)
}

// gapWarnings returns gaps as warnings.
func gapWarnings(gaps []sample.TableGap) (warnings spec.Warnings) {
	for _, g := range gaps {
		if !slices.Contains(warnings, g.String()) {
			warnings = append(warnings, g.String())
		}
	}
	return warnings
}

// tableGaps compares the sides of each join of a stream with a table. isNew says that the query has yet to read them.
func (p *Plan) tableGaps(ctx context.Context, records func(string) []log.Record, isNew bool) (gaps []sample.TableGap) {
	for _, s := range p.stages {
		for i := range s.sources {
			ttl := s.tableTTL(i)
			if ttl == 0 || s.Sources[i].Static {
				continue
			}
			left, table := p.sideTimes(ctx, s.sources[0], records), p.sideTimes(ctx, s.sources[i], records)
			left.Delay = dataflow.Time(s.joinSpan()).Plus(int64(left.Delay))
			if gap, found := table.Gap(&left, ttl, isNew); found {
				kind := s.join.steps[i-1].Type
				gap.DropsAll = gap.DropsAll && (kind == relation.Inner || kind == relation.Semi)
				if p.query.SQL != nil { // a table in SQL has neither a ttl nor an expression for its event time
					gap.Remedy = "to join them with the rows that the table has now, leave out as_of"
				}
				gaps = append(gaps, gap)
			}
		}
	}
	return gaps
}

// sideTimes returns the times of a side of a join.
func (p *Plan) sideTimes(ctx context.Context, of *source, records func(string) []log.Record) (t sample.SideTimes) {
	seen := map[*stage]bool{}
	for pending := []*source{of}; len(pending) > 0; pending = pending[1:] {
		from := pending[0]
		if from.from != nil {
			s := &p.Sources[from.index]
			read := slices.DeleteFunc(slices.Clone(records(s.Topic)), s.maySkip)
			t.Add(&sample.TimedSource{
				Topic: s.Topic, OfQuery: s.Writer != nil, OfSource: s.Described != nil, Appended: s.EventTime < 0,
			}, read, s.eventTimes(ctx, from, read))
			continue
		}
		for _, before := range from.entries {
			if seen[before] {
				continue
			}
			seen[before], t.Delay = true, t.Delay.Plus(before.span())
			pending = append(pending, before.sources[0])
		}
	}
	return t
}

// maySkip reports whether a record may be before the "start" of the source.
func (s *Source) maySkip(r log.Record) bool {
	if s.Info.Mirrored {
		r.TimeMs = r.TimestampMs()
	}
	return s.Start.Kind != spec.StartEarliest && (s.Start.Kind != spec.StartTimestamp || r.TimeMs < s.Start.Timestamp)
}

// eventTimes returns the event times of records. It leaves out those that are invalid or seem to have another unit. Of
// an unnested array it reads only the first element, and only if the time is a plain field.
func (s *Source) eventTimes(ctx context.Context, from *source, records []log.Record) (times []dataflow.Time) {
	b := &dataflow.Batch{Rows: len(records)}
	for _, r := range records {
		b.Values, b.RecordKeys = append(b.Values, r.Value), append(b.RecordKeys, r.Key)
		b.Headers = append(b.Headers, r.AllHeaders())
		b.Offsets, b.Times = append(b.Offsets, r.Offset), append(b.Times, dataflow.Time(r.TimeMs))
	}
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

// hasOtherUnit reports whether a time seems to count something else than milliseconds.
func hasOtherUnit(t dataflow.Time) bool {
	unit := codecs.ApparentUnit(codecs.IntValue(int64(t)))
	return t != 0 && unit != codecs.UnstatedUnit && unit != codecs.Milliseconds
}

// inFirstElement returns the path in a record of the value that a column has in the first unnested row. ok is false if
// the column is no field of an element.
func (s *source) inFirstElement(column int) (path codecs.Path, ok bool) {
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
