package kafka

import (
	"context"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"leat/api/kafka/coordinator"
	"leat/internal/bus"
	"leat/log"
)

// The offset that a group commits is that of the next record to Kafka's clients, and that of the last processed one in
// the log and over HTTP.
const nextToLast = 1

// listedGroups is how many groups of a topic are listed at most.
const listedGroups = 10_000

// commitOffsets answers OffsetCommit.
func (r groupCall) commitOffsets(q *kmsg.OffsetCommitRequest) (*kmsg.OffsetCommitResponse, error) {
	ctx, cancel := context.WithTimeout(r.ctx, r.server.limits.CallTimeout)
	defer cancel()
	code := r.checkGroup(q.Group)
	var generation coordinator.Generation
	if code == 0 {
		var refused coordinator.Code
		generation, refused = r.server.groups.Committing(coordinator.Member{
			Group: q.Group, ID: q.MemberID, Instance: orEmpty(q.InstanceID), Generation: q.Generation,
		})
		code = int16(refused)
	}
	answer := kmsg.NewPtrOffsetCommitResponse()
	commits := r.workers()
	for _, asked := range q.Topics {
		topic := kmsg.OffsetCommitResponseTopic{Topic: asked.Topic}
		topic.Partitions = make([]kmsg.OffsetCommitResponseTopicPartition, len(asked.Partitions))
		for i := range asked.Partitions {
			p, out := &asked.Partitions[i], &topic.Partitions[i]
			out.Partition, out.ErrorCode = p.Partition, code
			if code != 0 {
				continue
			}
			place := bus.GroupOffset{Group: q.Group, Topic: asked.Topic, Partition: p.Partition}
			commits.Go(func() { out.ErrorCode = r.commit(ctx, place, log.Offset(p.Offset), generation) })
		}
		answer.Topics = append(answer.Topics, topic)
	}
	commits.Wait()
	return answer, nil
}

func (r groupCall) commit(
	ctx context.Context, g bus.GroupOffset, next log.Offset, generation coordinator.Generation,
) int16 {
	if r.allow(g.Topic) != nil {
		return kerr.TopicAuthorizationFailed.Code
	}
	p, err := r.partition(ctx, g.Topic, g.Partition)
	if err != nil {
		return codeOf(err)
	}
	if next < 0 {
		return kerr.OffsetOutOfRange.Code
	}
	node := r.server.config.Node
	fence, err := generations{node}.fence(ctx, p.Shard, g.Group, generation)
	if err == nil {
		err = node.ResetGroup(ctx, g, next-nextToLast, fence)
	}
	if bus.IsFenced(err) {
		if now, failed := r.partition(ctx, g.Topic, g.Partition); failed == nil && now.Shard != p.Shard {
			return r.commit(ctx, g, next, generation) // the partition has moved meanwhile
		}
	}
	return codeOf(err)
}

// topicsOf returns the topics in which a group has committed and that the client may read.
func (r groupCall) topicsOf(group string) (topics []string, err error) {
	for _, t := range r.server.config.Node.ListTopics() {
		if !r.sees(t.Name) {
			continue
		}
		for p := range t.Partitions {
			_, ok, err := r.server.config.Node.Committed(bus.GroupOffset{Group: group, Topic: t.Name, Partition: p})
			if err != nil {
				return nil, err
			}
			if ok {
				topics = append(topics, t.Name)
				break
			}
		}
	}
	return topics, nil
}

// fetchOffsets answers OffsetFetch. Without topics, it is asked for all offsets of a group.
func (r groupCall) fetchOffsets(q *kmsg.OffsetFetchRequest) (*kmsg.OffsetFetchResponse, error) {
	ctx, cancel := context.WithTimeout(r.ctx, r.server.limits.CallTimeout)
	defer cancel()
	answer := kmsg.NewPtrOffsetFetchResponse()
	if q.Version >= 8 {
		for _, asked := range q.Groups {
			answer.Groups = append(answer.Groups, r.groupOffsets(ctx, asked))
		}
		return answer, nil
	}
	asked := kmsg.OffsetFetchRequestGroup{Group: q.Group}
	if q.Topics != nil {
		asked.Topics = []kmsg.OffsetFetchRequestGroupTopic{}
	}
	for _, t := range q.Topics {
		asked.Topics = append(asked.Topics, kmsg.OffsetFetchRequestGroupTopic{Topic: t.Topic, Partitions: t.Partitions})
	}
	found := r.groupOffsets(ctx, asked)
	answer.ErrorCode = found.ErrorCode
	for _, t := range found.Topics {
		topic := kmsg.OffsetFetchResponseTopic{Topic: t.Topic}
		for _, p := range t.Partitions {
			topic.Partitions = append(topic.Partitions, kmsg.OffsetFetchResponseTopicPartition{
				Partition: p.Partition, Offset: p.Offset, LeaderEpoch: -1, Metadata: p.Metadata, ErrorCode: p.ErrorCode,
			})
		}
		answer.Topics = append(answer.Topics, topic)
	}
	return answer, nil
}

