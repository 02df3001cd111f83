package kafka

import (
	"context"
	"math"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"leat/api/access"
	"leat/internal/fault"
	"leat/log/bus"
)

// metadata answers Metadata: the nodes, and the topics with the leader of each partition.
func (r *call) metadata(q *kmsg.MetadataRequest) (*kmsg.MetadataResponse, error) {
	if r.server.brokers.stranded() {
		return nil, errClose // an answer would replace the client's other addresses with that of this node
	}
	r.refer()
	ctx, cancel := context.WithTimeout(r.ctx, r.server.limits.CallTimeout)
	defer cancel()
	answer := kmsg.NewPtrMetadataResponse()
	if id, ok := r.server.config.Node.PublicID(); ok {
		answer.ClusterID = &id
	}
	all := r.server.brokers.all()
	answer.ControllerID, answer.AuthorizedOperations = r.server.brokers.controller(all).id, math.MinInt32
	for _, b := range all {
		answer.Brokers = append(answer.Brokers, kmsg.MetadataResponseBroker{NodeID: b.id, Host: b.host, Port: b.port})
	}
	describe := r.topicDescriber()
	if q.Topics == nil || q.Version == 0 && len(q.Topics) == 0 {
		for _, t := range r.server.config.Node.ListTopics() {
			if !r.sees(t.Name) {
				continue
			}
			if err := r.chargePartitions(t); err != nil {
				return nil, err
			}
			answer.Topics = append(answer.Topics, describe(t))
		}
		return answer, nil
	}
	names, ids := make(map[string]bool), make(map[topicID]bool)
	for _, asked := range q.Topics {
		var t bus.Topic
		var err error
		failed := kmsg.NewMetadataResponseTopic()
		switch {
		case asked.Topic == nil && q.Version < 12: // versions 10 and 11 have the field, but Kafka does not support it
			failed.TopicID, err = asked.TopicID, refuse(kerr.InvalidRequest.Code, "Topic IDs need version 12")
		case asked.Topic == nil || asked.TopicID != topicID{} && q.Version >= 12: // Java's client adds an empty name
			if ids[asked.TopicID] {
				continue
			}
			ids[asked.TopicID], failed.TopicID = true, asked.TopicID
			t, err = r.findTopicByID(ctx, asked.TopicID)
		case names[*asked.Topic]:
			continue
		default:
			names[*asked.Topic], failed.Topic = true, asked.Topic
			t, err = r.findTopic(ctx, *asked.Topic, q.Version < 4 || q.AllowAutoTopicCreation)
		}
		if err != nil {
			failed.ErrorCode = r.redirectCode(err, kerr.LeaderNotAvailable)
			answer.Topics = append(answer.Topics, failed)
			continue
		}
		if err := r.chargePartitions(t); err != nil {
			return nil, err
		}
		answer.Topics = append(answer.Topics, describe(t))
	}
	return answer, nil
}

// topicDescriber returns a function that makes the entry of a topic in the response to Metadata.
func (r *call) topicDescriber() func(bus.Topic) kmsg.MetadataResponseTopic {
	const firstWithEpochs, firstWithIDs = 7, 10
	hasEpochs := r.version >= firstWithEpochs && r.software.usesEpochs()
	announce := noID
	if r.version >= firstWithIDs {
		announce = idOf
	}
	leaders := r.server.brokers.leaders()
	replicas := r.server.brokers.replicas(leaders)
	substitute := noBroker
	if r.version < firstWithEpochs {
		substitute = r.server.brokers.substitute()
	}
	return func(t bus.Topic) kmsg.MetadataResponseTopic {
		out := r.describeTopic(t, leaders, replicas)
		if substitute != noBroker {
			fillLeaders(out.Partitions, substitute.id)
		}
		out.TopicID = announce(t)
		if hasEpochs {
			for i := range out.Partitions {
				out.Partitions[i].LeaderEpoch = epochOf(t)
			}
		}
		return out
	}
}

// chargePartitions reserves the memory for a topic with all its partitions in the response.
func (r *call) chargePartitions(t bus.Topic) error {
	const partitionBytes = 128
	return r.charge(len(t.Name) + partitionBytes*int(1+t.Partitions))
}

