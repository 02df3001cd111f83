package kafka

import (
	"cmp"
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"leat/api/access"
	"leat/api/kafka/coordinator"
	"leat/log/bus"
)

// pendingOffset is an offset of TxnOffsetCommit, with the place of its error code in the response.
type pendingOffset struct {
	bus.PendingCommit
	code *int16
}

// commitInTransaction answers TxnOffsetCommit, which clients send to the coordinator of the group.
func (r groupCall) commitInTransaction(q *kmsg.TxnOffsetCommitRequest) (*kmsg.TxnOffsetCommitResponse, error) {
	ctx, cancel := context.WithTimeout(r.ctx, groupTimeout)
	defer cancel()
	t := bus.Transactor{ID: q.TransactionalID, Producer: q.ProducerID, Epoch: q.ProducerEpoch}
	member := memberOf(q.Group, q.MemberID, q.InstanceID, q.Generation)
	code := cmp.Or(codeOf(r.allowID(access.Produce, t.ID)), r.confirmGroup(ctx, q.Group))
	if code == 0 {
		code = int16(r.server.groups.Transacting(ctx, member))
	}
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
				offsets = append(offsets, pendingOffset{bus.PendingCommit{Place: place, Commit: c}, &out.ErrorCode})
			}
		}
		answer.Topics = append(answer.Topics, topic)
	}
	// A fence fails if a generation has just begun, but also if the partition has moved or this node was behind.
	for left, again := offsets, false; len(left) > 0; again = true {
		left = r.storePending(ctx, t, left, member.Generation, again)
	}
	if len(offsets) > 0 && member.Generation >= 0 {
		code = r.checkStillMember(ctx, member)
		for _, o := range offsets {
			*o.code = cmp.Or(*o.code, code)
		}
	}
	return answer, nil
}

// storePending stores offsets in a transaction and sets their error codes. It returns those whose fence has failed,
// and none once ctx has ended.
func (r groupCall) storePending(
	ctx context.Context, t bus.Transactor, offsets []pendingOffset, generation int32, again bool,
) (fenced []pendingOffset) {
	var sent []pendingOffset
	var commits []bus.PendingCommit
	for _, o := range offsets {
		var err error
		o.Fence, err = r.fenceOf(ctx, o.Place, generation, again)
		*o.code = pendingCode(err)
		if err == nil {
			sent, commits = append(sent, o), append(commits, o.PendingCommit)
		}
	}
	if len(commits) == 0 {
		return nil
	}
	for i, err := range r.server.config.Node.CommitOffsets(ctx, t, commits) {
		*sent[i].code = pendingCode(err)
		if bus.IsFenced(err) {
			fenced = append(fenced, sent[i])
		}
	}
	return fenced
}

// checkStillMember returns an error code if a member has lost its place while its offsets were stored. Its successor
// may then have fetched the old offsets without seeing the pending ones, so the transaction has to abort.
//
// The fence alone does not rule this out: a shard may get its copy of a generation late, and a static member is
// replaced within a generation.
func (r groupCall) checkStillMember(ctx context.Context, m coordinator.Member) int16 {
	node := r.server.config.Node
	latest, _, err := generations{node}.readLatest(ctx, node.DataShard(m.Group), m.Group)
	if err == nil && latest != m.Generation {
		err = errSuperseded
	}
	if err != nil {
		return pendingCode(err)
	}
	return int16(r.server.groups.Transacting(ctx, m))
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
