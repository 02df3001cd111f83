package queries

import (
	"context"
	"encoding/json"
	"fmt"
	"iter"
	"math"
	"slices"
	"strings"
	"time"

	"leat/internal/fault"
	"leat/log/bus"
	"leat/queries/catalogue"
	"leat/queries/engine"
	"leat/queries/engine/checkpoint"
	"leat/queries/engine/supervisor"
	"leat/queries/spec"
)

// During a backlog, a checkpoint may be a few seconds ahead of its saved state, see checkpoint.DeferredState.
// A job saves the state when it is stopped. If it crashes or fails instead, another job has to compute the state again.
// That job needs the records since the last save, and the spec with which they were processed. It runs as soon as the
// query has failed or is paused. Until it has succeeded, Replayed keeps these records from being deleted.

// originOf returns engine.Config.Origin for a version.
func originOf(q *catalogue.Query) json.RawMessage {
	return bus.EncodeDoc(catalogue.Version{}.WithSpecOf(&q.Version))
}

// saveOwner ends the name of the owner of a job that only saves a deferred state.
const saveOwner = "-save"

// saveDeferred computes the deferred state of a version and saves it. It uses the spec that origin describes,
// without the limits on state. The query may have failed at one of them, and this state is no larger than it was.
func (u *runner) saveDeferred(
	ctx context.Context, q *catalogue.Query, config engine.Config, origin json.RawMessage,
) error {
	var then catalogue.Version
	if err := json.Unmarshal(origin, &then); err != nil {
		return fault.New(fault.Corrupt, "corrupt_record", "the checkpoint of query %q: %w", q.Name, err)
	}
	p, err := u.catalogue.Compile(ctx, q.WithVersion(q.WithSpecOf(&then), q.Role))
	if err != nil {
		return err
	}
	p.MaxStateBytes, p.MaxDiskBytes = 0, 0
	config.Plan, config.StateNumbers, config.Origin, config.Owner = p, then.StateNumbers, origin, config.Owner+saveOwner
	return engine.NewJob(config).SaveDeferred(ctx)
}

// saveAfterFailure saves the state of a version whose last job, the given attempt, has failed permanently.
func (u *runner) saveAfterFailure(ctx context.Context, q *catalogue.Query, attempt int) {
	save := func() (err error) {
		defer u.node.Recover(fmt.Sprintf("saving the state of query %q", q.Name), &err)
		return u.saveStopped(ctx, q, attempt+1)
	}
	if err := save(); err != nil && ctx.Err() == nil {
		u.node.Logger.Warn("queries: the state of a failed query could not be saved", "query", q.Name, "err", err)
	}
}

// saveTask saves the state of a paused version if its job could not, as when it was paused soon after a crash.
func (u *runner) saveTask(q *catalogue.Query) supervisor.Task[struct{}] {
	save := func(ctx context.Context) {
		attempt := 0
		err := u.node.Retry(ctx, supervisor.Attempts{
			Name: fmt.Sprintf("saving the state of query %q", q.Name),
			Try: func() (progressed bool, err error) {
				attempt++
				return false, u.saveStopped(ctx, q, attempt)
			},
			Permanent: func(err error) bool { return !fault.Retryable(err) },
			Failed:    func(_ error, backoff time.Duration) time.Duration { return backoff },
		})
		if err != nil && ctx.Err() == nil {
			u.node.Logger.Warn("queries: the state of a paused query could not be saved", "query", q.Name, "err", err)
		}
	}
	return supervisor.Task[struct{}]{
		ID: q.ID, Shard: q.Shard, Revision: q.Resumes,
		Start: func(g *supervisor.Group) struct{} {
			g.Go(save)
			return struct{}{}
		},
	}
}

