package sweep

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"leat/log"
	"leat/log/bus"
	"leat/queries/output"
	"leat/queries/plan"
	"leat/queries/sink"
	"leat/queries/spec"
	"leat/queries/stored/catalogue"
	"leat/queries/stored/checkpoint"
)

// Losses predicts what is lost by computing a query again. Its methods do not fail, because
// a query has to be restarted even if its shard is down.
type Losses struct {
	Catalogue *catalogue.Catalogue
	Topics    bus.Topics
	Docs      bus.DocReader
}

// gaps says which records a new run cannot read. Each field is a clause for a warning, or "" if there are none.
type gaps struct{ deleted, compacted string }

func (g gaps) and(other gaps) gaps {
	return gaps{cmp.Or(g.deleted, other.deleted), cmp.Or(g.compacted, other.compacted)}
}

// cause returns the reason why the sweep by next deletes keys of q for good, or "" if it does not.
func (g gaps) cause(q, next *catalogue.Query) (cause string) {
	for _, v := range q.SweptBy(next) {
		if g.deleted != "" && !keepsHistory(v, next) {
			return g.deleted
		}
		cause = g.compacted
	}
	return cause
}

// Warnings says what is lost if next replaces the current version of q: rows of q and of the queries that read it,
// which are rebuilt too, and keys in their sinks.
func (l Losses) Warnings(q, next *catalogue.Query) (warnings spec.Warnings) {
	swept := l.sweptKeys(q, next)
	for _, loss := range l.WithReaders(q, next).Texts() {
		if !slices.ContainsFunc(swept, func(w string) bool { return strings.HasPrefix(w, loss) }) {
			warnings = append(warnings, Warning(q.Name, loss))
		}
	}
	return append(warnings, swept...)
}

// Warning returns the warning about a loss that is accepted.
func Warning(query, loss string) string {
	return fmt.Sprintf("computing %q again may lose or repeat rows: %s", query, loss)
}

// Warnings returns the Warning about each loss.
func (list LossList) Warnings(query string) (warnings spec.Warnings) {
	for _, loss := range list {
		warnings = append(warnings, Warning(query, loss.Text))
	}
	return warnings
}

// WithReaders is like Of, but returns all losses, including those of the queries that read q. The token of the caller
// may not cover these, so their topics are not named.
func (l Losses) WithReaders(q, next *catalogue.Query) LossList {
	records, repeats := l.of(q, next, "", nil)
	ofRebuild := func(r *catalogue.Query, rerun []string) (Loss, string) { return l.of(r, r, "", rerun) }
	return append(LossList{}.with(records).with(Repetition(repeats)), l.ofReaders(q, ofRebuild)...)
}

// ofReaders is the part of WithReaders that concerns the queries that read q. lostBy is like Losses.of.
func (l Losses) ofReaders(
	q *catalogue.Query, lostBy func(r *catalogue.Query, rerun []string) (records Loss, repeats string),
) (losses LossList) {
	rerun := []string{q.Name}
	readers, _ := l.Catalogue.Dependents(q.Name)
	for _, r := range readers {
		records, repeats := lostBy(r, rerun)
		depends := fmt.Sprintf("query %q depends on it, and ", r.Name)
		if records.Text != "" {
			losses = append(losses, Loss{Text: depends + "cannot read all of its records again", Err: records.Err})
		}
		if repeats != "" {
			losses = append(losses, Repetition(depends+repeats))
		}
		rerun = append(rerun, r.Name)
	}
	return losses
}

// sweptKeys returns a warning for each sink that deletes keys for good. It leaves out what it cannot read.
func (l Losses) sweptKeys(q, next *catalogue.Query) (warnings spec.Warnings) {
	if next.Unreadable != nil {
		return nil
	}
	rerun := map[string]gaps{}
	rerun[q.Name] = l.gapsOf(q, next, rerun)
	if cause := rerun[q.Name].cause(q, next); cause != "" {
		warnings = append(warnings, fmt.Sprintf("%s, so the new run cannot compute all rows again: once it has caught "+
			"up, the sink (%s) deletes the keys that have no records left, and the values of the other keys do not include "+
			"the missing records", cause, next.KeyedSink()))
	}
	readers, _ := l.Catalogue.Dependents(q.Name)
	for _, r := range readers {
		if r.Unreadable != nil {
			continue
		}
		// The token of the caller may not cover the reader, so the warning names neither its topics nor its sink.
		if rerun[r.Name] = l.gapsOf(r, r, rerun); rerun[r.Name].cause(r, r) != "" {
			warnings = append(warnings, fmt.Sprintf("query %q depends on this one and is rebuilt too, but some records "+
				"behind its rows are gone: its sink then deletes the keys that have no records left", r.Name))
		}
	}
	return warnings
}

// Of says what is lost if next replaces the current version of q, or returns the zero Loss. That is a record which the
// current version has read and next cannot read, or the guarantee that a sink gets each row once. The records of the
// topic erased do not count, because the caller deletes them on purpose.
func (l Losses) Of(q, next *catalogue.Query, erased string) Loss {
	records, repeats := l.of(q, next, erased, nil)
	if records.Text != "" && repeats != "" {
		records.Text += ", and " + repeats
	} else if repeats != "" {
		return Repetition(repeats)
	}
	return records
}

// MissingRecords says why a new run of q could not read all records that q has read, or returns "".
func (l Losses) MissingRecords(q *catalogue.Query) string {
	records, _ := l.of(q, q, "", nil)
	return records.Text
}

