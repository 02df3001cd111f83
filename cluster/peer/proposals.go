package peer

import (
	"slices"

	pb "github.com/lni/dragonboat/v4/raftpb"
)

// OnDroppedProposal sets the function that is told of each proposal that this node has dropped, by the client ID of its
// session. Call it before Start.
func (n *Network) OnDroppedProposal(dropped func(shard, client uint64)) { n.dropped = dropped }

// dropProposals returns the messages without those in which a follower forwards proposals to its leader. Dragonboat
// does that with what a leader was given just before it lost its term, and cannot be told not to. Such a proposal may
// be older than everything that the new leader has written.
//
// Changes of the replicas are sent in messages of their own, which are kept.
func (n *Network) dropProposals(messages []pb.Message) []pb.Message {
	found := false
	for i := range messages {
		if m := &messages[i]; isForwarded(m) {
			found = true
			for _, e := range m.Entries {
				n.dropped(m.ShardID, e.ClientID)
			}
		}
	}
	if !found {
		return messages
	}
	return slices.DeleteFunc(slices.Clone(messages), func(m pb.Message) bool { return isForwarded(&m) })
}

func isForwarded(m *pb.Message) bool {
	return m.Type == pb.Propose && len(m.Entries) > 0 && m.Entries[0].Type != pb.ConfigChangeEntry
}
