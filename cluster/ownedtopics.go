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

// CreateOwned creates a topic that only its source may write to, see bus.SourceTopic. The topic is compacted and has
// one partition. It is placed in the shard of the source's other topics, or in the given shard if there are none. It is
// not an error if the source already has the topic.
//
// The error is Conflict "topic_exists" if a topic of that name exists and is not owned by a source.
func (t *Topics) CreateOwned(ctx context.Context, name string, shard uint64) (bus.Topic, error) {
	if t.shards.Topic(name) == nil {
		if err := t.CheckPartitions(ctx, 1); err != nil {
			return bus.Topic{}, err
		}
	}
	// Remove any documents left by an earlier source of the same name, which may have just been deleted while it was
	// moving between shards.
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
	// If a crash interrupts this call, package retention switches compaction on later, see its reconcileCompaction.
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

// checkOwned protects the topics that a source owns. It returns an error if a transaction trims such a topic, or
// appends to it without being conditional on a document of that source (t.Fence). For example, a sink may still be
// writing to a deleted topic whose name a source has since taken.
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

// guardSource makes a source's transaction fail if the source is moving to another shard, or has already left the
// transaction's shard. A transaction belongs to a source if it writes one of the source's documents, or is conditional
// on one. As a result, the documents and all topics of a moving source stop changing at the same raft index.
//
// To achieve that, guardSource adds to c an empty append to the source's oldest topic. A move closes all existing
// topics of the source to writes with one command, so if any of them refuses appends, the oldest does.
func (d *Documents) guardSource(t *bus.Txn, c *proposal.Txn) error {
	var source string
	if t.Fence != nil {
		source, _ = bus.SourceOfDoc(t.Fence.Key)
	}
	for i := 0; source == "" && i < len(t.Puts); i++ {
		source, _ = bus.SourceOfDoc(t.Puts[i].Key)
	}
	if source == "" || len(t.Puts)+len(c.Appends) == 0 { // allow pure deletions, which clean up after a move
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

// dropStraySources deletes from a shard the documents of sources that have moved to another shard or have no topics.
// This node has to lead the shard.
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

// hasLeft reports whether a shard no longer needs the documents of a source. A source only moves to shards with a
// higher ID, and its old partitions stay in the state Fenced until all nodes know of the move. A source of mirrored
// topics uses all shards, so it never leaves one.
func (t *Topics) hasLeft(s *shards.Shard, source string) bool {
	return !slices.ContainsFunc(t.shards.Meta().Store.SourceTopics(source), func(topic *state.Topic) bool {
		return topic.Mirrored || topic.Shards[0] <= s.ID ||
			s.Store.Moves().State(state.PartitionID{Topic: topic.ID}) == state.Fenced
	})
}

// dropSourceDocs deletes the documents of a source from a shard, if the current topic table shows that the shard no
// longer needs them. It spares documents that a new source of the same name writes meanwhile.
func (t *Topics) dropSourceDocs(ctx context.Context, shard uint64, source string) error {
	documents := Documents{router: t.forwarding, shards: t.shards}
	docs, err := documents.Docs(shard, bus.SourcePrefix(source))
	if err != nil || len(docs) == 0 {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, shards.ProposeTimeout)
	defer cancel()
	// Read the topic table after the documents. A source creates its topics before its documents, so a new source
	// cannot be mistaken for a deleted one.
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
