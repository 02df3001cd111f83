package peer

import (
	"slices"

	pb "github.com/lni/dragonboat/v4/raftpb"
)

// Screen decides which raft messages pass the network. Raft treats the others as lost. It is safe for concurrent use.
type Screen interface {
	MayReceive(m *pb.Message) bool
	MaySend(m *pb.Message) bool
}

// UseScreen makes the network drop the messages that screen rejects. Call it before Start.
func (n *Network) UseScreen(screen Screen) { n.screen = screen }

// screenReceived returns the received messages that may pass.
func (n *Network) screenReceived(messages []pb.Message) []pb.Message {
	if n.screen == nil {
		return messages
	}
	return keep(messages, n.screen.MayReceive)
}

// screenSent returns the messages that may be sent.
func (n *Network) screenSent(messages []pb.Message) []pb.Message {
	if n.screen == nil {
		return messages
	}
	return keep(messages, n.screen.MaySend)
}

// keep returns the messages that pass. It does not change its argument, which dragonboat may reuse.
func keep(messages []pb.Message, passes func(*pb.Message) bool) []pb.Message {
	for i := range messages {
		if !passes(&messages[i]) {
			return append(slices.Clip(messages[:i]), keep(messages[i+1:], passes)...)
		}
	}
	return messages
}
