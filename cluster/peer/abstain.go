package peer

import (
	"slices"

	pb "github.com/lni/dragonboat/v4/raftpb"
)

// Abstain sets whether the network drops the messages with which this node would become or remain a leader. The others
// then elect another one. Unlike a transfer, this needs no help from raft, which may be waiting for the disk. The node
// still votes and acknowledges entries, as far as it can.
func (n *Network) Abstain(on bool) { n.abstains.Store(on) }

// dropLeading filters out heartbeats, entries and vote requests while the node abstains.
func (n *Network) dropLeading(messages []pb.Message) []pb.Message {
	if !n.abstains.Load() {
		return messages
	}
	return slices.DeleteFunc(slices.Clone(messages), func(m pb.Message) bool {
		return m.Type == pb.Heartbeat || m.Type == pb.Replicate || m.Type == pb.RequestPreVote || m.Type == pb.RequestVote
	})
}
