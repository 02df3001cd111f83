package cluster

import (
	"errors"

	"leat/internal/arrival"
)

// The causes of NoQuorum and UnknownOutcome errors.
var (
	errNoLeader       = errors.New("the shard has no leader")
	errNotLeading     = errors.New("this node no longer leads the shard")
	errReplicaRemoved = errors.New("the node has given up its replica of the shard")
	errNoConfirmation = errors.New("the leader did not confirm the read")
)

// errFrozen is wrapped in the error for a command whose request has waited in a freeze. Retrying it is of no use.
var errFrozen = errors.New("the node was frozen after the request had arrived, so it was not carried out: send it again")

// isStale reports whether a command was refused for a reason that holds for all later attempts of its request.
func isStale(err error) bool {
	return errors.Is(err, errFrozen) || errors.Is(err, arrival.ErrAbandoned)
}

var errUnsteady = errors.New("the shards change their leaders, or a node does not answer")
