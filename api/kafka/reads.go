package kafka

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"leat/internal/fault"
	"leat/log/bus"
)

// readTimeout limits how long a request that reads partitions waits for other nodes. It is well below the timeouts of
// clients, so that they get the answers for the other partitions.
const readTimeout = 10 * time.Second

// errNoLeader is the error for a read that needs the leader of a shard that has none.
var errNoLeader = fault.New(fault.Unavailable, "no_quorum", "The partition has no leader at the moment")

// readCall finds the partitions of a request that reads several. It does not wait for a shard without a leader, because
// that would delay the partitions of all other shards.
type readCall struct {
	*call
	level     isolation        // only set for the calls that have one
	anyNode   bool             // the client need not ask the leader of a partition
	confirmed map[uint64]error // outcome of Node.Confirm, by shard
}

// status returns a partition as this node has it, if the client may read it here.
func (r *readCall) status(ctx context.Context, topic string, partition int32) (bus.Partition, error) {
	if err := r.allow(topic); err != nil {
		return bus.Partition{}, err
	}
	if r.server.brokers.diskHangs() {
		return bus.Partition{}, errNotLeader
	}
	if at, ok := r.server.config.Node.Locate(topic, partition); ok {
		if !at.Local && (at.Leader == 0 || !r.server.brokers.serves(at.Shard)) {
			return bus.Partition{}, errNoLeader
		}
		if _, other := r.server.brokers.elsewhere(at.Shard); other && !r.anyNode {
			return bus.Partition{}, errNotLeader
		}
	}
	return r.partition(ctx, topic, partition)
}

// latest is like status, but includes every record that any node acknowledged before the request.
func (r *readCall) latest(ctx context.Context, topic string, partition int32) (bus.Partition, error) {
	p, err := r.status(ctx, topic, partition)
	if err != nil {
		return p, err
	}
	if err, done := r.confirmed[p.Shard]; done {
		return p, err
	}
	node := r.server.config.Node
	if at, ok := node.Locate(topic, partition); ok && at.Leader == 0 || !r.server.brokers.serves(p.Shard) {
		return p, errNoLeader
	}
	if r.confirmed == nil {
		r.confirmed = make(map[uint64]error)
	}
	r.confirmed[p.Shard] = node.Confirm(ctx, p.Shard)
	return r.latest(ctx, topic, partition)
}

// readCode returns the error code for a partition in the answer to a read. Consumers do not expect the codes for writes
// that may be repeated: Java's throws an exception. So all temporary errors make them look up the leader and try again.
func readCode(err error) int16 {
	switch fault.KindOf(err) {
	case fault.Unavailable, fault.Timeout, fault.Exhausted:
		return kerr.NotLeaderForPartition.Code
	}
	if errors.Is(err, context.DeadlineExceeded) || errors.Is(err, context.Canceled) {
		return kerr.NotLeaderForPartition.Code
	}
	return codeOf(err)
}
