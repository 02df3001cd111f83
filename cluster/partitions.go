package cluster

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

// topic returns a topic by name, nil if this node does not know it.
func (s *shards) topic(name string) *state.Topic { return s.meta().store.Topic(name) }

// latestTopic returns a topic as it was when latestTopic was called, or later. Without that, a change could go to a
// deleted topic of the same name.
func (s *shards) latestTopic(ctx context.Context, name string) (*state.Topic, error) {
	if err := s.confirm(ctx, bus.MetaShard); err != nil {
		return nil, err
	}
	if t := s.topic(name); t != nil {
		return t, nil
	}
	return nil, raftfault.UnknownTopic(name)
}

// ofTopic returns the shards that have partitions of a topic.
func (s *shards) ofTopic(t *state.Topic) (all []*shard) {
	for _, id := range slices.Compact(slices.Sorted(slices.Values(t.Shards))) {
		all = append(all, s.of(id))
	}
	return all
}

// places returns the shard of each partition in the topic table, except those of internal topics.
func (s *shards) places() map[state.PartitionID]uint64 {
	places := make(map[state.PartitionID]uint64)
	for _, t := range s.meta().store.Topics() {
		for partition, shard := range t.Shards {
			if !t.Internal {
				places[state.PartitionID{Topic: t.ID, Partition: int32(partition)}] = shard
			}
		}
	}
	return places
}

// locate returns a topic and the shard of one of its partitions.
func (s *shards) locate(topic string, partition int32) (*state.Topic, *shard, error) {
	t := s.topic(topic)
	if t == nil {
		return nil, nil, raftfault.UnknownTopic(topic)
	}
	if partition < 0 || int(partition) >= len(t.Shards) {
		return nil, nil, raftfault.UnknownPartition(topic, partition, int32(len(t.Shards)))
	}
	return t, s.of(t.Shards[partition]), nil
}

// locateID returns the topic and the shard of a partition, or nil and 0 if this node does not know the partition.
func (s *shards) locateID(id state.PartitionID) (*state.Topic, uint64) {
	t := s.meta().store.TopicByID(id.Topic)
	if t == nil || id.Partition < 0 || int(id.Partition) >= len(t.Shards) {
		return nil, 0
	}
	return t, t.Shards[id.Partition]
}

// isFenced reports whether a partition is fenced in the shard where this node expects it.
func (s *shards) isFenced(topic string, partition int32) bool {
	t, in, err := s.locate(topic, partition)
	return err == nil && in.store.Moves().State(state.PartitionID{Topic: t.ID, Partition: partition}) == state.Fenced
}

// notOpen returns the error for a command whose partition was not in the shard. If the partition has moved, or the
// topic was deleted and created again, the error makes bus.RetryMoving repeat the command.
func (s *shards) notOpen(ctx context.Context, sent *state.Topic, partition int32, in *shard) error {
	if err := s.confirmUnlessDown(ctx, bus.MetaShard); err != nil {
		return err
	}
	if t, now, err := s.locate(sent.Name, partition); err == nil && (t.ID != sent.ID || now.id != in.id) {
		return raftfault.Moving()
	}
	return raftfault.UnknownTopic(sent.Name)
}

// partition returns the log of a partition and its shard.
func (s *shards) partition(topic string, partition int32) (*log.Partition, *shard, error) {
	t, in, err := s.locate(topic, partition)
	if err != nil {
		return nil, nil, err
	}
	p, err := in.partition(t, partition)
	return p, in, err
}

// partition returns the log of a partition, which is in this shard according to the topic table.
func (s *shard) partition(t *state.Topic, partition int32) (*log.Partition, error) {
	p, err := s.store.Partition(state.PartitionID{Topic: t.ID, Partition: partition})
	if err == nil && p == nil {
		err = raftfault.UnknownTopic(t.Name)
	}
	return p, err
}

// readPartition executes a read of a partition, on another node if necessary. It also returns the partition's shard.
func readPartition[A any, R reads.Read[A]](
	ctx context.Context, s *shards, topic string, partition int32, read func(state.PartitionID) R,
) (value A, in *shard, err error) {
	t, in, err := s.locate(topic, partition)
	if err != nil {
		return value, nil, err
	}
	id := state.PartitionID{Topic: t.ID, Partition: partition}
	if err := in.contents.ExpectPartition(ctx, id); err != nil {
		return value, in, err
	}
	value, err = reads.Do(ctx, in.contents, read(id))
	if fault.CodeOf(err) == reads.CodeNotOpen {
		return value, in, raftfault.UnknownTopic(topic)
	}
	return value, in, s.explainClosed(topic, in, err)
}

// status returns the status of a partition.
func (s *shards) status(topic string, partition int32) (bus.Partition, error) {
	status, in, err := readPartition(s.life(), s, topic, partition, func(id state.PartitionID) reads.Partition {
		return reads.Partition{ID: id}
	})
	if err != nil {
		return bus.Partition{}, err
	}
	status.Shard = in.id
	return status, nil
}

// awaitStatus is like status. But before it reports an unknown topic or partition, it waits until this node has
// everything that was acknowledged before the call, because another node may just have created it.
func (s *shards) awaitStatus(ctx context.Context, topic string, partition int32) (bus.Partition, error) {
	status, err := s.status(topic, partition)
	if f := fault.As(err); f == nil || f.Code != raftfault.CodeUnknownTopic && f.Code != raftfault.CodeUnknownPartition {
		return status, err
	}
	if err := s.confirm(ctx, bus.MetaShard); err != nil {
		return status, err
	}
	_, in, err := s.locate(topic, partition)
	if err != nil {
		return status, err
	}
	if err := s.confirmShard(ctx, in.id); err != nil {
		return status, err
	}
	return s.status(topic, partition)
}

// latestStatus is like status, but includes everything that was acknowledged before the call. Only the shard of the
// partition needs a majority.
func (s *shards) latestStatus(ctx context.Context, topic string, partition int32) (bus.Partition, error) {
	if _, in, err := s.locate(topic, partition); err == nil {
		ctx = s.together(ctx, readscope.Of(in.id))
	}
	if err := s.confirmUnlessDown(ctx, bus.MetaShard); err != nil {
		return bus.Partition{}, err
	}
	if _, in, err := s.locate(topic, partition); err == nil {
		if err := s.confirm(ctx, in.id); err != nil {
			return bus.Partition{}, err
		}
	}
	return s.awaitStatus(ctx, topic, partition)
}

// explainClosed replaces the error of a read from a closed log with the reason why the log was closed: the topic was
// deleted, the node is shutting down, or the shard is being restored from a snapshot. It returns other errors
// unchanged.
func (s *shards) explainClosed(topic string, shard *shard, err error) error {
	if fault.CodeOf(err) != "partition_closed" {
		return err
	}
	switch {
	case s.topic(topic) == nil:
		return raftfault.UnknownTopic(topic)
	case shard.store.Closed():
		return raftfault.ShuttingDown()
	}
	return raftfault.Restoring(shard.id)
}
