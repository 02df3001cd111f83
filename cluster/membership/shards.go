package membership

import (
	"cmp"
	"slices"
	"strings"

	"leat/log/bus"
)

// The IDs of the data shards in raft begin at FirstDataShard. A cluster has at most MaxDataShards of them.
const (
	FirstDataShard = bus.MetaShard + 1
	MaxDataShards  = 64
)

// ReplicaIn is like ReplicaOf, but takes the ID of a shard in raft, which may be that of the metadata shard.
func (l *List) ReplicaIn(member, shard uint64) (replica uint64, ok bool) {
	return l.ReplicaOf(member, int(shard)-int(FirstDataShard))
}

// Keeps reports whether the list assigns a replica of a shard to a member.
func (l *List) Keeps(member, shard uint64) bool {
	_, ok := l.ReplicaIn(member, shard)
	return ok
}

// Votes reports whether a member is, or will be, a voter in a shard.
func (l *List) Votes(member, shard uint64) bool {
	return l.Keeps(member, shard) && (shard != bus.MetaShard || l.VotesOnMetadata(member))
}

// Keepers returns the numbers of the members that keep a replica of a shard.
func (l *List) Keepers(shard uint64) (all []uint64) {
	for i := range l.Members {
		if l.Keeps(l.Members[i].ReplicaID, shard) {
			all = append(all, l.Members[i].ReplicaID)
		}
	}
	return all
}

// Voters returns the numbers of the members that are, or will be, voters in a shard.
func (l *List) Voters(shard uint64) []uint64 {
	return slices.DeleteFunc(l.Keepers(shard), func(member uint64) bool { return !l.Votes(member, shard) })
}

// VotersByPriority returns the voters of a shard that are neither joining nor leaving, the highest priority first.
func (l *List) VotersByPriority(shard uint64) []Member {
	all := slices.DeleteFunc(l.Voting(), func(one Member) bool { return !l.Votes(one.ReplicaID, shard) })
	slices.SortFunc(all, func(a, b Member) int {
		return cmp.Or(cmp.Compare(b.Priority, a.Priority), strings.Compare(a.ID, b.ID))
	})
	return all
}

// WithTopPriority returns the number of nodes with the highest priority. A cluster gets one data shard for each.
func WithTopPriority(nodes []Node) int {
	highest, n := 0, 0
	for _, node := range nodes {
		switch {
		case n == 0 || node.Priority > highest:
			highest, n = node.Priority, 1
		case node.Priority == highest:
			n++
		}
	}
	return n
}
