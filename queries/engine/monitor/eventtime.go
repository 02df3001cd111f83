package monitor

import (
	"cmp"
	"fmt"
	"slices"

	"leat/dataflow"
	"leat/internal/howto"
	"leat/queries/engine/activity"
	"leat/queries/plan"
	"leat/queries/spec"
	"leat/queries/spec/advice"
)

// backlogMs is the age from which unread records count as a backlog. Under load there are always some newer ones.
const backlogMs = 2000

// The seconds since 1970 of the years 2001 to 2286 lie in this range. As milliseconds they are early in 1970.
const leastSeconds, mostSeconds = 1e9, 1e10

// eventTime explains why rows wait for the watermark. ok is false if none do.
func (p *Progress) eventTime() (w Wait, ok bool) {
	waits, span := p.Plan.Waits()
	if !waits || p.Completed || !p.HasState || p.Plan.EmitsEarly() && p.Rows.Waiting == 0 ||
		p.Plan.PairsOnArrival && p.Plan.HasOnlyInnerJoins() {
		return w, false
	}
	slowest, highest := p.slowest()
	if slowest == nil {
		return w, false
	}
	source := slowest.Source
	if slowest.LagMs >= backlogMs {
		return reading(slowest.Lag), true
	}
	if theirs, ok := p.writer(source); ok {
		if remedy := p.WriterRemedy(); theirs.Reason == noRowsCaughtUp && remedy != "" {
			theirs = holdWait(p.Subject, activity.Hold{Query: source.Writer.Name})
			theirs.Advice = remedy
		}
		return theirs, true
	}
	newest := int64(highest.Plus(source.WatermarkDelay()))
	ahead := slices.IndexFunc(p.Partitions, func(part Partition) bool {
		return part.Ahead && part.Source.MaxAhead == 0 && !part.Source.FollowsLogTime() && !part.Source.Apart &&
			part.Watermark <= slowest.Watermark
	})
	switch {
	case p.Rows.Late > 0 && p.wrongClock() != nil:
		return p.late(), true
	case p.Rows.Out == 0 && newest >= leastSeconds && newest < mostSeconds:
		return Wait{noRowsTimeUnit, fmt.Sprintf("event time has only reached %s, so the records seem to use seconds "+
			"instead of milliseconds", spec.InstantText(newest)),
			p.AddToSource(source.Topic, advice.Set("event_time_unit", "s"))}, true
	case slowest.Transaction != nil:
		w = *slowest.Transaction
	case source.FollowsLogTime():
		w = p.logTimeWait(source)
	case ahead >= 0:
		w = p.aheadWait(&p.Partitions[ahead])
	case source.IdleTimeout > 0 && !source.IdleAdvance && slices.ContainsFunc(p.Plan.Sources, followsLogTime):
		w = p.needsIdleAdvance(source.Topic)
	case slowest.Guided || slowest.Watermark == dataflow.MinTime ||
		!slowest.Idle && slowest.Lag == 0 && highest.Minus(span) > slowest.Watermark:
		w = holdWait(p.Subject, activity.Hold{Topic: source.Topic, Partition: slowest.Number, Watermark: slowest.Watermark,
			IdleMs: source.IdleTimeout, Guided: slowest.Guided})
		if p.needsRemedy(slowest) {
			w.Advice = p.Remedy()
		}
	default:
		w = p.needsNewerRecord(slowest, highest.Plus(span))
	}
	if w.Reason == noRowsWatermark && p.Plan.HasPattern() && p.Rows.Out == 0 && p.Rows.Used > p.Rows.Waiting {
		w = p.orNoMatch(w)
	}
	if p.ShowsOpen {
		w.Advice += "; " + howto.ShowOpenWindows.For(p.Name) + " shows the open windows"
	}
	return w, true
}

// orNoMatch adds the other reason why a query with a pattern may have no results. The counts cannot tell the two apart,
// because the newest rows wait for the watermark whether or not they fit a step.
func (p *Progress) orNoMatch(w Wait) Wait {
	return Wait{noRowsNoMatch,
		fmt.Sprintf("the query has no result after %s: either nothing matches the pattern, or %s",
			counted(p.Rows.Used, "row"), w.Message),
		fmt.Sprintf(`compare each "when" with the records, and correct a mistake with %s; otherwise %s`,
			p.RecomputeOrRebuild(), w.Advice)}
}

// logTimeWait explains that rows need no further record to come out.
func (p *Progress) logTimeWait(source *plan.Source) Wait {
	for i := range p.Plan.Sources {
		if s := &p.Plan.Sources[i]; s.LiveFrom > p.Now.UnixMilli() && !s.Apart {
			name := p.OptionName("live_from")
			return Wait{noRowsWatermark, fmt.Sprintf("rows wait until %s, the %s of topic %q",
				spec.InstantText(s.LiveFrom), name, s.Topic), "if the history has been loaded, set an earlier " + name}
		}
	}
	advice := "no action is needed: rows are written when they are complete, because the watermark follows the clock"
	if delay := source.WatermarkDelay(); delay > 0 {
		advice += " with a delay of " + spec.FormatDuration(delay)
	}
	end := "the end of their windows"
	if p.Plan.HasPattern() {
		end = "the time at which a match is certain"
	}
	return Wait{noRowsWatermark, "rows wait for the clock to pass " + end, advice}
}

