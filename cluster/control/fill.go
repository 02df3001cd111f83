package control

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"leat/cluster/internal/raftfault"
	"leat/cluster/membership"
	"leat/internal/tick"
	"leat/log/bus"
)

// fillEvery is the interval at which the node looks for something to move.
const fillEvery = 500 * time.Millisecond

// Mover moves partitions, namespaces and queries between shards. This node has to lead the shard that it is given.
type Mover interface {
	// Fill moves data to a new shard, and calls done once the shard has its share. It may return nil before that, and
	// continues at the next call. It stops when another node becomes the leader.
	Fill(ctx context.Context, shard uint64, done func(context.Context) error) error
	// RemoveMoved removes from a shard what has moved to other shards.
	RemoveMoved(ctx context.Context, shard uint64) error
}

// Fill moves data to the new shards that this node leads, and removes it from the old ones, until ctx ends.
func (c *Controller) Fill(ctx context.Context, store Store, mover Mover) {
	for range tick.Every(ctx, fillEvery) {
		if c.View.Ready() {
			c.Obstacles.Report(taskCleanUp, 0, c.removeMoved(ctx, mover))
			c.Obstacles.Report(TaskFill, 0, c.fillNext(ctx, store, mover))
		}
	}
}

// Filling returns the shard that data is moving to, 0 if there is none. New shards are filled one at a time.
func (c *Controller) Filling() uint64 {
	i := slices.IndexFunc(c.View.List().Shards, func(s membership.Shard) bool { return s.Filling })
	if i < 0 {
		return 0
	}
	return membership.FirstDataShard + uint64(c.InitialShards+i)
}

// fillNext fills the next new shard if this node leads it. If no node does, the leader of the metadata shard says so.
func (c *Controller) fillNext(ctx context.Context, store Store, mover Mover) error {
	to := c.Filling()
	if to == 0 {
		return nil
	}
	s := c.View.Shard(to)
	if s.Down && c.leads(bus.MetaShard) {
		return raftfault.NoQuorum(fmt.Errorf("shard %d has no leader%s", to, c.View.Unreachable()))
	}
	if s.Leader != c.Self {
		return nil
	}
	err := errors.New("a node that is assigned to the shard has not opened it yet")
	if s.Open {
		err = mover.Fill(ctx, to, func(ctx context.Context) error { return c.markFilled(ctx, store, to) })
	}
	if err != nil {
		return fmt.Errorf("shard %d: %w", to, err)
	}
	return nil
}

// markFilled records in the list that a new shard has its share of the data.
func (c *Controller) markFilled(ctx context.Context, store Store, shard uint64) error {
	i := int(shard-membership.FirstDataShard) - c.InitialShards
	_, err := c.changeList(ctx, store, func(l List) (changed bool, err error) {
		changed, l.Shards[i].Filling = l.Shards[i].Filling, false
		return changed, nil
	})
	return err
}

// removeMoved removes what has moved from the shards that this node leads.
func (c *Controller) removeMoved(ctx context.Context, mover Mover) error {
	for _, shard := range c.View.DataShards() {
		if !c.leads(shard) {
			continue
		}
		if err := mover.RemoveMoved(ctx, shard); err != nil {
			return err
		}
	}
	return nil
}
