package kafka

import (
	"cmp"
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"leat/api/access"
	"leat/internal/fault"
	"leat/log/bus"
)

// This file answers the calls that a producer sends to the coordinator of its transactional ID. They are those of the
// first version of the protocol for transactions, which clients use unless a server announces transaction.version 2.

// Transactions has the methods of a node for the transactions of producers. Package bus has the codes of their errors.
type Transactions interface {
	CheckTransactionalID(id string) error
	// InitProducer aborts the open transaction of an ID, and begins a new epoch. previous.Producer is -1 for a producer
	// that has just started.
	InitProducer(ctx context.Context, previous bus.Transactor, timeoutMs int64) (bus.Transactor, error)
	AddPartitions(ctx context.Context, t bus.Transactor, partitions []bus.TopicPartition) error
	// CommitOffsets returns the outcome for each offset.
	CommitOffsets(ctx context.Context, t bus.Transactor, offsets []bus.PendingCommit) []error
	EndTransaction(ctx context.Context, t bus.Transactor, commit bool) error
	// AbortTransaction aborts the open transaction of an ID if it belongs to only, and fences its producer.
	AbortTransaction(ctx context.Context, id string, only *bus.Transactor) (bus.Transaction, error)
	Transaction(ctx context.Context, id string) (bus.Transaction, error)
	// ListTransactions returns the transactional IDs that a shard coordinates.
	ListTransactions(ctx context.Context, shard uint64, openOnly bool) ([]bus.Transaction, error)
}

// The first versions whose clients know PRODUCER_FENCED. Older ones get INVALID_PRODUCER_EPOCH.
const (
	initFencedFrom = 4 // InitProducerId
	fencedFrom     = 2 // AddPartitionsToTxn, AddOffsetsToTxn and EndTxn
)

// allowID returns an error unless the token has one of the scopes for a transactional ID. An ID has to match the prefix
// of the token like a topic, because whoever uses an ID fences its previous producer.
func (r *call) allowID(scopes access.Scope, id string) error {
	if r.holds(scopes, id) {
		return nil
	}
	refusal := access.ForbiddenTransaction(scopes, id)
	_ = r.forbid(refusal)
	return refuse(kerr.TransactionalIDAuthorizationFailed.Code, "%s", refusal.Message)
}

// admitID returns the error of FindCoordinator for a transactional ID that the client cannot use on any node. It is the
// first call of a producer, and unlike the calls to the coordinator it can give a reason.
func (r *call) admitID(id string) error {
	// Clients with an older version, such as librdkafka, retry every error except a refused authorization.
	const givesUpFrom = 4
	err := r.server.config.Node.CheckTransactionalID(id)
	switch {
	case err == nil:
		return r.allowID(reading, id)
	case r.version < givesUpFrom:
		return refuse(kerr.TransactionalIDAuthorizationFailed.Code, "%s", *messageOf(err))
	}
	return err
}

// checkID returns the error code for a transactional ID that the client cannot use on this node; 0 if it can.
func (r *call) checkID(scopes access.Scope, id string) int16 {
	if err := r.allowID(scopes, id); err != nil {
		return codeOf(err)
	}
	if id == "" {
		return kerr.InvalidRequest.Code
	}
	if !r.coordinates(id) {
		return kerr.NotCoordinator.Code
	}
	return 0
}

// transactionCode returns the error code for an error of the coordinator. Unless the request is at fault, it is
// COORDINATOR_NOT_AVAILABLE, which all clients retry. Most other codes make a producer fail for good.
func transactionCode(err error, knowsFenced bool) int16 {
	switch code := codeOf(err); code {
	case kerr.InvalidProducerEpoch.Code:
		if knowsFenced {
			return kerr.ProducerFenced.Code
		}
		return code
	case 0, kerr.InvalidProducerIDMapping.Code, kerr.ConcurrentTransactions.Code, kerr.InvalidTxnState.Code,
		kerr.InvalidTransactionTimeout.Code, kerr.TransactionalIDNotFound.Code, kerr.UnknownTopicOrPartition.Code,
		kerr.InvalidTopicException.Code, kerr.TopicAuthorizationFailed.Code, kerr.InvalidRequest.Code,
		kerr.PolicyViolation.Code:
		return code
	case kerr.MessageTooLarge.Code:
		return kerr.InvalidRequest.Code
	}
	return kerr.CoordinatorNotAvailable.Code
}

// producerCode is transactionCode for a call of a producer. The responses have no room for a message, so the node logs
// the reasons that the code does not reveal, such as a limit or a shard that is being restored.
func (r *call) producerCode(id string, err error, knowsFenced bool) int16 {
	code := transactionCode(err, knowsFenced)
	if code == kerr.PolicyViolation.Code || code == kerr.InvalidRequest.Code || fault.CodeOf(err) == "not_ready" {
		r.server.groupStore.warn("a call of a transactional producer was refused",
			"call", r.name(), "transactional_id", fault.Clip(id, loggedBytes), "error", *messageOf(err))
	}
	return code
}

