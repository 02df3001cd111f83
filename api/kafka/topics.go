package kafka

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"leat/internal/bus"
	"leat/internal/fault"
	"leat/log"
)

// keyHash is the hash function of the topics that are created over this protocol.
const keyHash = bus.Murmur2

func checkTopicName(name string) error {
	if !bus.ValidTopic(name) {
		return refuse(kerr.InvalidTopicException.Code, "A topic's name has up to %d letters, digits, dots, "+
			"underscores and hyphens, and begins with a letter, digit or underscore", bus.MaxTopicName)
	}
	return nil
}

// deadline returns the context of a call whose client waits for that long.
func (r *call) deadline(timeoutMs int32) (context.Context, context.CancelFunc) {
	timeout := time.Duration(timeoutMs) * time.Millisecond
	if timeout <= 0 {
		timeout = r.server.limits.CallTimeout
	}
	return context.WithTimeout(r.ctx, min(timeout, maxTimeout))
}

// createTopics answers CreateTopics. Any replication factor is accepted: every node of the cluster has a replica.
func (r *call) createTopics(q *kmsg.CreateTopicsRequest) (*kmsg.CreateTopicsResponse, error) {
	ctx, cancel := r.deadline(q.TimeoutMillis)
	defer cancel()
	answer := kmsg.NewPtrCreateTopicsResponse()
	for i := range q.Topics {
		asked := &q.Topics[i]
		out := kmsg.NewCreateTopicsResponseTopic()
		out.Topic = asked.Topic
		partitions, policy, err := r.checkNewTopic(asked)
		if err == nil && !q.ValidateOnly {
			_, err = r.server.config.Node.CreateHashedTopic(ctx, asked.Topic, partitions, keyHash)
			if err == nil && policy != (bus.Retention{}) {
				err = r.server.config.Node.SetRetention(ctx, asked.Topic, bus.AnyPartition, policy)
			}
		}
		if err != nil {
			out.ErrorCode, out.ErrorMessage = codeOf(err), messageOf(err)
		} else {
			out.NumPartitions, out.ReplicationFactor = partitions, int16(len(r.server.brokers.all()))
			if applied, err := r.server.config.Node.Retention(asked.Topic); err == nil { // also that of all topics
				policy = applied
			}
			for _, s := range r.settingsWith(policy) { // Java's client expects them
				out.Configs = append(out.Configs, kmsg.CreateTopicsResponseTopicConfig{
					Name: s.Name, Value: s.Value, Source: int8(s.Source),
				})
			}
		}
		answer.Topics = append(answer.Topics, out)
	}
	return answer, nil
}

// checkNewTopic returns the number of partitions and the retention policy of a topic to be created.
func (r *call) checkNewTopic(asked *kmsg.CreateTopicsRequestTopic) (partitions int32, policy bus.Retention, err error) {
	if err := checkTopicName(asked.Topic); err != nil {
		return 0, policy, err
	}
	if err := r.allow(asked.Topic); err != nil {
		return 0, policy, err
	}
	if _, exists := r.server.config.Node.Topic(asked.Topic); exists {
		return 0, policy, fault.New(fault.Conflict, "topic_exists", "Topic %q exists", asked.Topic)
	}
	var changes []change
	for _, c := range asked.Configs {
		changes = append(changes, change{c.Name, c.Value})
	}
	if policy, err = r.apply(policy, changes); err != nil {
		return 0, policy, err
	}
	partitions = asked.NumPartitions
	if n := len(asked.ReplicaAssignment); n > 0 {
		partitions = int32(n)
	}
	if partitions == -1 {
		partitions = int32(r.server.limits.DefaultPartitions)
	}
	if partitions < 1 || int(partitions) > r.server.limits.Partitions {
		err = refuse(kerr.InvalidPartitions.Code, "A topic has 1 to %d partitions", r.server.limits.Partitions)
	}
	return partitions, policy, err
}

