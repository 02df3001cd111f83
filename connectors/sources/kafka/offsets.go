package kafka

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"leat/connectors/kafkaconn"
	"leat/queries/node/supervisor"
)

// The isolation levels of requests.
const (
	readUncommitted int8 = 0
	readCommitted   int8 = 1
)

// offsets has an offset for each of some partitions.
type offsets map[remotePartition]int64

var errNoLeader = errors.New("it has no leader in Kafka")

// leaderCall sends one request to a broker, and passes each partition of the response to found.
type leaderCall func(
	ctx context.Context, broker *kgo.Broker, topics map[string][]int32, found func(remotePartition, int64, int16),
) error

// askLeaders calls the leaders of some partitions concurrently. The error is that of the first partition that the
// result lacks.
func (c *client) askLeaders(ctx context.Context, m *metadata, of []remotePartition, call leaderCall) (offsets, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTime)
	defer cancel()
	byBroker := map[int32]map[string][]int32{}
	for _, p := range of {
		if leader, ok := m.leaders[p]; ok {
			if byBroker[leader.broker] == nil {
				byBroker[leader.broker] = map[string][]int32{}
			}
			byBroker[leader.broker][p.topic] = append(byBroker[leader.broker][p.topic], p.index)
		}
	}
	var mu sync.Mutex
	var calls sync.WaitGroup
	result, refused, failed := offsets{}, map[remotePartition]error{}, map[int32]error{}
	for broker, topics := range byBroker {
		calls.Go(func() {
			err := call(ctx, c.kafka.Broker(int(broker)), topics, func(p remotePartition, offset int64, code int16) {
				mu.Lock()
				defer mu.Unlock()
				refused[p] = kerr.ErrorForCode(code)
				if code == 0 {
					result[p] = offset
				}
			})
			mu.Lock()
			defer mu.Unlock()
			failed[broker] = err
		})
	}
	calls.Wait()
	for _, p := range of {
		if _, ok := result[p]; !ok {
			cause := errNoLeader
			if leader, ok := m.leaders[p]; ok {
				cause = cmp.Or(c.connection.ExplainACL(cmp.Or(refused[p], failed[leader.broker]), "Read", p.topic), cause)
			}
			return result, fmt.Errorf("partition %d of topic %q: %w", p.index, p.topic, cause)
		}
	}
	return result, nil
}

// listOffsets returns the first offsets from a timestamp on, or -1 where there is none. ms may be latest or earliest.
func (c *client) listOffsets(
	ctx context.Context, m *metadata, of []remotePartition, ms int64, isolation int8,
) (offsets, error) {
	return c.askLeaders(ctx, m, of, func(
		ctx context.Context, broker *kgo.Broker, topics map[string][]int32, found func(remotePartition, int64, int16),
	) error {
		request := kmsg.NewPtrListOffsetsRequest()
		request.ReplicaID, request.IsolationLevel = -1, isolation
		for _, name := range slices.Sorted(maps.Keys(topics)) {
			t := kmsg.ListOffsetsRequestTopic{Topic: name}
			for _, index := range topics[name] {
				t.Partitions = append(t.Partitions, kmsg.ListOffsetsRequestTopicPartition{
					Partition: index, CurrentLeaderEpoch: m.leaders[remotePartition{name, index}].epoch, Timestamp: ms,
				})
			}
			request.Topics = append(request.Topics, t)
		}
		response, err := broker.RetriableRequest(ctx, request)
		if err != nil {
			return err
		}
		for _, t := range response.(*kmsg.ListOffsetsResponse).Topics {
			for _, p := range t.Partitions {
				found(remotePartition{t.Topic, p.Partition}, p.Offset, p.ErrorCode)
			}
		}
		return nil
	})
}

// epochEnds returns where the leader epochs of some positions end in the leaders' logs, or -1 where that is unknown. It
// leaves out the partitions whose leader has not changed.
func (c *client) epochEnds(ctx context.Context, m *metadata, at map[remotePartition]position) (offsets, error) {
	of := slices.DeleteFunc(slices.Collect(maps.Keys(at)), func(p remotePartition) bool {
		return !at[p].precedes(m.leaders[p])
	})
	return c.askLeaders(ctx, m, of, func(
		ctx context.Context, broker *kgo.Broker, topics map[string][]int32, found func(remotePartition, int64, int16),
	) error {
		request := kmsg.NewPtrOffsetForLeaderEpochRequest()
		request.ReplicaID = -1
		for _, name := range slices.Sorted(maps.Keys(topics)) {
			t := kmsg.OffsetForLeaderEpochRequestTopic{Topic: name}
			for _, index := range topics[name] {
				p := remotePartition{name, index}
				t.Partitions = append(t.Partitions, kmsg.OffsetForLeaderEpochRequestTopicPartition{
					Partition: index, CurrentLeaderEpoch: m.leaders[p].epoch, LeaderEpoch: at[p].Epoch,
				})
			}
			request.Topics = append(request.Topics, t)
		}
		response, err := broker.RetriableRequest(ctx, request)
		if err != nil {
			return err
		}
		for _, t := range response.(*kmsg.OffsetForLeaderEpochResponse).Topics {
			for _, p := range t.Partitions {
				found(remotePartition{t.Topic, p.Partition}, p.EndOffset, p.ErrorCode)
			}
		}
		return nil
	})
}

// precedes reports whether an earlier leader has written the last record, so that the log may have diverged since.
func (p position) precedes(leader leadership) bool { return p.Epoch >= 0 && p.Epoch < leader.epoch }

// persist calls try with fresh metadata until it succeeds, for about as long as an election in Kafka takes.
func (c *client) persist(ctx context.Context, mirrors []*mirror, try func(*metadata) error) error {
	until := c.node.Clock.Now().Add(requestTime)
	for pause := supervisor.FirstBackoff; ; pause = min(2*pause, time.Second) {
		now, err := c.metadataOf(ctx, mirrors)
		if err != nil {
			return err
		}
		for _, m := range mirrors {
			err = cmp.Or(err, c.topicError(now, m.remote))
		}
		if err == nil {
			err = try(now)
		}
		if err == nil || kafkaconn.Denied(err) || c.node.Clock.Now().After(until) || !c.node.Sleep(ctx, pause) {
			return err
		}
	}
}

// commit stores offsets for a consumer group without members.
func (c *client) commit(ctx context.Context, m *metadata, group string, at offsets) error {
	ctx, cancel := context.WithTimeout(ctx, requestTime)
	defer cancel()
	request := kmsg.NewPtrOffsetCommitRequest()
	request.Group = group
	for _, name := range slices.Sorted(maps.Keys(m.topics)) {
		t := kmsg.OffsetCommitRequestTopic{Topic: name, TopicID: m.topics[name].TopicID}
		for _, p := range m.partitionsOf(name) {
			if offset, ok := at[p]; ok {
				one := kmsg.NewOffsetCommitRequestTopicPartition()
				one.Partition, one.Offset = p.index, offset
				t.Partitions = append(t.Partitions, one)
			}
		}
		if t.Partitions != nil {
			request.Topics = append(request.Topics, t)
		}
	}
	response, err := request.RequestWith(ctx, c.kafka)
	for i := 0; err == nil && i < len(response.Topics); i++ {
		for _, p := range response.Topics[i].Partitions {
			err = cmp.Or(err, kerr.ErrorForCode(p.ErrorCode))
		}
	}
	if errors.Is(err, kerr.GroupAuthorizationFailed) {
		return c.connection.ExplainACL(err, "Read", group)
	}
	return c.connection.Explain(err)
}
