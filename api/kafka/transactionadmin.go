package kafka

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"leat/api/access"
	"leat/internal/readscope"
	"leat/log/bus"
)

// This file answers the calls with which tools inspect and abort transactions.

// listTransactions answers ListTransactions with the transactional IDs that this node coordinates.
func (r *call) listTransactions(q *kmsg.ListTransactionsRequest) (*kmsg.ListTransactionsResponse, error) {
	ctx, cancel := context.WithTimeout(r.ctx, groupTimeout)
	defer cancel()
	answer := kmsg.NewPtrListTransactionsResponse()
	if err := r.reserve(patternExpansion * min(len(orEmpty(q.TransactionalIDPattern)), maxPatternBytes)); err != nil {
		return nil, err
	}
	filter, valid := newTransactionFilter(q, r.server.config.Clock().UnixMilli())
	if !valid {
		answer.ErrorCode = kerr.InvalidRegularExpression.Code
		return answer, nil
	}
	answer.UnknownStateFilters = filter.unknownStates
	shards := slices.Sorted(maps.Keys(r.server.groupStore.shards()))
	ctx = readscope.With(ctx, readscope.Of(shards...))
	for _, shard := range shards {
		all, err := r.server.config.Node.ListTransactions(ctx, shard, filter.openOnly)
		all = slices.DeleteFunc(all, func(t bus.Transaction) bool {
			return ctx.Err() != nil || !r.sees(t.ID) || !filter.passes(&t) // a pattern can be slow
		})
		if err != nil || ctx.Err() != nil {
			answer.ErrorCode, answer.TransactionStates = kerr.CoordinatorLoadInProgress.Code, nil // which tools retry
			break
		}
		for _, t := range all {
			if err := r.charge(groupEntryBytes + len(t.ID)); err != nil {
				return nil, err
			}
			answer.TransactionStates = append(answer.TransactionStates, kmsg.ListTransactionsResponseTransactionState{
				TransactionalID: t.ID, ProducerID: t.Producer, TransactionState: string(t.State),
			})
		}
	}
	return answer, nil
}

// describeTransactions answers DescribeTransactions.
func (r *call) describeTransactions(q *kmsg.DescribeTransactionsRequest) (*kmsg.DescribeTransactionsResponse, error) {
	ctx, cancel := context.WithTimeout(r.ctx, groupTimeout)
	defer cancel()
	answer := kmsg.NewPtrDescribeTransactionsResponse()
	for _, id := range q.TransactionalIDs {
		out := kmsg.DescribeTransactionsResponseTransactionState{TransactionalID: id, ErrorCode: r.checkID(reading, id)}
		if out.ErrorCode == 0 {
			t, err := r.server.config.Node.Transaction(ctx, id)
			out.ErrorCode = transactionCode(err, true)
			if err == nil {
				fillTransaction(&out, &t)
			}
		}
		if err := r.charge(measure(&out).bytes()); err != nil {
			return nil, err
		}
		answer.TransactionStates = append(answer.TransactionStates, out)
	}
	return answer, nil
}

func fillTransaction(out *kmsg.DescribeTransactionsResponseTransactionState, t *bus.Transaction) {
	out.State, out.ProducerID, out.ProducerEpoch = string(t.State), t.Producer, t.Epoch
	out.TimeoutMillis, out.StartTimestamp = int32(t.TimeoutMs), cmp.Or(t.StartedMs, -1)
	byTopic := make(map[string][]int32)
	for _, p := range t.Partitions {
		byTopic[p.Topic] = append(byTopic[p.Topic], p.Partition)
	}
	for _, topic := range slices.Sorted(maps.Keys(byTopic)) {
		out.Topics = append(out.Topics,
			kmsg.DescribeTransactionsResponseTransactionStateTopic{Topic: topic, Partitions: byTopic[topic]})
	}
}

