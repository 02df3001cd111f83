package kafka

import (
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"leat/codecs/recordbatch"
	"leat/internal/fault"
	"leat/log"
	"leat/log/bus"
)

const (
	produceStorageError = 4 // first version whose clients know KAFKA_STORAGE_ERROR
	produceFlexible     = 9 // first version with compact fields
	// maxTimeout is the longest time that a client can ask to wait for an answer.
	maxTimeout = 5 * time.Minute
)

// pending is a batch of a produce request.
type pending struct {
	topic     string
	partition int32
	records   []byte
	acks      int16
	tenure    tenure // in which it is appended, if its producer is idempotent
	answer    kmsg.ProduceResponseTopicPartition
	// progress is that of this batch, and earlier that of the one before it in its partition. They are nil unless
	// requests overlap.
	progress, earlier *progress
}

// produceRequest is a Produce request with its batches in one list instead of Topics.
type produceRequest struct {
	kmsg.ProduceRequest
	batches []pending
}

// produce answers Produce.
func (r *call) produce(q *produceRequest) (*kmsg.ProduceResponse, error) {
	q.awaitQueued()
	batches := q.batches
	ctx, cancel := r.deadline(q.TimeoutMillis)
	defer cancel()
	appends := r.workers()
	for i := range batches {
		b := &batches[i]
		b.answer = kmsg.NewProduceResponseTopicPartition()
		b.answer.Partition, b.answer.BaseOffset = b.partition, -1
		if err := r.allowBatch(q.TransactionID, b.records); err != nil {
			b.answer.ErrorCode, b.answer.ErrorMessage = codeOf(err), messageOf(err)
			b.finish()
			continue
		}
		if i == len(batches)-1 {
			r.append(ctx, b)
			continue
		}
		appends.Go(func() { r.append(ctx, b) })
	}
	appends.Wait()
	if q.Acks == 0 { // the client expects no answer; an error ends the connection, as in Kafka
		if slices.ContainsFunc(batches, func(b pending) bool { return b.answer.ErrorCode != 0 }) {
			return nil, errClose
		}
		return nil, errNoResponse
	}
	answer := kmsg.NewPtrProduceResponse()
	for i := range batches {
		if last := len(answer.Topics) - 1; last < 0 || answer.Topics[last].Topic != batches[i].topic {
			answer.Topics = append(answer.Topics, kmsg.ProduceResponseTopic{Topic: batches[i].topic})
		}
		topic := &answer.Topics[len(answer.Topics)-1]
		topic.Partitions = append(topic.Partitions, batches[i].answer)
	}
	return answer, nil
}

// allowBatch returns an error for a transactional batch, unless its request has an ID that the token may use.
func (r *call) allowBatch(id *string, records []byte) error {
	switch {
	case !recordbatch.Transactional(records):
		return nil
	case id == nil:
		return refuse(kerr.TransactionalIDAuthorizationFailed.Code, "A transactional batch needs a transactional ID")
	}
	return r.allowID(r.served.scope, *id)
}

// readProduce decodes a Produce request. It may be much larger than other requests, so each partition is charged as it
// is read.
func (r *call) readProduce(body []byte) (kmsg.Request, error) {
	const batchBytes = 4 * entryBytes // with the message of an error
	q := new(produceRequest)
	in := kbin.Reader{Src: body}
	count, text, bytes := (*kbin.Reader).ArrayLen, (*kbin.Reader).NullableString, (*kbin.Reader).NullableBytes
	skipTags := func() {}
	if r.version >= produceFlexible {
		count, text = (*kbin.Reader).CompactArrayLen, (*kbin.Reader).CompactNullableString
		bytes, skipTags = (*kbin.Reader).CompactNullableBytes, func() { kmsg.SkipTags(&in) }
	}
	q.TransactionID, q.Acks, q.TimeoutMillis = text(&in), in.Int16(), in.Int32()
	for topics := count(&in); topics > 0 && in.Ok(); topics-- {
		topic := orEmpty(text(&in))
		for partitions := count(&in); partitions > 0 && in.Ok(); partitions-- {
			if err := r.reserve(batchBytes); err != nil {
				return nil, err
			}
			q.batches = append(q.batches, pending{topic: topic, partition: in.Int32(), records: bytes(&in), acks: q.Acks})
			skipTags()
		}
		skipTags()
	}
	return q, in.Complete()
}

