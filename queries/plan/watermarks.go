package plan

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"leat/dataflow"
	"leat/log/bus"
	"leat/queries/relation"
	"leat/queries/spec"
)

// WriterCheck knows the queries that write topics.
type WriterCheck interface {
	// Passes reports whether a reader need not wait for an empty partition, because it follows the query that writes it.
	Passes(ctx context.Context, topic string, partition int32, byAppendTime bool) bool
}

// waits reports whether rows wait in a step until the watermark has passed them.
func (b *bound) waits() bool {
	q := b.Spec
	return q.Rows.Grouped && !q.spans(relation.Endless) || q.Join != nil && !q.Rows.OverTables() || b.storesRows ||
		slices.ContainsFunc(q.inputs, func(in input) bool { return in.read.Merges() })
}

// Waits reports whether rows wait for the watermark, and by how much at most it has to move on after a row, in ms.
func (p *Plan) Waits() (waits bool, spanMs int64) {
	var span dataflow.Time
	for _, s := range p.stages {
		waits, span = waits || s.bound.waits(), span.Plus(s.bound.span())
	}
	var delay int64
	for i := range p.Sources {
		delay = max(delay, p.Sources[i].WatermarkDelay())
	}
	return waits, int64(span.Plus(delay))
}

// span returns how far event time has to move on after a row until the joins and windows of a stage release it, in ms.
func (b *bound) span() int64 {
	span := dataflow.Time(joinSpan(b.Spec))
	if w := b.Spec.Window; w != nil {
		span = span.Plus(max(w.LongestMs(), w.TTLMs))
	} else if w := b.Spec.RankedWindow(); w != nil {
		span = span.Plus(w.LongestMs())
	}
	return int64(span)
}

// EmitsEarly reports whether the query writes changes of its groups before the watermark has passed them, and has no
// join or stage that could hold rows back.
func (p *Plan) EmitsEarly() bool { return p.Changes && len(p.Sources) == 1 && !p.HasStages() }

// joinSpan returns how far apart the event times of the rows that form a joined row can be, in ms. The rows of a table
// on the right do not count, because they have no part in the event time of the joined row.
func joinSpan(q *Query) int64 {
	var span dataflow.Time
	for j := q.Join; j != nil; j = j.Next {
		if !j.Table {
			window := spec.Window{TumblingMs: j.TumblingMs, Calendar: j.Calendar}
			span = span.Plus(max(j.BeforeMs, j.AfterMs, window.LongestMs()))
		}
	}
	return int64(span)
}

// warnWatermarks warns about sources whose watermark would not move, or would move too far.
func (b *binder) warnWatermarks(ctx context.Context, n Names) {
	for i := range b.spec.Sources {
		s := sourceOf(&b.spec.Sources[i])
		if s.isStage || !b.bound.sources[i].awaited {
			continue
		}
		if !s.UntilEnd && s.IdleTimeout == 0 {
			b.warnEmpty(n.Topics, b.bound.sources[i].topic, func(p int32) bool {
				return n.Writers != nil && n.Writers.Passes(ctx, s.Topic, p, b.spec.Sources[i].EventTime == nil)
			})
		}
		if s.MaxAhead > s.WatermarkDelay() && b.spec.Sources[i].EventTime != nil {
			b.bound.Warnings = append(b.bound.Warnings, fmt.Sprintf(`"max_ahead" does not protect against a clock that is `+
				`less than %s ahead: such a record of topic %q moves the watermark, and records with the right time can then `+
				`be late; "max_out_of_orderness": %[1]q prevents that`, spec.FormatDuration(s.MaxAhead), s.Topic))
		}
	}
}

// warnEmpty warns about empty partitions, because they hold back every window, except those that the query passes.
func (b *binder) warnEmpty(topics Topics, topic bus.Topic, passes func(partition int32) bool) {
	var empty []string
	for p := range topic.Partitions {
		if part, err := topics.Partition(topic.Name, p); err == nil && part.Next == part.First && !passes(p) {
			empty = append(empty, fmt.Sprint(p))
		}
	}
	if len(empty) > 0 {
		noun, some := "partition", "it has one"
		if len(empty) > 1 {
			noun, some = "partitions", "each has one"
		}
		waits := "window closes"
		if b.spec.Running() {
			waits = "group ends"
		} else if b.spec.Window == nil && b.spec.RankedWindow() == nil && b.bound.storesRows {
			waits = "row is written"
		}
		b.bound.Warnings = append(b.bound.Warnings, fmt.Sprintf(
			`topic %q has no records in %s %s, so no %s until %s; "idle_timeout" in the source limits the wait`,
			topic.Name, noun, strings.Join(empty, ", "), waits, some))
	}
}
