package cluster

import (
	"context"
	"fmt"
	"math"
	"strconv"

	"leat/cluster/proposal"
	"leat/cluster/reads"
	"leat/cluster/shards"
	"leat/cluster/state"
	"leat/internal/feature"
	"leat/internal/readscope"
	"leat/log/bus"
)

// When a topic gains partitions, keys choose other ones, and a retry would miss the partition that knows its
// idempotency key. So the earlier numbers of partitions are kept for a while, and a retry looks there too.

// earlierCountMs is how long an earlier number of partitions is kept. It allows for nodes that learn the new one late.
const earlierCountMs = 2 * state.KeyLifeMs

// earlierCountsKey returns the prefix of the empty documents in the metadata shard whose keys end with those numbers.
func earlierCountsKey(topic uint64) string { return fmt.Sprintf("grown/%d/", topic) }

// keepCount stores the number of partitions of a topic that is about to gain some.
func (t *Topics) keepCount(ctx context.Context, topic *state.Topic) error {
	key := fmt.Sprint(earlierCountsKey(topic.ID), len(topic.Shards))
	c := proposal.Txn{Puts: []proposal.Put{{Key: key, Value: []byte{}, TTLMs: earlierCountMs}}}
	_, err := t.router.Call(ctx, t.shards.Meta(), len(key)+64, c.Encode)
	return err
}

// EarlierCounts returns the other numbers of partitions under which a call may have been made that is retried now.
func (t *Topics) EarlierCounts(topic uint64) (counts []int32) {
	prefix := earlierCountsKey(topic)
	for _, doc := range t.shards.Meta().Store.Docs(prefix, "", math.MaxInt32) {
		if count, err := strconv.ParseInt(doc.Key[len(prefix):], 10, 32); err == nil {
			counts = append(counts, int32(count))
		}
	}
	if counts != nil && !t.version.Active().Has(feature.LastingKeys) {
		return nil
	}
	return counts
}

// HasStored reports whether the partition that an append names has stored its records under its idempotency key.
func (t *Topics) HasStored(ctx context.Context, a bus.Append) (bool, error) {
	e, err := t.keyEntry(ctx, &a, a.Partition)
	return e.Count > 0 && e.Body == state.BodyHash(a.Block.WithoutHeaders().Bytes), err
}

// KnowsKey reports whether a partition has stored any records under an idempotency key.
func (t *Topics) KnowsKey(ctx context.Context, topic string, partition int32, key string) (bool, error) {
	e, err := t.keyEntry(ctx, &bus.Append{Topic: topic, IdempotencyKey: key}, partition)
	return e.Count > 0, err
}

// keyEntry returns what a partition knows about the idempotency key of an append, after a read barrier.
func (t *Topics) keyEntry(ctx context.Context, a *bus.Append, partition int32) (state.KeyEntry, error) {
	_, in, err := t.shards.Locate(a.Topic, partition)
	if err == nil {
		err = t.shards.Confirm(t.shards.WithScope(ctx, readscope.All), in.ID)
	}
	if err != nil {
		return state.KeyEntry{}, err
	}
	e, _, err := shards.ReadPartition(ctx, t.shards, a.Topic, partition, func(id state.PartitionID) reads.Key {
		return reads.Key{ID: id, Key: state.HashKey(a.IdempotencyKey)}
	})
	return e, err
}

// partitionOfRetry returns the partition that an append has had under an earlier number of partitions, if that knows
// its idempotency key, and otherwise the chosen one.
func (t *Topics) partitionOfRetry(ctx context.Context, topic *state.Topic, a *bus.Append, chosen int32) (int32, error) {
	if a.IdempotencyKey == "" || a.Partition != bus.AnyPartition {
		return chosen, nil
	}
	for _, count := range t.EarlierCounts(topic.ID) {
		if earlier := t.hashedPartition(topic, a, count); earlier != chosen && int(count) < len(topic.Shards) {
			if e, err := t.keyEntry(ctx, a, earlier); err != nil || e.Count > 0 {
				return earlier, err
			}
		}
	}
	return chosen, nil
}
