package raftfault

import (
	"errors"

	"leat/internal/arrival"
)

// The causes of NoQuorum and UnknownOutcome errors.
var (
	ErrNoLeader       = errors.New("the shard has no leader")
	ErrNotLeading     = errors.New("this node no longer leads the shard")
	ErrReplicaRemoved = errors.New("the node has given up its replica of the shard")
	ErrNoConfirmation = errors.New("the leader did not confirm the read")
)

// ErrFrozen is the cause of the error for a command whose request was delayed by a freeze of the process. The command
// must not be retried.
var ErrFrozen = errors.New("the node was frozen after the request had arrived, so it was not carried out: send it again")

// IsStale reports whether a command was refused because its request is stale, so that no retry can succeed.
func IsStale(err error) bool {
	return errors.Is(err, ErrFrozen) || errors.Is(err, arrival.ErrAbandoned)
}

var ErrUnsteady = errors.New("the shards are changing leaders, or a node does not answer")
