package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"leat/cluster/internal/raftfault"
	"leat/cluster/internal/wire"
	"leat/cluster/proposal"
	"leat/cluster/reads"
	"leat/cluster/routing"
	"leat/cluster/shards"
	"leat/cluster/state"
	"leat/internal/fault"
	"leat/log"
	"leat/log/bus"
)

// Consumers manages the committed offsets of consumer groups, and the leases of work queues.
type Consumers struct {
	topics *Topics
	router *routing.Router
	shards *shards.Set
	config *Config
}

// CommitGroup advances a group's committed offset, which is that of the last processed record. It never moves the
// offset back, and returns the current one.
func (c *Consumers) CommitGroup(ctx context.Context, g bus.GroupOffset, offset log.Offset) (log.Offset, error) {
	return c.setGroup(ctx, g, 0, func(dst []byte, id state.GroupID) []byte {
		return proposal.EncodeCommit(dst, id, offset)
	})
}

// CommitFenced is like CommitGroup, but fails with Conflict "fenced" unless the document named by fence, in the
// partition's shard, has the given version.
func (c *Consumers) CommitFenced(
	ctx context.Context, g bus.GroupOffset, offset log.Offset, fence bus.Fence,
) (log.Offset, error) {
	return c.setGroup(ctx, g, len(fence.Key), func(dst []byte, id state.GroupID) []byte {
		return proposal.EncodeFencedCommit(dst, proposal.Fence{Key: fence.Key, Version: fence.Version}, id, offset)
	})
}

// ResetGroup sets a group's committed offset, forward or back; -1 is before the first record. If fence is not nil, it
// fails with Conflict "fenced" unless the document named there, in the partition's shard, has the given version.
func (c *Consumers) ResetGroup(ctx context.Context, g bus.GroupOffset, offset log.Offset, fence *bus.Fence) error {
	size, condition := 0, (*proposal.Fence)(nil)
	if fence != nil {
		size = len(fence.Key)
		condition = &proposal.Fence{Key: fence.Key, Version: fence.Version}
	}
	_, err := c.setGroup(ctx, g, size, func(dst []byte, id state.GroupID) []byte {
		return proposal.EncodeResetGroup(dst, condition, id, offset)
	})
	return err
}

// DeleteGroup removes the committed offsets of a group in all partitions of a topic. known is false if there were none.
func (c *Consumers) DeleteGroup(ctx context.Context, topic, group string) (known bool, err error) {
	return bus.RetryMoving(ctx, func() (bool, error) {
		found, err := c.shards.LatestTopic(ctx, topic)
		if err != nil {
			return false, err
		}
		for _, s := range c.shards.OfTopic(found) {
			r, err := c.topics.forwarding.Call(ctx, s, len(group)+32, func(dst []byte) []byte {
				return proposal.EncodeDeleteGroup(dst, found.ID, group)
			})
			if err != nil {
				return false, fmt.Errorf("delete group %q of %q: %w", group, topic, err)
			}
			known = known || len(r.Body) == 1 && r.Body[0] == 1
		}
		return known, nil
	})
}

// admitGroup returns an error if a new committed offset for id would exceed Config.MaxGroups in its shard.
func (c *Consumers) admitGroup(ctx context.Context, s *shards.Shard, id state.GroupID) error {
	return c.shards.WithinQuota(ctx, s.ID, func() error {
		have, err := reads.Do(ctx, s.Reader, reads.Committed{Group: id})
		if err == nil && !have.Known && !have.Pending && have.Groups >= c.config.MaxGroups {
			err = fault.New(fault.Exhausted, "quota_exceeded",
				"This shard has %d group offsets, which is the limit: delete unused groups", c.config.MaxGroups)
		}
		return err
	})
}

// setGroup proposes a change of a group's committed offset and returns the new one. size is the size of the command
// without the group's name.
func (c *Consumers) setGroup(
	ctx context.Context, g bus.GroupOffset, size int, encode func(dst []byte, id state.GroupID) []byte,
) (log.Offset, error) {
	return bus.RetryMoving(ctx, func() (log.Offset, error) { return c.trySetGroup(ctx, g, size, encode) })
}

