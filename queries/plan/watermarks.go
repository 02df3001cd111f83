package plan

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"leat/dataflow"
	"leat/queries/plan/advice"
	"leat/queries/plan/relation"
	"leat/queries/spec"
)

// WriterCheck knows the queries that write topics.
type WriterCheck interface {
	// Passes reports whether a reader need not wait for an empty partition, because it follows the query that writes it.
	Passes(ctx context.Context, topic string, partition int32) bool
	// WriterOf returns the name of the query whose results are all that a topic has; "" if there is none.
	WriterOf(ctx context.Context, topic string) string
}

// waits reports whether rows wait in a step until the watermark has passed them.
func (s *stage) waits() bool { return s.join != nil && !s.rows.OverTables() || s.waitsBesideJoins() }

func (s *stage) waitsBesideJoins() bool {
	return s.Window != nil && !s.Window.Endless() || s.storesRows ||
		slices.ContainsFunc(s.sources, func(from *source) bool { return from.read.Merges() })
}

// Waits reports whether rows wait for the watermark, and by how much at most it has to move on after a row, in ms.
func (p *Plan) Waits() (waits bool, spanMs int64) {
	var span dataflow.Time
	for _, s := range p.stages {
		waits, span = waits || s.waits(), span.Plus(s.span())
	}
	var delay int64
	for i := range p.Sources {
		delay = max(delay, p.Sources[i].WatermarkDelay())
	}
	return waits, int64(span.Plus(delay))
}

// span returns how far event time has to move on after a row until the joins and windows of a stage release it, in ms.
func (s *stage) span() int64 {
	span := dataflow.Time(s.joinSpan())
	for _, o := range s.overs {
		span = span.Plus(o.aheadMs())
	}
	if w := s.Window; w != nil {
		span = span.Plus(max(w.LongestMs(), w.TTLMs))
	} else if w := s.rankedWindow(); w != nil {
		span = span.Plus(w.LongestMs())
	}
	return int64(span)
}

// EmitsEarly reports whether the query writes changes of its groups before the watermark has passed them, and has no
// join or stage that could hold rows back.
func (p *Plan) EmitsEarly() bool { return p.Changes && len(p.Sources) == 1 && !p.HasStages() }

// joinSpan returns how far apart the event times of the rows that form a joined row can be, in ms. The rows of a table
// on the right do not count, because they have no part in the event time of the joined row.
func (s *stage) joinSpan() int64 {
	var span dataflow.Time
	for _, j := range s.joins() {
		if !j.Table && !j.Static {
			window := relation.Window{TumblingMs: j.TumblingMs, Calendar: j.Calendar}
			span = span.Plus(max(j.BeforeMs, j.AfterMs, window.LongestMs()))
		}
	}
	return int64(span)
}

// watermarkWarnings warns about sources of a stage whose watermark would not move, or would move too far.
// remedy returns the result of WaitRemedy.
func (n Names) watermarkWarnings(
	ctx context.Context, in *stage, query advice.Subject, remedy func() string,
) (warnings spec.Warnings) {
	for i := range in.Sources {
		s := &in.Sources[i]
		if s.isStage || !in.sources[i].awaited || s.FollowsLogTime() {
			continue
		}
		if empty := n.emptyPartitions(ctx, s); empty != nil {
			warnings = append(warnings, in.emptyWarning(s.Topic, empty)+"; "+remedy())
		} else if in.sources[i].versioned && s.NeedsEachPartition() {
			warnings = append(warnings, fmt.Sprintf("a left row waits until topic %q has a later record; %s", s.Topic, remedy()))
		}
		if s.MaxAhead > s.WatermarkDelay() && s.EventTime >= 0 {
			ahead := spec.FormatDuration(s.MaxAhead)
			delay := advice.Set("max_out_of_orderness", ahead)
			warnings = append(warnings, fmt.Sprintf("%s does not protect against a clock that is less than %s ahead: such a "+
				"record of topic %q moves the watermark, and records with the right time can then be late; %s prevents that",
				query.OptionName("max_ahead"), ahead, s.Topic, query.OnTable(s.Topic, delay, query.Spell(delay))))
		}
	}
	return warnings
}

// NeedsEachPartition reports whether the watermark of a topic moves only when all of its partitions get records.
func (s *Source) NeedsEachPartition() bool {
	return s.Writer == nil && !s.UntilEnd && s.IdleTimeout == 0 && !s.FollowsLogTime()
}

// emptyPartitions returns the numbers of the partitions that hold back the watermark because they have no records.
func (n Names) emptyPartitions(ctx context.Context, s *Source) (empty []string) {
	for p := int32(0); p < s.Info.Partitions && s.NeedsEachPartition(); p++ {
		if part, err := n.Topics.Partition(s.Topic, p); err == nil && int64(part.End()-part.First) == part.Hidden &&
			(n.Writers == nil || !n.Writers.Passes(ctx, s.Topic, p)) {
			empty = append(empty, fmt.Sprint(p))
		}
	}
	return empty
}

// WriterWarnings warns the reader of a query about the empty partitions that hold back the watermark of that query.
func (n Names) WriterWarnings(ctx context.Context, writer *Plan) (warnings spec.Warnings) {
	for i := range writer.Sources {
		if s := &writer.Sources[i]; n.emptyPartitions(ctx, s) != nil {
			warnings = append(warnings, fmt.Sprintf("rows wait until each partition of topic %q has a record, because they "+
				"come from query %q; in that query, %s", s.Topic, writer.Name, n.WaitRemedy(ctx, writer)))
		}
	}
	return warnings
}

// HasOnlyInnerJoins reports whether all steps that could wait for the watermark are inner joins of streams.
func (p *Plan) HasOnlyInnerJoins() bool {
	isOther := func(j *joinStep) bool { return j.Type != relation.Inner || j.Table || j.Once }
	return !slices.ContainsFunc(p.stages, func(s *stage) bool {
		return s.waitsBesideJoins() || s.rows.IsTable() || s.ranked != nil || slices.ContainsFunc(s.joins(), isOther)
	}) && slices.ContainsFunc(p.stages, (*stage).waits)
}

// emptyWarning describes the effect that some empty partitions of a topic have on a stage.
func (s *stage) emptyWarning(topic string, partitions []string) string {
	noun, some := "partition", "it has one"
	if len(partitions) > 1 {
		noun, some = "partitions", "each has one"
	}
	waits := "window closes"
	if s.Window != nil && s.Window.Running {
		waits = "group ends"
	} else if s.Window == nil && s.rankedWindow() == nil && s.storesRows {
		waits = "row is written"
	} else if s.hasPairs {
		waits = "row leaves the state of the join"
	} else if s.Window == nil && slices.ContainsFunc(s.joins(), func(j *joinStep) bool { return j.Static }) {
		waits = "row is joined"
	}
	return fmt.Sprintf("topic %q has no records in %s %s, so no %s until %s", topic, noun,
		strings.Join(partitions, ", "), waits, some)
}
