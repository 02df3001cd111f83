//go:build linux

package main

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"

	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"

	"leat/client"
)

// appendedBytes is about how much each kind of large append writes.
const appendedBytes = 200_000_000

// writtenByAppends measures the bytes that a node writes for large appends.
func (b *bench) writtenByAppends() error {
	const dir = "written-appends"
	defer os.RemoveAll(filepath.Join(b.data, dir))
	node, port, err := b.startWithKafkaPort(dir)
	if err != nil {
		return err
	}
	defer node.kill()
	measure := func(what, topic string, produce func(topic string) (bytes int, err error)) error {
		if _, err := node.client.CreateTopic(b.ctx, topic, new(4)); err != nil {
			return err
		}
		before, err1 := node.writtenBytes()
		size, err2 := produce(topic)
		after, err3 := node.awaitQuiet(b.ctx)
		if err := errors.Join(err1, err2, err3); err != nil {
			return fmt.Errorf("%s: %w", what, err)
		}
		b.report.add(row{
			what: "bytes written for a byte of records: " + what, rate: fmt.Sprintf("%.2f", float64(after-before)/float64(size)),
			against: fmt.Sprintf("%d MB for %d MB", (after-before)/1e6, size/1e6),
		})
		return nil
	}
	const connections = 16
	err = measure(fmt.Sprintf("produce %d records a call, %d connections", batch, connections), "lines",
		func(topic string) (int, error) { return b.produceBulk(node, topic, connections) })
	if err != nil {
		return err
	}
	return measure("franz-go, 1000 B, 4 partitions", "batches", func(topic string) (int, error) {
		return b.produceBatches("127.0.0.1:"+strconv.Itoa(port), topic)
	})
}

// produceBulk produces lines over HTTP, and returns the size of the requests' bodies.
func (b *bench) produceBulk(node *server, topic string, connections int) (int, error) {
	body := bytes.Repeat(append(record(), '\n'), batch)
	calls := b.scaled(appendedBytes / len(body))
	var clients errgroup.Group
	clients.SetLimit(connections)
	for range calls {
		clients.Go(func() error {
			_, err := node.client.ProduceLines(b.ctx, topic, body, client.ProduceOptions{})
			return err
		})
	}
	return calls * len(body), clients.Wait()
}

// produceBatches produces large uncompressed batches over Kafka's protocol, and returns the size of the values.
func (b *bench) produceBatches(address, topic string) (int, error) {
	producer, err := kgo.NewClient(kgo.SeedBrokers(address), kgo.DefaultProduceTopic(topic),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.MaxBufferedRecords(kafkaUnanswered))
	if err != nil {
		return 0, fmt.Errorf("connect to the node: %w", err)
	}
	defer producer.Close()
	values, records := kafkaValues(), b.scaled(appendedBytes/kafkaRecordBytes)
	answers := kgo.AbortingFirstErrPromise(producer)
	for i := range records {
		producer.Produce(b.ctx, &kgo.Record{Value: values[i%len(values)]}, answers.Promise())
	}
	return records * kafkaRecordBytes, answers.Err()
}
