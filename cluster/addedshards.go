package cluster

import (
	"slices"

	"leat/cluster/membership"
)

// usableShards returns the open data shards that accept new topics and queries. An added shard does so once its
// share of the existing ones has moved to it. Shards that are down are left out, unless all of them are.
func (all *shards) usableShards() []*shard {
	unusable := func(s *shard) bool { return !all.isOpen(s) || all.isFilling(s) }
	usable := slices.DeleteFunc(slices.Clone(all.data()), unusable)
	if up := slices.DeleteFunc(slices.Clone(usable), (*shard).isDown); len(up) > 0 {
		return up
	}
	return usable
}

// isFilling reports whether an added shard still has to get its share of what exists.
func (all *shards) isFilling(s *shard) bool {
	i, added := all.added(s), all.peers.Members().Shards
	return i >= 0 && i < len(added) && added[i].Filling
}

// isOpen reports whether clients can use a shard. An added shard needs a leader for that, and every reachable member
// that keeps it must have opened it.
func (all *shards) isOpen(s *shard) bool {
	if all.added(s) < 0 {
		return true
	}
	for _, other := range all.peers.Members().OthersIn(s.id) {
		if status := other.Status(); status != nil {
			if _, open := status.Applied[s.id]; !open {
				return false
			}
		}
	}
	return s.Leader().id != 0
}

// added returns the position of a shard among those that were added to the running cluster, starting at 0. It is
// negative for the shards that the cluster began with.
func (s *shards) added(one *shard) int { return int(one.id) - int(membership.FirstDataShard) - s.named }
