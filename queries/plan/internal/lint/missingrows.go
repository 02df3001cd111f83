package lint

import (
	"context"
	"fmt"
	"slices"

	"leat/codecs/formats"
	"leat/internal/howto"
	"leat/queries/output"
	"leat/queries/plan/internal/rowformat"
	"leat/queries/plan/sample"
	"leat/queries/spec"
)

// MissingRows warns about each input that would lack rows if the query started now. It leaves out the topics for which
// HasRead holds: an edit keeps their rows, and a new version is checked against the one that it replaces.
func (l *Linter) MissingRows() (warnings spec.Warnings) {
	for _, s := range l.unread() {
		if s.Writer != nil {
			warnings = append(warnings, l.missingResults(s)...)
		}
	}
	return slices.Concat(warnings, l.incompleteTables(), l.MissingVersions())
}

// MissingPartners describes each table for whose missing rows a join of the query would find no partner.
func (l *Linter) MissingPartners(ctx context.Context) (texts []string) {
	if !l.Joins {
		return nil
	}
	texts = l.incompleteTables()
	if len(l.unread()) == len(l.Sources) {
		gaps := l.tableGaps(formats.Optional(ctx), l.reader(ctx).Outer, true)
		texts = append(texts, gapWarnings(slices.DeleteFunc(gaps, func(g sample.TableGap) bool { return !g.Undated }))...)
	}
	return texts
}

func (l *Linter) unread() []*Source {
	return slices.DeleteFunc(slices.Clone(l.Sources), func(s *Source) bool {
		return l.HasRead != nil && l.HasRead(l.Query.Name, s.Topic)
	})
}

// incompleteTables describes the tables whose oldest records were deleted, or are skipped by "start". Compaction loses
// no rows, because it keeps the latest record of each key and does not move a partition's first offset.
func (l *Linter) incompleteTables() (warnings spec.Warnings) {
	const missing = "so the table lacks the rows that have not changed since"
	for _, s := range l.unread() {
		ttl := s.TTLMs
		if s.Writer != nil || !s.Table && ttl == 0 {
			continue
		}
		topic, _ := l.Topics.Topic(s.Topic)
		deleted, skipped, tiered := false, false, false
		for number := range topic.Partitions {
			at, err := l.Topics.Partition(s.Topic, number)
			if err != nil {
				continue
			}
			kept := sample.Kept{Reader: l.Records, Topic: s.Topic, At: at, Mirrored: topic.Mirrored}
			deleted = deleted || at.First > 0 && (s.Table || !kept.Span(ttl))
			skipped = skipped || kept.BeginBefore(s.Start)
			tiered = tiered || at.TieredBytes > 0
		}
		left := l.stageOf(s).Start
		switch {
		case s.Start.Kind == spec.StartTimestamp && left.Kind == spec.StartTimestamp &&
			left.Timestamp-s.Start.Timestamp >= ttl:
			// The table rows that "start" skips would have expired before the stream's start, so no warning is needed.
		case skipped:
			warnings = append(warnings, fmt.Sprintf(`"start" skips records of topic %q, %s; leave it out for a table`,
				s.Topic, missing))
		case deleted && tiered: // it cannot be compacted
			warnings = append(warnings, fmt.Sprintf(`the first records of topic %q have been deleted, %s; produce all `+
				`rows again, and remove the topic's retention limits, so that it keeps them`, s.Topic, missing))
		case deleted:
			warnings = append(warnings, fmt.Sprintf(`the first records of topic %q have been deleted, %s; produce all `+
				`rows again, and make the topic a compacted one, so that it keeps them: %s`,
				s.Topic, missing, howto.CompactTopic.For(s.Topic)))
		}
	}
	return warnings
}

// MissingVersions warns about each table that SQL reads with as_of, if compaction may have removed earlier versions of
// its rows.
func (l *Linter) MissingVersions() (warnings spec.Warnings) {
	for _, s := range l.Sources {
		if s.SQLTable != nil && s.TTLMs > 0 && l.isCompacted(s.Topic) {
			warnings = append(warnings, fmt.Sprintf(`compaction may have removed earlier versions of the rows in topic %q, `+
				`which as_of then does not find`, s.Topic))
		}
	}
	return warnings
}

// isCompacted reports whether any partition of the topic has been compacted.
func (l *Linter) isCompacted(name string) bool {
	topic, _ := l.Topics.Topic(name)
	for number := range topic.Partitions {
		// The error is safe to ignore: the job reports it when it reads the partition.
		if at, _ := l.Topics.Partition(name, number); at.CompactedTo > 0 {
			return true
		}
	}
	return false
}

// missingResults warns if s reads an upstream query whose oldest results have been deleted. It also warns if the oldest
// results lack the event times that this query needs.
func (l *Linter) missingResults(s *Source) (warnings spec.Warnings) {
	w := s.Writer
	at, err := l.Topics.Partition(s.Topic, 0)
	if err != nil {
		return nil
	}
	if at.First > 0 && (!w.Table || w.Windowed) {
		kept := "the results that are left"
		if w.Table {
			kept += ", and the last window of each group before them"
		}
		warnings = append(warnings, fmt.Sprintf(`the first results of query %q have been deleted, so this query begins `+
			`with %s; "results" in the spec of %[1]q says how long they are kept`, w.Name, kept))
	}
	if !s.Awaited || w.Table || w.WindowMs > 0 {
		return warnings
	}
	// The error is safe to ignore: a failed read returns no record, and so causes no warning.
	frames, _ := l.Records.Read(s.Topic, 0, at.First, 1, nil)
	cursor := frames.Records(at.First)
	if r, ok := cursor.Next(); ok {
		if _, stamped := output.StampOf(r.Key, r.Headers); !stamped {
			warnings = append(warnings, fmt.Sprintf("the older results of query %q become dead letters: %s", w.Name,
				rowformat.WhyUnstamped(w.Name)))
		}
	}
	return warnings
}

// stageOf returns the stage that a source belongs to.
func (l *Linter) stageOf(source *Source) *Stage {
	return l.Stages[slices.IndexFunc(l.Stages, func(s *Stage) bool { return slices.Contains(s.Sources, source) })]
}
