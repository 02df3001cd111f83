package cluster

import (
	"context"
	"errors"
	"slices"
	"time"

	"leat/cluster/proposal"
	"leat/cluster/shards"
	"leat/internal/tick"
	"leat/log/bus"
)

// sweepEvery is the interval at which the leader of a shard looks for partitions of deleted topics.
const sweepEvery = time.Second

// sweepDeleted calls dropDeleted periodically, until ctx ends.
//
// This cleanup is needed for two reasons. DeleteTopic may be interrupted. And it only drops partitions from the shards
// that the topic table names, while a partition that is moving also exists in a second shard, where the move may even
// open it after the deletion.
func (t *Topics) sweepDeleted(ctx context.Context) {
	for range tick.Every(ctx, sweepEvery) {
		t.obstacles.Report("drop the partitions of deleted topics", 0, t.dropDeleted(ctx))
	}
}

// dropDeleted drops the partitions of deleted topics, and the documents that sources have left behind, from the shards
// whose leader is this node.
func (t *Topics) dropDeleted(ctx context.Context) (err error) {
	for _, s := range t.shards.Data() {
		if s.Leads() {
			err = errors.Join(err, t.dropDeletedIn(ctx, s), t.dropStraySources(ctx, s))
		}
	}
	return err
}

func (t *Topics) dropDeletedIn(ctx context.Context, s *shards.Shard) error {
	unknown := func(ids []uint64) []uint64 {
		known := make(map[uint64]bool)
		for _, topic := range t.shards.Meta().Store.Topics() {
			known[topic.ID] = true
		}
		return slices.DeleteFunc(ids, func(id uint64) bool { return known[id] })
	}
	ids := unknown(s.Store.TopicIDs())
	if len(ids) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, shards.ProposeTimeout)
	defer cancel()
	// A topic is added to the table before it has partitions. So if the current table lacks it, it was deleted.
	if err := t.shards.Confirm(ctx, bus.MetaShard); err != nil {
		return err
	}
	for _, id := range unknown(ids) {
		encode := func(dst []byte) []byte { return proposal.EncodeDrop(dst, id) }
		if _, err := t.forwarding.Call(ctx, s, 16, encode); err != nil {
			return err
		}
	}
	return nil
}
