package protocols

import (
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"leat/internal/testenv"
)

func topicScenarios() []scenario {
	return []scenario{
		{"storage of topics", compareStorage},
		{"metadata", compareMetadata},
		{"create topics", compareCreateTopics},
		{"add partitions", compareCreatePartitions},
		{"delete topics", compareDeleteTopics},
		{"topic IDs", compareTopicIDs},
		{"delete records", compareDeleteRecords},
	}
}

func compareStorage(c *conversation) {
	replicated := topicToCreate(c.name("replicated"), 1)
	replicated.ReplicationFactor = 3
	c.differs("replication factor", "more replicas than nodes", errorName(c.createTopics(replicated)[0].ErrorCode))
}

func (c *conversation) metadata(create bool, topics ...string) *kmsg.MetadataResponse {
	c.t.Helper()
	request := kmsg.NewPtrMetadataRequest()
	request.AllowAutoTopicCreation, request.Topics = create, []kmsg.MetadataRequestTopic{}
	for _, topic := range topics {
		request.Topics = append(request.Topics, kmsg.MetadataRequestTopic{Topic: &topic})
	}
	return c.send(request).(*kmsg.MetadataResponse)
}

// describeTopic returns the error and the number of partitions in the metadata of a topic, such as "NONE 3".
func (c *conversation) describeTopic(topic string) string {
	c.t.Helper()
	t := c.metadata(false, topic).Topics[0]
	return fmt.Sprint(errorName(t.ErrorCode), " ", len(t.Partitions))
}

func compareMetadata(c *conversation) {
	topic := c.topic("t", 2)
	a := c.metadata(false, topic)
	self := a.Brokers[0].NodeID
	c.note("the brokers", len(a.Brokers), fmt.Sprint(a.Brokers[0].Host, ":", a.Brokers[0].Port) == c.address)
	c.note("the cluster", a.ControllerID == self, a.ClusterID != nil)
	c.note("the topic", errorName(a.Topics[0].ErrorCode), a.Topics[0].IsInternal, len(a.Topics[0].Partitions))
	c.note("it has an ID", a.Topics[0].TopicID != [16]byte{})
	for _, p := range a.Topics[0].Partitions {
		only := []int32{self}
		c.note("a partition", errorName(p.ErrorCode), p.Leader == self, slices.Equal(p.Replicas, only),
			slices.Equal(p.ISR, only), len(p.OfflineReplicas))
	}
	c.note("no topics", len(c.metadata(false).Topics))
	c.note("a topic twice", len(c.metadata(false, topic, topic).Topics))
	c.note("all topics include it", slices.ContainsFunc(c.send(kmsg.NewPtrMetadataRequest()).(*kmsg.MetadataResponse).Topics,
		func(t kmsg.MetadataResponseTopic) bool { return *t.Topic == topic }))
	for _, name := range []string{c.name("missing"), "a b", "", ".."} {
		c.note(fmt.Sprintf("topic %q", name), c.describeTopic(name))
	}
	c.note("create an invalid name", errorName(c.metadata(true, "a b").Topics[0].ErrorCode))
	c.metadata(true, c.name("new")) // Kafka creates it in the background
	c.awaitPartitions(c.name("new"), 1)
	c.note("a topic that was created by asking for it", c.describeTopic(c.name("new")))

	byID := kmsg.NewPtrMetadataRequest()
	byID.Topics = []kmsg.MetadataRequestTopic{{TopicID: [16]byte{1, 2, 3}}}
	c.note("an unknown topic ID", errorName(c.send(byID).(*kmsg.MetadataResponse).Topics[0].ErrorCode))
}

func compareCreateTopics(c *conversation) {
	create := func(topic kmsg.CreateTopicsRequestTopic) string {
		a := c.createTopics(topic)[0]
		return fmt.Sprint(errorName(a.ErrorCode), " ", a.NumPartitions, " ", a.ReplicationFactor)
	}
	c.note("a topic", create(topicToCreate(c.name("t"), 3)))
	c.note("the same again", create(topicToCreate(c.name("t"), 3)))
	c.note("the same with other partitions", create(topicToCreate(c.name("t"), 4)))
	c.note("the default partitions", create(topicToCreate(c.name("default"), -1)))
	c.note("no partitions", create(topicToCreate(c.name("none"), 0)))
	c.note("negative partitions", create(topicToCreate(c.name("negative"), -2)))
	for _, name := range []string{"", ".", "..", "a b", "a/b", "ä", strings.Repeat("x", 250)} {
		c.note(fmt.Sprintf("the name %.10q", name), create(topicToCreate(name, 1)))
	}
	long := c.name(strings.Repeat("x", 249))[:249]
	c.note("a name of 249 characters", create(topicToCreate(long, 1)))
	c.differs("begins with", "a name that begins with a hyphen", create(topicToCreate("-"+c.name("t"), 1)))

	assigned, self := topicToCreate(c.name("assigned"), -1), c.metadata(false).Brokers[0].NodeID
	assigned.ReplicaAssignment = []kmsg.CreateTopicsRequestTopicReplicaAssignment{
		{Partition: 0, Replicas: []int32{self}}, {Partition: 1, Replicas: []int32{self}},
	}
	c.note("assigned replicas", create(assigned))

	dry := kmsg.NewPtrCreateTopicsRequest()
	dry.ValidateOnly = true
	dry.Topics = []kmsg.CreateTopicsRequestTopic{topicToCreate(c.name("dry"), 2), topicToCreate(c.name("t"), 2)}
	outcomes := make(map[string]string)
	for _, a := range c.send(dry).(*kmsg.CreateTopicsResponse).Topics {
		outcomes[a.Topic] = fmt.Sprint(errorName(a.ErrorCode), " ", a.NumPartitions)
	}
	c.note("only validate", outcomes, c.describeTopic(c.name("dry")))
}

