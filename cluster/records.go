package cluster

import (
	"context"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"math"

	"github.com/cespare/xxhash/v2"

	"leat/cluster/internal/raftfault"
	"leat/cluster/internal/wire"
	"leat/cluster/proposal"
	"leat/cluster/reads"
	"leat/cluster/routing"
	"leat/cluster/shards"
	"leat/cluster/state"
	"leat/internal/fault"
	"leat/internal/feature"
	"leat/internal/howto"
	"leat/internal/readscope"
	"leat/log"
	"leat/log/bus"
)

// Append appends a block of records. Unless a.Async is set, it returns after the records are committed and applied.
// Errors: NotFound "unknown_topic", Invalid "invalid_partition", Unprocessable "idempotency_conflict", Exhausted
// "quota_exceeded" if there is no room for a new idempotency key, DiskFull "disk_full" of any replica,
// Conflict "owned_topic", Unavailable if nothing was written, Timeout "unknown_outcome" if the records may have been
// written.
func (t *Topics) Append(ctx context.Context, a bus.Append) (bus.Appended, error) {
	return bus.RetryMoving(ctx, func() (bus.Appended, error) { return t.append(ctx, a) })
}

func (t *Topics) append(ctx context.Context, a bus.Append) (bus.Appended, error) {
	topic := t.shards.Topic(a.Topic)
	if topic == nil {
		return bus.Appended{}, raftfault.UnknownTopic(a.Topic)
	}
	if topic.Mirrored {
		return bus.Appended{}, bus.OwnedError(a.Topic, bus.NoMirrorWriters)
	}
	if topic.Owned {
		return bus.Appended{}, bus.OwnedError(a.Topic, bus.NoWriters)
	}
	partition, turns := t.choosePartition(topic, &a)
	if partition < 0 || int(partition) >= len(topic.Shards) {
		return bus.Appended{}, raftfault.UnknownPartition(a.Topic, partition, int32(len(topic.Shards)))
	}
	partition, err := t.partitionOfRetry(ctx, topic, &a, partition)
	if err != nil {
		return bus.Appended{}, err
	}
	c := proposal.Append{Partition: state.PartitionID{Topic: topic.ID, Partition: partition}, Block: a.Block}
	c.Packed = a.Packed
	var keyed *routing.Keyed
	if a.IdempotencyKey != "" {
		c.Keyed, c.Key, c.Body = true, state.HashKey(a.IdempotencyKey), state.BodyHash(a.Block.WithoutHeaders().Bytes)
		c.Lasting = t.version.Active().Has(feature.LastingKeys)
		keyed = &routing.Keyed{Topic: topic.ID, Partition: partition, Key: c.Key, Lasting: c.Lasting}
	}
	if p := a.Producer; p != nil {
		c.Producer = &proposal.Producer{
			ID: p.ID, Epoch: p.Epoch, Sequence: p.Sequence, Resumes: p.Resumes, Transactional: p.Transactional,
		}
	}
	s := t.shards.Get(topic.Shards[partition])
	if lead := s.Leader(); a.Async && lead.ID == s.Self && s.Store.Moves().State(c.Partition) == state.Settled {
		err := t.router.Submit(ctx, s, lead, routing.Command{Size: c.SizeBytes(), Encode: c.Encode, Keyed: keyed, Append: &c})
		return bus.Appended{Partition: partition, Count: c.Count()}, err
	}
	r, err := t.router.Do(ctx, s, routing.Command{
		Size: c.SizeBytes(), Encode: withCallback(a.Queued, c.Encode), Grows: true, Keyed: keyed, Append: &c,
	})
	if err == nil && r.Code == proposal.NotOpen {
		if err = t.finishCreation(ctx, a.Topic); err == nil {
			return t.Append(ctx, a) // the topic may have been deleted and created again
		}
	}
	if err != nil {
		return bus.Appended{}, fmt.Errorf("append to %s/%d: %w", a.Topic, partition, err)
	}
	if err := refusedAppend(r.Code, r.Body, &a); err != nil {
		return bus.Appended{}, err
	}
	if turns != nil {
		turns.noteStored(s, partition)
	}
	if a.Everywhere {
		if err := t.router.AwaitVoters(ctx, s, r.Outcome.Index); err != nil {
			return bus.Appended{}, err
		}
	}
	w := &wire.Reader{Rest: r.Body}
	return bus.Appended{
		Partition: partition,
		Base:      log.Offset(w.Uint()),
		Duplicate: w.Bool(),
		Count:     int(w.Uint()),
		BatchID:   r.Outcome.Index,
		QueueUs:   r.Outcome.QueueUs,
		CommitUs:  r.Outcome.CommitUs,
	}, w.Err
}

