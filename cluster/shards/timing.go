package shards

import (
	"context"
	"time"
)

// Raft timing. A follower starts an election after a randomized timeout of electionTicks to 2*electionTicks, which is
// 0.75–1.5 s in a cluster. Shorter timeouts would cause spurious elections on a busy machine. A standalone node
// campaigns as soon as it starts. Ticks have a cost: each wakes all shards, even on an idle node.
const (
	TickMs         = 50
	heartbeatTicks = 2
	electionTicks  = 15

	singleHeartbeatTicks = 1
	singleElectionTicks  = 3
)

// RaftTicks returns the heartbeat interval and the election timeout in ticks, for a node with or without a cluster.
func RaftTicks(isLone bool) (heartbeat, election uint64) {
	if isLone {
		return singleHeartbeatTicks, singleElectionTicks
	}
	return heartbeatTicks, electionTicks
}

// electionTimeout is the longest time that a follower waits for a heartbeat before it starts an election.
const electionTimeout = 2 * electionTicks * TickMs * time.Millisecond

const (
	// ExpireEvery is the interval at which package maintenance deletes expired documents.
	ExpireEvery = 50 * time.Millisecond
	// maxExpiryDelay is how long a document may stay readable on the leader after it expires, by the leader's clock.
	maxExpiryDelay = 4 * ExpireEvery
	// ProposeTimeout is how long raft waits for the result of a proposal before it gives up. Callers usually stop
	// waiting earlier, because their context ends.
	ProposeTimeout = 30 * time.Second
	// ConfirmTimeout is how long a raft ReadIndex request may go unanswered before it is sent again.
	ConfirmTimeout = 2 * time.Second
	// OutcomeTimeout is how long this node still waits for the result of a proposal after it has lost the leadership.
	OutcomeTimeout = 500 * time.Millisecond
	// RetryEvery is the interval between retries of a request, unless the leader changes earlier.
	RetryEvery = 10 * time.Millisecond
)

// TimeoutMs returns the timeout for a call to another node: the time until the deadline of ctx, or ProposeTimeout if it
// has none.
func TimeoutMs(ctx context.Context) int64 {
	if deadline, ok := ctx.Deadline(); ok {
		return time.Until(deadline).Milliseconds()
	}
	return ProposeTimeout.Milliseconds()
}
