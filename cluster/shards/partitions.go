package shards

import (
	"context"
	"slices"

	"leat/cluster/internal/raftfault"
	"leat/cluster/reads"
	"leat/cluster/state"
	"leat/internal/fault"
	"leat/internal/readscope"
	"leat/log"
	"leat/log/bus"
)

// Topic returns a topic by name, nil if this node does not know it.
func (set *Set) Topic(name string) *state.Topic { return set.Meta().Store.Topic(name) }

// LatestTopic returns a topic by name, after this node has caught up with the metadata shard. Callers that change a
// topic need this: with stale metadata, the change could go to a deleted topic of the same name.
func (set *Set) LatestTopic(ctx context.Context, name string) (*state.Topic, error) {
	if err := set.Confirm(ctx, bus.MetaShard); err != nil {
		return nil, err
	}
	if t := set.Topic(name); t != nil {
		return t, nil
	}
	return nil, raftfault.UnknownTopic(name)
}

// OfTopic returns the shards that have partitions of a topic.
func (set *Set) OfTopic(t *state.Topic) (all []*Shard) {
	for _, id := range slices.Compact(slices.Sorted(slices.Values(t.Shards))) {
		all = append(all, set.Get(id))
	}
	return all
}

// partitionShards maps each partition to the ID of its shard. Internal topics are left out.
func (set *Set) partitionShards() map[state.PartitionID]uint64 {
	places := make(map[state.PartitionID]uint64)
	for _, t := range set.Meta().Store.Topics() {
		for partition, shard := range t.Shards {
			if !t.Internal {
				places[state.PartitionID{Topic: t.ID, Partition: int32(partition)}] = shard
			}
		}
	}
	return places
}

// Locate returns a topic and the shard of one of its partitions.
func (set *Set) Locate(topic string, partition int32) (*state.Topic, *Shard, error) {
	t := set.Topic(topic)
	if t == nil {
		return nil, nil, raftfault.UnknownTopic(topic)
	}
	if partition < 0 || int(partition) >= len(t.Shards) {
		return nil, nil, raftfault.UnknownPartition(topic, partition, int32(len(t.Shards)))
	}
	return t, set.Get(t.Shards[partition]), nil
}

// LocateID returns the topic and the shard of a partition, or nil and 0 if this node does not know the partition.
func (set *Set) LocateID(id state.PartitionID) (*state.Topic, uint64) {
	t := set.Meta().Store.TopicByID(id.Topic)
	if t == nil || id.Partition < 0 || int(id.Partition) >= len(t.Shards) {
		return nil, 0
	}
	return t, t.Shards[id.Partition]
}

// IsFenced reports whether a partition is closed to writes because it is moving to another shard. It checks the shard
// to which this node's topic metadata assigns the partition.
func (set *Set) IsFenced(topic string, partition int32) bool {
	t, in, err := set.Locate(topic, partition)
	return err == nil && in.Store.Moves().State(state.PartitionID{Topic: t.ID, Partition: partition}) == state.Fenced
}

// ExplainNotOpen returns the error for a command whose partition was not found in the shard that received it. If the
// routing was stale, because the partition moved or the topic was recreated, the error is retryable (see
// bus.RetryMoving). Otherwise it is an unknown-topic error.
func (set *Set) ExplainNotOpen(ctx context.Context, sent *state.Topic, partition int32, in *Shard) error {
	if err := set.ConfirmUnlessDown(ctx, bus.MetaShard); err != nil {
		return err
	}
	if t, now, err := set.Locate(sent.Name, partition); err == nil && (t.ID != sent.ID || now.ID != in.ID) {
		return raftfault.Moving()
	}
	return raftfault.UnknownTopic(sent.Name)
}

// Partition returns the log of a partition and its shard.
func (set *Set) Partition(topic string, partition int32) (*log.Partition, *Shard, error) {
	t, in, err := set.Locate(topic, partition)
	if err != nil {
		return nil, nil, err
	}
	p, err := in.Partition(t, partition)
	return p, in, err
}

