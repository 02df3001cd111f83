package bus

import (
	"fmt"
	"time"

	"leat/internal/fault"
)

// Reason says why a node cannot serve a shard. Its values are part of the HTTP API and of the protocol between nodes.
type Reason string

const (
	// NoLeader means that the shard has had no leader for longer than an election takes. No node can serve it.
	NoLeader Reason = "no_leader"
	// CutOff means that the node cannot exchange messages with a leader, while other nodes can or may.
	CutOff Reason = "cut_off"
	// DiskHangs means that a write or a sync does not return. It applies to all shards of the node, and any read of
	// their contents may block.
	DiskHangs Reason = "disk_hangs"
	// CatchingUp means that the node's replica may be far behind the leader.
	CatchingUp Reason = "catching_up"
)

// Reasons returns all reasons.
func Reasons() []Reason { return []Reason{NoLeader, CutOff, DiskHangs, CatchingUp} }

// Serving says whether a node can serve a shard. The zero value means that it can.
type Serving struct {
	Reason Reason
	// Since estimates when the node was last up to date. If it has not been since it started, Since is the start.
	Since time.Time
}

// OK reports whether the node can serve the shard.
func (s Serving) OK() bool { return s.Reason == "" }

// Describe returns the state as a clause for a message.
func (s Serving) Describe(shard uint64) string {
	switch s.Reason {
	case NoLeader:
		return fmt.Sprintf("shard %d has no leader", shard)
	case CutOff:
		return fmt.Sprintf("shard %d has no leader that this node can reach", shard)
	case DiskHangs:
		return "the disk of this node does not respond"
	case CatchingUp:
		return fmt.Sprintf("this node is catching up with shard %d", shard)
	}
	return fmt.Sprintf("this node serves shard %d", shard)
}

// Err returns the error for a request that is refused without having been executed, or nil if s is OK.
func (s Serving) Err(shard uint64) error {
	if s.OK() {
		return nil
	}
	return fault.New(fault.Unavailable, "not_ready", "%s", s.Describe(shard)).With("reason", string(s.Reason))
}
