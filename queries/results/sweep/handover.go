package sweep

import (
	"context"
	"fmt"
	"slices"

	"leat/dataflow"
	"leat/queries/output"
	"leat/queries/plan"
	"leat/queries/spec"
	"leat/queries/stored/catalogue"
	"leat/queries/stored/checkpoint"
)

// OfHandover says what is lost or repeated if next, whose plan is p, takes over from the current version of q. Records
// that no longer exist count only if a view, the state or another query needs them. The token of the caller may
// not cover the queries that read q, so their topics are not named.
//
// Once next has begun at the first record that q has read of a topic, later deletions there do not count: its job
// either reads each record, or fails. A seeded table needs only the records after the saved state of q. obstacles is
// the result of Seeds, and may be nil.
func (l Losses) OfHandover(
	ctx context.Context, q, next *catalogue.Query, p *plan.Plan, obstacles map[int]error,
) (losses LossList) {
	saved, _, err := checkpoint.Load(l.Docs, q.Shard, q.ID)
	if err != nil {
		return LossList{Uncertain(err)}
	}
	own, _, err := checkpoint.Load(l.Docs, q.Shard, next.ID)
	if err != nil {
		return LossList{Uncertain(err)}
	}
	readers, err := l.Catalogue.Dependents(q.Name)
	if err != nil {
		return LossList{Uncertain(err)}
	}
	keepsHistory := ShowsHistory(next) || len(readers) > 0
	for number, source := range p.Sources {
		for i, read := range q.Parsed.Topics() {
			if read.Topic != source.Topic || i >= len(saved.Sources) {
				continue
			}
			if next.Handover.Seeds.Has(number) {
				losses = losses.with(Loss{Text: l.unreadOf(source.Topic, &saved, saved.SavedEpoch().Sources[i])})
				continue
			}
			loss := Loss{Text: l.unreadOf(source.Topic, &saved, saved.Sources[i])}
			hasAll := number < len(own.Sources) && l.beginsInTime(source.Topic, own.Sources[number], saved.Sources[i])
			if loss.Text == "" && !hasAll && (keepsHistory || l.stateNeeds(p, next.Handover, &source, &saved)) {
				loss = withObstacle(l.ofReplay(source, next.Handover, saved.Sources[i]), obstacles[number])
			}
			losses = losses.with(loss)
		}
	}
	lostBy := func(r *catalogue.Query, rerun []string) (Loss, string) {
		return l.ofReader(ctx, r, next.Handover, rerun)
	}
	return append(losses, l.ofReaders(q, lostBy)...)
}

// ofReplay says why a source of a version with the handover h cannot compute from the log what its predecessor has
// read, or returns the zero Loss.
func (l Losses) ofReplay(source plan.Source, h *catalogue.Handover, read checkpoint.SourceProgress) Loss {
	if !slices.Contains(h.OwnStart, source.Topic) {
		source.Start = spec.Start{}
	}
	loss := l.lostOf(&source, read)
	if loss.Text == "" && source.Table && h.Halt && !h.NewTables {
		loss.Text = l.overwrittenOf(source.Topic, read)
	}
	return loss
}

// beginsInTime reports whether a version with the progress own has begun early enough to get all records of a topic
// that another one has read.
func (l Losses) beginsInTime(topic string, own, other checkpoint.SourceProgress) bool {
	for number, read := range other.Partitions {
		if at, err := l.Topics.Partition(topic, int32(number)); err != nil || at.Compacted {
			return false
		}
		if read.Offset > read.From && number < len(own.Partitions) && own.Partitions[number].From > read.From {
			return false
		}
	}
	return own.TopicID == other.TopicID
}

// ShowsHistory reports whether users read the rows that version v computes from old records. They do in a view, and
// with SELECT in a materialized view, unless its job is to send events to a sink.
func ShowsHistory(v *catalogue.Query) bool {
	return v.Parsed.Rows.HasView() || v.Parsed.Statement != nil && v.AppendingSink() == nil
}

// Repeats reports whether a sink would get rows a second time if next replaced q without a handover. That includes
// the sinks of the queries that depend on q.
func (l Losses) Repeats(q, next *catalogue.Query) bool {
	return len(l.WithReaders(q, next).Repeated()) > 0
}

// overwrittenOf says that a table no longer has the rows that it had where a version has stopped, or returns "".
func (l Losses) overwrittenOf(name string, read checkpoint.SourceProgress) string {
	for number, progress := range read.Partitions {
		at, err := l.Topics.Partition(name, int32(number))
		if err == nil && progress.Offset > progress.From && at.CompactedTo > progress.Offset {
			return fmt.Sprintf("topic %q has been compacted since the query stopped, so its rows would be incomplete until "+
				"it continues", name)
		}
	}
	return ""
}

// unreadOf says that records of a topic are gone which a version has yet to read, or returns "".
func (l Losses) unreadOf(name string, saved *checkpoint.Checkpoint, read checkpoint.SourceProgress) string {
	if topic, _ := l.Topics.Topic(name); topic.ID != read.TopicID {
		return recreated(name)
	}
	for number, progress := range read.Partitions {
		if at, err := l.Topics.Partition(name, int32(number)); err == nil && progress.Offset >= 0 &&
			at.Deleted(progress.Offset) > 0 && !saved.MayBeginAt(&progress, at.First) {
			return fmt.Sprintf("records of topic %q were deleted before the query read them", name)
		}
	}
	return ""
}

// stateNeeds reports whether the state of plan p at the checkpoint may depend on deleted records of a source. It does
// not if it consists of joins whose watermark has released them. Their event times are taken to be no later than the
// append time of the oldest remaining record.
func (l Losses) stateNeeds(p *plan.Plan, h *catalogue.Handover, source *plan.Source, at *checkpoint.Checkpoint) bool {
	if len(p.StatefulNodes()) == 0 {
		return false
	}
	spanMs, bounded := p.StateSpan(source)
	if !h.SameTime || !bounded {
		return true
	}
	topic, _ := l.Topics.Topic(source.Topic)
	for number := range topic.Partitions {
		part, err := l.Topics.Partition(source.Topic, number)
		if err != nil || part.Compacted {
			return true
		}
		if part.First == 0 {
			continue
		}
		ms, ok := output.TimeAt(l.Topics, source.Topic, number, part.First)
		if !ok || int64(dataflow.Time(ms).Plus(spanMs)) >= at.ClosedBefore(0) {
			return true
		}
	}
	return false
}
