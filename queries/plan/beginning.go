package plan

import (
	"fmt"

	"leat/internal/howto"
	"leat/queries/plan/sample"
	"leat/queries/results/output"
	"leat/queries/spec"
)

// MissingBeginnings returns a warning for each table that lacks rows if it is read from its start now. Compaction loses
// no rows, and leaves the first offset of a partition as it is.
func (p *Plan) MissingBeginnings(topics Topics, records output.Reader) (warnings spec.Warnings) {
	const missing = "so the table lacks the rows that have not changed since"
	for i := range p.Sources {
		in, number := p.stageOf(i)
		s, ttl := &p.Sources[i], in.tableTTL(number)
		if s.Writer != nil {
			warnings = append(warnings, s.missingResults(topics, records, in.sources[number].awaited)...)
			continue
		}
		if !s.Table && ttl == 0 {
			continue
		}
		topic, _ := topics.Topic(s.Topic)
		deleted, skipped := false, false
		for number := range topic.Partitions {
			at, err := topics.Partition(s.Topic, number)
			if err != nil {
				continue
			}
			kept := sample.Kept{Reader: records, Topic: s.Topic, At: at, Mirrored: topic.Mirrored}
			deleted = deleted || at.First > 0 && (s.Table || !kept.Span(ttl))
			skipped = skipped || kept.BeginBefore(s.Start)
		}
		left := in.Sources[0].Start
		switch {
		case s.Start.Kind == spec.StartTimestamp && left.Kind == spec.StartTimestamp &&
			left.Timestamp-s.Start.Timestamp >= ttl: // the earlier rows have expired
		case skipped:
			warnings = append(warnings, fmt.Sprintf(`"start" skips records of topic %q, %s; leave it out for a table`,
				s.Topic, missing))
		case deleted:
			warnings = append(warnings, fmt.Sprintf(`the first records of topic %q have been deleted, %s; produce all `+
				`rows again, and make the topic a compacted one, so that it keeps them: %s`,
				s.Topic, missing, howto.CompactTopic.For(s.Topic)))
		}
	}
	return append(warnings, p.MissingVersions(topics)...)
}

// MissingVersions returns a warning for each table of as_of whose history may be incomplete.
func (p *Plan) MissingVersions(topics Topics) (warnings spec.Warnings) {
	for i := range p.Sources {
		in, number := p.stageOf(i)
		if s := &p.Sources[i]; s.SQLTable != nil && in.tableTTL(number) > 0 && isCompacted(topics, s.Topic) {
			warnings = append(warnings, fmt.Sprintf(`compaction may have removed earlier versions of the rows in topic %q, `+
				`which as_of then does not find`, s.Topic))
		}
	}
	return warnings
}

// tableTTL returns how long the rows of a table on the right of a stream's join are valid, 0 for other sources.
func (p *stage) tableTTL(source int) (ms int64) {
	if p.rows.OverTables() || !p.sources[source].versioned {
		return 0
	}
	return p.join.steps[source-1].BeforeMs
}

// isCompacted reports whether compaction has worked on any partition of a topic.
func isCompacted(topics Topics, name string) bool {
	topic, _ := topics.Topic(name)
	for number := range topic.Partitions {
		if at, _ := topics.Partition(name, number); at.CompactedTo > 0 { // whoever reads it reports an error
			return true
		}
	}
	return false
}
