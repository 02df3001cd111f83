package kafka

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"leat/internal/fault"
	"leat/log"
	"leat/log/bus"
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

func errNoTopic(name string) error {
	return fault.New(fault.NotFound, "unknown_topic", "There is no topic %q", name)
}

// createTopics answers CreateTopics. Any replication factor is accepted: the cluster decides where its shards are.
func (r *call) createTopics(q *kmsg.CreateTopicsRequest) (*kmsg.CreateTopicsResponse, error) {
	ctx, cancel := r.deadline(q.TimeoutMillis)
	defer cancel()
	answer := kmsg.NewPtrCreateTopicsResponse()
	for i := range q.Topics {
		out := kmsg.NewCreateTopicsResponseTopic()
		created, values, err := r.createTopic(ctx, &q.Topics[i], q.ValidateOnly)
		out.Topic, out.ErrorCode, out.ErrorMessage = q.Topics[i].Topic, r.controllerCode(err), messageOf(err)
		if err == nil {
			out.NumPartitions, out.ReplicationFactor = created.Partitions, int16(r.server.replicationFactor())
		}
		if err == nil && !q.ValidateOnly {
			out.TopicID = idOf(created)
		}
		if err := r.chargeSettings(values); err != nil {
			return nil, err
		}
		for _, s := range values { // Java's client expects them
			out.Configs = append(out.Configs, kmsg.CreateTopicsResponseTopicConfig{
				Name: s.Name, Value: s.Value, Source: int8(s.Source),
			})
		}
		answer.Topics = append(answer.Topics, out)
	}
	return answer, nil
}

// createTopic creates a topic, or only checks that it could. It returns the topic and its settings.
func (r *call) createTopic(
	ctx context.Context, asked *kmsg.CreateTopicsRequestTopic, validateOnly bool,
) (bus.Topic, []described, error) {
	partitions, err := r.checkNewTopic(ctx, asked)
	if err != nil {
		return bus.Topic{}, nil, err
	}
	var changes []change
	for _, c := range asked.Configs {
		changes = append(changes, change{name: c.Name, value: c.Value})
	}
	own := bus.TopicSettings{Named: make(bus.NamedSettings)}
	warnings, err := r.server.edit(&own, changes)
	if err != nil {
		return bus.Topic{}, nil, err
	}
	created := bus.Topic{Partitions: partitions, Packs: true}
	if !validateOnly {
		if created, err = r.server.config.Node.CreateTopicWith(ctx, asked.Topic, partitions, keyHash, own); err != nil {
			return bus.Topic{}, nil, err
		}
		r.server.warnAbout(asked.Topic, warnings)
	}
	values, err := r.server.describeSettings(own, created.Packs)
	return created, values, err
}

