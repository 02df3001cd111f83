package protocols

import (
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"leat/internal/simnet"
	"leat/internal/testenv"
	"leat/tests/sim"
)

// conversation is one connection to a broker. It sends requests exactly as they are: unlike a client library, it
// neither checks nor repeats them. One goroutine uses it at a time.
type conversation struct {
	*answerLog
	t        *testing.T
	address  string
	host     *simnet.Host    // dials in a simulation; nil for the kernel
	apache   bool            // the broker is Apache Kafka, not Leat
	versions map[int16]int16 // by key, the version in which send makes a call
	prefix   string          // of the names of topics and groups
	conn     net.Conn        // nil until the first call, and after an error
}

// answerLog has the answers that a scenario has noted, on any of its connections.
type answerLog struct {
	mu      sync.Mutex
	answers []notedAnswer
}

type notedAnswer struct {
	what, text string
	quote      string // words from the manual's list if the answer is meant to differ
}

// converse returns a conversation with a broker in the newest versions that it supports.
func converse(t *testing.T, address string) *conversation {
	return &conversation{t: t, address: address, versions: commonVersions(t, address), answerLog: new(answerLog)}
}

// converseSimulated is converse for a node of a simulation.
func converseSimulated(cluster *sim.Cluster, n *sim.Node) *conversation {
	c := &conversation{t: cluster.T, address: n.Address(sim.KafkaPort), host: cluster.Admin.Host, answerLog: new(answerLog)}
	c.versions = make(map[int16]int16)
	c.limitVersions(c.versions)
	return c
}

const lastFetchByName = 12

// commonVersions returns the newest version of each call that all the brokers support. For Fetch it is the newest one
// with the names of topics.
func commonVersions(t *testing.T, addresses ...string) map[int16]int16 {
	versions := make(map[int16]int16)
	for _, address := range addresses {
		c := &conversation{t: t, address: address}
		c.limitVersions(versions)
	}
	return versions
}

// limitVersions adds the broker's calls to versions, and caps each version at the broker's maximum.
func (c *conversation) limitVersions(versions map[int16]int16) {
	for _, k := range c.send(kmsg.NewPtrApiVersionsRequest()).(*kmsg.ApiVersionsResponse).ApiKeys {
		if newest, ok := versions[k.ApiKey]; !ok || k.MaxVersion < newest {
			versions[k.ApiKey] = min(k.MaxVersion, kmsg.RequestForKey(k.ApiKey).MaxVersion())
		}
	}
	versions[kmsg.Fetch.Int16()] = lastFetchByName
}

// another returns a further connection, for calls that wait for each other. Its notes go to the same log.
func (c *conversation) another() *conversation {
	other := *c
	other.conn = nil
	return &other
}

// name returns a name for a topic or group that no other scenario uses. It is the same for both brokers.
func (c *conversation) name(short string) string { return c.prefix + short }

// note records an answer that has to be the same for both brokers.
func (c *conversation) note(what string, values ...any) { c.differs("", what, values...) }

// differs records an answer that has to differ. quote is a few words from its item in the manual's list of differences.
func (c *conversation) differs(quote, what string, values ...any) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.answers = append(c.answers, notedAnswer{what, strings.TrimSpace(fmt.Sprintln(values...)), quote})
}

// errorName returns the name of an error code, such as "OFFSET_OUT_OF_RANGE", and "NONE" for 0.
func errorName(code int16) string {
	if code == 0 {
		return "NONE"
	}
	return kerr.TypedErrorForCode(code).Message
}

// send makes a call in the newest version that both brokers support, and fails the test if there is no answer.
func (c *conversation) send(request kmsg.Request) kmsg.Response {
	c.t.Helper()
	return c.sendVersion(c.versions[request.Key()], request)
}

func (c *conversation) sendVersion(version int16, request kmsg.Request) kmsg.Response {
	c.t.Helper()
	request.SetVersion(version)
	c.write(request)
	response, err := c.read(request)
	if err != nil {
		c.t.Fatalf("%s in version %d: %v", kmsg.NameForKey(request.Key()), version, err)
	}
	return response
}

