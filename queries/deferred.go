package queries

import (
	"bytes"
	"context"
	"encoding/json"
	"slices"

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

// originOf returns engine.Config.Origin for a version. It has the members that an edit may change.
func originOf(v *catalogue.Version) json.RawMessage {
	return bus.EncodeDoc(catalogue.Version{
		Spec: v.Spec, StateNumbers: v.StateNumbers, Columns: v.Columns, Zones: v.Zones, Reads: v.Reads, Tables: v.Tables,
	})
}

// planBeforeEdit returns the plan and the numbers of the state with which the deferred state of a checkpoint has to be
// computed. The plan is nil unless the query has been edited since. It has the limits of the present plan, because the
// edit may have raised one at which the query has failed.
func (u *runner) planBeforeEdit(
	ctx context.Context, q *catalogue.Query, present *plan.Plan, saved *engine.Checkpoint,
) (*plan.Plan, []int, error) {
	if saved.Deferred == nil || bytes.Equal(saved.Deferred.Origin, originOf(&q.Version)) {
		return nil, nil, nil
	}
	var then catalogue.Version
	if err := json.Unmarshal(saved.Deferred.Origin, &then); err != nil {
		return nil, nil, fault.New(fault.Corrupt, "corrupt_record", "the checkpoint of query %q: %w", q.Name, err)
	}
	v := q.Version
	v.Spec, v.StateNumbers, v.Columns, v.Zones = then.Spec, then.StateNumbers, then.Columns, then.Zones
	v.Reads, v.Tables = then.Reads, then.Tables
	p, err := u.catalogue.Compile(ctx, q.WithVersion(v, q.Role))
	if err != nil {
		return nil, nil, err
	}
	p.MaxStateBytes, p.MaxDiskBytes = present.MaxStateBytes, present.MaxDiskBytes
	return p, v.StateNumbers, nil
}

// Replayed returns the records of some topics that queries would have to read again if they crashed now. It leaves out
// the queries whose checkpoint cannot be read, so that a shard which is down does not keep records from being deleted.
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
		if err != nil || saved.Completed {
			continue
		}
		for i, source := range v.Parsed.Topics() {
			for partition, records := range saved.Replayed(i) {
				at := bus.TopicPartition{Topic: source.Topic, Partition: partition}
				ranges[at] = append(ranges[at], records)
			}
		}
	}
	return ranges
}