// withCallback wraps encode so that it also calls the function queued. A command is encoded when it enters the queue of
// its shard, so the callback signals that the command has been queued.
func withCallback(queued func(), encode func([]byte) []byte) func([]byte) []byte {
	if queued == nil {
		return encode
	}
	return func(dst []byte) []byte {
		defer queued()
		return encode(dst)
	}
}

// refusedAppend returns the error for a result code with which a shard has refused an append, or nil for other codes.
func refusedAppend(code proposal.Code, body []byte, a *bus.Append) error {
	switch code {
	case proposal.Keyless:
		return raftfault.Keyless()
	case proposal.KeyConflict:
		return fault.New(fault.Unprocessable, "idempotency_conflict",
			"Idempotency key %q was already used with a different body: use a new key", a.IdempotencyKey)
	case proposal.OutOfOrder:
		return fault.New(fault.Conflict, "out_of_order_sequence",
			"Sequence number %d of producer %d is out of order", a.Producer.Sequence, a.Producer.ID)
	case proposal.UnknownProducer:
		if string(body) == proposal.SequenceReused {
			return a.Producer.ReusedError()
		}
		return fault.New(fault.Conflict, "unknown_producer", "Unknown producer %d", a.Producer.ID)
	case proposal.FencedProducer:
		return raftfault.ProducerFenced(a.Producer.ID)
	case proposal.TxnState:
		if !a.Producer.Transactional {
			return fault.New(fault.Conflict, bus.CodeTransactionState,
				"Producer %d has an open transaction in the partition, but the records are not part of it", a.Producer.ID)
		}
		return fault.New(fault.Conflict, bus.CodeTransactionState,
			"Producer %d has no open transaction in the partition", a.Producer.ID)
	case proposal.TxnLimit:
		return fault.New(fault.Exhausted, "quota_exceeded", "The shard has %d ranges of aborted or undecided records, "+
			"which is the limit: %s shows which topic has most of them", state.MaxTxnRanges, howto.ShowAbortedRanges)
	}
	return nil
}

// Producers returns the state that a partition stores about its producers, sorted by producer ID. The result may be
// stale unless the caller has first called Documents.Confirm for the shard.
func (t *Topics) Producers(ctx context.Context, topic string, p int32) ([]bus.ProducerState, error) {
	all, _, err := shards.ReadPartition(ctx, t.shards, topic, p, func(id state.PartitionID) reads.Producers {
		return reads.Producers{ID: id}
	})
	return all, err
}

// Lone reports whether this node runs without a cluster, so that it receives every append.
func (t *Topics) Lone() bool { return t.shards.IsLone() }

// KeepsPacked reports whether a producer's batch should be stored in a partition as it was sent, without unpacking it
// into records. It returns false for a compacted partition, because compaction would unpack the batch anyway.
func (t *Topics) KeepsPacked(topic string, partition int32) bool {
	found, s, err := t.shards.Locate(topic, partition)
	if err != nil {
		return false
	}
	c, _, _, _ := s.Store.Compaction(state.PartitionID{Topic: found.ID, Partition: partition})
	return !c.Active()
}

// finishCreation opens the partitions of a topic, after a command found that one of them was not open. Either a crash
// has interrupted the creation of the topic, or this node did not know that the topic was deleted and perhaps created
// again.
func (t *Topics) finishCreation(ctx context.Context, name string) error {
	if _, err := t.shards.LatestTopic(ctx, name); err != nil {
		return err
	}
	if err := t.shared.changes.lock(ctx, allChanges); err != nil {
		return err
	}
	defer t.shared.changes.slots.Release(allChanges)
	topic := t.shards.Topic(name)
	if topic == nil {
		return raftfault.UnknownTopic(name)
	}
	return t.openPartitions(ctx, topic)
}

