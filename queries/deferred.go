package queries

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"leat/internal/fault"
	"leat/log/bus"
	"leat/queries/catalogue"
	"leat/queries/engine"
	"leat/queries/spec"
	"leat/queries/supervisor"
)

// During a backlog, the checkpoint of a query may be a few seconds ahead of its saved state, see engine.DeferredState.
// A job saves the state when it is stopped. If it crashes instead, the next job needs the records since the last save,
// and the spec with which they were processed.

// originOf returns engine.Config.Origin for a version.
func originOf(q *catalogue.Query) json.RawMessage {
	return bus.EncodeDoc(catalogue.Version{}.WithSpecOf(&q.Version))
}

// saveOwner ends the name of the owner of a job that only saves a deferred state.
const saveOwner = "-save"

// saveDeferred computes the deferred state of a version and saves it. It uses the spec that origin describes, but the
// limits of the plan in config, because an edit may have raised one at which the query has failed.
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
	p.MaxStateBytes, p.MaxDiskBytes = config.Plan.MaxStateBytes, config.Plan.MaxDiskBytes
	config.Plan, config.StateNumbers, config.Origin, config.Owner = p, then.StateNumbers, origin, config.Owner+saveOwner
	return engine.NewJob(config).SaveDeferred(ctx)
}

// saveTask saves the state of a paused version if its job could not, as when it was paused soon after a crash.
func (u *runner) saveTask(q *catalogue.Query) supervisor.Task[struct{}] {
	save := func(ctx context.Context) {
		attempt := 0
		err := u.node().Retry(ctx, supervisor.Attempts{
			Name: fmt.Sprintf("saving the state of query %q", q.Name),
			Try: func() (progressed bool, err error) {
				attempt++
				return false, u.savePaused(ctx, q, attempt)
			},
			Permanent: func(err error) bool { return !fault.Retryable(err) },
			Failed:    func(_ error, backoff time.Duration) time.Duration { return backoff },
		})
		if err != nil && ctx.Err() == nil {
			u.Logger.Warn("queries: the state of a paused query could not be saved", "query", q.Name, "err", err)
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

// savePaused is one attempt of saveTask.
func (u *runner) savePaused(ctx context.Context, q *catalogue.Query, attempt int) error {
	if err := u.Topics.Barrier(ctx, q.Shard); err != nil {
		return err
	}
	saved, _, err := engine.LoadCheckpoint(u.Docs, q.Shard, q.ID)
	// The query may be paused because it crashes the node, so an interrupted save is not begun again.
	if err != nil || saved.Deferred == nil || q.Crashes != nil && q.Crashes.Paused ||
		attempt == 1 && strings.HasSuffix(saved.Owner, saveOwner) {
		return err
	}
	// A new job would make the record of this failure invalid, and the next resume needs it.
	if failure, err := u.failureOf(q, saved.Generation); err != nil || failure.Deleted {
		return err
	}
	p, err := u.catalogue.Compile(ctx, q)
	if err != nil {
		return err
	}
	return u.saveDeferred(ctx, q, u.jobConfig(q, p, attempt), saved.Deferred.Origin)
}

// maxReplayAge is how long the records for a recomputation are kept after the last commit of a query, or after the
// start of this node if that is later. A query that takes longer to continue has failed or is paused.
const maxReplayAge = 5 * time.Minute

// Replayed returns the records of some topics that queries would have to read again if they crashed now. It leaves out
// the queries whose checkpoint is old or cannot be read, so that these do not keep records from being deleted.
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
		saved, _, err := engine.LoadCheckpoint(m.config.Docs, v.Shard, v.ID)
		idle := m.config.Clock.Now().Sub(time.UnixMilli(max(saved.MeasuredMs, m.progress.began.UnixMilli())))
		if err != nil || saved.Completed || saved.Deferred == nil || idle > maxReplayAge {
			continue
		}
		for i, source := range v.Parsed.Topics() {
			if topic, ok := m.config.Topics.Topic(source.Topic); !ok || topic.ID != saved.Sources[i].TopicID {
				continue
			}
			for partition, records := range saved.Replayed(i) {
				at := bus.TopicPartition{Topic: source.Topic, Partition: partition}
				ranges[at] = append(ranges[at], records)
			}
		}
	}
	return ranges
}
