package control

import (
	"context"
	"slices"
	"time"

	"leat/cluster/membership"
	"leat/cluster/peer"
	"leat/internal/fault"
	"leat/internal/tick"
)

// openPoll is the interval at which AddShards checks whether the new shards are open.
const openPoll = 10 * time.Millisecond

// AddShards adds data shards until there is one for each node with the highest priority, so that each of them can lead
// one. It waits until the new shards are open, and returns the number of data shards. Fill moves data to them later.
//
// Errors: Conflict "membership_changing"; those of the store.
func (c *Controller) AddShards(ctx context.Context, store Store) (dataShards int, err error) {
	l, err := c.changeList(ctx, store, func(l List) (changed bool, err error) {
		if other := l.blocksAdding(); other != nil {
			return false, errChanging(other)
		}
		placed := c.beginPlacing(l)
		return c.grow(l) || placed, nil
	})
	if err != nil {
		return 0, err
	}
	dataShards = c.InitialShards + len(l.Shards)
	isClosed := func(shard uint64) bool { return !c.View.Shard(shard).Open }
	for len(slices.DeleteFunc(c.View.DataShards(), isClosed)) < dataShards {
		if tick.Sleep(ctx, openPoll) != nil {
			return 0, fault.New(fault.Unavailable, "not_ready", "The nodes are still opening the new shards")
		}
	}
	return dataShards, nil
}

// beginPlacing starts to assign each data shard to only some members, if there are more members than a shard needs. It
// reports whether it did. Until then, every member keeps every shard.
func (c *Controller) beginPlacing(l List) bool {
	if l.Placements != nil || len(l.Members) <= l.Copies {
		return false
	}
	l.Place(len(c.View.DataShards()))
	return true
}

// grow adds to the list the data shards that it lacks, and reports whether there were any.
func (c *Controller) grow(l List) bool {
	var nodes []membership.Node
	for _, m := range l.Voting() {
		nodes = append(nodes, membership.Node{Priority: m.Priority})
	}
	lacking := min(membership.WithTopPriority(nodes), membership.MaxDataShards) - c.InitialShards - len(l.Shards)
	for range lacking {
		l.AddShard(c.firstReplicas(l))
	}
	return lacking > 0
}

// firstReplicas returns the initial replicas of a new shard. They are on the members that keep the fewest shards, so
// that none has to be copied afterwards. Full members come after these, and unreachable ones last.
func (c *Controller) firstReplicas(l List) (first []membership.Replica) {
	all := l.Voting()
	if l.Placements != nil {
		load := make(map[uint64]int)
		for _, replica := range slices.Concat(l.Placements...) {
			load[peer.MemberOf(replica.ReplicaID)]++
		}
		for _, one := range all {
			switch state := c.View.Member(one.ReplicaID); {
			case !state.Reachable:
				load[one.ReplicaID] += 2 * membership.MaxDataShards
			case state.RoomBytes == 0:
				load[one.ReplicaID] += membership.MaxDataShards
			}
		}
		slices.SortStableFunc(all, func(a, b membership.Member) int { return load[a.ReplicaID] - load[b.ReplicaID] })
		all = all[:min(len(all), l.Copies)]
	}
	for _, m := range all {
		first = append(first, membership.Replica{ID: m.ID, ReplicaID: m.ReplicaID})
	}
	return first
}
