package plan

import (
	"context"
	"fmt"
	"slices"

	"leat/codecs"
	"leat/dataflow"
	"leat/log"
	"leat/queries/spec"
)

// In the join of a stream, a row of a table counts from its event time until its "ttl" ends. Left rows outside of that
// time find no partner although the table has their keys. The first and the last records of the topics show this.

// TableGap describes left rows for whose event times a table has no rows.
type TableGap struct {
	Cause, Remedy string
	DropsAll      bool // the join drops all left rows that were looked at
}

// String returns the gap as a warning.
func (g TableGap) String() string { return g.Cause + ": " + g.Remedy }

// TableGaps returns the gaps of a running query. n needs Topics and Records.
func (n Names) TableGaps(ctx context.Context, p *Plan) []TableGap {
	return p.tableGaps(ctx, n.outerRecords, false)
}

// gapWarnings returns gaps as warnings.
func gapWarnings(gaps []TableGap) (warnings spec.Warnings) {
	for _, g := range gaps {
		if !slices.Contains(warnings, g.String()) {
			warnings = append(warnings, g.String())
		}
	}
	return warnings
}

// outerRecords returns some of the first records and the last one of each partition, without those that cannot be read.
func (n Names) outerRecords(name string) (records []log.Record) {
	const first = 8
	topic, _ := n.Topics.Topic(name)
	for p := range topic.Partitions {
		part, err := n.Topics.Partition(name, p)
		if err != nil || part.Next == part.First {
			continue
		}
		for _, from := range []log.Offset{part.First, part.Next - 1} {
			frames, err := n.Records.Read(name, p, from, 1, nil)
			if err != nil {
				continue
			}
			cursor, most := frames.Records(from), len(records)+first
			for r, ok := cursor.Next(); ok && len(records) < most; r, ok = cursor.Next() {
				records = append(records, r)
			}
		}
	}
	return records
}

// tableGaps compares the sides of each join of a stream with a table. isNew says that the query has yet to read them.
func (p *Plan) tableGaps(ctx context.Context, records func(topic string) []log.Record, isNew bool) (gaps []TableGap) {
	for _, s := range p.stages {
		for i := range s.bound.sources {
			ttl := s.tableTTL(i)
			if ttl == 0 {
				continue
			}
			left, table := p.sideTimes(ctx, s.bound, 0, records), p.sideTimes(ctx, s.bound, i, records)
			left.delay = dataflow.Time(joinSpan(s.bound.Spec)).Plus(int64(left.delay))
			if gap, found := table.gap(&left, ttl, isNew); found {
				kind := s.bound.join.steps[i-1].spec.Type
				gap.DropsAll = gap.DropsAll && (kind == "inner" || kind == "semi")
				gaps = append(gaps, gap)
			}
		}
	}
	return gaps
}

// sideTimes describes the event times of a side of a join, as far as some of its records show them.
type sideTimes struct {
	source         *Source // that has the oldest time; nil if no time is known
	oldest, newest dataflow.Time
	delay          dataflow.Time // by which windows and joins may make the time of a row later than that of its record
	lastAppendMs   int64
	copied         bool // there are rows that a source has copied, so they are older than their records
	compacted      bool // no record has the offset 0
}

// sideTimes returns the times of source i of a stage.
func (p *Plan) sideTimes(ctx context.Context, b *bound, i int, records func(topic string) []log.Record) sideTimes {
	t := sideTimes{oldest: dataflow.MaxEventTime, newest: -dataflow.MaxEventTime, compacted: true}
	seen := map[*bound]bool{}
	for pending := []*source{&b.sources[i]}; len(pending) > 0; pending = pending[1:] {
		from := pending[0]
		if from.stages == nil {
			s := &p.Sources[from.index]
			t.add(ctx, s, from, slices.DeleteFunc(slices.Clone(records(s.Topic)), s.maySkip))
			continue
		}
		for _, r := range from.stages.entries {
			before := r.stage.bound
			if seen[before] {
				continue
			}
			seen[before], t.delay = true, t.delay.Plus(before.span())
			pending = append(pending, &before.sources[0])
		}
	}
	return t
}

// maySkip reports whether a record may be before the "start" of the source.
func (s *Source) maySkip(r log.Record) bool {
	return s.Start.Kind != spec.StartEarliest && (s.Start.Kind != spec.StartTimestamp || r.TimeMs < s.Start.Timestamp)
}

