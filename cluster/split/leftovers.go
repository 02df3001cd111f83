package split

import (
	"context"
	"maps"
	"math"
	"slices"

	"leat/cluster/proposal"
	"leat/cluster/state"
	"leat/log/bus"
)

// RemoveMoved removes from a shard what has moved to others. This node has to lead it. known has to wait until no node
// expects partitions in the shard that the topic table has elsewhere.
func (c *Cluster) RemoveMoved(ctx context.Context, shard uint64, known func() error) error {
	if err := c.removeSlots(ctx, shard); err != nil {
		return err
	}
	in := c.replica(shard)
	if !in.Moves().HasFenced() {
		return nil
	}
	var partitions, all []state.PartitionID
	var logs []string
	for _, t := range c.metadata().Topics() {
		for p, at := range t.Shards {
			id := state.PartitionID{Topic: t.ID, Partition: int32(p)}
			if at <= shard || in.Moves().State(id) != state.Fenced {
				continue
			}
			all = append(all, id)
			if t.Internal {
				logs = append(logs, t.Name)
			} else {
				partitions = append(partitions, id)
			}
		}
	}
	if len(all) == 0 {
		return nil
	}
	if err := known(); err != nil {
		return err
	}
	err := c.call(ctx, shard, 20*len(all), func(dst []byte) []byte { return proposal.EncodeRemovePartitions(dst, all) })
	if err != nil {
		return err
	}
	if len(logs) > 0 && c.Queries != nil {
		if err := c.removeDocs(ctx, shard, queryDocs(c.Queries.DocumentsOf(logs))); err != nil {
			return err
		}
	}
	return c.removeDocs(ctx, shard, topicDocs(partitions))
}

func (c *Cluster) removeDocs(ctx context.Context, shard uint64, docs partitionDocs) error {
	t := bus.Txn{Shard: shard}
	for _, prefix := range docs.prefixes() {
		for _, doc := range c.replica(shard).Docs(prefix, "", math.MaxInt) {
			if docs.owns(&doc) {
				t.Deletes = append(t.Deletes, doc.Key)
			}
		}
	}
	if len(t.Deletes) == 0 {
		return nil
	}
	_, err := c.Shards.Transact(ctx, t)
	return err
}

// removeSlots deletes the documents of slots that have moved. A node that expects them in the shard is refused there.
func (c *Cluster) removeSlots(ctx context.Context, shard uint64) error {
	table, known := c.table(), c.replica(shard).Moves().Slots()
	moved := slices.DeleteFunc(slices.Sorted(maps.Keys(known)), func(number int) bool {
		return known[number].MoveState != state.Fenced || table.ShardOfSlot(number) <= shard
	})
	if len(moved) == 0 {
		return nil
	}
	if err := c.clear(ctx, shard, moved, 0); err != nil {
		return err
	}
	return c.setSlots(ctx, shard, moved, state.Slot{MoveState: state.Removed})
}

// EndMoves adapts the state of a shard in a backup, which may have been made while something moved. Each partition and
// slot stays in the shard where the metadata has it.
func EndMoves(s *state.State, shard uint64, topics []*state.Topic, table Table) {
	for _, t := range topics {
		for partition, at := range t.Shards {
			id := state.PartitionID{Topic: t.ID, Partition: int32(partition)}
			switch {
			case at == shard:
				state.SetMoveState{ID: id, To: state.Settled}.Apply(s)
			case s.Partition(id) != nil:
				state.RemovePartition{ID: id}.Apply(s)
			}
		}
	}
	endSourceMoves(s, shard, topics)
	scan := state.SlotScan{Count: table.count(), Bytes: pieceBytes}
	for number, slot := range s.Slots.All() {
		switch at := table.ShardOfSlot(number); {
		case at == shard:
			slot.MoveState = state.Settled
		case at > shard:
			slot.MoveState, scan.Numbers = state.Removed, append(scan.Numbers, number)
		default: // it was arriving, and the restored cluster copies it again
			slot, scan.Numbers = state.Slot{MoveState: state.Importing}, append(scan.Numbers, number)
		}
		state.SetSlots{Count: table.count(), Numbers: []int{number}, To: slot}.Apply(s)
	}
	for more := len(scan.Numbers) > 0; more; more = scan.From != "" {
		var ops []byte
		ops, scan.From = s.SlotDocs().Removal(&scan)
		state.Import{Ops: ops}.Apply(s)
	}
}
