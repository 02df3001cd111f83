package kafka

import (
	"cmp"
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"leat/api/access"
	"leat/api/kafka/assignment"
	"leat/api/kafka/coordinator"
	"leat/log/bus"
)

// pendingOffset is an offset of TxnOffsetCommit, with the place of its error code in the response.
type pendingOffset struct {
	bus.PendingCommit
	origin offsetOrigin
	code   *int16
}

func (o pendingOffset) partition() assignment.Partition {
	return assignment.Partition{Topic: o.Place.Topic, Index: o.Place.Partition}
}

// commitInTransaction answers TxnOffsetCommit, which clients send to the coordinator of the group.
func (r groupCall) commitInTransaction(q *kmsg.TxnOffsetCommitRequest) (*kmsg.TxnOffsetCommitResponse, error) {
	ctx, cancel := context.WithTimeout(r.ctx, groupTimeout)
	defer cancel()
	t := bus.Transactor{ID: q.TransactionalID, Producer: q.ProducerID, Epoch: q.ProducerEpoch}
	member := memberOf(q.Group, q.MemberID, q.InstanceID, q.Generation)
	code := cmp.Or(codeOf(r.allowID(access.Produce, t.ID)), r.confirmGroup(ctx, q.Group))
	answer := kmsg.NewPtrTxnOffsetCommitResponse()
	var offsets []pendingOffset
	for _, asked := range q.Topics {
		topic := kmsg.TxnOffsetCommitResponseTopic{Topic: asked.Topic}
		topic.Partitions = make([]kmsg.TxnOffsetCommitResponseTopicPartition, len(asked.Partitions))
		for i, p := range asked.Partitions {
			c, refusal := r.acceptCommit(asked.Topic, p.Offset, p.Metadata)
			out := &topic.Partitions[i]
			out.Partition, out.ErrorCode = p.Partition, cmp.Or(code, refusal)
			if out.ErrorCode == 0 {
				place := bus.GroupOffset{Group: q.Group, Topic: asked.Topic, Partition: p.Partition}
				offsets = append(offsets, pendingOffset{
					bus.PendingCommit{Place: place, Commit: c}, offsetOrigin{epoch: p.LeaderEpoch}, &out.ErrorCode,
				})
			}
		}
		answer.Topics = append(answer.Topics, topic)
	}
	for len(offsets) > 0 {
		offsets = r.commitPending(ctx, t, member, offsets)
	}
	return answer, nil
}

// commitPending stores offsets in a transaction and sets their error codes. It returns those that have to be sent again
// because the fence has advanced for other partitions.
func (r groupCall) commitPending(
	ctx context.Context, t bus.Transactor, m coordinator.Member, offsets []pendingOffset,
) (superseded []pendingOffset) {
	fence, offsets := r.permitPending(ctx, m, offsets)
	// A condition fails if the fence has just advanced, but also if the partition has moved or this node was behind.
	for left, again := offsets, false; len(left) > 0; again = true {
		var late []pendingOffset
		left, late = r.storePending(ctx, t, left, fence, again)
		superseded = append(superseded, late...)
	}
	if len(offsets) == 0 || fence < 0 {
		return nil
	}
	// The member may have lost its partitions while the offsets were stored. Its successor may then have fetched the old
	// offsets without seeing the pending ones, so the transaction has to abort. The conditions alone do not rule this out:
	// a shard may get its copy of the fence late, and a classic static member is replaced within a generation.
	advanced, code := r.checkFence(ctx, m, fence)
	var stored []pendingOffset
	for _, o := range offsets {
		switch {
		case code != 0:
			*o.code = cmp.Or(*o.code, code)
		case *o.code == 0:
			stored = append(stored, o)
		}
	}
	r.permitPending(ctx, m, stored) // sets an error code for those that the member has lost
	if code != 0 || !advanced {
		return nil
	}
	return superseded
}

// permitPending asks the coordinator whether a member may commit offsets, and sets their error codes. It returns the
// value of the fence, and the offsets that are permitted.
func (r groupCall) permitPending(
	ctx context.Context, m coordinator.Member, offsets []pendingOffset,
) (fence int32, permitted []pendingOffset) {
	partitions := make([]assignment.Partition, len(offsets))
	for i, o := range offsets {
		partitions[i] = o.partition()
	}
	permit, code := r.server.groups.Transacting(ctx, m, partitions...)
	for _, o := range offsets {
		*o.code = memberCode(cmp.Or(code, permit.Code(o.partition())))
		if *o.code == 0 {
			o.origin.assigned = permit.Topics[o.partition()]
			permitted = append(permitted, o)
		}
	}
	return permit.Fence, permitted
}

// checkFence reports whether the fence of a group has advanced from a value. It returns an error code unless the group
// of the member has remained with this coordinator, and in the classic protocol in the same generation.
func (r groupCall) checkFence(ctx context.Context, m coordinator.Member, fence int32) (advanced bool, code int16) {
	node := r.server.config.Node
	latest, _, err := fences{node}.readLatest(ctx, node.DataShard(m.Group), m.Group)
	if err != nil || latest == fence {
		return false, pendingCode(err)
	}
	return true, memberCode(r.server.groups.Overtaken(ctx, m, max(latest, fence+1)))
}

// memberCode translates a code of the coordinator for TxnOffsetCommit, whose clients know neither of the two that it
// replaces.
func memberCode(code coordinator.Code) int16 {
	if code == coordinator.Rebalancing || code == coordinator.StaleEpoch {
		return kerr.IllegalGeneration.Code
	}
	return int16(code)
}

// storePending stores offsets in a transaction and sets their error codes. It returns two lists of offsets that it did
// not store. fenced lists those whose fencing check failed, and is empty if ctx is done. superseded lists those that
// it did not send, because their fence is stale.
func (r groupCall) storePending(
	ctx context.Context, t bus.Transactor, offsets []pendingOffset, fence int32, again bool,
) (fenced, superseded []pendingOffset) {
	var sent []pendingOffset
	var commits []bus.PendingCommit
	for _, o := range offsets {
		target, stale, err := r.commitTarget(ctx, o.Place, o.Commit, o.origin)
		if stale || err != nil {
			*o.code = pendingCode(err)
			continue
		}
		o.Place.TopicID = target
		o.Fence, err = r.conditionOf(ctx, o.Place, fence, again)
		*o.code = pendingCode(err)
		switch {
		case err == nil:
			sent, commits = append(sent, o), append(commits, o.PendingCommit)
		case errors.Is(err, errSuperseded):
			superseded = append(superseded, o)
		}
	}
	if len(commits) == 0 {
		return nil, superseded
	}
	for i, err := range r.server.config.Node.CommitOffsets(ctx, t, commits) {
		*sent[i].code = pendingCode(err)
		if bus.IsFenced(err) {
			fenced = append(fenced, sent[i])
		}
	}
	return fenced, superseded
}

// pendingCode returns the error code for an offset of TxnOffsetCommit. In no version do all clients expect
// PRODUCER_FENCED, CONCURRENT_TRANSACTIONS or REBALANCE_IN_PROGRESS there.
func pendingCode(err error) int16 {
	switch code := transactionCode(err, false); {
	case errors.Is(err, errSuperseded):
		return kerr.IllegalGeneration.Code
	case code == kerr.ConcurrentTransactions.Code, code == kerr.PolicyViolation.Code:
		return groupCode(err)
	default:
		return code
	}
}
