package shards

import (
	"slices"

	"leat/cluster/membership"
)

// UsableShards returns the data shards on which new topics and queries may be placed. A shard that was added to the
// running cluster qualifies once it is open to clients and its share of the existing data has moved to it. Shards that
// are down are left out, unless all of them are down.
func (set *Set) UsableShards() []*Shard {
	unusable := func(s *Shard) bool { return !set.IsOpen(s) || set.IsFilling(s) }
	usable := slices.DeleteFunc(slices.Clone(set.Data()), unusable)
	if up := slices.DeleteFunc(slices.Clone(usable), (*Shard).IsDown); len(up) > 0 {
		return up
	}
	return usable
}

// IsFilling reports whether s was added to the running cluster and is still receiving its share of the existing data.
func (set *Set) IsFilling(s *Shard) bool {
	i, added := set.AddedIndex(s), set.peers.Members().Shards
	return i >= 0 && i < len(added) && added[i].Filling
}

// IsOpen reports whether clients can use a shard. The initial shards are always open. A shard that was added later is
// open once it has a leader, and every reachable member that should have a replica has opened that replica.
func (set *Set) IsOpen(s *Shard) bool {
	if set.AddedIndex(s) < 0 {
		return true
	}
	for _, other := range set.peers.Members().OthersIn(s.ID) {
		if status := other.Status(); status != nil {
			if _, open := status.Applied[s.ID]; !open {
				return false
			}
		}
	}
	return s.Leader().ID != 0
}

// AddedIndex returns the position of a shard among those that were added to the running cluster, starting at 0. It is
// negative for the shards that the cluster began with.
func (set *Set) AddedIndex(one *Shard) int {
	return int(one.ID) - int(membership.FirstDataShard) - set.InitialCount
}