// initTransactor answers InitProducerId for a producer with a transactional ID.
func (r *call) initTransactor(q *kmsg.InitProducerIDRequest) *kmsg.InitProducerIDResponse {
	ctx, cancel := context.WithTimeout(r.ctx, groupTimeout)
	defer cancel()
	previous := bus.Transactor{ID: *q.TransactionalID, Producer: q.ProducerID, Epoch: q.ProducerEpoch}
	answer := kmsg.NewPtrInitProducerIDResponse()
	answer.ProducerID, answer.ProducerEpoch = -1, -1
	if answer.ErrorCode = r.checkID(access.Produce, previous.ID); answer.ErrorCode != 0 {
		return answer
	}
	if (previous.Producer == -1) != (previous.Epoch == -1) {
		answer.ErrorCode = kerr.InvalidRequest.Code
		return answer
	}
	next, err := r.server.config.Node.InitProducer(ctx, previous, int64(q.TransactionTimeoutMillis))
	answer.ErrorCode = r.producerCode(previous.ID, err, q.Version >= initFencedFrom)
	if err == nil {
		answer.ProducerID, answer.ProducerEpoch = next.Producer, next.Epoch
	}
	return answer
}

// addPartitions answers AddPartitionsToTxn. If one of the partitions is refused, none is added.
func (r *call) addPartitions(q *kmsg.AddPartitionsToTxnRequest) (*kmsg.AddPartitionsToTxnResponse, error) {
	ctx, cancel := context.WithTimeout(r.ctx, groupTimeout)
	defer cancel()
	t := bus.Transactor{ID: q.TransactionalID, Producer: q.ProducerID, Epoch: q.ProducerEpoch}
	answer, refusal := kmsg.NewPtrAddPartitionsToTxnResponse(), r.checkID(access.Produce, t.ID)
	var partitions []bus.TopicPartition
	others := refusal // the code of the partitions that have none of their own
	for _, asked := range q.Topics {
		topic := kmsg.AddPartitionsToTxnResponseTopic{Topic: asked.Topic}
		for _, p := range asked.Partitions {
			out := kmsg.AddPartitionsToTxnResponseTopicPartition{Partition: p}
			if refusal == 0 {
				out.ErrorCode = transactionCode(r.checkPartition(ctx, asked.Topic, p), false)
			}
			if out.ErrorCode != 0 {
				others = kerr.OperationNotAttempted.Code
			}
			partitions = append(partitions, bus.TopicPartition{Topic: asked.Topic, Partition: p})
			topic.Partitions = append(topic.Partitions, out)
		}
		answer.Topics = append(answer.Topics, topic)
	}
	if others == 0 {
		others = r.producerCode(t.ID, r.server.config.Node.AddPartitions(ctx, t, partitions), q.Version >= fencedFrom)
	}
	for _, topic := range answer.Topics {
		for i, p := range topic.Partitions {
			topic.Partitions[i].ErrorCode = cmp.Or(p.ErrorCode, others)
		}
	}
	return answer, nil
}

// checkPartition returns an error unless a partition exists and the token has the scope of the call for it.
func (r *call) checkPartition(ctx context.Context, topic string, partition int32) error {
	if err := r.allow(topic); err != nil {
		return err
	}
	_, err := r.shardOf(ctx, topic, partition)
	return err
}

// addGroup answers AddOffsetsToTxn, which only begins a transaction if none is open. The group is not stored, because
// its offsets are kept with their partitions, which TxnOffsetCommit names later.
func (r *call) addGroup(q *kmsg.AddOffsetsToTxnRequest) (*kmsg.AddOffsetsToTxnResponse, error) {
	ctx, cancel := context.WithTimeout(r.ctx, groupTimeout)
	defer cancel()
	t := bus.Transactor{ID: q.TransactionalID, Producer: q.ProducerID, Epoch: q.ProducerEpoch}
	answer := kmsg.NewPtrAddOffsetsToTxnResponse()
	if answer.ErrorCode = cmp.Or(r.checkID(access.Produce, t.ID), r.allowGroup(q.Group)); answer.ErrorCode == 0 {
		answer.ErrorCode = r.producerCode(t.ID, r.server.config.Node.AddPartitions(ctx, t, nil), q.Version >= fencedFrom)
	}
	return answer, nil
}

// endTransaction answers EndTxn.
func (r *call) endTransaction(q *kmsg.EndTxnRequest) (*kmsg.EndTxnResponse, error) {
	ctx, cancel := context.WithTimeout(r.ctx, groupTimeout)
	defer cancel()
	t := bus.Transactor{ID: q.TransactionalID, Producer: q.ProducerID, Epoch: q.ProducerEpoch}
	answer := kmsg.NewPtrEndTxnResponse()
	if answer.ErrorCode = r.checkID(access.Produce, t.ID); answer.ErrorCode == 0 {
		err := r.server.config.Node.EndTransaction(ctx, t, q.Commit)
		answer.ErrorCode = r.producerCode(t.ID, err, q.Version >= fencedFrom)
	}
	return answer, nil
}