// aheadWait explains that event times in the future do not move the watermark of a partition.
func (p *Progress) aheadWait(part *Partition) Wait {
	topic := part.Source.Topic
	return Wait{noRowsAhead, fmt.Sprintf("the last record in partition %d of topic %q has an event time in the future, "+
		"and a record moves the watermark at most to the time at which it was stored", part.Number, topic),
		"correct the producer's clock or time zone; if such times are right, " +
			p.AddToSource(topic, advice.Set("max_ahead", "36500d"))}
}

func followsLogTime(s plan.Source) bool { return s.FollowsLogTime() }

// needsIdleAdvance explains that an idle topic holds back another one that follows the log time.
func (p *Progress) needsIdleAdvance(topic string) Wait {
	option := idleOptions(true)
	change := fmt.Sprintf(`add %s next to each "idle_timeout" with %s`, p.Spell(option...), p.Edit())
	if p.IsSQL {
		change = "run " + p.Alter(option, topic)
	}
	return Wait{noRowsWatermark, fmt.Sprintf("rows wait for a newer record in topic %q", topic),
		"to let event time advance with the clock, " + change}
}

// needsRemedy reports whether Progress.Remedy is the advice for a partition that holds the watermark. A query that has
// written rows gets advice that keeps its state instead.
func (p *Progress) needsRemedy(slowest *Partition) bool {
	return p.Rows.Out == 0 && slowest.Source.IdleTimeout == 0 && slowest.Source.Writer == nil
}

// slowest returns the partition that holds the watermark of the query, and the highest watermark of any partition. The
// partition is nil if rows wait for none.
func (p *Progress) slowest() (slowest *Partition, highest dataflow.Time) {
	highest = dataflow.MinTime
	var following *Partition
	for i := range p.Partitions {
		part := &p.Partitions[i]
		if part.Source.Apart || part.Source.UntilEnd && part.Lag == 0 && part.Transaction == nil {
			continue
		}
		if part.Source.FollowsLogTime() && part.Transaction == nil && part.LagMs < backlogMs {
			following = part // its watermark moves as soon as a row needs that
			continue
		}
		highest = max(highest, part.Watermark)
		if slowest == nil || slowest.Idle && !part.Idle || slowest.Idle == part.Idle && part.Watermark < slowest.Watermark {
			slowest = part
		}
	}
	return cmp.Or(slowest, following), highest
}

// needsNewerRecord explains that no record has passed the end of the open windows. All of their rows are written when
// the watermark has reached due.
func (p *Progress) needsNewerRecord(slowest *Partition, due dataflow.Time) Wait {
	w := Wait{Reason: noRowsWatermark, Message: fmt.Sprintf("rows wait for event time to pass, and the records of topic "+
		"%q have only moved the watermark to %s", slowest.Source.Topic, spec.InstantText(int64(slowest.Watermark)))}
	if delay := slowest.Source.WatermarkDelay(); delay > 0 {
		w.Message += fmt.Sprintf(`, which "max_out_of_orderness" and "allowed_lateness" keep %s behind the newest one`,
			spec.FormatDuration(delay))
	}
	sources, topics := p.Plan.Sources, streams(p.Plan)
	where := p.Source(topics...)
	if len(sources) > 1 && p.TablesOf(topics...) == nil {
		where = "each source that reads a topic"
	}
	// Old event times are those of a file or a backfill, which has an end. A rebuild has to read the same records again.
	historic := int64(due) < p.Now.UnixMilli()-futureMs && !slices.ContainsFunc(sources, func(s plan.Source) bool {
		return s.Start.Kind == spec.StartLatest || s.EventTime < 0 && !s.Apart
	})
	idle := idleOptions(!slices.ContainsFunc(sources, func(s plan.Source) bool {
		return s.IdleTimeout == 0 && s.Writer == nil
	}))
	needsRecords := func(s plan.Source) bool {
		return !s.IdleAdvance && !s.Apart && !s.Static && s.Writer == nil && !s.FollowsLogTime()
	}
	switch {
	case !slices.ContainsFunc(sources, needsRecords):
		w.Advice = fmt.Sprintf("no action is needed, because event time advances with the clock after %s without "+
			"a record", spec.FormatDuration(slowest.Source.IdleTimeout))
	case historic && p.IsSQL:
		w.Advice = "add a newer row; if none will come, run " + closeAll(p.Subject, topics)
	case historic:
		w.Advice = fmt.Sprintf(`produce a newer record; if none will come, add "until": "end" to %s with %s`,
			where, p.Recompute())
	case p.needsRemedy(slowest) || slices.ContainsFunc(sources, hasMaxDelay):
		w.Advice = p.Remedy()
	case p.IsSQL:
		w.Advice = "add a newer row; to let event time advance with the clock, run " + p.Alter(idle, topics...)
	default:
		w.Advice = fmt.Sprintf("produce a newer record; to let event time advance with the clock, add %s to %s with %s",
			p.Spell(idle...), where, p.Edit())
	}
	return w
}
