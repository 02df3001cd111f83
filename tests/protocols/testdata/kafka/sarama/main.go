// Command sarama uses that client against the brokers in its arguments. It fails if an answer is not as from Kafka.
package main

import (
	"context"
	"fmt"
	"os"
	"strconv"
	"time"

	"github.com/IBM/sarama"
)

const records = 100

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func run(brokers []string) error {
	config := sarama.NewConfig()
	config.Producer.Idempotent, config.Producer.RequiredAcks, config.Net.MaxOpenRequests = true, sarama.WaitForAll, 1
	config.Producer.Return.Successes, config.Consumer.Offsets.Initial = true, sarama.OffsetOldest
	admin, err := sarama.NewClusterAdmin(brokers, config)
	if err != nil {
		return err
	}
	defer admin.Close()
	if err := admin.CreateTopic("sarama", &sarama.TopicDetail{NumPartitions: 3, ReplicationFactor: 1}, false); err != nil {
		return err
	}
	producer, err := sarama.NewSyncProducer(brokers, config)
	if err != nil {
		return err
	}
	defer producer.Close()
	for i := range records {
		value := sarama.StringEncoder(strconv.Itoa(i))
		if _, _, err := producer.SendMessage(&sarama.ProducerMessage{Topic: "sarama", Key: value, Value: value}); err != nil {
			return err
		}
	}
	group, err := sarama.NewConsumerGroup(brokers, "sarama", config)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(context.Background(), 90*time.Second)
	defer cancel()
	seen := reader{values: make(chan string)}
	failed := make(chan error, 1)
	go func() { failed <- group.Consume(ctx, []string{"sarama"}, seen) }()
	all := make(map[string]bool)
	for len(all) < records {
		select {
		case value := <-seen.values:
			all[value] = true
		case err := <-failed:
			return fmt.Errorf("after %d records: %w", len(all), err)
		}
	}
	if err := group.Close(); err != nil {
		return err
	}
	offsets, err := admin.ListConsumerGroupOffsets("sarama", map[string][]int32{"sarama": {0, 1, 2}})
	if err != nil {
		return err
	}
	committed := int64(0)
	for _, p := range offsets.Blocks["sarama"] {
		committed += p.Offset
	}
	if committed != records {
		return fmt.Errorf("%d of %d records are committed", committed, records)
	}
	if err := admin.DeleteConsumerGroup("sarama"); err != nil {
		return err
	}
	if err := admin.DeleteTopic("sarama"); err != nil {
		return err
	}
	return transact(ctx, brokers, admin, *config)
}

// reader passes on the values that a group reads.
type reader struct{ values chan string }

func (reader) Setup(sarama.ConsumerGroupSession) error   { return nil }
func (reader) Cleanup(sarama.ConsumerGroupSession) error { return nil }

func (r reader) ConsumeClaim(session sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim) error {
	for message := range claim.Messages() {
		select {
		case r.values <- string(message.Value):
			session.MarkMessage(message, "")
		case <-session.Context().Done():
			return nil
		}
	}
	return nil
}
