package kafkatest

import (
	"context"
	"fmt"
	"maps"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"leat/internal/testenv"
)

// fetchByName is the last version of Fetch that has names of topics instead of IDs. Followers answer it too.
const fetchByName = 12

// Scan calls visit for each committed record of a topic, at least up to the present high watermarks. It therefore
// waits for open transactions. address lists brokers of Kafka or nodes of Leat, separated by commas.
func Scan(ctx context.Context, address, topic string, visit func(*kgo.Record)) error {
	client, err := newClient(address, kgo.ConsumeTopics(topic), kgo.KeepControlRecords(),
		kgo.FetchMaxWait(50*time.Millisecond))
	if err != nil {
		return err
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(ctx, 2*testenv.Patience)
	defer cancel()
	unread, err := highWatermarks(ctx, client, topic)
	for kerr.IsRetriable(err) && ctx.Err() == nil { // a partition is changing its leader
		time.Sleep(100 * time.Millisecond)
		unread, err = highWatermarks(ctx, client, topic)
	}
	if err != nil {
		return fmt.Errorf("find the ends of %s: %w", topic, err)
	}
	maps.DeleteFunc(unread, func(_ int32, end int64) bool { return end == 0 })
	for len(unread) > 0 {
		fetches := client.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			return fmt.Errorf("read %s up to %v: %w", topic, unread, err)
		}
		for r := range fetches.RecordsAll() {
			if !r.Attrs.IsControl() {
				visit(r)
			}
			if r.Offset+1 >= unread[r.Partition] {
				delete(unread, r.Partition)
			}
		}
	}
	return nil
}

func highWatermarks(ctx context.Context, client *kgo.Client, topic string) (map[int32]int64, error) {
	describe := &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: &topic}}}
	metadata, err := describe.RequestWith(ctx, client)
	if err == nil {
		err = kerr.ErrorForCode(metadata.Topics[0].ErrorCode)
	}
	if err != nil {
		return nil, err
	}
	const latest = -1
	asked := kmsg.ListOffsetsRequestTopic{Topic: topic}
	for _, p := range metadata.Topics[0].Partitions {
		asked.Partitions = append(asked.Partitions,
			kmsg.ListOffsetsRequestTopicPartition{Partition: p.Partition, CurrentLeaderEpoch: -1, Timestamp: latest})
	}
	request := kmsg.NewPtrListOffsetsRequest()
	request.Topics = append(request.Topics, asked)
	response, err := request.RequestWith(ctx, client)
	if err != nil {
		return nil, err
	}
	ends := map[int32]int64{}
	for _, p := range response.Topics[0].Partitions {
		if err := kerr.ErrorForCode(p.ErrorCode); err != nil {
			return nil, err
		}
		ends[p.Partition] = p.Offset
	}
	return ends, nil
}

// ScanReplica calls visit for each record in the broker's own replica of a partition, up to its high watermark. The
// broker need not be the leader.
func (b *Broker) ScanReplica(ctx context.Context, topic string, partition int32, visit func(*kgo.Record)) error {
	versions := kversion.Stable()
	versions.SetMaxKeyVersion(kmsg.Fetch.Int16(), fetchByName)
	client, err := newClient(b.Address(Plaintext), kgo.MaxVersions(versions))
	if err != nil {
		return err
	}
	defer client.Close()
	asked := kmsg.NewFetchRequestTopicPartition()
	asked.Partition, asked.PartitionMaxBytes = partition, 1<<20
	for {
		request := kmsg.NewPtrFetchRequest()
		request.Topics = []kmsg.FetchRequestTopic{{Topic: topic, Partitions: []kmsg.FetchRequestTopicPartition{asked}}}
		response, err := request.RequestWith(ctx, client.SeedBrokers()[0])
		if err == nil {
			err = kerr.ErrorForCode(response.ErrorCode)
		}
		if err != nil {
			return err
		}
		from := kgo.ProcessFetchPartitionOpts{Offset: asked.FetchOffset, Topic: topic, Partition: partition}
		got, next := kgo.ProcessFetchPartition(from, &response.Topics[0].Partitions[0], kgo.DefaultDecompressor(), nil)
		if got.Err != nil {
			return fmt.Errorf("read partition %d of %s at broker %d: %w", partition, topic, b.ID, got.Err)
		}
		got.EachRecord(visit)
		if next == asked.FetchOffset || next >= got.HighWatermark {
			return nil
		}
		asked.FetchOffset = next
	}
}
