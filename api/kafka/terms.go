package kafka

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"leat/internal/arrival"
	"leat/log/bus"
)

// A request takes effect only in the raft term in which it arrived. Clients repeat a request at the next leader or
// coordinator, so a node that carried it out later would undo what they have done since. The node enforces this for
// every write whose context has an arrival.Stamp with a shard.

// termShard returns the shard on whose term the writes of the request depend, as in arrival.Stamp. DeleteGroups and
// DeleteRecords have one for each of their entries, see inTermOf.
func (r *call) termShard() uint64 {
	node := r.server.config.Node
	switch q := r.request.(type) {
	case *produceRequest:
		return arrival.EachShard
	case *kmsg.JoinGroupRequest:
		return node.DataShard(q.Group)
	case *kmsg.ConsumerGroupHeartbeatRequest:
		return node.DataShard(q.Group)
	case *kmsg.OffsetCommitRequest:
		return node.DataShard(q.Group)
	case *kmsg.OffsetDeleteRequest:
		return node.DataShard(q.Group)
	case *kmsg.TxnOffsetCommitRequest:
		return node.DataShard(q.Group)
	case *kmsg.InitProducerIDRequest:
		return node.DataShard(orEmpty(q.TransactionalID))
	case *kmsg.AddPartitionsToTxnRequest:
		return node.DataShard(q.TransactionalID)
	case *kmsg.AddOffsetsToTxnRequest:
		return node.DataShard(q.TransactionalID)
	case *kmsg.EndTxnRequest:
		return node.DataShard(q.TransactionalID)
	case *kmsg.CreateTopicsRequest, *kmsg.DeleteTopicsRequest, *kmsg.CreatePartitionsRequest,
		*kmsg.AlterConfigsRequest, *kmsg.IncrementalAlterConfigsRequest:
		return r.ifLeader(bus.MetaShard)
	}
	return 0
}

// waitingClient returns the client whose leaving cancels the writes of the request, as in arrival.Stamp.
func (r *call) waitingClient() arrival.Client {
	switch q := r.request.(type) {
	case *produceRequest:
		if q.Acks == 0 { // the client has not given up: it never waits
			return nil
		}
	case *kmsg.JoinGroupRequest, *kmsg.ConsumerGroupHeartbeatRequest: // they write for the whole group
		return nil
	}
	return r.arrivals.Client
}

// ifLeader returns the shard if this node leads it, and otherwise 0. It is for administrative calls, which any node
// accepts. A follower forwards them and waits for elections, as it does with writes over HTTP.
func (r *call) ifLeader(shard uint64) uint64 {
	if r.server.config.Node.Leads(shard) {
		return shard
	}
	return 0
}

// inTermOf returns a context for the part of the request that depends on the term of a shard.
func (r *call) inTermOf(ctx context.Context, shard uint64) context.Context {
	return arrival.NewContext(ctx, &arrival.Stamp{At: r.stamp.At, Shard: shard, Client: r.stamp.Client})
}

// coordinates reports whether this node coordinates a group or a transactional ID, and has done so in the same term
// since the request arrived.
func (r *call) coordinates(key string) bool {
	node := r.server.config.Node
	shard := node.DataShard(key)
	_, here := r.server.brokers.coordinates(shard)
	return here && !node.TermBegan(shard).After(r.stamp.At)
}

// confirmGroup is like checkGroup for a call that writes offsets. They are stored in the shards of their partitions,
// which cannot know whether this node is still the coordinator. So it first asks a majority of the group's shard.
func (r groupCall) confirmGroup(ctx context.Context, group string) int16 {
	if code := r.checkGroup(group); code != 0 {
		return code
	}
	node := r.server.config.Node
	if err := node.Confirm(ctx, node.DataShard(group)); err != nil {
		return groupCode(err)
	}
	return r.checkGroup(group)
}

// controllerCode is like codeOf for a call that changes topics. Clients repeat such a call after NOT_CONTROLLER.
func (r *call) controllerCode(err error) int16 {
	if code := r.redirectCode(err, kerr.NotController); code != kerr.NotLeaderForPartition.Code {
		return code
	}
	return kerr.NotController.Code
}
