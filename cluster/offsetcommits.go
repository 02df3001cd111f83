package cluster

import (
	"context"
	"fmt"

	"leat/cluster/internal/raftfault"
	"leat/cluster/proposal"
	"leat/cluster/reads"
	"leat/cluster/state"
	"leat/internal/fault"
	"leat/internal/readscope"
	"leat/log/bus"
)

// maxMetadataBytes limits, per shard, the total size of the metadata strings that consumers attach to their committed
// offsets. They are all held in memory.
const maxMetadataBytes = 256 << 20

// SetCommit sets a group's committed offset like ResetGroup, and also stores the other fields of commit, such as its
// metadata.
func (c *Consumers) SetCommit(ctx context.Context, g bus.GroupOffset, commit bus.Commit, fence *bus.Fence) error {
	note := &state.Note{Metadata: commit.Metadata, Negative: commit.Negative}
	if *note == (state.Note{}) {
		return c.ResetGroup(ctx, g, commit.Offset, fence)
	}
	if err := c.admitMetadata(ctx, g, note.Metadata); err != nil {
		return err
	}
	reset, size := proposal.NotedReset{}, len(note.Metadata)+16
	if fence != nil {
		reset.Fence, size = &proposal.Fence{Key: fence.Key, Version: fence.Version}, size+len(fence.Key)
	}
	_, err := c.setGroup(ctx, g, size, func(dst []byte, id state.GroupID) []byte {
		reset.Commit = state.Commit{ID: id, Offset: commit.Offset, Note: note}
		return reset.Encode(dst)
	})
	return err
}

// admitMetadata returns an error if storing metadata with a group's committed offset would take the shard beyond
// maxMetadataBytes.
func (c *Consumers) admitMetadata(ctx context.Context, g bus.GroupOffset, metadata string) error {
	topic, s, err := c.shards.Locate(g.Topic, g.Partition)
	if err != nil {
		return err
	}
	return c.shards.WithinQuota(ctx, s.ID, func() error {
		have, err := reads.Do(ctx, s.Reader, reads.Committed{Group: groupID(topic, g)})
		if more := int64(len(metadata) - len(have.Note.Metadata)); err == nil && more > 0 &&
			have.NoteBytes+more > maxMetadataBytes {
			err = fault.New(fault.Exhausted, "quota_exceeded",
				"The group offsets of this shard have %d MiB of metadata, which is the limit", maxMetadataBytes>>20)
		}
		return err
	})
}

// Commits returns the committed offset for each group and partition in places, or nil if there is none or the partition
// does not exist. pending[i] is true if an open transaction has stored an offset for places[i]. The result includes
// everything that any node acknowledged before the call. Only the shards of these partitions need a majority.
func (c *Consumers) Commits(
	ctx context.Context, places []bus.GroupOffset,
) (commits []*bus.Commit, pending []bool, err error) {
	commits, pending = make([]*bus.Commit, len(places)), make([]bool, len(places))
	var expected readscope.Shards
	for _, g := range places {
		if _, s, err := c.shards.Locate(g.Topic, g.Partition); err == nil {
			expected |= readscope.Of(s.ID)
		}
	}
	ctx = c.shards.WithScope(ctx, expected)
	for i, g := range places {
		a, err := bus.RetryMoving(ctx, func() (reads.Offset, error) { return c.readCommit(ctx, g) })
		if err != nil {
			return nil, nil, fmt.Errorf("read the offset of group %q in %s/%d: %w", g.Group, g.Topic, g.Partition, err)
		}
		pending[i] = a.Pending
		if a.Known {
			commits[i] = &bus.Commit{Offset: a.Offset, Metadata: a.Note.Metadata, Negative: a.Note.Negative}
		}
	}
	return commits, pending, nil
}

// readCommit returns a group's committed offset, with a linearizable read of the partition's shard.
func (c *Consumers) readCommit(ctx context.Context, g bus.GroupOffset) (none reads.Offset, err error) {
	topic, s, err := c.shards.Locate(g.Topic, g.Partition)
	if err != nil { // the partition may be newer than this node's topic table
		if err := c.shards.Confirm(ctx, bus.MetaShard); err != nil {
			return none, err
		}
		if topic, s, err = c.shards.Locate(g.Topic, g.Partition); err != nil {
			return none, nil //nolint:nilerr // there is no such partition
		}
	}
	if err := c.shards.Confirm(ctx, s.ID); err != nil {
		return none, err
	}
	a, err := reads.Do(ctx, c.shards.Get(s.ID).Reader, reads.Committed{Group: groupID(topic, g)})
	if err == nil && a.NotOpen { // it may have moved while this node was cut off
		err = c.shards.Confirm(readscope.Without(ctx), bus.MetaShard)
	}
	if _, now, err := c.shards.Locate(g.Topic, g.Partition); err == nil && now.ID != s.ID {
		return none, raftfault.Moving() // the old shard's offset is out of date or already removed
	}
	return a, err
}

// DeleteCommit removes the committed offset of a group in one partition, if there is one.
func (c *Consumers) DeleteCommit(ctx context.Context, g bus.GroupOffset) error {
	_, err := bus.RetryMoving(ctx, func() (none struct{}, err error) {
		topic, s, err := c.shards.Locate(g.Topic, g.Partition)
		if err != nil {
			return none, err
		}
		r, err := c.router.Call(ctx, s, len(g.Group)+64, func(dst []byte) []byte {
			return proposal.EncodeDeleteCommit(dst, groupID(topic, g))
		})
		if err != nil {
			return none, fmt.Errorf("delete the offset of group %q in %s/%d: %w", g.Group, g.Topic, g.Partition, err)
		}
		if r.Code == proposal.NotOpen {
			err = c.shards.ExplainNotOpen(ctx, topic, g.Partition, s)
		}
		return none, err
	})
	return err
}

// ShardLeader returns the leader of a shard and its raft term, as far as this node knows. leader is 0 if there is none.
func (c *Consumers) ShardLeader(shard uint64) (leader, term uint64) {
	lead := c.shards.Get(shard).Leader()
	return lead.ID, lead.Term
}
