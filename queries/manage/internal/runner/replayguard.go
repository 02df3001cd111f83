package runner

import (
	"context"
	"fmt"
	"iter"
	"math"
	"slices"
	"time"

	"leat/log/bus"
	"leat/queries/spec"
	"leat/queries/stored/catalogue"
	"leat/queries/stored/checkpoint"
	"leat/queries/stored/storedfailure"
)

// ReplayGuard tells retention and compaction which input records they must keep. A busy job saves its state less often
// than its checkpoint, and after a crash it replays these records to recompute the unsaved state; see deferredstate.go.
// ReplayGuard is safe for concurrent use.
type ReplayGuard struct {
	clock     bus.Clock
	topics    bus.Topics
	docs      bus.Documents
	catalogue *catalogue.Catalogue
	startedAt time.Time // when this node started
}

// NewReplayGuard returns a node's ReplayGuard. It takes the current time as the node's start time.
func NewReplayGuard(
	clock bus.Clock, topics bus.Topics, docs bus.Documents, queries *catalogue.Catalogue,
) *ReplayGuard {
	return &ReplayGuard{clock: clock, topics: topics, docs: docs, catalogue: queries, startedAt: clock.Now()}
}

// maxCommitGap is an upper bound on the time between two epoch commits of a query that is working through a backlog.
const maxCommitGap = 3 * time.Second

// Replayed returns the offset ranges in the given topics that queries would have to reread after a crash, in order to
// recompute their unsaved state.
//
// A range normally ends at the query's checkpoint. It has no upper bound if the query has stopped committing epochs,
// because such a query also needs the later records to save its state. If a query's checkpoint cannot be read, its
// ranges cover all records.
func (g *ReplayGuard) Replayed(ctx context.Context, topics []string) map[bus.TopicPartition][]bus.OffsetRange {
	all, _ := g.catalogue.All() // ignore the error: a query that cannot be decoded does not run or read anything
	isWanted := func(s *spec.Source) bool { return s.Writer == nil && slices.Contains(topics, s.Topic) }
	var readers []*catalogue.Query
	for _, q := range all {
		for _, v := range q.Jobs() {
			if v.Parsed != nil && slices.ContainsFunc(v.Parsed.Topics(), isWanted) {
				readers = append(readers, v)
			}
		}
	}
	if readers == nil {
		return nil
	}
	_ = g.topics.Barrier(ctx, bus.MetaShard) // best effort: a stale checkpoint is better than none
	ranges := map[bus.TopicPartition][]bus.OffsetRange{}
	for _, v := range readers {
		saved, _, err := checkpoint.Load(g.docs, v.Shard, v.ID)
		if err != nil {
			g.addPossibleReplays(ctx, ranges, v)
			continue
		}
		commits := saved.Deferred != nil && g.isCommitting(v, &saved)
		for at, records := range replaysOf(g.topics, v, &saved) {
			if !commits {
				records.To = math.MaxInt64
			}
			ranges[at] = append(ranges[at], records)
		}
	}
	return ranges
}

// replaysOf returns the offset ranges that version v has to reread to recompute its unsaved state. If several inputs of
// v read the same partition, the sequence yields that partition once per input.
func replaysOf(
	topics bus.Topics, v *catalogue.Query, saved *checkpoint.Checkpoint,
) iter.Seq2[bus.TopicPartition, bus.OffsetRange] {
	return func(yield func(bus.TopicPartition, bus.OffsetRange) bool) {
		if saved.Completed || saved.Deferred == nil {
			return
		}
		for i, source := range v.Parsed.Topics() {
			if topic, ok := topics.Topic(source.Topic); !ok || topic.ID != saved.Sources[i].TopicID {
				continue
			}
			for partition, records := range saved.Replayed(i) {
				if !yield(bus.TopicPartition{Topic: source.Topic, Partition: partition}, records) {
					return
				}
			}
		}
	}
}

// addPossibleReplays adds the full offset range of each input partition of v to ranges. It adds nothing if v's plan
// always saves its state with the checkpoint, and so never has to replay records.
func (g *ReplayGuard) addPossibleReplays(
	ctx context.Context, ranges map[bus.TopicPartition][]bus.OffsetRange, v *catalogue.Query,
) {
	if p, err := g.catalogue.Compile(ctx, v); err == nil && !p.Repeatable() {
		return
	}
	for _, source := range v.Parsed.Topics() {
		topic, _ := g.topics.Topic(source.Topic) // a deleted topic yields the zero Topic, which has no partitions
		for partition := range topic.Partitions {
			at := bus.TopicPartition{Topic: source.Topic, Partition: partition}
			ranges[at] = append(ranges[at], bus.OffsetRange{To: math.MaxInt64})
		}
	}
}

// isCommitting reports whether v's latest checkpoint (saved) is recent, and v's job is still running as far as this
// node knows.
func (g *ReplayGuard) isCommitting(v *catalogue.Query, saved *checkpoint.Checkpoint) bool {
	at := time.UnixMilli(saved.MeasuredMs)
	failed, err := storedfailure.Load(g.docs, v, saved.Generation)
	return err == nil && failed.Error == "" && !v.Paused && at.After(g.startedAt) &&
		g.clock.Now().Sub(at) <= maxCommitGap
}

// ReplayWarning returns a warning if the failed or paused version v has unsaved state, and otherwise "".
func ReplayWarning(topics bus.Topics, v *catalogue.Query, saved *checkpoint.Checkpoint) string {
	var names []string
	for at := range replaysOf(topics, v, saved) {
		names = append(names, at.Topic)
	}
	if names == nil {
		return ""
	}
	slices.Sort(names)
	return fmt.Sprintf("the query has not saved its state, and needs its last records to compute it again; these "+
		"records of %s are not deleted or compacted until the query has continued, or is restarted or deleted",
		spec.QuotedList(slices.Compact(names)))
}