func (c *Consumers) trySetGroup(
	ctx context.Context, g bus.GroupOffset, size int, encode func(dst []byte, id state.GroupID) []byte,
) (log.Offset, error) {
	topic, s, err := c.shards.Locate(g.Topic, g.Partition)
	if err != nil {
		return 0, err
	}
	if g.TopicID != 0 && g.TopicID != topic.ID {
		return 0, raftfault.UnknownTopic(g.Topic)
	}
	id := groupID(topic, g)
	if err := c.admitGroup(ctx, s, id); err != nil {
		return 0, err
	}
	r, err := c.router.CallGrowing(ctx, s, len(g.Group)+size+64, func(dst []byte) []byte { return encode(dst, id) })
	if err != nil {
		return 0, fmt.Errorf("commit group %q in %s/%d: %w", g.Group, g.Topic, g.Partition, err)
	}
	switch r.Code {
	case proposal.NotOpen:
		return 0, c.shards.ExplainNotOpen(ctx, topic, g.Partition, s)
	case proposal.Fenced:
		return 0, raftfault.CommitFenced()
	}
	w := &wire.Reader{Rest: r.Body}
	return log.Offset(w.Uint()), w.Err
}

// Committed returns a group's committed offset; ok is false before its first commit, or if there is no such partition.
func (c *Consumers) Committed(g bus.GroupOffset) (offset log.Offset, ok bool, err error) {
	topic, s, err := c.shards.Locate(g.Topic, g.Partition)
	if err != nil {
		return 0, false, nil //nolint:nilerr // there is no such partition
	}
	a, err := reads.Do(c.shards.Context(), s.Reader, reads.Committed{Group: groupID(topic, g)})
	return a.Offset, a.Known, err
}

// Groups returns the sorted names of the consumer groups that have a committed offset in any partition of a topic. It
// returns at most limit names, starting past the name given in after. The result is empty if the topic does
// not exist.
func (c *Consumers) Groups(topic, after string, limit int) (names []string, err error) {
	found := c.shards.Topic(topic)
	if found == nil {
		return nil, nil
	}
	for _, s := range c.shards.OfTopic(found) {
		some, err := reads.Do(c.shards.Context(), s.Reader, reads.Groups{Topic: found.ID, After: after, Limit: limit})
		if err != nil {
			return nil, err
		}
		names = append(names, some...)
	}
	slices.Sort(names)
	names = slices.Compact(names)
	return names[:min(len(names), limit)], nil
}

// GroupLags returns the groups with the largest lag in records, at most limit. It skips groups for which wanted returns
// false; wanted may be nil. It reads a copy of the group offsets, so that it does not block writes.
func (c *Consumers) GroupLags(limit int, wanted func(topic, group string) bool) ([]bus.GroupLag, error) {
	groups, stored, err := c.progress()
	if err != nil {
		return nil, err
	}
	names := make(map[uint64]string)
	for _, topic := range c.topics.ListTopics() {
		names[topic.ID] = topic.Name
	}
	var most []bus.GroupLag // sorted by compareLags
	for _, g := range groups {
		name, known := names[g.Topic]
		lag := bus.GroupLag{Topic: name, Group: g.Group, Records: max(stored[g.Topic]-g.Records, 0), Skipped: g.Skipped}
		if !known || len(most) == limit && compareLags(lag, most[limit-1]) > 0 ||
			wanted != nil && !wanted(lag.Topic, lag.Group) {
			continue
		}
		at, _ := slices.BinarySearchFunc(most, lag, compareLags)
		most = slices.Insert(most, at, lag)
		most = most[:min(len(most), limit)]
	}
	return most, nil
}

// progress returns the inputs for computing consumer lag. groups has, for each group and topic, how many of the stored
// records the group has consumed. stored has the number of stored records by topic ID.
func (c *Consumers) progress() (groups []reads.GroupProgress, stored map[uint64]int64, err error) {
	var sum reads.Sum
	stored = make(map[uint64]int64)
	shards := c.shards.Data()
	for _, s := range shards {
		a, err := reads.Do(c.shards.Context(), s.Reader, reads.Progress(0))
		if errors.Is(err, reads.ErrDown) {
			continue // the lag in the other shards is still worth knowing
		}
		if err != nil {
			return nil, nil, err
		}
		for topic, records := range a.Topics {
			stored[topic] += records
		}
		if len(shards) == 1 {
			return a.Groups, stored, nil
		}
		for _, g := range a.Groups {
			sum.Add(g)
		}
	}
	return sum.Groups, stored, nil
}

// compareLags sorts groups by lag, the largest first.
func compareLags(a, b bus.GroupLag) int {
	return cmp.Or(cmp.Compare(b.Records, a.Records), cmp.Compare(b.Skipped, a.Skipped),
		cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Group, b.Group))
}

func groupID(t *state.Topic, g bus.GroupOffset) state.GroupID {
	return state.GroupID{PartitionID: state.PartitionID{Topic: t.ID, Partition: g.Partition}, Group: g.Group}
}