// of returns the two kinds of losses of Of. The queries in rerun write their results again, so those are complete.
// Sources with a seed need no earlier records.
func (l Losses) of(
	q, next *catalogue.Query, erased string, rerun []string, seeds ...plan.Seed,
) (records Loss, repeats string) {
	if next.Unreadable != nil {
		return records, ""
	}
	saved, _, err := checkpoint.Load(l.Docs, q.Shard, q.ID)
	if err != nil {
		return Uncertain(err), ""
	}
	if q.Unreadable != nil {
		return l.ofUnreadable(&saved, next)
	}
	isKept := func(s *spec.Source) bool { return s.Topic != erased && !slices.Contains(q.Truncated, s.Topic) }
	if !slices.ContainsFunc(q.Parsed.Topics(), isKept) {
		return records, ""
	}
	for number, source := range plan.SourcesOf(next.Parsed) {
		if source.Writer != nil && slices.Contains(rerun, source.Writer.Name) || plan.Seeds(seeds).Has(number) {
			continue
		}
		for i, read := range q.Parsed.Topics() {
			if read.Topic != source.Topic || !isKept(read) || i >= len(saved.Sources) {
				continue
			}
			records = cmp.Or(records, l.lostOf(&source, saved.Sources[i]))
		}
	}
	if to := next.AppendingSink(); to != nil {
		// The address does not count, because a receiver stays the same when the key in its URL changes.
		again := func(s sink.Sink) bool { return s.Log == to.Log && s.String() == to.String() }
		if slices.ContainsFunc(q.Sinks, again) && (saved.Rows.Out > 0 || l.continuesRows(q)) {
			return records, "its sink appends rows, and would get all of them a second time"
		}
	}
	return records, ""
}

// ofUnreadable is Losses.of for a version whose spec cannot be parsed. Its checkpoint says which topics it has read.
func (l Losses) ofUnreadable(saved *checkpoint.Checkpoint, next *catalogue.Query) (records Loss, repeats string) {
	for _, source := range plan.SourcesOf(next.Parsed) {
		topic, _ := l.Topics.Topic(source.Topic)
		for _, read := range saved.Sources {
			if read.TopicID == topic.ID {
				records = cmp.Or(records, l.lostOf(&source, read))
			}
		}
	}
	if next.AppendingSink() != nil && saved.Rows.Out > 0 {
		repeats = "its sink appends rows, and may get all of them a second time"
	}
	return records, repeats
}

// continuesRows reports whether q has taken over from versions that have written rows, or may have.
func (l Losses) continuesRows(q *catalogue.Query) bool {
	hasRows := func(v *catalogue.Query) bool {
		saved, _, err := checkpoint.Load(l.Docs, v.Shard, v.ID)
		return err != nil || saved.Rows.Out > 0
	}
	return q.Handover != nil && (q.Before[output.Results] > 0 || slices.ContainsFunc(q.Earlier, hasRows))
}

// lostOf says why a source cannot read the records again that a version has read, or returns the zero Loss.
func (l Losses) lostOf(source *plan.Source, read checkpoint.SourceProgress) Loss {
	topic, exists := l.Topics.Topic(source.Topic)
	if !exists || topic.Owned && source.Table { // a source keeps all rows of its table
		return Loss{}
	}
	for p, progress := range read.Partitions {
		switch at, err := l.Topics.Partition(topic.Name, int32(p)); {
		case progress.Offset == progress.From:
		case topic.ID != read.TopicID:
			return Loss{Text: recreated(topic.Name)}
		case source.Start.Kind == spec.StartLatest:
			return Loss{Text: `with "start": "latest" it would not read the earlier records again`}
		case err != nil:
			return Uncertain(err)
		default:
			if g := l.gapsIn(source, at, progress.From); g != (gaps{}) {
				return Loss{Text: cmp.Or(g.deleted, g.compacted)}
			}
		}
	}
	return Loss{}
}

func recreated(topic string) string {
	return fmt.Sprintf("topic %q has been deleted and created again", topic)
}

// gapsOf returns which of the records that q has read are missing for next. rerun has the gaps of the queries that also
// run again, by name.
func (l Losses) gapsOf(q, next *catalogue.Query, rerun map[string]gaps) (g gaps) {
	if q.Unreadable != nil {
		return g
	}
	saved, _, _ := checkpoint.Load(l.Docs, q.Shard, q.ID)
	for _, source := range plan.SourcesOf(next.Parsed) {
		if source.Writer != nil {
			if inherited, ok := rerun[source.Writer.Name]; ok {
				g = g.and(inherited)
				continue
			}
		}
		i := slices.IndexFunc(q.Parsed.Topics(), func(s *spec.Source) bool { return s.Topic == source.Topic })
		topic, exists := l.Topics.Topic(source.Topic)
		if i < 0 || !exists {
			continue
		}
		if i < len(saved.Sources) && saved.Sources[i].TopicID != topic.ID {
			g.deleted = recreated(topic.Name)
		}
		for p := range topic.Partitions {
			if at, err := l.Topics.Partition(topic.Name, p); err == nil {
				g = g.and(l.gapsIn(&source, at, 0))
			}
		}
	}
	return g
}

// gapsIn returns which records a source no longer finds in a partition, from an offset on.
func (l Losses) gapsIn(source *plan.Source, at bus.Partition, from log.Offset) (g gaps) {
	if w := source.Writer; w != nil {
		if at.First > from && (!w.Table || w.Windowed) { // otherwise its view has all rows
			g.deleted = fmt.Sprintf("the first results of query %q have been deleted", w.Name)
		}
		return g
	}
	if at.First > max(from, source.Start.Offsets[at.Partition]) {
		if start, err := startOf(l.Topics, source, at.Partition); err == nil && start == at.First {
			g.deleted = fmt.Sprintf("the first records of topic %q have expired or been deleted", source.Topic)
		}
	}
	if at.Compacted && !source.Table { // a table only needs the newest record of each key
		g.compacted = fmt.Sprintf("compaction may have removed records of topic %q", source.Topic)
	}
	return g
}
