package kafka

import (
	"cmp"
	"context"
	"encoding/base64"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"leat/connectors/kafkaconn"
	"leat/queries/node/supervisor"
)

const (
	noLeader int32 = -1
	noEpoch  int32 = -1

	// requestTime limits a request other than a fetch.
	requestTime = 5 * time.Second
	// hedgeAfter is the time after which another broker is asked for metadata too, because the first may be frozen.
	hedgeAfter = time.Second
)

// client sends requests to a Kafka. It is safe for concurrent use, and its errors are explained.
type client struct {
	connection *kafkaconn.Connection
	kafka      *kgo.Client
	node       supervisor.Node
}

// remotePartition names a partition in Kafka.
type remotePartition struct {
	topic string
	index int32
}

// leadership says which broker leads a partition.
type leadership struct{ broker, epoch int32 }

// metadata is an indexed response. It is immutable.
type metadata struct {
	response  *kmsg.MetadataResponse
	clusterID string
	topics    map[string]*kmsg.MetadataResponseTopic
	leaders   map[remotePartition]leadership
}

// metadataRequest asks for some topics, or for all if there are none.
func metadataRequest(topics []string) kmsg.MetadataRequest {
	request := kmsg.NewMetadataRequest()
	request.AllowAutoTopicCreation = false
	for _, name := range topics {
		request.Topics = append(request.Topics, kmsg.MetadataRequestTopic{Topic: &name})
	}
	return request
}

// metadata returns the first answer of any broker.
func (c *client) metadata(ctx context.Context, request kmsg.MetadataRequest) (*metadata, error) {
	const attempts = 4
	type answer struct {
		response *kmsg.MetadataResponse
		err      error
	}
	ctx, cancel := context.WithTimeout(ctx, requestTime)
	defer cancel()
	answers := make(chan answer, attempts)
	var failure error
	for sent, failed := 0, 0; failed < attempts; {
		if sent < attempts {
			sent++
			go func(own kmsg.MetadataRequest) { // ends with ctx
				response, err := own.RequestWith(ctx, c.kafka)
				answers <- answer{response, err}
			}(request)
		}
		select {
		case a := <-answers:
			if a.err == nil {
				return indexMetadata(a.response), nil
			}
			failure = cmp.Or(failure, a.err)
			failed++
		case <-c.node.Clock.After(hedgeAfter):
		}
	}
	return nil, c.connection.Explain(failure)
}

func (c *client) metadataOf(ctx context.Context, mirrors []*mirror) (*metadata, error) {
	return c.metadata(ctx, metadataRequest(remoteNames(mirrors)))
}

func indexMetadata(response *kmsg.MetadataResponse) *metadata {
	m := &metadata{
		response: response, topics: map[string]*kmsg.MetadataResponseTopic{}, leaders: map[remotePartition]leadership{},
	}
	if response.ClusterID != nil {
		m.clusterID = *response.ClusterID
	}
	for i, t := range response.Topics {
		if t.Topic == nil {
			continue
		}
		m.topics[*t.Topic] = &response.Topics[i]
		for _, p := range t.Partitions {
			if p.Leader >= 0 && t.ErrorCode == 0 {
				m.leaders[remotePartition{*t.Topic, p.Partition}] = leadership{p.Leader, p.LeaderEpoch}
			}
		}
	}
	return m
}

// partitions returns 0 for a topic with an error.
func (m *metadata) partitions(topic string) int32 {
	if t := m.topics[topic]; t != nil && t.ErrorCode == 0 {
		return int32(len(t.Partitions))
	}
	return 0
}

// partitionsOf lists all partitions of some topics.
func (m *metadata) partitionsOf(topics ...string) (all []remotePartition) {
	for _, topic := range topics {
		for index := range m.partitions(topic) {
			all = append(all, remotePartition{topic, index})
		}
	}
	return all
}

// topicID returns the ID as Kafka's tools print it, or "" if it is unknown.
func (m *metadata) topicID(topic string) string {
	if m.partitions(topic) == 0 || m.topics[topic].TopicID == [16]byte{} {
		return ""
	}
	return base64.RawURLEncoding.EncodeToString(m.topics[topic].TopicID[:])
}

// topicError says why a topic has no partitions. It returns nil if it has some.
func (c *client) topicError(m *metadata, topic string) error {
	switch t := m.topics[topic]; {
	case m.partitions(topic) > 0:
		return nil
	case t == nil || t.ErrorCode == 0 || t.ErrorCode == kerr.UnknownTopicOrPartition.Code:
		return fmt.Errorf("the Kafka cluster %q has no topic %q", c.connection.Name(), topic)
	default:
		return c.connection.ExplainACL(kerr.ErrorForCode(t.ErrorCode), "Read", topic)
	}
}
