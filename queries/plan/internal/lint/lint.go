// Package lint finds valid queries that will probably not do what their authors expect: a watermark that cannot
// advance, a table that lacks rows, or records that do not match the spec. Package sample inspects the records for it.
package lint

import (
	"context"
	"fmt"
	"slices"
	"sync"

	"leat/codecs"
	"leat/codecs/formats"
	"leat/dataflow"
	"leat/log"
	"leat/log/bus"
	"leat/queries/output"
	"leat/queries/plan/internal/sourcebind"
	"leat/queries/sink"
	"leat/queries/spec"
	"leat/queries/spec/advice"
	"leat/queries/spec/lower"
)

// Writers knows which queries write to which topics.
type Writers interface {
	// Passes reports whether the partition inherits the watermark of the upstream query that writes to it. Such a
	// partition does not hold back downstream queries, even while it is empty.
	Passes(ctx context.Context, topic string, partition int32) bool
	// WriterOf returns the name of the query that wrote all records of the topic, or "" if there is no such query.
	WriterOf(ctx context.Context, topic string) string
}

// Linter checks one plan against the present contents of its topics.
type Linter struct {
	Topics  bus.TopicReader
	Records output.Reader // if Records is nil, the checks that sample records are skipped
	Writers Writers       // if Writers is nil, the linter assumes that no query writes to a topic
	Limited bool          // the query runs once, to the end of its input, with a limit on its state

	// IsSelect is that of sample.Source.
	IsSelect bool
	// HasRead reports whether an earlier version of the query reads a topic. It may be nil.
	HasRead func(query, topic string) bool
	// Aggregates and Joins mean that a stage of the query does so.
	Aggregates, Joins bool

	Query   *lower.Query // the query, type-checked against the schemas of its topics
	Row     *codecs.Type // the type of the output rows
	Sinks   []sink.Sink
	Stages  []*Stage  // the plan's stages, each after the stages that it reads
	Sources []*Source // the topic sources of all stages, indexed by sourcebind.Source.Index
	// CouldPairOnArrival means that eager joins would remove the query's wait for the watermark. An eager join emits each
	// match as soon as both rows have arrived. The field is set if only inner joins wait for the watermark, and no join is
	// eager yet.
	CouldPairOnArrival bool
}

// Stage describes a stage of the plan.
type Stage struct {
	Spec    *lower.Query // the stage's spec; nil if the planner added the stage
	Final   bool
	Sources []*Source
	Start   spec.Start // the "start" option of the stage's first source
	// SpanMs is how far event time must advance past a row before the stage emits the row. JoinSpanMs is the part of
	// SpanMs that is due to the stage's joins.
	SpanMs, JoinSpanMs int64
	// AwaitedEvent names what the stage does when the watermark advances, such as "window closes". The phrase is
	// inserted into warnings about a stalled watermark.
	AwaitedEvent string
	// Overlaps warns if some of the given records satisfy both a repeating step of the stage's pattern and the step after
	// it. It is nil if the stage has no pattern.
	Overlaps func(ctx context.Context, records func(topic string) [][]byte) spec.Warnings
}

// Source describes a source of a stage.
type Source struct {
	*sourcebind.Source          // the topic that the source reads; nil if it reads no topic
	From               []*Stage // the earlier stages that the source reads

	Awaited            bool // an operator of this or a later stage waits for the source's watermark
	Apart              bool // the source does not hold back the query's watermark
	FollowsLogTime     bool // the watermark is computed from append times alone
	NeedsEachPartition bool // the watermark advances only if all partitions get records
	IsTable            bool // the source is read as a table, with or without "ttl"
	Versioned          bool // the source is a table on the right side of a stream join
	// TTLMs is how long the rows of a versioned table are valid. It is 0 for other sources.
	TTLMs int64
	// DropsUnmatched means that the source is the right side of an inner join or a semi join, which drops left rows
	// without a match.
	DropsUnmatched bool
	// EventTimes decodes the event times of the given records. It skips records whose event time is invalid.
	EventTimes func(ctx context.Context, records []log.Record) []dataflow.Time
}