// append appends a batch and sets its answer.
func (r *call) append(ctx context.Context, b *pending) {
	defer b.finish()
	var err error
	if id, epoch, sequence := recordbatch.Producer(b.records); id < 0 {
		err = r.store(ctx, b, nil)
	} else {
		producer := &bus.Producer{ID: id, Epoch: epoch, Sequence: sequence}
		producer.Transactional = recordbatch.Transactional(b.records)
		b.tenure = r.tenureOf(b.topic, b.partition)
		err = r.store(ctx, b, producer)
		b.awaitEarlier()
		err = r.server.failed.settle(batchSender{b.topic, b.partition, id}, producer, b.tenure, err)
	}
	b.answer.ErrorCode, b.answer.ErrorMessage = produceCode(err, r.version), messageOf(err)
}

// store appends a batch and sets the offsets in its answer. producer is nil unless it is idempotent.
func (r *call) store(ctx context.Context, b *pending, producer *bus.Producer) error {
	if err := r.allow(b.topic); err != nil {
		return err
	}
	// Waiting would delay the later requests of the connection, for whichever partitions.
	switch at, known := r.locate(b.topic, b.partition); {
	case at.Offline, known && !r.server.brokers.serves(at.Shard), r.ctx.Err() != nil:
		return errNotLeader
	case known && at.Leader == 0 && !r.server.config.Node.Lone():
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, electionWait)
		defer cancel()
	}
	p, err := r.partition(ctx, b.topic, b.partition)
	if err != nil {
		return err
	}
	if leader, other := r.server.brokers.elsewhere(p.Shard); other {
		b.answer.CurrentLeader.LeaderID = leader.id
		return errNotLeader
	}
	rules, err := r.produceRules(b.topic)
	if err != nil {
		return err
	}
	schema, err := r.enforcer(ctx, b.topic)
	if err != nil {
		return err
	}
	rules.packed = schema == nil && r.server.config.Node.KeepsPacked(b.topic, b.partition)
	var block log.Block
	batch, err := r.acceptBatch(ctx, &block, b.records, rules)
	defer r.requestMemory.Give(batch.HeldBytes)
	if err != nil {
		return refuse(batchCode(err), "%v", err)
	}
	if err := r.checkValues(ctx, schema, &block); err != nil {
		return err
	}
	a := bus.Append{Topic: b.topic, Partition: b.partition, Block: block, Packed: batch.Packed, Producer: producer}
	a.Everywhere = rules.everywhere && b.acks == allReplicas
	done, err := r.appendInOrder(ctx, b, a)
	if err == nil && done.Duplicate && producer.Transactional {
		err = r.checkDuplicate(ctx, b, a, done.Base)
	}
	if isReused(err) {
		b.answer.LogStartOffset = int64(p.First) // without it, Java's client retries until its delivery timeout
	}
	if err != nil {
		return err
	}
	b.answer.BaseOffset, b.answer.LogStartOffset = int64(done.Base), int64(p.First)
	if rules.appendTime {
		b.answer.LogAppendTime = r.appendTimeOf(b.topic, b.partition, done.Base)
	}
	return nil
}

// appendInOrder appends a batch behind the earlier ones of the connection for the same partition. Usually it waits for
// their outcome. But if it continues the sequence of an idempotent producer, the partition itself refuses it unless it
// has the batch before it. Then it does not wait, so that they can share a sync.
func (r *call) appendInOrder(ctx context.Context, b *pending, a bus.Append) (bus.Appended, error) {
	node := r.server.config.Node
	if b.progress != nil {
		a.Queued = b.progress.setQueued
	}
	if b.earlier != nil && b.earlier.continuedBy(a.Producer) {
		if done, err := node.Append(ctx, a); !isGap(err) {
			return done, err
		}
	}
	b.awaitEarlier()
	if a.Producer != nil {
		b.tenure = r.tenureOf(b.topic, b.partition)
		a.Producer.Resumes = r.server.failed.isOldest(batchSender{b.topic, b.partition, a.Producer.ID}, a.Producer, b.tenure)
	}
	return node.Append(ctx, a)
}

// errNotLeader makes a client look up the leader of a partition again.
var errNotLeader = fault.New(fault.NotLeader, "not_leader", "Another node leads the partition")

// produceCode returns the error code for a batch. Clients give up records after a code that they do not know as
// temporary, so only errors of the request itself may have one.
func produceCode(err error, version int16) int16 {
	switch code := codeOf(err); {
	case code == kerr.UnknownServerError.Code: // the records may have been stored
		return kerr.RequestTimedOut.Code
	case code == kerr.KafkaStorageError.Code && version < produceStorageError:
		return kerr.NotLeaderForPartition.Code
	default:
		return code
	}
}

// partition returns a partition of a topic that users can reach.
func (r *call) partition(ctx context.Context, topic string, partition int32) (bus.Partition, error) {
	if t, ok := r.server.config.Node.Topic(topic); ok && t.Internal {
		return bus.Partition{}, fault.New(fault.NotFound, "unknown_topic", "There is no topic %q", topic)
	}
	return r.server.config.Node.AwaitPartition(ctx, topic, partition)
}