func compareCreatePartitions(c *conversation) {
	topic := c.topic("t", 2)
	grow := func(topic string, count int32, validateOnly bool) string {
		request := kmsg.NewPtrCreatePartitionsRequest()
		request.ValidateOnly, request.Topics = validateOnly, []kmsg.CreatePartitionsRequestTopic{{Topic: topic, Count: count}}
		return errorName(c.send(request).(*kmsg.CreatePartitionsResponse).Topics[0].ErrorCode)
	}
	c.note("fewer", grow(topic, 1, false))
	c.note("as many", grow(topic, 2, false))
	c.note("an unknown topic", grow(c.name("missing"), 3, false))
	c.note("only validate", grow(topic, 5, true))
	c.note("more", grow(topic, 3, false))
	c.awaitPartitions(topic, 3)
	c.note("afterwards", c.describeTopic(topic))
}

// deleteTopic returns the error of DeleteTopics once the topic is gone, which in Kafka is a moment after the answer.
func (c *conversation) deleteTopic(topic string) string {
	c.t.Helper()
	request := kmsg.NewPtrDeleteTopicsRequest()
	request.TopicNames, request.Topics = []string{topic}, []kmsg.DeleteTopicsRequestTopic{{Topic: &topic}}
	code := c.send(request).(*kmsg.DeleteTopicsResponse).Topics[0].ErrorCode
	testenv.Eventually(c.t, "the topic is gone", func() bool { return code != 0 || c.listOffset(topic, 0, -1).ErrorCode != 0 })
	return errorName(code)
}

func compareDeleteTopics(c *conversation) {
	topic := c.topic("t", 2)
	c.produce(topic, batchOf("a"))
	c.note("a topic", c.deleteTopic(topic))
	c.note("the same again", c.deleteTopic(topic))
	c.note("an invalid name", c.deleteTopic("a b"))
	c.note("its metadata", c.describeTopic(topic))
	c.topic("t", 1)
	c.note("a new topic of that name", c.describeTopic(topic), c.produce(topic, batchOf("b")))
}

func compareTopicIDs(c *conversation) {
	topic := c.name("t")
	id := c.createTopics(topicToCreate(topic, 1))[0].TopicID
	c.awaitPartitions(topic, 1)
	c.note("the ID of a new topic", id != [16]byte{}, c.metadata(false, topic).Topics[0].TopicID == id)
	byID := &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{TopicID: id}}}
	found := c.send(byID).(*kmsg.MetadataResponse).Topics[0]
	c.note("its metadata", errorName(found.ErrorCode), *found.Topic == topic, found.TopicID == id, len(found.Partitions))
	remove := func(topics ...kmsg.DeleteTopicsRequestTopic) (outcomes []string) {
		request := kmsg.NewPtrDeleteTopicsRequest()
		request.Topics = topics
		for _, t := range c.send(request).(*kmsg.DeleteTopicsResponse).Topics {
			outcomes = append(outcomes, fmt.Sprint(errorName(t.ErrorCode), " ", t.Topic != nil, " ", t.TopicID == id))
		}
		return outcomes
	}
	only := kmsg.DeleteTopicsRequestTopic{TopicID: id}
	c.note("delete by name and ID", remove(kmsg.DeleteTopicsRequestTopic{Topic: &topic, TopicID: id}))
	c.note("delete by neither", remove(kmsg.DeleteTopicsRequestTopic{}))
	c.note("delete an ID twice", remove(only, only))
	c.note("delete by ID", remove(only))
	c.note("the same again", remove(only))
}

// deleteRecords returns the error of DeleteRecords and the new start of the partition, such as "NONE 3".
func (c *conversation) deleteRecords(topic string, partition int32, before int64) string {
	c.t.Helper()
	request := kmsg.NewPtrDeleteRecordsRequest()
	request.Topics = []kmsg.DeleteRecordsRequestTopic{{
		Topic: topic, Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Partition: partition, Offset: before}},
	}}
	p := c.send(request).(*kmsg.DeleteRecordsResponse).Topics[0].Partitions[0]
	return fmt.Sprint(errorName(p.ErrorCode), " ", p.LowWatermark)
}

func compareDeleteRecords(c *conversation) {
	topic := c.topic("t", 1)
	c.note("in an empty partition", c.deleteRecords(topic, 0, -1))
	c.produce(topic, batchOf("a", "b", "c", "d"))
	for _, before := range []int64{0, 2, 1, 5, -2, 3, -1, 4} {
		c.note(fmt.Sprint("before ", before), c.deleteRecords(topic, 0, before), c.listOffset(topic, 0, -2).Offset)
	}
	p := c.send(produceRequest(topic, 0, batchOf("e").encode())).(*kmsg.ProduceResponse).Topics[0].Partitions[0]
	c.note("the next record", p.BaseOffset, p.LogStartOffset)
	c.note("an unknown topic", c.deleteRecords(c.name("missing"), 0, 0))
	c.note("an unknown partition", c.deleteRecords(topic, 1, 0))
}