// write sends a request in the version that it has, and does not wait for the answer.
func (c *conversation) write(request kmsg.Request) {
	c.t.Helper()
	if c.conn == nil {
		dial := new(net.Dialer).DialContext
		if c.host != nil {
			dial = c.host.DialContext
		}
		conn, err := dial(context.Background(), "tcp", c.address)
		if err != nil {
			c.t.Fatal(err)
		}
		c.t.Cleanup(func() { _ = conn.Close() })
		c.conn = conn
	}
	_ = c.conn.SetDeadline(time.Now().Add(testenv.Patience))
	frame := kmsg.NewRequestFormatter(kmsg.FormatterClientID("test")).AppendRequest(nil, request, 1)
	if _, err := c.conn.Write(frame); err != nil {
		c.t.Fatal(err)
	}
}

// read returns the answer to a request that was written. After an error, the next request opens a new connection.
func (c *conversation) read(request kmsg.Request) (kmsg.Response, error) {
	frame := make([]byte, 4)
	_, err := io.ReadFull(c.conn, frame)
	if err == nil {
		frame = make([]byte, binary.BigEndian.Uint32(frame))
		_, err = io.ReadFull(c.conn, frame)
	}
	if err != nil {
		c.conn = nil
		return nil, err
	}
	response, body := request.ResponseKind(), kbin.Reader{Src: frame}
	body.Int32() // the correlation ID
	if response.IsFlexible() && request.Key() != kmsg.ApiVersions.Int16() {
		kmsg.SkipTags(&body)
	}
	return response, response.ReadFrom(body.Src)
}

// offers reports whether the broker supports a call.
func (c *conversation) offers(call kmsg.Key) bool {
	_, ok := commonVersions(c.t, c.address)[call.Int16()]
	return ok
}

// topic creates a topic with settings such as "cleanup.policy=compact". It returns the full name when all partitions
// can be used, which in Kafka is a moment after the answer.
func (c *conversation) topic(short string, partitions int32, settings ...string) string {
	c.t.Helper()
	name := c.name(short)
	if created := c.createTopics(topicToCreate(name, partitions, settings...))[0]; created.ErrorCode != 0 {
		c.t.Fatalf("create topic %s: %s", name, errorName(created.ErrorCode))
	}
	c.awaitPartitions(name, partitions)
	return name
}

func (c *conversation) awaitPartitions(topic string, partitions int32) {
	c.t.Helper()
	for p := range partitions {
		testenv.Eventually(c.t, "the partition has a leader", func() bool { return c.listOffset(topic, p, -1).ErrorCode == 0 })
	}
}

func topicToCreate(name string, partitions int32, settings ...string) kmsg.CreateTopicsRequestTopic {
	topic := kmsg.CreateTopicsRequestTopic{Topic: name, NumPartitions: partitions, ReplicationFactor: -1}
	for _, s := range settings {
		setting, value, _ := strings.Cut(s, "=")
		topic.Configs = append(topic.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: setting, Value: &value})
	}
	return topic
}

func (c *conversation) createTopics(topics ...kmsg.CreateTopicsRequestTopic) []kmsg.CreateTopicsResponseTopic {
	c.t.Helper()
	request := kmsg.NewPtrCreateTopicsRequest()
	request.Topics = topics
	return c.send(request).(*kmsg.CreateTopicsResponse).Topics
}

// listOffset asks for the offset at a time, or at -1 the end, at -2 the start, and at -3 the largest timestamp.
func (c *conversation) listOffset(topic string, partition int32, at int64) kmsg.ListOffsetsResponseTopicPartition {
	c.t.Helper()
	return c.send(listOffsetsRequest(topic, partition, at)).(*kmsg.ListOffsetsResponse).Topics[0].Partitions[0]
}

func listOffsetsRequest(topic string, partition int32, at int64) *kmsg.ListOffsetsRequest {
	request := kmsg.NewPtrListOffsetsRequest()
	request.ReplicaID = -1
	request.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{
		{Partition: partition, CurrentLeaderEpoch: -1, Timestamp: at},
	}}}
	return request
}