func (r groupCall) groupOffsets(ctx context.Context, asked kmsg.OffsetFetchRequestGroup) kmsg.OffsetFetchResponseGroup {
	out := kmsg.OffsetFetchResponseGroup{Group: asked.Group, ErrorCode: r.checkGroup(asked.Group)}
	if out.ErrorCode != 0 {
		return out
	}
	node := r.server.config.Node
	for _, s := range node.Shards() { // commits through any node are seen
		if err := node.Confirm(ctx, s.ID); err != nil {
			out.ErrorCode = codeOf(err)
			return out
		}
	}
	all := asked.Topics == nil
	if all {
		topics, err := r.topicsOf(asked.Group)
		if err != nil {
			out.ErrorCode = codeOf(err)
			return out
		}
		for _, name := range topics {
			t, _ := node.Topic(name)
			topic := kmsg.OffsetFetchRequestGroupTopic{Topic: name}
			for p := range t.Partitions {
				topic.Partitions = append(topic.Partitions, p)
			}
			asked.Topics = append(asked.Topics, topic)
		}
	}
	for _, t := range asked.Topics {
		topic := kmsg.OffsetFetchResponseGroupTopic{Topic: t.Topic}
		for _, p := range t.Partitions {
			found := kmsg.OffsetFetchResponseGroupTopicPartition{Partition: p, Offset: -1, LeaderEpoch: -1, Metadata: new("")}
			committed, ok, err := node.Committed(bus.GroupOffset{Group: asked.Group, Topic: t.Topic, Partition: p})
			if found.ErrorCode = codeOf(err); r.allow(t.Topic) != nil {
				found.ErrorCode, ok = kerr.TopicAuthorizationFailed.Code, false
			}
			if ok {
				found.Offset = int64(committed + nextToLast)
			}
			if ok || !all || err != nil {
				topic.Partitions = append(topic.Partitions, found)
			}
		}
		out.Topics = append(out.Topics, topic)
	}
	return out
}

// deleteOffsets answers OffsetDelete: it deletes the offsets of a group in whole topics.
func (r groupCall) deleteOffsets(q *kmsg.OffsetDeleteRequest) (*kmsg.OffsetDeleteResponse, error) {
	ctx, cancel := context.WithTimeout(r.ctx, r.server.limits.CallTimeout)
	defer cancel()
	answer := kmsg.NewPtrOffsetDeleteResponse()
	if answer.ErrorCode = r.checkGroup(q.Group); answer.ErrorCode != 0 {
		return answer, nil
	}
	if d, ok := r.server.groups.Describe(q.Group); ok && len(d.Members) > 0 {
		answer.ErrorCode = kerr.NonEmptyGroup.Code
		return answer, nil
	}
	for _, asked := range q.Topics {
		var err error
		code := kerr.TopicAuthorizationFailed.Code
		if r.allow(asked.Topic) == nil {
			_, err = r.server.config.Node.DeleteGroup(ctx, asked.Topic, q.Group)
			code = codeOf(err)
		}
		topic := kmsg.OffsetDeleteResponseTopic{Topic: asked.Topic}
		for _, p := range asked.Partitions {
			topic.Partitions = append(topic.Partitions,
				kmsg.OffsetDeleteResponseTopicPartition{Partition: p.Partition, ErrorCode: code})
		}
		answer.Topics = append(answer.Topics, topic)
	}
	return answer, nil
}

// listGroups answers ListGroups with the groups that this node coordinates, including those that only have offsets.
func (r groupCall) listGroups(q *kmsg.ListGroupsRequest) (*kmsg.ListGroupsResponse, error) {
	answer := kmsg.NewPtrListGroupsResponse()
	if r.allowAny() != nil {
		answer.ErrorCode = kerr.ClusterAuthorizationFailed.Code
		return answer, nil
	}
	names := make(map[string]bool)
	for _, name := range r.server.groups.Names() {
		names[name] = true
	}
	for _, t := range r.server.config.Node.ListTopics() {
		if r.sees(t.Name) {
			stored, err := r.server.config.Node.Groups(t.Name, "", listedGroups)
			if err != nil {
				answer.ErrorCode = codeOf(err)
				return answer, nil
			}
			for _, name := range stored {
				names[name] = true
			}
		}
	}
	for _, name := range slices.Sorted(maps.Keys(names)) {
		if r.checkGroup(name) != 0 {
			continue
		}
		d, _ := r.server.groups.Describe(name)
		if len(q.StatesFilter) == 0 || slices.Contains(q.StatesFilter, d.State) {
			answer.Groups = append(answer.Groups, kmsg.ListGroupsResponseGroup{
				Group: name, ProtocolType: d.ProtocolType, GroupState: d.State, GroupType: "classic",
			})
		}
	}
	return answer, nil
}