// findTopic returns a topic. If create is true and the token allows to write to it, it creates a missing one.
func (r *call) findTopic(ctx context.Context, name string, create bool) (bus.Topic, error) {
	node := r.server.config.Node
	if err := r.allow(name); err != nil {
		return bus.Topic{}, err
	}
	if t, ok := node.Topic(name); ok && !t.Internal {
		return t, nil
	}
	if err := checkTopicName(name); err != nil {
		return bus.Topic{}, err
	}
	if err := node.Confirm(ctx, bus.MetaShard); err != nil { // another node may just have created it
		return bus.Topic{}, err
	}
	if t, ok := node.Topic(name); ok {
		return t, nil
	}
	if !create || !r.server.config.AutoCreate || !r.holds(access.Admin|access.Produce, name) || isKafkasOwn(name) {
		return bus.Topic{}, errNoTopic(name)
	}
	t, err := node.CreateHashedTopic(ctx, name, int32(r.server.limits.DefaultPartitions), keyHash)
	if fault.KindOf(err) == fault.Conflict { // created at the same time in another way
		if t, ok := node.Topic(name); ok {
			return t, nil
		}
	}
	return t, err
}

// isKafkasOwn reports whether a name is that of one of Kafka's internal topics. Tools ask for these, which must not
// create them.
func isKafkasOwn(name string) bool {
	switch name {
	case "__consumer_offsets", "__transaction_state", "__share_group_state", "__cluster_metadata", "__remote_log_metadata":
		return true
	}
	return false
}

func (r *call) describeTopic(
	t bus.Topic, leaders map[uint64]broker, replicas map[uint64][]int32,
) kmsg.MetadataResponseTopic {
	out := kmsg.NewMetadataResponseTopic()
	out.Topic = &t.Name
	for i := range t.Partitions {
		p := kmsg.NewMetadataResponseTopicPartition()
		p.Partition, p.Leader = i, r.server.brokers.self().id
		p.Replicas = []int32{p.Leader}
		at, known := r.locate(t.Name, i)
		if known && replicas[at.Shard] != nil {
			p.Leader, p.Replicas = leaders[at.Shard].id, replicas[at.Shard]
		}
		p.ISR = p.Replicas
		if at.Offline || leaders[at.Shard] == noBroker { // producers then prefer the other partitions
			p.Leader, p.ISR, p.ErrorCode = -1, nil, kerr.LeaderNotAvailable.Code
		}
		out.Partitions = append(out.Partitions, p)
	}
	return out
}

// describeCluster answers DescribeCluster.
func (r *call) describeCluster(*kmsg.DescribeClusterRequest) (*kmsg.DescribeClusterResponse, error) {
	r.refer()
	answer := kmsg.NewPtrDescribeClusterResponse()
	id, ok := r.server.config.Node.PublicID()
	if !ok {
		answer.ErrorCode, answer.ErrorMessage = kerr.BrokerNotAvailable.Code, new("The node is starting")
	}
	all := r.server.brokers.all()
	answer.ClusterID, answer.ControllerID = id, r.server.brokers.controller(all).id
	for _, b := range all {
		answer.Brokers = append(answer.Brokers, kmsg.DescribeClusterResponseBroker{NodeID: b.id, Host: b.host, Port: b.port})
	}
	return answer, nil
}

// describeLogDirs answers DescribeLogDirs, by which tools show the size of partitions.
func (r *call) describeLogDirs(q *kmsg.DescribeLogDirsRequest) (*kmsg.DescribeLogDirsResponse, error) {
	dir := kmsg.NewDescribeLogDirsResponseDir()
	dir.Dir = "leat"
	for _, t := range r.server.config.Node.ListTopics() {
		if !r.sees(t.Name) {
			continue
		}
		asked := slices.IndexFunc(q.Topics, func(of kmsg.DescribeLogDirsRequestTopic) bool { return of.Topic == t.Name })
		if q.Topics != nil && asked < 0 {
			continue
		}
		if err := r.chargePartitions(t); err != nil {
			return nil, err
		}
		topic := kmsg.DescribeLogDirsResponseDirTopic{Topic: t.Name}
		for i := range t.Partitions {
			if q.Topics != nil && !slices.Contains(q.Topics[asked].Partitions, i) {
				continue
			}
			if p, err := r.server.config.Node.Partition(t.Name, i); err == nil {
				topic.Partitions = append(topic.Partitions,
					kmsg.DescribeLogDirsResponseDirTopicPartition{Partition: i, Size: p.Bytes})
			}
		}
		dir.Topics = append(dir.Topics, topic)
	}
	answer := kmsg.NewPtrDescribeLogDirsResponse()
	answer.Dirs = append(answer.Dirs, dir)
	return answer, nil
}