// PlanWarnings checks a new plan using only its spec and the offsets of its topics; it reads no records. It inserts
// sinkWarnings before the warnings about the last stage.
func (l *Linter) PlanWarnings(ctx context.Context, sinkWarnings spec.Warnings) (warnings spec.Warnings) {
	query := l.Query.Subject()
	remedy := sync.OnceValue(func() string { return l.WaitRemedy(ctx) })
	for _, s := range l.Stages {
		if s.Final {
			warnings = append(warnings, sinkWarnings...)
		}
		if s.Spec != nil {
			warnings = append(warnings, sourceWarnings(s.Spec)...)
		}
		if s.Final {
			warnings = append(warnings, l.idleWarnings(query)...)
		}
		warnings = append(warnings, l.emptyStaticWarnings(s, query)...)
		warnings = append(warnings, l.watermarkWarnings(ctx, s, query, remedy)...)
	}
	return append(warnings, unemittedGroupWarnings(l.Query)...)
}

// RecordWarnings returns the warnings about a new plan that require sampling the records of its topics.
func (l *Linter) RecordWarnings(ctx context.Context) spec.Warnings {
	if l.Records == nil {
		return nil
	}
	return slices.Concat(l.CheckNewQuery(ctx), l.MissingRows(), l.delayWarnings(formats.Optional(ctx)))
}

// sourceWarnings warns if a stage reads an upstream query that never emits rows.
func sourceWarnings(q *lower.Query) (warnings spec.Warnings) {
	if w := q.Writer(); w != nil && w.Silent {
		warnings = append(warnings, fmt.Sprintf(`query %q writes no rows, because without "ttl" none of its groups ends: `+
			`add "emit": "changes"`, w.Name))
	}
	return warnings
}

// emptyStaticWarnings warns if a join reads one side only once (with "until"), and that topic is empty. Usually the
// topic has not been loaded yet.
func (l *Linter) emptyStaticWarnings(in *Stage, query advice.Subject) (warnings spec.Warnings) {
	for _, s := range in.Sources {
		empty := s.Source != nil && s.Static && !l.Limited
		for p := int32(0); empty && p < s.Info.Partitions; p++ {
			part, err := l.Topics.Partition(s.Topic, p)
			empty = err == nil && part.End() == part.First
		}
		if empty {
			warnings = append(warnings, fmt.Sprintf(`topic %q is empty, and with "until" the join ignores later records: `+
				`load them first, or read them afterwards with %s`, s.Topic, query.RecomputeOrRebuild()))
		}
	}
	return warnings
}

// idleWarnings warns if some topics of a query have "idle_advance" and others lack it. Topics whose watermark is
// computed from append times do not need the option.
func (l *Linter) idleWarnings(query advice.Subject) spec.Warnings {
	advances := func(s *Source) bool { return s.IdleAdvance }
	stands := func(s *Source) bool { return !s.IdleAdvance && !s.Static && !s.FollowsLogTime }
	if !slices.ContainsFunc(l.Sources, advances) || !slices.ContainsFunc(l.Sources, stands) {
		return nil
	}
	all := "all sides of the join"
	if query.IsSQL {
		all = "all tables that the view reads"
	} else if l.Query.HasStages() {
		all = "all topics of the query"
	}
	return spec.Warnings{query.OptionName("idle_advance") + " has no effect unless " + all + " have it"}
}

// unemittedGroupWarnings warns about an aggregation without windows that emits each group only when the group expires.
func unemittedGroupWarnings(q *lower.Query) spec.Warnings {
	if !q.Running() || q.Rows.IsTable() || q.Topics()[0].UntilEnd || q.Window.TTLMs == 0 {
		return nil
	}
	return spec.Warnings{fmt.Sprintf(`a group is written only when it has had no record for %s; "emit": "changes" `+
		`writes the current rows`, spec.FormatDuration(q.Window.TTLMs))}
}
