package plan

import (
	"slices"

	"leat/codecs"
	"leat/dataflow"
	"leat/operators/joins"
	"leat/queries/relation"
	"leat/queries/spec"
)

// waits reports whether rows wait in a step until the watermark has passed them.
func (s *stage) waits() bool { return s.join != nil && !s.rows.OverTables() || s.waitsBesideJoins() }

func (s *stage) waitsBesideJoins() bool {
	return s.Window != nil && !s.Window.Endless() || s.storesRows || s.pattern != nil ||
		slices.ContainsFunc(s.sources, func(from *sourceStep) bool { return from.read.Merges() })
}

// Waits reports whether rows wait for the watermark. spanMs is the most that event time must advance past a row until
// the row is released.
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

// span returns how far event time must advance past a row until the stage's joins and windows release it, in ms.
func (s *stage) span() int64 {
	span := dataflow.Time(s.joinSpan())
	for _, o := range s.overs {
		span = span.Plus(o.aheadMs())
	}
	if s.pattern != nil {
		span = span.Plus(s.pattern.spanMs())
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

// joinSpan returns the largest difference between the event times of rows that are joined, in ms. Tables on the right
// side do not count, because they do not affect the event time of the joined row.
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

// NeedsEachPartition reports whether the watermark of a topic moves only when all of its partitions get records.
func (s *Source) NeedsEachPartition() bool {
	return s.Writer == nil && !s.UntilEnd && s.IdleTimeout == 0 && !s.FollowsLogTime()
}

// HasOnlyInnerJoins reports whether all steps that could wait for the watermark are inner joins of streams.
func (p *Plan) HasOnlyInnerJoins() bool {
	isOther := func(j *joinStep) bool { return j.Type != relation.Inner || j.Table || j.Once }
	return !slices.ContainsFunc(p.stages, func(s *stage) bool {
		return s.waitsBesideJoins() || s.rows.IsTable() || s.ranked != nil || slices.ContainsFunc(s.joins(), isOther)
	}) && slices.ContainsFunc(p.stages, (*stage).waits)
}

// tableTTL returns how long rows stay valid if source is a table on the right side of a stream join, and otherwise 0.
func (s *stage) tableTTL(source int) (ms int64) {
	if s.rows.OverTables() || !s.sources[source].versioned {
		return 0
	}
	return s.join.steps[source-1].BeforeMs
}

// FollowsLogTime reports whether the watermark of the source follows from append times alone. A partition without
// records then does not hold it back.
func (s *Source) FollowsLogTime() bool { return s.appended || s.MaxDelay > 0 }

// FollowsLogTime reports whether every source that rows can wait for follows the log time.
func (p *Plan) FollowsLogTime() bool {
	return !slices.ContainsFunc(p.Sources, func(s Source) bool { return !s.Apart && !s.Static && !s.FollowsLogTime() })
}

// hasAppendTimes computes Source.appended. The columns must have their positions. A timestamp from the producer does
// not count as an append time, and neither does an attribute that a record field can override.
func (s *Source) hasAppendTimes() bool {
	unit, meta := s.Instants.Unit, s.EventTime-len(s.Paths)
	switch {
	case s.isStage || s.Writer != nil || s.Table || s.Static:
		return false
	case s.EventTime < 0:
		return true
	case unit != codecs.UnstatedUnit && unit != codecs.Milliseconds:
		return false
	case s.SQLTable != nil:
		return s.SQLTable.HasAppendTimes()
	}
	return meta >= 0 && meta < len(s.Meta) && s.Meta[meta].Of == dataflow.AppendTime && s.Meta[meta].Field < 0
}

// AppendedSources returns the sources from which the results may get append times as event times: topics that have
// them, and other queries.
func (p *Plan) AppendedSources() []*Source { return p.appendedSources(p.last()) }

func (p *Plan) appendedSources(s *stage) (list []*Source) {
	for _, from := range s.sources {
		if from.topic != nil && (p.Sources[from.index].appended || from.topic.Writer != nil && !from.topic.Writer.Table) {
			list = append(list, &p.Sources[from.index])
		}
		for _, input := range from.inputs {
			for _, source := range p.appendedSources(input) {
				if !slices.Contains(list, source) {
					list = append(list, source)
				}
			}
		}
	}
	return list
}

// AppendedTopics returns the topics for a result of AppendedSources. upstream returns those of another query.
func AppendedTopics(sources []*Source, upstream func(*spec.Writer) ([]string, error)) (topics []string, err error) {
	for _, s := range sources {
		more := []string{s.Topic}
		if s.Writer != nil {
			if more, err = upstream(s.Writer); err != nil {
				return nil, err
			}
		}
		topics = append(topics, more...)
	}
	return slices.Compact(slices.Sorted(slices.Values(topics))), nil
}

// WatermarkHold returns how far the watermark of the results can be behind that of the sources, in ms.
func (p *Plan) WatermarkHold() int64 {
	var hold dataflow.Time
	for _, s := range p.stages {
		for _, j := range s.joins() {
			hold = hold.Plus(j.holdMs())
		}
		for _, o := range s.overs {
			hold = hold.Plus(o.aheadMs())
		}
	}
	return int64(hold)
}

// holdMs returns how far the join can hold back the watermark.
func (j *joinStep) holdMs() (ms int64) {
	if j.TumblingMs > 0 {
		window := relation.Window{TumblingMs: j.TumblingMs, Calendar: j.Calendar}
		return window.LongestMs()
	}
	outer := j.Type.Outer()
	if outer[joins.Left] || j.Type.Filters() {
		ms = j.AfterMs
	}
	if outer[joins.Right] {
		ms = max(ms, j.BeforeMs)
	}
	return ms
}
