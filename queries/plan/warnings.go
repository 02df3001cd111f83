package plan

import (
	"context"
	"fmt"
	"slices"

	"leat/dataflow"
	"leat/internal/howto"
	"leat/log"
	"leat/log/bus"
	"leat/operators"
	"leat/queries/output"
	"leat/queries/plan/internal/lint"
	"leat/queries/plan/internal/rowformat"
	"leat/queries/plan/sample"
	"leat/queries/plan/sinkbind"
	"leat/queries/relation"
	"leat/queries/spec"
	"leat/queries/spec/advice"
)

// WriterCheck knows which queries write to which topics.
type WriterCheck interface{ lint.Writers }

// warnings returns the warnings about a new plan, which describe behaviour that is valid but may be unexpected.
func (n Names) warnings(ctx context.Context, p *Plan, b bound) spec.Warnings {
	warnings := slices.Clone(p.Notices)
	if text := p.MarkerWarning(); text != "" {
		warnings = append(warnings, text)
	}
	l, precision := n.linter(p), sinkbind.PrecisionWarnings(b.Binding, p.Sinks, p.Row, boundSources(p.Sources))
	warnings = append(warnings, l.PlanWarnings(ctx, slices.Concat(b.sinks.Warnings, precision))...)
	if !n.PresentTypes {
		warnings = append(warnings, l.RecordWarnings(ctx)...)
	}
	return warnings
}

// MarkerWarning returns a warning if a column has the same name as the field that marks withdrawals, and otherwise "".
// This can only happen with whole rows, because a spec may not define a field with that name.
func (p *Plan) MarkerWarning() string {
	if p.last().rows.Changes != relation.Retract || rowformat.Column(p.Row, operators.WithdrawnMember) == nil {
		return ""
	}
	return fmt.Sprintf(`the rows have a column %q, and a field of that name also marks deleted rows, so a reader of the `+
		`results may take a row for deleted; rename the column with %s, and run %s`,
		operators.WithdrawnMember, advice.Select(rowformat.ColumnNames(p.Row), nil), howto.ReplaceQuery.For(p.Name))
}

// linter returns the description of a plan that package lint checks.
func (n Names) linter(p *Plan) *lint.Linter {
	l := &lint.Linter{
		Topics: n.Topics, Records: n.Records, Writers: n.Writers, Limited: n.Limited, HasRead: n.HasRead,
		Aggregates: p.HasNode(isOp[relation.Aggregate]), Joins: p.HasNode(isOp[relation.Join]),
		Query: p.query, Row: p.Row, Sinks: p.Sinks, CouldPairOnArrival: p.HasOnlyInnerJoins() && !p.PairsOnArrival,
	}
	for _, s := range p.stages {
		described := &lint.Stage{
			Spec: s.spec, Final: s.Final, Start: s.Sources[0].Start, SpanMs: s.span(), JoinSpanMs: s.joinSpan(),
			AwaitedEvent: s.awaitedEvent(),
		}
		if s.pattern != nil {
			described.Overlaps = func(ctx context.Context, records func(topic string) [][]byte) spec.Warnings {
				return p.patternOverlaps(ctx, s, records)
			}
		}
		for _, from := range s.sources {
			source := p.lintSource(s, from)
			for _, input := range from.inputs {
				source.From = append(source.From, l.Stages[slices.Index(p.stages, input)])
			}
			described.Sources = append(described.Sources, source)
			if from.topic != nil {
				l.Sources = append(l.Sources, source)
			}
		}
		l.Stages = append(l.Stages, described)
	}
	return l
}

func isOp[T relation.Op](n *relation.Node) bool {
	_, is := n.Op.(T)
	return is
}

