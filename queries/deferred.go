package queries

import (
	"bytes"
	"context"
	"encoding/json"
	"slices"
	"time"

	"leat/internal/fault"
	"leat/log/bus"
	"leat/queries/catalogue"
	"leat/queries/engine"
	"leat/queries/plan"
	"leat/queries/spec"
)

// During a backlog, the checkpoint of a query may be a few seconds ahead of its saved state, see engine.DeferredState.
// A job saves the state when it is stopped. If it crashes instead, the next job needs the records since the last save,
// and the spec with which they were processed.

// originOf returns engine.Config.Origin for a version.
func originOf(q *catalogue.Query) json.RawMessage {
	return bus.EncodeDoc(catalogue.Version{}.WithSpecOf(&q.Version))
}

// planBeforeEdit returns the plan and the numbers of the state with which the deferred state of a checkpoint has to be
// computed. The plan is nil unless the query has been edited since. It has the limits of the present plan, because the
// edit may have raised one at which the query has failed.
func (u *runner) planBeforeEdit(
	ctx context.Context, q *catalogue.Query, present *plan.Plan, saved *engine.Checkpoint,
) (*plan.Plan, []int, error) {
	if saved.Deferred == nil || bytes.Equal(saved.Deferred.Origin, originOf(q)) {
		return nil, nil, nil
	}
	var then catalogue.Version
	if err := json.Unmarshal(saved.Deferred.Origin, &then); err != nil {
		return nil, nil, fault.New(fault.Corrupt, "corrupt_record", "the checkpoint of query %q: %w", q.Name, err)
	}
	p, err := u.catalogue.Compile(ctx, q.WithVersion(q.WithSpecOf(&then), q.Role))
	if err != nil {
		return nil, nil, err
	}
	p.MaxStateBytes, p.MaxDiskBytes = present.MaxStateBytes, present.MaxDiskBytes
	return p, then.StateNumbers, nil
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
