package lint

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"leat/log"
	"leat/queries/plan/sample"
	"leat/queries/spec"
	"leat/queries/spec/advice"
)

// The delay of a record is its append time minus its event time. Short delays indicate live records, for which
// "max_delay" is the right setting. Long delays indicate historical data, such as an imported file.

// The two values of "max_delay" that warnings recommend, in ms. A record that was appended more than longDelayMs after
// its event time counts as historical data.
const shortDelayMs, longDelayMs = 5000, 60_000

// delays samples the source's records, and returns their delays (append time minus event time) in ms, in ascending
// order. It leaves out the records before "live_from".
func (l *Linter) delays(ctx context.Context, s *Source) (delays []int64) {
	if l.Records == nil {
		return nil
	}
	records := slices.DeleteFunc(l.reader(ctx).Outer(s.Topic), s.maySkip)
	records = slices.DeleteFunc(records, func(r log.Record) bool { return r.TimeMs < s.LiveFrom })
	for i := 0; i < len(records); i += 1 + len(records)/sample.MaxRecords {
		for _, t := range s.EventTimes(ctx, records[i:i+1]) {
			delays = append(delays, records[i].TimeMs-int64(t))
		}
	}
	slices.Sort(delays)
	return delays
}

// awaitedTopics returns the sources whose watermark can delay rows, in this query or in a downstream query. It leaves
// out the sources that read another query's results.
func (l *Linter) awaitedTopics() []*Source {
	return slices.DeleteFunc(slices.Clone(l.Sources), func(s *Source) bool { return s.Writer != nil || s.Apart })
}

// WaitRemedy returns advice for the user on how to keep idle partitions from holding back the watermark, and thus the
// results. The advice covers all sources, so that one change is enough. l.Topics must be set. If l.Records is set,
// records are sampled to tell live data from historical data.
func (l *Linter) WaitRemedy(ctx context.Context) string {
	var sources []*Source
	longest, sampled := int64(0), false
	for _, s := range l.awaitedTopics() {
		if s.FollowsLogTime || s.UntilEnd {
			continue
		}
		if writer := l.writerOf(ctx, s); writer != "" {
			return readDirectly(l.Query.Subject(), s.Topic, writer)
		}
		sources = append(sources, s)
		if delays := l.delays(ctx, s); delays != nil {
			longest, sampled = max(longest, -delays[0], delays[len(delays)-1]), true
		}
	}
	query := l.Query.Subject()
	switch {
	case slices.ContainsFunc(sources, func(s *Source) bool { return s.Info.Mirrored }):
		// A topic that is copied from Kafka cannot have "max_delay", so suggest another option.
		return setIdleAdvance(query, sources)
	case !sampled:
		return "for live records, " + setMaxDelay(query, sources, shortDelayMs) + "; for older ones, " + query.RunOnce()
	case longest <= shortDelayMs/2:
		return setMaxDelay(query, sources, shortDelayMs)
	case longest <= longDelayMs:
		return setMaxDelay(query, sources, longDelayMs)
	case slices.ContainsFunc(sources, func(s *Source) bool { return s.IsTable }):
		// Even a live stream can be joined with old table rows, so long delays do not prove that the data is
		// historical.
		return query.RunOnce() + "; a continuous query needs " + query.Spell(advice.IdleOptions()...) + " on both sides"
	case l.CouldPairOnArrival && (query.IsSQL || len(l.Stages) == 1):
		return fmt.Sprintf("to write each pair at once, give the query %s with %s; or %s",
			query.Spell(advice.Set("emit", "changes")), query.Rebuild(), query.RunOnce())
	}
	return "the records are not live: " + query.RunOnce() + "; if newer ones keep coming, " +
		setIdleTimeout(query, sources)
}

func (l *Linter) writerOf(ctx context.Context, s *Source) string {
	if l.Writers == nil {
		return ""
	}
	return l.Writers.WriterOf(ctx, s.Topic)
}