// lintSource describes one source of a stage. The caller fills in lint.Source.From.
func (p *Plan) lintSource(in *stage, from *sourceStep) *lint.Source {
	d := &lint.Source{Awaited: from.awaited, Versioned: from.versioned, TTLMs: in.tableTTL(from.number)}
	if from.number > 0 {
		kind := in.join.steps[from.number-1].Type
		d.DropsUnmatched = kind == relation.Inner || kind == relation.Semi
	}
	if from.topic == nil {
		return d
	}
	s := &p.Sources[from.index]
	d.Source, d.Apart, d.IsTable = &s.Source, s.Apart, s.isTable
	d.FollowsLogTime, d.NeedsEachPartition = s.FollowsLogTime(), s.NeedsEachPartition()
	d.EventTimes = func(ctx context.Context, records []log.Record) []dataflow.Time {
		return s.eventTimes(ctx, from, records)
	}
	return d
}

// awaitedEvent returns lint.Stage.AwaitedEvent.
func (s *stage) awaitedEvent() string {
	switch {
	case s.Window != nil && s.Window.Running:
		return "group ends"
	case s.pattern != nil:
		return "match is found"
	case s.Window == nil && s.rankedWindow() == nil && s.storesRows:
		return "row is written"
	case s.hasPairs:
		return "row leaves the state of the join"
	case s.Window == nil && slices.ContainsFunc(s.joins(), func(j *joinStep) bool { return j.Static }):
		return "row is joined"
	}
	return "window closes"
}

// NoticeRecords warns where a new query does not seem to match the records of its topics. n needs Topics and Records.
func (n Names) NoticeRecords(ctx context.Context, p *Plan) spec.Warnings {
	return n.linter(p).CheckNewQuery(ctx)
}

// NoticeChanges returns the warnings about a running query that come and go as its topics grow.
func (n Names) NoticeChanges(ctx context.Context, p *Plan) spec.Warnings {
	return n.linter(p).CheckRunningQuery(ctx)
}

// NoticeNames warns about names and times that the query expects and the given records lack.
func (p *Plan) NoticeNames(ctx context.Context, given func(topic string) []log.Record) spec.Warnings {
	return Names{}.linter(p).CheckRecords(ctx, given)
}

// ExpectsKinds reports whether NoticeValues can return warnings.
func (p *Plan) ExpectsKinds() bool { return Names{}.linter(p).ExpectsKinds() }

// NoticeValues warns about the kinds of values in the newest records. Unless settled is true, later records may change
// the warnings. n needs Topics and Records.
func (n Names) NoticeValues(ctx context.Context, p *Plan) (warnings spec.Warnings, settled bool) {
	return n.linter(p).CheckValueKinds(ctx)
}

// TableGaps finds the stream joins whose table has no valid rows at the event times of the stream. n needs Topics and
// Records.
func (n Names) TableGaps(ctx context.Context, p *Plan) []sample.TableGap {
	return n.linter(p).TableGaps(ctx)
}

// UnequalKeys describes the keys of joins that never match because of their types. n needs Topics and Records.
func (n Names) UnequalKeys(ctx context.Context, p *Plan) spec.Warnings {
	return lint.Texts(n.linter(p).UnequalKeys(ctx))
}

// WaitRemedy advises how to release the rows that wait for idle partitions. n needs Topics, and should have Records.
func (n Names) WaitRemedy(ctx context.Context, p *Plan) string { return n.linter(p).WaitRemedy(ctx) }

// WriterWarnings warns a reader of the query writer about empty partitions that hold back the watermark of writer.
func (n Names) WriterWarnings(ctx context.Context, writer *Plan) spec.Warnings {
	return n.linter(writer).WriterWarnings(ctx)
}

// MissingBeginnings warns about each table that would lack rows if the query began now.
func (p *Plan) MissingBeginnings(topics bus.TopicReader, records output.Reader) spec.Warnings {
	return Names{Topics: topics, Records: records}.linter(p).MissingRows()
}

// MissingVersions warns about each table in as_of whose history may be incomplete.
func (p *Plan) MissingVersions(topics bus.TopicReader) spec.Warnings {
	return Names{Topics: topics}.linter(p).MissingVersions()
}
