//go:build linux

package main

import (
	"encoding/binary"
	"errors"
	"fmt"
	"iter"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"leat/client"
	"leat/tests/kafkatest"
)

// throughBench measures queries whose input and output are in Apache Kafka.
type throughBench struct {
	*engineBench
	kafka    *kafkatest.Cluster
	producer *kgo.Client // sends each record to the partition that it names
	registry *server
	names    int // that uniqueName has returned
}

// throughPartitions is the number of partitions of orders, payments and results.
const throughPartitions = 4

// besideKafka returns a function that starts Kafka and a registry, and calls measure. Without Kafka there are no rows.
func (e *engineBench) besideKafka(measure func(*throughBench) error) func() error {
	return func() (err error) {
		b := &throughBench{engineBench: new(*e)}
		b.data = filepath.Join(e.data, "through")
		defer os.RemoveAll(b.data)
		if b.kafka, err = b.prepareKafka(); b.kafka == nil {
			return err
		}
		defer b.kafka.Kill()
		if err := b.kafka.Start(b.ctx); err != nil {
			return err
		}
		if err := b.awaitCoordinator(); err != nil {
			return err
		}
		if b.registry, err = startLeat(b.ctx, b.binary, filepath.Join(b.data, "registry")); err != nil {
			return err
		}
		defer b.registry.kill()
		b.producer, err = b.kafka.Client(kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0),
			kgo.ProducerBatchCompression(kgo.NoCompression()))
		if err != nil {
			return err
		}
		defer b.producer.Close()
		return measure(b)
	}
}

// awaitCoordinator makes Kafka create the 50 partitions of its transaction log. The first sink would wait for that.
func (b *throughBench) awaitCoordinator() error {
	producer, err := b.kafka.Client(kgo.TransactionalID("first"), kgo.RetryTimeout(3*startTime), kgo.RequestRetries(1000))
	if err != nil {
		return err
	}
	defer producer.Close()
	if _, _, err := producer.ProducerID(b.ctx); err != nil {
		return fmt.Errorf("wait for Kafka's transaction coordinator: %w", err)
	}
	return nil
}

func (b *throughBench) brokerAddress() string { return b.kafka.Address(kafkatest.Plaintext) }

// uniqueName returns a name of which no other one is a prefix, as Flink needs for transactional IDs.
func (b *throughBench) uniqueName(prefix string) string {
	b.names++
	return fmt.Sprintf("%s%04d", prefix, b.names)
}

// startNode starts an empty node that has Kafka as the connection "prod". stop kills it and removes its data.
func (b *throughBench) startNode(flags ...string) (node *server, stop func(), err error) {
	dir := filepath.Join(b.data, b.uniqueName("node"))
	node, err = startLeat(b.ctx, b.binary, dir, append(flags, "--kafka", "prod=kafka://"+b.brokerAddress(),
		"--kafka-registry", "prod=http://"+b.registry.address)...)
	return node, func() {
		node.kill()
		_ = os.RemoveAll(dir)
		syscall.Sync()
	}, err
}

// startFlinkJobs starts testdata/flink/Through.java. It returns nil if Flink is missing or not wanted.
func (b *throughBench) startFlinkJobs() (*driver, error) {
	if b.alone {
		return nil, nil
	}
	return b.startFlink("Through", "Parallel", b.brokerAddress(), b.data)
}

// produceAll writes records to Kafka, and waits until they are acknowledged.
func (b *throughBench) produceAll(records iter.Seq[*kgo.Record]) error {
	var results kgo.FirstErrPromise
	for r := range records {
		if b.ctx.Err() != nil {
			break
		}
		b.producer.Produce(b.ctx, r, results.Promise())
	}
	return b.flush(&results)
}

// flush waits for the producer's results, or for an interrupt. That also ends the broker, which then never answers.
func (b *throughBench) flush(results *kgo.FirstErrPromise) error {
	if err := errors.Join(b.producer.Flush(b.ctx), b.ctx.Err()); err != nil {
		return err
	}
	return results.Err()
}

// orderTopics are a topic of orders and one of payments in Kafka, whose schemas are in its registry.
type orderTopics struct {
	prefix                 string // of both names
	orderSchema, paySchema uint32
}

func (b *throughBench) createOrderTopics() (orderTopics, error) {
	prefix, schemas := b.uniqueName("in"), b.registry.client.Schemas()
	order, err1 := schemas.Register(b.ctx, prefix+"orders-value", client.Definition{Text: orderSchema})
	pay, err2 := schemas.Register(b.ctx, prefix+"payments-value", client.Definition{Text: paymentSchema, Type: "PROTOBUF"})
	return orderTopics{prefix, order.ID, pay.ID}, errors.Join(err1, err2,
		b.kafka.CreateTopic(b.ctx, prefix+"orders", throughPartitions, "retention.ms=-1"),
		b.kafka.CreateTopic(b.ctx, prefix+"payments", throughPartitions, "retention.ms=-1"))
}

// pairs yields the orders and payments of newOrders in Confluent's framing.
func (in orderTopics) pairs(n int) iter.Seq2[*kgo.Record, *kgo.Record] {
	const firstMessage = 0
	orderFrame := string(binary.BigEndian.AppendUint32([]byte{0}, in.orderSchema))
	payFrame := string(append(binary.BigEndian.AppendUint32([]byte{0}, in.paySchema), firstMessage))
	return func(yield func(order, payment *kgo.Record) bool) {
		orders, payments := newOrders(n)
		for i := range n {
			var order, payment []byte
			order, orders = cutRecord(orders)
			payment, payments = cutRecord(payments)
			id, _, at := readOrder(order)
			record := func(topic, frame string, body []byte) *kgo.Record {
				return &kgo.Record{Topic: in.prefix + topic, Partition: int32(i % throughPartitions), Key: id,
					Value: append([]byte(frame), body...), Timestamp: time.UnixMilli(at)}
			}
			if !yield(record("orders", orderFrame, order), record("payments", payFrame, payment)) {
				return
			}
		}
	}
}

// connect creates a source for prod.orders and prod.payments, and a query with the name of its topic in Kafka.
func (b *throughBench) connect(node *server, in orderTopics, members, output string) error {
	const source = `{"name":"prod","kafka":"prod",
		"topics":[{"topic":"%[1]sorders","as":"orders"},{"topic":"%[1]spayments","as":"payments"}]}`
	if _, err := node.client.Sources().Create(b.ctx, fmt.Appendf(nil, source, in.prefix)); err != nil {
		return err
	}
	const query = `{"name":%[1]q,%[2]s,"sink":{"kafka":"prod","topic":%[1]q,"key":"id","format":"avro"}}`
	_, err := node.client.Queries().Create(b.ctx, fmt.Appendf(nil, query, output, members))
	return err
}

func (b *throughBench) createOutput() (topic string, err error) {
	topic = b.uniqueName("out")
	return topic, b.kafka.CreateTopic(b.ctx, topic, throughPartitions)
}
