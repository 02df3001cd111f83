package main

import (
	"context"
	"errors"
	"fmt"
	"strconv"

	"github.com/IBM/sarama"
)

// transactions is the name of a topic and of a group.
const transactions = "transactions"

// transact commits transactions 1 and 3, and aborts 2 and 4. Sarama does not tell the position of a consumer, so
// transaction 5 shows that it has passed the aborted end.
func transact(ctx context.Context, brokers []string, admin sarama.ClusterAdmin, config sarama.Config) error {
	config.Producer.Transaction.ID, config.Producer.Compression = "sarama", sarama.CompressionGZIP
	config.Consumer.IsolationLevel, config.Consumer.Return.Errors = sarama.ReadCommitted, true
	err1 := admin.CreateTopic(transactions, &sarama.TopicDetail{NumPartitions: 1, ReplicationFactor: 1}, false)
	producer, err2 := sarama.NewSyncProducer(brokers, &config)
	consumer, err3 := sarama.NewConsumer(brokers, &config)
	if err := errors.Join(err1, err2, err3); err != nil {
		return err
	}
	defer producer.Close()
	defer consumer.Close()
	for n := 1; n <= 4; n++ {
		if err := sendTransaction(producer, n); err != nil {
			return err
		}
	}
	offsets, err := admin.ListConsumerGroupOffsets(transactions, map[string][]int32{transactions: {0}})
	if err != nil {
		return err
	}
	if got := offsets.GetBlock(transactions, 0).Offset; got != 3 {
		return fmt.Errorf("the group has offset %d, want 3", got)
	}
	partition, err := consumer.ConsumePartition(transactions, 0, sarama.OffsetOldest)
	if err != nil {
		return err
	}
	defer partition.Close()
	return errors.Join(expect(ctx, partition, "111333"), sendTransaction(producer, 5), expect(ctx, partition, "555"))
}

// sendTransaction sends n as three records and as the offset of the group. It commits if n is odd, and else aborts.
func sendTransaction(producer sarama.SyncProducer, n int) error {
	var messages []*sarama.ProducerMessage
	for range 3 {
		value := sarama.StringEncoder(strconv.Itoa(n))
		messages = append(messages, &sarama.ProducerMessage{Topic: transactions, Value: value})
	}
	offsets := map[string][]*sarama.PartitionOffsetMetadata{transactions: {{Offset: int64(n)}}}
	end := producer.AbortTxn
	if n%2 == 1 {
		end = producer.CommitTxn
	}
	return errors.Join(producer.BeginTxn(), producer.SendMessages(messages),
		producer.AddOffsetsToTxn(offsets, transactions), end())
}

// expect reads one record for each character of want.
func expect(ctx context.Context, partition sarama.PartitionConsumer, want string) error {
	got := ""
	for range want {
		select {
		case message := <-partition.Messages():
			got += string(message.Value)
		case err := <-partition.Errors():
			return err
		case <-ctx.Done():
		}
	}
	if got != want {
		return fmt.Errorf("the consumer reads %q, want %q", got, want)
	}
	return nil
}