// Partition returns the log of a partition that is assigned to this shard.
func (s *Shard) Partition(t *state.Topic, partition int32) (*log.Partition, error) {
	p, err := s.Store.Partition(state.PartitionID{Topic: t.ID, Partition: partition})
	if err == nil && p == nil {
		err = raftfault.UnknownTopic(t.Name)
	}
	return p, err
}

// ReadPartition executes a read of a partition, on another node if necessary. It also returns the partition's shard.
func ReadPartition[A any, R reads.Read[A]](
	ctx context.Context, set *Set, topic string, partition int32, read func(state.PartitionID) R,
) (value A, in *Shard, err error) {
	t, in, err := set.Locate(topic, partition)
	if err != nil {
		return value, nil, err
	}
	id := state.PartitionID{Topic: t.ID, Partition: partition}
	if err := in.Reader.ExpectPartition(ctx, id); err != nil {
		return value, in, err
	}
	value, err = reads.Do(ctx, in.Reader, read(id))
	if fault.CodeOf(err) == reads.CodeNotOpen {
		return value, in, raftfault.UnknownTopic(topic)
	}
	return value, in, set.ExplainClosed(topic, in, err)
}

// PartitionStatus returns the status of a partition.
func (set *Set) PartitionStatus(topic string, partition int32) (bus.Partition, error) {
	status, in, err := ReadPartition(set.Context(), set, topic, partition, func(id state.PartitionID) reads.Partition {
		return reads.Partition{ID: id}
	})
	if err != nil {
		return bus.Partition{}, err
	}
	status.Shard = in.ID
	return status, nil
}

// AwaitPartition is like PartitionStatus, but tolerates stale metadata. If the topic or partition is unknown, another
// node may have just created it, so AwaitPartition catches up with the shard leaders and retries.
func (set *Set) AwaitPartition(ctx context.Context, topic string, partition int32) (bus.Partition, error) {
	status, err := set.PartitionStatus(topic, partition)
	if f := fault.As(err); f == nil || f.Code != raftfault.CodeUnknownTopic && f.Code != raftfault.CodeUnknownPartition {
		return status, err
	}
	if err := set.Confirm(ctx, bus.MetaShard); err != nil {
		return status, err
	}
	_, in, err := set.Locate(topic, partition)
	if err != nil {
		return status, err
	}
	if err := set.ConfirmShard(ctx, in.ID); err != nil {
		return status, err
	}
	return set.PartitionStatus(topic, partition)
}

// LatestPartition is a linearizable PartitionStatus: it reflects every write acknowledged before the call. It needs a
// quorum only in the partition's shard, so it works while the metadata shard is down.
func (set *Set) LatestPartition(ctx context.Context, topic string, partition int32) (bus.Partition, error) {
	if _, in, err := set.Locate(topic, partition); err == nil {
		ctx = set.WithScope(ctx, readscope.Of(in.ID))
	}
	if err := set.ConfirmUnlessDown(ctx, bus.MetaShard); err != nil {
		return bus.Partition{}, err
	}
	if _, in, err := set.Locate(topic, partition); err == nil {
		if err := set.Confirm(ctx, in.ID); err != nil {
			return bus.Partition{}, err
		}
	}
	return set.AwaitPartition(ctx, topic, partition)
}

// ExplainClosed replaces the error of a read from a closed log with the reason why the log was closed: the topic was
// deleted, the node is shutting down, or the shard is being restored from a snapshot. It returns other errors
// unchanged.
func (set *Set) ExplainClosed(topic string, shard *Shard, err error) error {
	if fault.CodeOf(err) != "partition_closed" {
		return err
	}
	switch {
	case set.Topic(topic) == nil:
		return raftfault.UnknownTopic(topic)
	case shard.Store.Closed():
		return raftfault.ShuttingDown()
	}
	return raftfault.Restoring(shard.ID)
}