// add adds the times of some records of a source.
func (t *sideTimes) add(ctx context.Context, s *Source, from *source, records []log.Record) {
	for _, r := range records {
		op, _ := r.Headers.Get([]byte("op"))
		t.copied = t.copied || s.described != nil && string(op) == "copy"
		t.compacted, t.lastAppendMs = t.compacted && r.Offset > 0, max(t.lastAppendMs, r.TimeMs)
	}
	for _, at := range s.eventTimes(ctx, from, records) {
		if t.newest = max(t.newest, at); at < t.oldest {
			t.source, t.oldest = s, at
		}
	}
}

// eventTimes returns the event times of records. It leaves out those that are invalid or seem to have another unit, and
// all of them if they come from the elements of an array.
func (s *Source) eventTimes(ctx context.Context, from *source, records []log.Record) (times []dataflow.Time) {
	b := &dataflow.Batch{Rows: len(records)}
	for _, r := range records {
		b.Values, b.RecordKeys = append(b.Values, r.Value), append(b.RecordKeys, r.Key)
		b.Headers = append(b.Headers, r.Headers)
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
	value, reads := dataflow.Expr(dataflow.Column(s.EventTime)), []int{s.EventTime}
	if at := slices.IndexFunc(from.computed, func(c computed) bool { return c.column == s.EventTime }); at >= 0 {
		value, reads = from.computed[at].expr.Value(), from.computed[at].expr.Columns()
	}
	columns := s.decode(ctx, s.Paths, b.Values)
	if columns == nil || slices.ContainsFunc(reads, func(c int) bool { return c >= len(s.Paths)+len(s.Meta) }) {
		return nil
	}
	b.Columns = *columns
	b.AppendMeta(s.Meta)
	for row := range records {
		b.BeginRow()
		v, failure := value.Eval(b, row)
		ms, err := s.Instants.Of(v)
		unit := codecs.ApparentUnit(codecs.IntValue(ms))
		if failure == nil && err == nil && ms <= dataflow.MaxEventTime && ms >= -dataflow.MaxEventTime &&
			(ms == 0 || unit == codecs.UnstatedUnit || unit == codecs.Milliseconds) {
			times = append(times, dataflow.Time(ms))
		}
	}
	return times
}

// forever is a "ttl" with which a row from 1970 still counts.
const forever = "36500d"

// gap compares the times of a table with those of the left rows.
func (t *sideTimes) gap(left *sideTimes, ttl int64, isNew bool) (g TableGap, found bool) {
	if t.source == nil || left.source == nil || t.source.Writer != nil || t.delay > 0 {
		return g, false
	}
	appended, ofSource := t.source.EventTime < 0, t.source.described != nil
	if end := t.newest.Plus(ttl); appended && (end < left.oldest || ofSource && end < left.newest) {
		return TableGap{
			Cause: fmt.Sprintf(`the newest row of the table in topic %q was appended at %s, so by its "ttl" of %s all rows `+
				`have expired for a left row from %s`, t.source.Topic, InstantText(int64(t.newest)), spec.FormatDuration(ttl),
				InstantText(int64(left.newest))),
			Remedy:   fmt.Sprintf(`with "table": {"ttl": %q}, a row counts until it is replaced or deleted`, forever),
			DropsAll: end < left.oldest,
		}, true
	}
	// A table may simply begin later than the stream. So if only some left rows are older, that is suspect for a copy,
	// and worth one warning for a topic that may have been filled with existing rows.
	g.DropsAll = left.newest.Plus(int64(left.delay)) < t.oldest
	some := left.oldest.Plus(int64(left.delay)) < t.oldest && appended && (t.copied || isNew && !ofSource)
	if !g.DropsAll && !some || t.compacted && !isNew { // a running query may have read the records that are gone
		return g, false
	}
	since := "its event time"
	if appended {
		since = "the time when it was appended"
	}
	g.Cause = fmt.Sprintf("the table in topic %q begins at %s, because a row counts only from %s, so earlier left rows, "+
		"such as one from %s, find no partner", t.source.Topic, InstantText(int64(t.oldest)), since,
		InstantText(int64(left.oldest)))
	g.Remedy = fmt.Sprintf(`to join them with the rows that the table has now, give it "event_time": "append_time() <= `+
		`%d ? 0 : append_time()" and "table": {"ttl": %q}`, t.lastAppendMs, forever)
	return g, true
}