// readDirectly advises reading the upstream query named writer instead of the topic that it writes. Advising
// "max_delay" would be wrong here, because rows would be late whenever the upstream query falls behind.
func readDirectly(query advice.Subject, topic, writer string) string {
	source := fmt.Sprintf(`{"query": %q}`, writer)
	if query.IsSQL {
		source = fmt.Sprintf("the view %q", writer)
	}
	return fmt.Sprintf("to follow the watermark of the query that writes topic %q, read %s instead, with %s",
		topic, source, query.Recompute())
}

func topicsOf(sources []*Source) (topics []string) {
	for _, s := range sources {
		topics = append(topics, s.Topic)
	}
	return topics
}

// addToEach returns advice to add option to every source in the spec that has an event time.
func addToEach(query advice.Subject, sources []*Source, option advice.Option) string {
	if query.TablesOf(topicsOf(sources)...) != nil {
		return fmt.Sprintf(`add %s to each table in "tables" that has an event time`, query.Spell(option))
	}
	return fmt.Sprintf(`add %s next to each "event_time"`, query.Spell(option))
}

// setIdleTimeout advises giving the sources an "idle_timeout".
func setIdleTimeout(query advice.Subject, sources []*Source) string {
	option := advice.Set("idle_timeout", "5s")
	if query.IsSQL {
		return "run " + query.Alter([]advice.Option{option}, topicsOf(sources)...)
	}
	return addToEach(query, sources, option) + " with " + query.Edit()
}

// setIdleAdvance advises letting event time advance while the sources are idle.
func setIdleAdvance(query advice.Subject, sources []*Source) string {
	topics := topicsOf(sources)
	if query.IsSQL {
		return "run " + query.Alter(advice.IdleOptions(), topics...)
	}
	where := query.Source(topics...)
	if len(sources) > 1 {
		where += " for each topic"
	}
	return fmt.Sprintf("add %s to %s with %s", query.Spell(advice.IdleOptions()...), where, query.Edit())
}

// setMaxDelay returns advice to give the sources a "max_delay" of at least ms milliseconds, and to remove the options
// that conflict with "max_delay".
func setMaxDelay(query advice.Subject, sources []*Source, ms int64) string {
	var replaced []string
	for _, s := range sources {
		replaced = append(replaced, s.ReplacedByMaxDelay...)
		ms = max(ms, s.MaxOutOfOrderness)
	}
	replaced = slices.Compact(slices.Sorted(slices.Values(replaced)))
	option := advice.Set("max_delay", spec.FormatDuration(ms))
	if query.IsSQL {
		return "run " + query.Replace(replaced, []advice.Option{option}, topicsOf(sources)...)
	}
	text := addToEach(query, sources, option)
	if replaced != nil {
		text += `, in place of "` + strings.Join(replaced, `" and "`) + `"`
	}
	return text + ", in an existing query with " + query.Recompute()
}

// delayWarnings warns about each input in which most sampled records arrived later than "max_delay" allows.
func (l *Linter) delayWarnings(ctx context.Context) (warnings spec.Warnings) {
	query := l.Query.Subject()
	for _, s := range l.awaitedTopics() {
		if s.MaxDelay == 0 || !s.Awaited {
			continue
		}
		delays := l.delays(ctx, s)
		if delays == nil || delays[(len(delays)-1)/2] <= s.WatermarkDelay() {
			continue
		}
		text := fmt.Sprintf("most sampled records of topic %q were stored more than %s after their events, which "+
			"exceeds %s, so their rows can be late; %s", s.Topic, spec.FormatDuration(s.MaxDelay), query.OptionName("max_delay"),
			query.RunOnce())
		if delays[len(delays)-1] <= longDelayMs {
			text += ", and " + query.Spell(advice.Set("max_delay", spec.FormatDuration(longDelayMs))) + " would cover them"
		} else {
			text += "; " + query.HistoryAdvice()
		}
		if !slices.Contains(warnings, text) {
			warnings = append(warnings, text)
		}
	}
	return warnings
}