// choosePartition returns the partition for an append. turns is nil unless it was chosen round-robin.
func (t *Topics) choosePartition(topic *state.Topic, a *bus.Append) (partition int32, turns *roundRobin) {
	switch {
	case a.Partition != bus.AnyPartition:
		return a.Partition, nil
	case len(a.Key) > 0 || a.IdempotencyKey != "":
		return t.hashedPartition(topic, a, int32(len(topic.Shards))), nil
	}
	turns = t.shared.roundRobinOf(topic)
	return turns.next(t.shards, topic), turns
}

// hashedPartition returns the one of so many partitions that the key of an append chooses, or else its idempotency key.
func (t *Topics) hashedPartition(topic *state.Topic, a *bus.Append, partitions int32) int32 {
	if len(a.Key) > 0 {
		return t.KeyPartition(a.Key, bus.KeyHash(topic.KeyHash), partitions)
	}
	return int32(shards.HashName(a.IdempotencyKey) % uint64(partitions))
}

// KeyPartition returns the partition for records with a key, in a topic with this hash function and number of
// partitions.
func (t *Topics) KeyPartition(key []byte, hash bus.KeyHash, partitions int32) int32 {
	switch hash {
	case bus.Murmur2:
		return int32(murmur2(key)&math.MaxInt32) % partitions
	case bus.CRC32:
		return int32(crc32.ChecksumIEEE(key) % uint32(partitions))
	}
	return int32(xxhash.Sum64(key) % uint64(partitions))
}

// murmur2 is the hash function of that name, with the seed of Kafka's clients.
func murmur2(key []byte) uint32 {
	const seed, factor = 0x9747b28c, 0x5bd1e995
	h := seed ^ uint32(len(key))
	for ; len(key) >= 4; key = key[4:] {
		word := binary.LittleEndian.Uint32(key) * factor
		h = h*factor ^ (word^word>>24)*factor
	}
	if len(key) > 0 {
		for i, b := range key {
			h ^= uint32(b) << (8 * i)
		}
		h *= factor
	}
	h = (h ^ h>>13) * factor
	return h ^ h>>15
}

// Locate returns where a partition is, without asking another node. It returns false if this node does not know it.
func (t *Topics) Locate(topic string, partition int32) (bus.Location, bool) {
	_, s, err := t.shards.Locate(topic, partition)
	if err != nil {
		return bus.Location{}, false
	}
	return bus.Location{
		Shard: s.ID, Leader: s.Leader().ID, Local: !t.shards.Health.DiskHangs() && s.Reader.IsCurrent(),
		Offline: s.IsDown() && t.shards.Meta().Leader().ID != 0,
	}, true
}

// HasReplica reports whether this node has a replica of a partition, even if that is behind.
func (t *Topics) HasReplica(topic string, partition int32) bool {
	_, s, err := t.shards.Locate(topic, partition)
	return err == nil && s.IsLocal()
}

// Distant reports whether the round trip to the other nodes is so long that callers should pipeline even small appends.
func (t *Topics) Distant() bool { return t.shards.IsDistant() }

// Barrier waits until reads on this node include everything that any node acknowledged before the call. It always waits
// for the metadata shard, the given shard, and the shards of the given topics, until ctx ends if necessary. Any other
// shard is skipped if it is down, so that an unrelated outage does not block the caller.
//
// Admin.Version is up to date afterwards. If ctx has a readscope.Scope, only writes acknowledged before that scope
// began are guaranteed to be included.
func (t *Topics) Barrier(ctx context.Context, shard uint64, topics ...string) error {
	ctx = t.shards.WithScope(ctx, readscope.All)
	if err := t.shards.ConfirmShard(ctx, bus.MetaShard); err != nil {
		return err
	}
	if err := t.version.Await(ctx); err != nil {
		return err
	}
	needed := map[uint64]bool{shard: true}
	for _, name := range topics {
		if topic := t.shards.Topic(name); topic != nil {
			for _, id := range topic.Shards {
				needed[id] = true
			}
		}
	}
	// The metadata may name a shard that this node has not opened yet.
	last := uint64(len(t.shards.All()))
	for id := range needed {
		last = max(last, id)
	}
	for id := firstDataShard; id <= last; id++ {
		confirm := t.shards.ConfirmUnlessDown
		if needed[id] {
			confirm = t.shards.ConfirmShard
		}
		if err := confirm(ctx, id); err != nil {
			return err
		}
	}
	return nil
}