// saveStopped makes one attempt to save the deferred state of a version that has no job.
func (u *runner) saveStopped(ctx context.Context, q *catalogue.Query, attempt int) error {
	if err := u.topics.Barrier(ctx, q.Shard); err != nil {
		return err
	}
	saved, _, err := checkpoint.Load(u.docs, q.Shard, q.ID)
	// The query may be paused because it crashes the node, so an interrupted save is not begun again.
	if err != nil || saved.Deferred == nil || q.Crashes != nil && q.Crashes.Paused ||
		attempt == 1 && strings.HasSuffix(saved.Owner, saveOwner) {
		return err
	}
	// A new job would make the record of this failure invalid, and the next resume needs it.
	if failure, err := failureOf(u.docs, q, saved.Generation); err != nil || failure.Deleted {
		return err
	}
	p, err := u.catalogue.Compile(ctx, q)
	if err != nil {
		return err
	}
	return u.saveDeferred(ctx, q, u.jobConfig(q, p, attempt), saved.Deferred.Origin)
}

// maxCommitGap is more than the time between two commits of a query that is working through a backlog.
const maxCommitGap = 3 * time.Second

// Replayed returns the records of some topics that queries would have to read again if they crashed now.
//
// A query that is not committing cannot save its state when it finds later records deleted. So its ranges do not end
// at its checkpoint, but include all later records. If the checkpoint cannot be read, they include all records.
func (m *Manager) Replayed(ctx context.Context, topics []string) map[bus.TopicPartition][]bus.OffsetRange {
	all, _ := m.catalogue.All() // an entry that cannot be decoded does not run, so it reads nothing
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
	_ = m.config.Topics.Barrier(ctx, bus.MetaShard) // if it fails, an older checkpoint is better than none
	ranges := map[bus.TopicPartition][]bus.OffsetRange{}
	for _, v := range readers {
		saved, _, err := checkpoint.Load(m.config.Docs, v.Shard, v.ID)
		if err != nil {
			m.addPossibleReplays(ctx, ranges, v)
			continue
		}
		commits := saved.Deferred != nil && m.isCommitting(v, &saved)
		for at, records := range replaysOf(m.config.Topics, v, &saved) {
			if !commits {
				records.To = math.MaxInt64
			}
			ranges[at] = append(ranges[at], records)
		}
	}
	return ranges
}

// replaysOf returns the records that a version needs to compute its deferred state. A partition occurs once for each
// source that reads it.
func replaysOf(
	topics Topics, v *catalogue.Query, saved *checkpoint.Checkpoint,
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

// addPossibleReplays adds all records of the sources of a version, unless its plan never defers its state.
func (m *Manager) addPossibleReplays(
	ctx context.Context, ranges map[bus.TopicPartition][]bus.OffsetRange, v *catalogue.Query,
) {
	if p, err := m.catalogue.Compile(ctx, v); err == nil && !p.Repeatable() {
		return
	}
	for _, source := range v.Parsed.Topics() {
		topic, _ := m.config.Topics.Topic(source.Topic) // one that is gone has no partitions
		for partition := range topic.Partitions {
			at := bus.TopicPartition{Topic: source.Topic, Partition: partition}
			ranges[at] = append(ranges[at], bus.OffsetRange{To: math.MaxInt64})
		}
	}
}

// isCommitting reports whether a job of a version has recently written this checkpoint, and is still running as far as
// this node knows.
func (m *Manager) isCommitting(v *catalogue.Query, saved *checkpoint.Checkpoint) bool {
	at := time.UnixMilli(saved.MeasuredMs)
	failure, err := failureOf(m.config.Docs, v, saved.Generation)
	return err == nil && failure.Error == "" && !v.Paused && at.After(m.progress.began) &&
		m.config.Clock.Now().Sub(at) <= maxCommitGap
}

// replayWarning returns the warning for a failed or paused version whose state has not been saved; "" if it has been.
func replayWarning(topics Topics, v *catalogue.Query, saved *checkpoint.Checkpoint) string {
	var names []string
	for at := range replaysOf(topics, v, saved) {
		names = append(names, at.Topic)
	}
	if names == nil {
		return ""
	}
	slices.Sort(names)
	return fmt.Sprintf("the query has not saved its state, and needs its last records to compute it again; no records "+
		"of %s from there on are deleted or compacted until the query has continued, or is restarted or deleted",
		spec.QuotedList(slices.Compact(names)))
}
