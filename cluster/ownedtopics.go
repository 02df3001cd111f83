package cluster

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	"leat/cluster/internal/raftfault"
	"leat/cluster/proposal"
	"leat/cluster/retention"
	"leat/cluster/shards"
	"leat/cluster/state"
	"leat/internal/fault"
	"leat/log/bus"
)

// CreateOwned creates a compacted topic with one partition for a source, see bus.SourceTopic. If the source has other
// topics, the new one is in their shard, and otherwise in the given one. If the source has the topic already, that is
// not an error.
//
// The error is Conflict "topic_exists" if a topic that is not owned has the name.
func (t *Topics) CreateOwned(ctx context.Context, name string, shard uint64) (bus.Topic, error) {
	if t.shards.Topic(name) == nil {
		if err := t.CheckPartitions(ctx, 1); err != nil {
			return bus.Topic{}, err
		}
	}
	// An earlier source of this name may have been deleted a moment ago, during a move.
	if source, _, _ := strings.Cut(name, "."); len(t.shards.Meta().Store.SourceTopics(source)) == 0 {
		if err := t.dropSourceDocs(ctx, shard, source); err != nil {
			return bus.Topic{}, err
		}
	}
	compacted := bus.TopicSettings{Retention: bus.Retention{Cleanup: bus.CleanupCompact}}
	c := retention.CreateCommand(state.Topic{Name: name, Shards: []uint64{shard}, Owned: true}, compacted)
	topic, existed, err := t.proposeTopic(ctx, &c.Topic, c.SizeBytes(), c.Encode)
	if existed && !topic.Owned {
		return bus.Topic{}, errNotOfSource(name)
	}
	// If this is interrupted, reconcileCompaction completes it.
	if created := t.shards.Topic(name); err == nil && !existed && created != nil {
		err = t.storage.CompactNewPartitions(ctx, created, 0)
	}
	return topic, err
}

// DeleteOwned deletes a topic of a source. It does nothing if no owned or mirrored topic has the name.
func (t *Topics) DeleteOwned(ctx context.Context, name string) error {
	err := t.delete(ctx, name, func(topic *state.Topic) error {
		if topic.Source() == "" {
			return raftfault.UnknownTopic(name)
		}
		return nil
	})
	if fault.CodeOf(err) == raftfault.CodeUnknownTopic {
		return nil
	}
	return err
}

// checkOwned returns an error if a transaction trims an owned topic, or appends to one without being fenced by a
// document of its source. For example, a source may have taken the name of a deleted topic to which a sink wrote.
func (d *Documents) checkOwned(t *bus.Txn) error {
	for _, trim := range t.Trims {
		if topic := d.shards.Topic(trim.Topic); topic != nil && topic.Owned {
			return bus.OwnedError(topic.Name, bus.NoTrimming)
		}
	}
	appends := t.Appends
	if t.Copy != nil {
		appends = slices.Concat(appends, t.Copy.Appends)
	}
	for i := range appends {
		topic := d.shards.Topic(appends[i].Topic)
		if topic == nil || !topic.Owned {
			continue
		}
		if t.Fence == nil || !strings.HasPrefix(t.Fence.Key, bus.SourcePrefix(topic.Source())) {
			return bus.OwnedError(topic.Name, bus.NoWriters)
		}
	}
	return nil
}

// guardSource makes a transaction of a source fail while the source is moving, and in a shard that it has left. A
// transaction belongs to a source if it writes one of its documents, or is fenced by one. So the documents and all
// topics of a source stop changing at the same raft index.
//
// To achieve that, it adds an empty append to the oldest topic of the source. A move fences all existing topics with
// one command, so if any topic of the source is fenced, the oldest one is.
func (d *Documents) guardSource(t *bus.Txn, c *proposal.Txn) error {
	var source string
	if t.Fence != nil {
		source, _ = bus.SourceOfDoc(t.Fence.Key)
	}
	for i := 0; source == "" && i < len(t.Puts); i++ {
		source, _ = bus.SourceOfDoc(t.Puts[i].Key)
	}
	if source == "" || len(t.Puts)+len(c.Appends) == 0 { // the documents that stay behind can be deleted
		return nil
	}
	topics := d.shards.Meta().Store.SourceTopics(source)
	if len(topics) == 0 || topics[0].Mirrored { // mirrored partitions move one by one
		return nil
	}
	oldest := slices.MinFunc(topics, func(a, b *state.Topic) int { return cmp.Compare(a.ID, b.ID) })
	if oldest.Shards[0] != t.Shard {
		return raftfault.Moving()
	}
	c.Appends = append(c.Appends, proposal.Append{Partition: state.PartitionID{Topic: oldest.ID}})
	return nil
}

// dropStraySources deletes from a shard the documents of the sources that have left it or have no topics. This node
// has to lead the shard.
func (t *Topics) dropStraySources(ctx context.Context, s *shards.Shard) (err error) {
	for after := ""; ; {
		first := s.Store.Docs(bus.SourceDocs, after, 1)
		if len(first) == 0 {
			return err
		}
		source, _ := bus.SourceOfDoc(first[0].Key)
		if t.hasLeft(s, source) {
			err = errors.Join(err, t.dropSourceDocs(ctx, s.ID, source))
		}
		after = max(first[0].Key, bus.SourcePrefix(source)+"\xff")
	}
}

// hasLeft reports whether a shard no longer needs the documents of a source. A source only moves to newer shards, and
// its old partitions stay fenced until all nodes know of the move. A source of mirrored topics uses all shards.
func (t *Topics) hasLeft(s *shards.Shard, source string) bool {
	return !slices.ContainsFunc(t.shards.Meta().Store.SourceTopics(source), func(topic *state.Topic) bool {
		return topic.Mirrored || topic.Shards[0] <= s.ID ||
			s.Store.Moves().State(state.PartitionID{Topic: topic.ID}) == state.Fenced
	})
}

// dropSourceDocs deletes the documents of a source from a shard, if hasLeft holds with the current topic table. It
// leaves those that a new source of that name writes meanwhile.
func (t *Topics) dropSourceDocs(ctx context.Context, shard uint64, source string) error {
	documents := Documents{router: t.forwarding, shards: t.shards}
	docs, err := documents.Docs(shard, bus.SourcePrefix(source))
	if err != nil || len(docs) == 0 {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, shards.ProposeTimeout)
	defer cancel()
	// A source has topics before it has documents, so the table is read after them.
	if err := t.shards.Confirm(ctx, bus.MetaShard); err != nil || !t.hasLeft(t.shards.Get(shard), source) {
		return err
	}
	for _, doc := range docs {
		_, err := documents.Transact(ctx, bus.Txn{
			Shard: shard, Fence: &bus.Fence{Key: doc.Key, Version: doc.Version}, Deletes: []string{doc.Key},
		})
		if err != nil && !bus.IsFenced(err) {
			return err
		}
	}
	return nil
}
