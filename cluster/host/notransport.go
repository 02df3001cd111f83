package host

import (
	"context"
	"errors"

	dbconfig "github.com/lni/dragonboat/v4/config"
	"github.com/lni/dragonboat/v4/raftio"
	pb "github.com/lni/dragonboat/v4/raftpb"
)

// NoTransport is the transport of a node that runs alone: it neither listens nor connects.
type NoTransport struct {
	deployment uint64
	messages   raftio.MessageHandler
}

var errNoPeers = errors.New("this node is not part of a cluster")

// Create returns the transport itself.
func (t *NoTransport) Create(
	c dbconfig.NodeHostConfig, messages raftio.MessageHandler, _ raftio.ChunkHandler,
) raftio.ITransport {
	t.deployment, t.messages = c.GetDeploymentID(), messages
	return t
}

// Campaign makes the only replica of a shard elect itself without waiting for an election timeout. It has no effect on
// a leader, or while the replica has a change of members to apply. Raft accepts a message without a term at any
// time.
func (t *NoTransport) Campaign(shard, replica uint64) {
	t.messages(pb.MessageBatch{DeploymentId: t.deployment, BinVer: raftio.TransportBinVersion, Requests: []pb.Message{{
		Type: pb.TimeoutNow, ShardID: shard, From: replica, To: replica,
	}}})
}

// Validate accepts any address: none is dialled.
func (*NoTransport) Validate(string) bool { return true }

// Name names the transport in dragonboat's messages.
func (*NoTransport) Name() string { return "none" }

// Start does nothing.
func (*NoTransport) Start() error { return nil }

// Close does nothing.
func (*NoTransport) Close() error { return nil }

// GetConnection fails.
func (*NoTransport) GetConnection(context.Context, string) (raftio.IConnection, error) {
	return nil, errNoPeers
}

// GetSnapshotConnection fails.
func (*NoTransport) GetSnapshotConnection(context.Context, string) (raftio.ISnapshotConnection, error) {
	return nil, errNoPeers
}
