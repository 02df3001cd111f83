package lint

import (
	"context"
	"slices"

	"leat/dataflow"
	"leat/log"
	"leat/queries/plan/sample"
	"leat/queries/spec"
)

// TableGaps checks the stream-table joins of a running query. It reports each join in which the stream's event times
// lie outside the validity period of the table's rows. l.Topics and l.Records must be set.
func (l *Linter) TableGaps(ctx context.Context) []sample.TableGap {
	return l.tableGaps(ctx, l.reader(ctx).Outer, false)
}

// gapWarnings converts gaps to warnings, without duplicates.
func gapWarnings(gaps []sample.TableGap) (warnings spec.Warnings) {
	for _, g := range gaps {
		if !slices.Contains(warnings, g.String()) {
			warnings = append(warnings, g.String())
		}
	}
	return warnings
}

// tableGaps compares the event times of both sides in each join of a stream with a table. isNew means that the query
// has not read any records yet.
func (l *Linter) tableGaps(
	ctx context.Context, records func(string) []log.Record, isNew bool,
) (gaps []sample.TableGap) {
	for _, s := range l.Stages {
		for _, right := range s.Sources {
			if right.TTLMs == 0 || right.Source != nil && right.Static {
				continue
			}
			left, table := sideTimes(ctx, s.Sources[0], records), sideTimes(ctx, right, records)
			left.Delay = dataflow.Time(s.JoinSpanMs).Plus(int64(left.Delay))
			if gap, found := table.Gap(&left, right.TTLMs, isNew); found {
				gap.DropsAll = gap.DropsAll && right.DropsUnmatched
				// The default advice does not apply to SQL, whose tables have neither a ttl nor an event time
				// expression.
				if l.Query.SQL != nil {
					gap.Remedy = "to join them with the rows that the table has now, leave out as_of"
				}
				gaps = append(gaps, gap)
			}
		}
	}
	return gaps
}

// sideTimes samples the event times of one side of a join, following earlier stages back to their topics.
func sideTimes(ctx context.Context, of *Source, records func(string) []log.Record) (t sample.SideTimes) {
	seen := map[*Stage]bool{}
	for pending := []*Source{of}; len(pending) > 0; pending = pending[1:] {
		s := pending[0]
		if s.Source != nil {
			read := slices.DeleteFunc(slices.Clone(records(s.Topic)), s.maySkip)
			t.Add(&sample.TimedSource{
				Topic: s.Topic, OfQuery: s.Writer != nil, OfSource: s.Described != nil, Appended: s.EventTime < 0,
			}, read, s.EventTimes(ctx, read))
			continue
		}
		for _, before := range s.From {
			if seen[before] {
				continue
			}
			seen[before], t.Delay = true, t.Delay.Plus(before.SpanMs)
			pending = append(pending, before.Sources[0])
		}
	}
	return t
}

// maySkip reports whether the query may skip record r, because r may precede the source's "start" position.
func (s *Source) maySkip(r log.Record) bool {
	if s.Info.Mirrored {
		r.TimeMs = r.TimestampMs()
	}
	return s.Start.Kind != spec.StartEarliest && (s.Start.Kind != spec.StartTimestamp || r.TimeMs < s.Start.Timestamp)
}
