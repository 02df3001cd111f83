package kafkaclient

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"leat/tests/sim"
)

// Transactor is a transactional producer with one epoch, for one goroutine. Each call is retried for up to
// sim.RequestTimeout. After an error the producer is closed, and its transaction stays as it is.
type Transactor struct {
	id       string
	producer int64
	epoch    int16
	client   *kgo.Client
	close    func()
}

// NewTransactor starts a producer, which fences the earlier ones with its ID.
func NewTransactor(c *sim.Cluster, at *sim.Client, id string, timeout time.Duration) (*Transactor, error) {
	client := New(c, at, kgo.TransactionalID(id), kgo.TransactionTimeout(timeout),
		kgo.ConcurrentTransactionsBackoff(100*time.Millisecond))
	t := &Transactor{id: id, client: client, close: sync.OnceFunc(func() { go client.Close() })}
	err := t.call("initialize", func(ctx context.Context) (err error) {
		t.producer, t.epoch, err = client.ProducerID(ctx)
		if err != nil {
			return err
		}
		return client.BeginTransaction()
	})
	if err != nil {
		return nil, err
	}
	return t, nil
}

func (t *Transactor) String() string { return fmt.Sprintf("%s in epoch %d", t.id, t.epoch) }

// Close drops the connections, as a crash of the producer does.
func (t *Transactor) Close() { t.close() }

// call interrupts f with Close, because an idempotent producer ignores the context of a record that it has sent.
func (t *Transactor) call(what string, f func(context.Context) error) error {
	defer time.AfterFunc(sim.RequestTimeout, t.Close).Stop()
	if err := f(context.Background()); err != nil {
		t.Close()
		return fmt.Errorf("%s: %s: %w", t, what, err)
	}
	return nil
}

// Produce adds a record to the transaction.
func (t *Transactor) Produce(topic string, partition int32, value []byte) error {
	return t.ProduceRecords(&kgo.Record{Topic: topic, Partition: partition, Value: value})
}

// ProduceRecords adds records to the transaction.
func (t *Transactor) ProduceRecords(records ...*kgo.Record) error {
	return t.call("produce", func(ctx context.Context) error { return t.client.ProduceSync(ctx, records...).FirstErr() })
}

// SendOffset adds the offset of a group to a transaction that has a record.
func (t *Transactor) SendOffset(claim Claim, offset int64) error {
	err := t.request(&kmsg.AddOffsetsToTxnRequest{
		TransactionalID: t.id, ProducerID: t.producer, ProducerEpoch: t.epoch, Group: claim.Group,
	})
	if err != nil {
		return err
	}
	partitions := []kmsg.TxnOffsetCommitRequestTopicPartition{
		{Partition: claim.Partition, Offset: offset, LeaderEpoch: -1},
	}
	return t.request(&kmsg.TxnOffsetCommitRequest{
		TransactionalID: t.id, ProducerID: t.producer, ProducerEpoch: t.epoch,
		Group: claim.Group, MemberID: claim.MemberID, Generation: claim.Generation,
		Topics: []kmsg.TxnOffsetCommitRequestTopic{{Topic: claim.Topic, Partitions: partitions}},
	})
}

func (t *Transactor) request(request kmsg.Request) error {
	return t.call(kmsg.NameForKey(request.Key()), func(ctx context.Context) error {
		response, err := t.client.Request(ctx, request)
		if err != nil {
			return err
		}
		return errorOf(response)
	})
}

// End commits or aborts the transaction, and begins the next one.
func (t *Transactor) End(how kgo.TransactionEndTry) error {
	return t.call("end the transaction", func(ctx context.Context) error {
		if err := t.client.EndTransaction(ctx, how); err != nil {
			return err
		}
		return t.client.BeginTransaction()
	})
}
