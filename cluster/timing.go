package cluster

import (
	"context"
	"time"
)

// The raft timing. An election starts after one to two times electionTicks without a heartbeat, which is 0.75 to 1.5 s
// in a cluster. With shorter times, nodes on a busy machine would start unnecessary elections. A single node
// campaigns as soon as it starts. Every tick wakes all shards, also of an idle node.
const (
	tickMs         = 50
	heartbeatTicks = 2
	electionTicks  = 15

	singleHeartbeatTicks = 1
	singleElectionTicks  = 3
)

// raftTicks returns the heartbeat interval and the election timeout in ticks, for a node with or without a cluster.
func raftTicks(isLone bool) (heartbeat, election uint64) {
	if isLone {
		return singleHeartbeatTicks, singleElectionTicks
	}
	return heartbeatTicks, electionTicks
}

// electionTimeout is the longest time for which raft keeps a leader that it does not hear from.
const electionTimeout = 2 * electionTicks * tickMs * time.Millisecond

const (
	// expireEvery is the interval at which maintenance expires documents. maxExpiryDelay is how long after its expiry,
	// by the leader's clock, a document may still be read at the leader.
	expireEvery    = 50 * time.Millisecond
	maxExpiryDelay = 4 * expireEvery
	// proposeTimeout is the time after which a proposal without a result no longer counts as in flight. Callers usually
	// stop waiting earlier because their context ends.
	proposeTimeout = 30 * time.Second
	// confirmTimeout is the time after which a confirmation for reads is requested again.
	confirmTimeout = 2 * time.Second
	// outcomeTimeout is how long to wait for the result of a proposal after this node has lost the leadership.
	outcomeTimeout = 500 * time.Millisecond
	// retryEvery is the interval between retries of a request while nothing changes.
	retryEvery = 10 * time.Millisecond
)

// timeoutMs returns the timeout for a call to another node: the time until the deadline of ctx.
func timeoutMs(ctx context.Context) int64 {
	if deadline, ok := ctx.Deadline(); ok {
		return time.Until(deadline).Milliseconds()
	}
	return proposeTimeout.Milliseconds()
}