// deleteTopics answers DeleteTopics.
func (r *call) deleteTopics(q *kmsg.DeleteTopicsRequest) (*kmsg.DeleteTopicsResponse, error) {
	ctx, cancel := r.deadline(q.TimeoutMillis)
	defer cancel()
	answer := kmsg.NewPtrDeleteTopicsResponse()
	for _, name := range q.TopicNames {
		err := r.mayChange(name)
		if err == nil {
			err = r.server.config.Node.DeleteTopic(ctx, name)
		}
		answer.Topics = append(answer.Topics, kmsg.DeleteTopicsResponseTopic{
			Topic: &name, ErrorCode: codeOf(err), ErrorMessage: messageOf(err),
		})
	}
	return answer, nil
}

// mayChange returns an error if the client cannot change a topic.
func (r *call) mayChange(topic string) error {
	if err := r.allow(topic); err != nil {
		return err
	}
	if t, ok := r.server.config.Node.Topic(topic); !ok || t.Internal {
		return fault.New(fault.NotFound, "unknown_topic", "There is no topic %q", topic)
	}
	return nil
}

// createPartitions answers CreatePartitions.
func (r *call) createPartitions(q *kmsg.CreatePartitionsRequest) (*kmsg.CreatePartitionsResponse, error) {
	ctx, cancel := r.deadline(q.TimeoutMillis)
	defer cancel()
	answer := kmsg.NewPtrCreatePartitionsResponse()
	for _, asked := range q.Topics {
		err := r.mayChange(asked.Topic)
		var t bus.Topic
		if err == nil {
			t, _ = r.server.config.Node.Topic(asked.Topic)
			if asked.Count <= t.Partitions || int(asked.Count) > r.server.limits.Partitions {
				err = refuse(kerr.InvalidPartitions.Code, "Topic %q has %d partitions and can get up to %d",
					t.Name, t.Partitions, r.server.limits.Partitions)
			}
		}
		if err == nil && !q.ValidateOnly {
			_, err = r.server.config.Node.GrowTopic(ctx, asked.Topic, asked.Count)
		}
		answer.Topics = append(answer.Topics, kmsg.CreatePartitionsResponseTopic{
			Topic: asked.Topic, ErrorCode: codeOf(err), ErrorMessage: messageOf(err),
		})
	}
	return answer, nil
}

// deleteRecords answers DeleteRecords: it deletes the records below an offset, -1 being the end.
func (r *call) deleteRecords(q *kmsg.DeleteRecordsRequest) (*kmsg.DeleteRecordsResponse, error) {
	ctx, cancel := r.deadline(q.TimeoutMillis)
	defer cancel()
	answer := kmsg.NewPtrDeleteRecordsResponse()
	for _, asked := range q.Topics {
		topic := kmsg.DeleteRecordsResponseTopic{Topic: asked.Topic}
		for _, p := range asked.Partitions {
			out := kmsg.DeleteRecordsResponseTopicPartition{Partition: p.Partition, LowWatermark: -1}
			first, err := r.deleteBefore(ctx, asked.Topic, p.Partition, log.Offset(p.Offset))
			if out.ErrorCode = codeOf(err); err == nil {
				out.LowWatermark = int64(first)
			}
			topic.Partitions = append(topic.Partitions, out)
		}
		answer.Topics = append(answer.Topics, topic)
	}
	return answer, nil
}

func (r *call) deleteBefore(ctx context.Context, topic string, partition int32, before log.Offset) (log.Offset, error) {
	if err := r.mayChange(topic); err != nil {
		return 0, err
	}
	p, err := r.partition(ctx, topic, partition)
	if err != nil {
		return 0, err
	}
	if before == -1 {
		before = p.Next
	}
	if before < 0 || before > p.Next {
		return 0, fault.New(fault.OutOfRange, "offset_out_of_range", "The partition ends at %d", p.Next)
	}
	_, _, err = r.server.config.Node.DeleteBefore(ctx, topic, partition, before)
	return max(before, p.First), err
}