// checkNewTopic returns the number of partitions of a topic to be created.
func (r *call) checkNewTopic(ctx context.Context, asked *kmsg.CreateTopicsRequestTopic) (partitions int32, err error) {
	if err := checkTopicName(asked.Topic); err != nil {
		return 0, err
	}
	if err := r.allow(asked.Topic); err != nil {
		return 0, err
	}
	// Another node may just have deleted the topic. Applications create their topics at each start, so the answer that
	// one exists does not need a majority.
	r.server.config.Node.Settle(ctx, bus.MetaShard)
	if _, exists := r.server.config.Node.Topic(asked.Topic); exists {
		return 0, fault.New(fault.Conflict, "topic_exists", "Topic %q already exists", asked.Topic)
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
	return partitions, err
}

// deleteTopics answers DeleteTopics.
func (r *call) deleteTopics(q *kmsg.DeleteTopicsRequest) (*kmsg.DeleteTopicsResponse, error) {
	ctx, cancel := r.deadline(q.TimeoutMillis)
	defer cancel()
	answer := kmsg.NewPtrDeleteTopicsResponse()
	topics := q.Topics
	for _, name := range q.TopicNames { // before version 6
		topics = append(topics, kmsg.DeleteTopicsRequestTopic{Topic: &name})
	}
	entries := make(map[topicID]int) // that have only this ID
	for _, asked := range topics {
		if asked.Topic == nil {
			entries[asked.TopicID]++
		}
	}
	for _, asked := range topics {
		out := kmsg.DeleteTopicsResponseTopic{Topic: asked.Topic, TopicID: asked.TopicID}
		var err error
		switch hasName, hasID := asked.Topic != nil, asked.TopicID != (topicID{}); {
		case hasName == hasID:
			err = refuse(kerr.InvalidRequest.Code, "Give either the name or the ID of a topic")
		case hasName:
			var deleted bus.Topic
			if deleted, err = r.deleteNamed(ctx, *asked.Topic); err == nil {
				out.TopicID = idOf(deleted)
			}
		case entries[asked.TopicID] == 0: // it has been refused as a duplicate
			continue
		case entries[asked.TopicID] > 1:
			entries[asked.TopicID] = 0
			err = refuse(kerr.InvalidRequest.Code, "The request has this topic ID more than once")
		default:
			out.Topic, err = r.deleteByID(ctx, asked.TopicID)
		}
		out.ErrorCode, out.ErrorMessage = r.controllerCode(err), messageOf(err)
		answer.Topics = append(answer.Topics, out)
	}
	return answer, nil
}

// deleteNamed deletes the topic with a name, and returns it.
func (r *call) deleteNamed(ctx context.Context, name string) (bus.Topic, error) {
	if err := r.mayChange(ctx, name); err != nil {
		return bus.Topic{}, err
	}
	t, _ := r.server.config.Node.Topic(name)
	if err := r.checkDeletion(ctx, t); err != nil {
		return t, err
	}
	return t, r.server.config.Node.DeleteTopic(ctx, name)
}

// checkDeletion refuses the deletion of a topic that is in use.
func (r *call) checkDeletion(ctx context.Context, t bus.Topic) error {
	if d := r.server.config.Dependents; d != nil && t.Source() == "" {
		return d.CheckTopicDeletion(ctx, r.rights, t.Name)
	}
	return nil
}

// deleteByID deletes the topic with an ID. name is nil if there is none, or if the token does not cover it.
func (r *call) deleteByID(ctx context.Context, id topicID) (name *string, err error) {
	t, err := r.findTopicByID(ctx, id)
	if err != nil {
		return nil, err
	}
	if err := r.checkDeletion(ctx, t); err != nil {
		return &t.Name, err
	}
	err = r.server.config.Node.DeleteTopicByID(ctx, t.ID)
	if fault.KindOf(err) == fault.NotFound {
		return nil, errNoTopicID()
	}
	return &t.Name, err
}

// mayChange returns an error if the client cannot change a topic. Otherwise this node now has all changes of topics
// that were acknowledged before the call.
func (r *call) mayChange(ctx context.Context, topic string) error {
	if err := r.allow(topic); err != nil {
		return err
	}
	node := r.server.config.Node
	if err := node.Confirm(ctx, bus.MetaShard); err != nil {
		return err
	}
	if t, ok := node.Topic(topic); !ok || t.Internal {
		return errNoTopic(topic)
	}
	return nil
}

// createPartitions answers CreatePartitions.
func (r *call) createPartitions(q *kmsg.CreatePartitionsRequest) (*kmsg.CreatePartitionsResponse, error) {
	ctx, cancel := r.deadline(q.TimeoutMillis)
	defer cancel()
	answer := kmsg.NewPtrCreatePartitionsResponse()
	for _, asked := range q.Topics {
		err := r.mayChange(ctx, asked.Topic)
		var t bus.Topic
		if err == nil {
			t, _ = r.server.config.Node.Topic(asked.Topic)
			if asked.Count <= t.Partitions || int(asked.Count) > r.server.limits.Partitions {
				err = refuse(kerr.InvalidPartitions.Code, "Topic %q has %d partitions and can get up to %d",
					t.Name, t.Partitions, r.server.limits.Partitions)
			} else if t.Mirrored {
				err = bus.OwnedError(t.Name, bus.MirrorPartitions)
			} else if t.Owned {
				err = bus.OwnedError(t.Name, bus.OnePartition)
			} else if d := r.server.config.Dependents; d != nil {
				err = d.CheckTopicGrowth(ctx, r.rights, t.Name)
			}
		}
		if err == nil && !q.ValidateOnly {
			_, err = r.server.config.Node.GrowTopic(ctx, asked.Topic, asked.Count)
		}
		answer.Topics = append(answer.Topics, kmsg.CreatePartitionsResponseTopic{
			Topic: asked.Topic, ErrorCode: r.controllerCode(err), ErrorMessage: messageOf(err),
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
			out.ErrorCode = r.redirectCode(err, kerr.NotLeaderForPartition)
			if err == nil {
				out.LowWatermark = int64(first)
			}
			topic.Partitions = append(topic.Partitions, out)
		}
		answer.Topics = append(answer.Topics, topic)
	}
	return answer, nil
}

func (r *call) deleteBefore(ctx context.Context, topic string, partition int32, before log.Offset) (log.Offset, error) {
	if err := r.allow(topic); err != nil {
		return 0, err
	}
	node := r.server.config.Node
	p, err := node.LatestPartition(ctx, topic, partition)
	if t, _ := node.Topic(topic); t.Internal {
		err = errNoTopic(topic)
	}
	if err != nil {
		return 0, err
	}
	if before == -1 {
		before = p.End()
	}
	if before < 0 || before > p.End() {
		return 0, fault.New(fault.OutOfRange, "offset_out_of_range", "The offset is out of range: the partition ends at %d",
			p.End())
	}
	_, _, err = node.DeleteBefore(r.inTermOf(ctx, r.ifLeader(p.Shard)), topic, partition, before)
	return max(before, p.First), err
}
