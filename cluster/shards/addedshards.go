package shards

import (
	"slices"

	"leat/cluster/membership"
)

// UsableShards returns the open data shards that accept new topics and queries. An added shard does so once its
// share of the existing ones has moved to it. Shards that are down are left out, unless all of them are.
func (all *Set) UsableShards() []*Shard {
	unusable := func(s *Shard) bool { return !all.IsOpen(s) || all.IsFilling(s) }
	usable := slices.DeleteFunc(slices.Clone(all.Data()), unusable)
	if up := slices.DeleteFunc(slices.Clone(usable), (*Shard).IsDown); len(up) > 0 {
		return up
	}
	return usable
}

// IsFilling reports whether an added shard still has to get its share of what exists.
func (all *Set) IsFilling(s *Shard) bool {
	i, added := all.Added(s), all.peers.Members().Shards
	return i >= 0 && i < len(added) && added[i].Filling
}

// IsOpen reports whether clients can use a shard. An added shard needs a leader for that, and every reachable member
// that keeps it must have opened it.
func (all *Set) IsOpen(s *Shard) bool {
	if all.Added(s) < 0 {
		return true
	}
	for _, other := range all.peers.Members().OthersIn(s.Id) {
		if status := other.Status(); status != nil {
			if _, open := status.Applied[s.Id]; !open {
				return false
			}
		}
	}
	return s.Leader().Id != 0
}

// Added returns the position of a shard among those that were added to the running cluster, starting at 0. It is
// negative for the shards that the cluster began with.
func (s *Set) Added(one *Shard) int { return int(one.Id) - int(membership.FirstDataShard) - s.Named }