// describeProducers answers DescribeProducers. Followers answer too, because a tool that looks for hanging transactions
// asks one node about all of its replicas.
func (r *call) describeProducers(q *kmsg.DescribeProducersRequest) (*kmsg.DescribeProducersResponse, error) {
	ctx, cancel := context.WithTimeout(r.ctx, readTimeout)
	defer cancel()
	answer, reader := kmsg.NewPtrDescribeProducersResponse(), readCall{call: r, anyNode: true}
	for _, asked := range q.Topics {
		topic := kmsg.DescribeProducersResponseTopic{Topic: asked.Topic}
		for _, p := range asked.Partitions {
			var producers []bus.ProducerState
			_, err := reader.latest(ctx, asked.Topic, p)
			if err == nil {
				producers, err = r.server.config.Node.Producers(ctx, asked.Topic, p)
			} else if readCode(err) == kerr.UnknownTopicOrPartition.Code && !bus.ValidTopic(asked.Topic) {
				err = checkTopicName(asked.Topic)
			}
			out := kmsg.DescribeProducersResponseTopicPartition{
				Partition: p, ErrorCode: readCode(err), ErrorMessage: messageOf(err),
			}
			if err := r.charge(groupEntryBytes * len(producers)); err != nil {
				return nil, err
			}
			for _, s := range producers {
				out.ActiveProducers = append(out.ActiveProducers, kmsg.DescribeProducersResponseTopicPartitionActiveProducer{
					ProducerID: s.ID, ProducerEpoch: int32(s.Epoch), LastSequence: s.LastSequence, LastTimestamp: s.LastMs,
					CoordinatorEpoch: -1, CurrentTxnStartOffset: int64(s.OpenFrom),
				})
			}
			topic.Partitions = append(topic.Partitions, out)
		}
		answer.Topics = append(answer.Topics, topic)
	}
	return answer, nil
}

// writeMarkers answers WriteTxnMarkers, which tools send to abort a transaction in a partition. It aborts the whole
// transaction, because its producer could otherwise still commit the other partitions.
func (r *call) writeMarkers(q *kmsg.WriteTxnMarkersRequest) (*kmsg.WriteTxnMarkersResponse, error) {
	ctx, cancel := context.WithTimeout(r.ctx, readTimeout)
	defer cancel()
	answer, a := kmsg.NewPtrWriteTxnMarkersResponse(), aborting{call: r, outcomes: make(map[int64]error)}
	for _, m := range q.Markers {
		marker := kmsg.WriteTxnMarkersResponseMarker{ProducerID: m.ProducerID}
		for _, asked := range m.Topics {
			topic := kmsg.WriteTxnMarkersResponseMarkerTopic{Topic: asked.Topic}
			for _, p := range asked.Partitions {
				code := readCode(a.abort(ctx, &m, bus.TopicPartition{Topic: asked.Topic, Partition: p}))
				topic.Partitions = append(topic.Partitions,
					kmsg.WriteTxnMarkersResponseMarkerTopicPartition{Partition: p, ErrorCode: code})
			}
			marker.Topics = append(marker.Topics, topic)
		}
		answer.Markers = append(answer.Markers, marker)
	}
	return answer, nil
}

// aborting is a WriteTxnMarkers request in progress.
type aborting struct {
	*call
	open     map[batchSender]bus.Transactor // nil until it is needed
	unlisted error                          // why open lacks the transactions of a shard
	outcomes map[int64]error                // by producer
}

// abort aborts the transaction that the producer of a marker has open in a partition.
func (a *aborting) abort(ctx context.Context, m *kmsg.WriteTxnMarkersRequestMarker, p bus.TopicPartition) error {
	if err := a.checkPartition(ctx, p.Topic, p.Partition); err != nil {
		return err
	}
	if m.Committed {
		return refuse(kerr.InvalidRequest.Code, "Only its producer can commit a transaction")
	}
	if a.open == nil {
		a.listOpen(ctx)
	}
	t, ok := a.open[batchSender{p.Topic, p.Partition, m.ProducerID}]
	if !ok {
		return cmp.Or(a.unlisted, refuse(kerr.InvalidTxnState.Code, "The producer has no transaction in the partition"))
	}
	if err := a.allowID(access.Admin, t.ID); err != nil {
		return err
	}
	if t.Epoch != m.ProducerEpoch {
		return refuse(kerr.InvalidProducerEpoch.Code, "The producer has epoch %d", t.Epoch)
	}
	if _, done := a.outcomes[t.Producer]; !done {
		_, a.outcomes[t.Producer] = a.server.config.Node.AbortTransaction(ctx, t.ID, &t)
	}
	return a.outcomes[t.Producer]
}

// listOpen asks all shards for their open transactions, because a marker does not name the transactional ID.
func (a *aborting) listOpen(ctx context.Context) {
	ctx = readscope.With(ctx, readscope.All)
	a.open = make(map[batchSender]bus.Transactor)
	for _, shard := range a.server.config.Node.Shards() {
		if shard.ID == bus.MetaShard {
			continue
		}
		if shard.LeaderID == 0 {
			a.unlisted = errNoLeader
			continue
		}
		open, err := a.server.config.Node.ListTransactions(ctx, shard.ID, true)
		a.unlisted = cmp.Or(a.unlisted, err)
		for _, t := range open {
			for _, p := range t.Partitions {
				a.open[batchSender{p.Topic, p.Partition, t.Producer}] = t.Transactor
			}
		}
	}
}
