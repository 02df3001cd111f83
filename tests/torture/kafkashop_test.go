package torture

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"leat/internal/testenv"
	"leat/tests/kafkatest"
)

const (
	orderPartitions   = 6
	paymentPartitions = 4
	kafkaCustomers    = 100
	frameBytes        = 5 // a zero and the schema ID
	// closingID marks the last record of each partition, whose timestamp closes all windows.
	closingID = 1 << 40
)

// kafkaShop writes orders in Avro and their payments in Protobuf to Kafka, in transactions. No ID is used twice, even
// after a failure, so whatever Kafka has committed in the end is a valid input.
type kafkaShop struct {
	kafka         *kafkatest.Cluster
	registry      *client
	paymentSchema uint32
	orderSchema   atomic.Pointer[orderSchema]
	committed     atomic.Int64 // orders whose commit was acknowledged
	aborted       atomic.Int64 // orders whose abort was acknowledged

	// Only one goroutine at a time produces.
	producer *kgo.Client // nil after a failure
	lastID   int64
}

// orderSchema is a version of orders-value. Each has one more leading field, so that a wrong version decodes wrongly.
type orderSchema struct {
	id      uint32
	padding int // number of leading fields
}

func openKafkaShop(t *testing.T, kafka *kafkatest.Cluster, registry string) *kafkaShop {
	s := &kafkaShop{kafka: kafka, registry: dial(t, registry)}
	for topic, partitions := range map[string]int{"orders": orderPartitions, "payments": paymentPartitions} {
		if err := kafka.CreateTopic(t.Context(), topic, partitions, "retention.ms=-1"); err != nil {
			t.Fatal(err)
		}
	}
	s.register(t, "unrelated", "AVRO", `"string"`) // makes the IDs differ from those of the copies
	s.paymentSchema = s.register(t, "payments-value", "PROTOBUF", `syntax = "proto3"; message Payment { int64 id = 1; int64 cents = 2; }`)
	s.orderSchema.Store(s.registerOrders(t, 0))
	t.Cleanup(s.disconnect)
	return s
}

func (s *kafkaShop) register(t *testing.T, subject, kind, schema string) uint32 {
	t.Helper()
	var registered struct{ ID uint32 }
	body := fmt.Sprintf(`{"schemaType":%q,"schema":%q}`, kind, schema)
	if err := json.Unmarshal(s.registry.must(t, http.MethodPost, "/subjects/"+subject+"/versions", nil, body).body, &registered); err != nil {
		t.Fatal(err)
	}
	return registered.ID
}

func (s *kafkaShop) registerOrders(t *testing.T, padding int) *orderSchema {
	fields := `{"name":"id","type":"long"},{"name":"customer","type":"long"}`
	for i := range padding {
		fields = fmt.Sprintf(`{"name":"pad%d","type":"long","default":0},%s`, i, fields)
	}
	return &orderSchema{s.register(t, "orders-value", "AVRO", `{"type":"record","name":"Order","fields":[`+fields+`]}`), padding}
}

func (s *kafkaShop) order(id int64) *kgo.Record {
	schema := s.orderSchema.Load()
	body := binary.AppendVarint(binary.AppendVarint(make([]byte, schema.padding), id), id%kafkaCustomers)
	return shopRecord("orders", orderPartitions, id, schema.id, body)
}

func (s *kafkaShop) payment(id int64) *kgo.Record {
	const firstMessage, idTag, centsTag = 0, 1 << 3, 2 << 3
	body := binary.AppendUvarint([]byte{firstMessage, idTag}, uint64(id))
	body = binary.AppendUvarint(append(body, centsTag), uint64(centsOf(id)))
	return shopRecord("payments", paymentPartitions, id, s.paymentSchema, body)
}

func centsOf(id int64) int64 { return 1 + id%997 }

// shopRecord returns a record whose timestamp grows by a millisecond with each ID.
func shopRecord(topic string, partitions, id int64, schema uint32, body []byte) *kgo.Record {
	const epoch, closingTime = 1_700_000_000_000, 1 << 30
	return &kgo.Record{
		Topic:     topic,
		Partition: int32(id % partitions),
		Key:       fmt.Append(nil, id),
		Value:     append(binary.BigEndian.AppendUint32([]byte{0}, schema), body...),
		Headers:   []kgo.RecordHeader{{Key: "trace", Value: fmt.Appendf(nil, "%x", id)}},
		Timestamp: time.UnixMilli(epoch + min(id, closingTime)),
	}
}

// sell writes a transaction with so many orders and their payments.
func (s *kafkaShop) sell(ctx context.Context, orders int, end kgo.TransactionEndTry) error {
	var records []*kgo.Record
	for range orders {
		s.lastID++
		records = append(records, s.order(s.lastID), s.payment(s.lastID))
	}
	if err := s.transact(ctx, records, end); err != nil {
		return err
	}
	if end == kgo.TryCommit {
		s.committed.Add(int64(orders))
	} else {
		s.aborted.Add(int64(orders))
	}
	return nil
}

// closeWindows writes a much later record to each partition. These orders and payments do not match each other.
func (s *kafkaShop) closeWindows(ctx context.Context) error {
	var records []*kgo.Record
	for range max(orderPartitions, paymentPartitions) {
		s.lastID++
		records = append(records, s.order(closingID+s.lastID), s.payment(2*closingID+s.lastID))
	}
	return s.transact(ctx, records, kgo.TryCommit)
}

func (s *kafkaShop) transact(ctx context.Context, records []*kgo.Record, end kgo.TransactionEndTry) (err error) {
	if s.producer == nil {
		s.producer, err = s.kafka.Client(kgo.TransactionalID("shop"), kgo.RecordPartitioner(kgo.ManualPartitioner()),
			kgo.RetryBackoffFn(func(int) time.Duration { return 100 * time.Millisecond }))
		if err != nil {
			return err
		}
	}
	ctx, cancel := context.WithTimeout(ctx, testenv.Patience/3)
	defer cancel()
	// A batch that has been sent ignores its context, but fails when the client is closed.
	keepOpen := context.AfterFunc(ctx, s.producer.Close)
	if err = s.producer.BeginTransaction(); err == nil {
		err = s.producer.ProduceSync(ctx, records...).FirstErr()
	}
	if err == nil {
		err = s.producer.EndTransaction(ctx, end)
	}
	if !keepOpen() {
		s.producer = nil
	}
	if err != nil {
		s.disconnect() // the next producer fences this one, which ends its transaction
	}
	return err
}

func (s *kafkaShop) disconnect() {
	if s.producer != nil {
		s.producer.Close()
		s.producer = nil
	}
}

// keepSelling writes about so many records a second until ctx ends, and more after an outage of Kafka. It aborts every
// seventh transaction.
func (s *kafkaShop) keepSelling(ctx context.Context, t *testing.T, perSecond int) {
	const transactionsPerSecond = 10
	began, ticks := time.Now(), time.Tick(time.Second/transactionsPerSecond)
	for n := 1; ctx.Err() == nil; n++ {
		due := int(time.Since(began).Seconds()*float64(perSecond))/2 - int(s.committed.Load())
		if err := s.sell(t.Context(), max(min(due, perSecond/2), orderPartitions), n%7 != 0); err != nil {
			t.Logf("the producer starts again: %v", err)
		}
		<-ticks
	}
}
