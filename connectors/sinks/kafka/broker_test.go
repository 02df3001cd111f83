package kafka

import (
	"encoding/binary"
	"io"
	"maps"
	"net"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const brokerIP = "127.0.1.2"

// broker is a Kafka broker in memory. Like Apache Kafka and unlike a node of Leat, it writes a marker at the end of each
// transaction, and sends aborted records to all consumers, together with a list of the aborted transactions.
type broker struct {
	mu          sync.Mutex
	topics      map[string]*brokerTopic
	transactors map[string]*transactor
	producers   int64 // IDs that it has given out
	// intercept, if it is not nil, replaces the handling of requests. A nil response closes the connection.
	intercept func(q kmsg.Request, serve func() kmsg.Response) kmsg.Response
}

type brokerTopic struct {
	partitions []*brokerPartition
	settings   map[string]string
}

// transactor is the state of a transactional ID.
type transactor struct {
	producer   int64
	epoch      int16
	partitions []*brokerPartition // of the open transaction
}

func newBroker() *broker {
	return &broker{topics: map[string]*brokerTopic{}, transactors: map[string]*transactor{}}
}

// locked calls f between two requests.
func (b *broker) locked(f func()) {
	b.mu.Lock()
	defer b.mu.Unlock()
	f()
}

func (b *broker) serve(conn net.Conn) {
	defer conn.Close()
	order := binary.BigEndian
	for {
		var size uint32
		if binary.Read(conn, order, &size) != nil {
			return
		}
		frame := make([]byte, size)
		if _, err := io.ReadFull(conn, frame); err != nil {
			return
		}
		q := kmsg.RequestForKey(int16(order.Uint16(frame)))
		q.SetVersion(int16(order.Uint16(frame[2:])))
		body, head := frame[10+order.Uint16(frame[8:]):], frame[4:8:8]
		if q.IsFlexible() {
			body = body[1:]
			if q.Key() != kmsg.ApiVersions.Int16() {
				head = append(head, 0)
			}
		}
		_ = q.ReadFrom(body) // only an ApiVersions of an unknown version can fail, and its fields are not used
		a := b.handle(q)
		if a == nil {
			return
		}
		if fetched, ok := a.(*kmsg.FetchResponse); ok && (len(fetched.Topics) == 0 || fetched.Topics[0].Partitions[0].RecordBatches == nil) {
			time.Sleep(time.Duration(q.(*kmsg.FetchRequest).MaxWaitMillis) * time.Millisecond)
		}
		out := a.AppendTo(head)
		_, _ = conn.Write(append(order.AppendUint32(nil, uint32(len(out))), out...))
	}
}

func (b *broker) handle(q kmsg.Request) kmsg.Response {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.intercept != nil {
		return b.intercept(q, func() kmsg.Response { return b.answer(q) })
	}
	return b.answer(q)
}

func (b *broker) answer(request kmsg.Request) kmsg.Response {
	response := request.ResponseKind()
	switch a := response.(type) {
	case *kmsg.ApiVersionsResponse:
		for key, version := range map[kmsg.Key]int16{
			kmsg.Produce: 9, kmsg.Fetch: 12, kmsg.ListOffsets: 6, kmsg.Metadata: 9, kmsg.FindCoordinator: 3,
			kmsg.InitProducerID: 4, kmsg.AddPartitionsToTxn: 3, kmsg.EndTxn: 3, kmsg.CreateTopics: 5, kmsg.DescribeConfigs: 4,
		} {
			a.ApiKeys = append(a.ApiKeys, kmsg.ApiVersionsResponseApiKey{ApiKey: key.Int16(), MaxVersion: version})
		}
	case *kmsg.FindCoordinatorResponse:
		a.NodeID, a.Host, a.Port = 1, brokerIP, 9092
	case *kmsg.MetadataResponse:
		b.metadata(request.(*kmsg.MetadataRequest), a)
	case *kmsg.CreateTopicsResponse:
		b.createTopics(request.(*kmsg.CreateTopicsRequest), a)
	case *kmsg.DescribeConfigsResponse:
		b.describeConfigs(request.(*kmsg.DescribeConfigsRequest), a)
	case *kmsg.InitProducerIDResponse:
		t := b.initProducer(request.(*kmsg.InitProducerIDRequest).TransactionalID)
		a.ProducerID, a.ProducerEpoch = t.producer, t.epoch
	case *kmsg.AddPartitionsToTxnResponse:
		b.addPartitions(request.(*kmsg.AddPartitionsToTxnRequest), a)
	case *kmsg.ProduceResponse:
		b.produce(request.(*kmsg.ProduceRequest), a)
	case *kmsg.EndTxnResponse:
		q := request.(*kmsg.EndTxnRequest)
		if t := b.transactors[q.TransactionalID]; t.epoch == q.ProducerEpoch {
			t.end(q.Commit)
		} else {
			a.ErrorCode = kerr.ProducerFenced.Code
		}
	case *kmsg.ListOffsetsResponse: // sinks ask only for the first offset of one partition
		topic := request.(*kmsg.ListOffsetsRequest).Topics[0].Topic
		first := kmsg.ListOffsetsResponseTopicPartition{Offset: b.topics[topic].partitions[0].first}
		a.Topics = []kmsg.ListOffsetsResponseTopic{{Topic: topic, Partitions: []kmsg.ListOffsetsResponseTopicPartition{first}}}
	case *kmsg.FetchResponse:
		q := request.(*kmsg.FetchRequest)
		topic, asked := q.Topics[0].Topic, q.Topics[0].Partitions[0]
		fetched := b.topics[topic].partitions[asked.Partition].fetch(asked.FetchOffset, q.IsolationLevel == readCommitted)
		a.Topics = []kmsg.FetchResponseTopic{{Topic: topic, Partitions: []kmsg.FetchResponseTopicPartition{fetched}}}
	}
	return response
}

func (b *broker) metadata(q *kmsg.MetadataRequest, a *kmsg.MetadataResponse) {
	a.Brokers, a.ControllerID = []kmsg.MetadataResponseBroker{{NodeID: 1, Host: brokerIP, Port: 9092}}, 1
	for _, asked := range q.Topics {
		out := kmsg.MetadataResponseTopic{Topic: asked.Topic, ErrorCode: kerr.UnknownTopicOrPartition.Code}
		if topic := b.topics[*asked.Topic]; topic != nil {
			out.ErrorCode = 0
			for i := range topic.partitions {
				out.Partitions = append(out.Partitions, kmsg.MetadataResponseTopicPartition{Partition: int32(i), Leader: 1})
			}
		}
		a.Topics = append(a.Topics, out)
	}
}

func (b *broker) createTopic(name string, partitions int32, settings map[string]string) {
	topic := &brokerTopic{settings: settings}
	for range partitions {
		topic.partitions = append(topic.partitions, &brokerPartition{open: map[int64]int64{}})
	}
	b.topics[name] = topic
}

func (b *broker) createTopics(q *kmsg.CreateTopicsRequest, a *kmsg.CreateTopicsResponse) {
	const defaultPartitions = 2
	for _, asked := range q.Topics {
		out, settings := kmsg.CreateTopicsResponseTopic{Topic: asked.Topic}, map[string]string{}
		for _, setting := range asked.Configs {
			settings[setting.Name] = *setting.Value
		}
		switch {
		case b.topics[asked.Topic] != nil:
			out.ErrorCode = kerr.TopicAlreadyExists.Code
		case q.ValidateOnly:
		case asked.NumPartitions == brokerDefault:
			b.createTopic(asked.Topic, defaultPartitions, settings)
		default:
			b.createTopic(asked.Topic, asked.NumPartitions, settings)
		}
		a.Topics = append(a.Topics, out)
	}
}

func (b *broker) describeConfigs(q *kmsg.DescribeConfigsRequest, a *kmsg.DescribeConfigsResponse) {
	for _, asked := range q.Resources {
		out := kmsg.DescribeConfigsResponseResource{ResourceType: asked.ResourceType, ResourceName: asked.ResourceName}
		if topic := b.topics[asked.ResourceName]; topic != nil {
			for _, name := range slices.Sorted(maps.Keys(topic.settings)) {
				out.Configs = append(out.Configs, kmsg.DescribeConfigsResponseResourceConfig{Name: name, Value: new(topic.settings[name])})
			}
		} else {
			out.ErrorCode = kerr.UnknownTopicOrPartition.Code
		}
		a.Resources = append(a.Resources, out)
	}
}

// initProducer aborts the open transaction of an ID, and fences its producer. id is nil for an idempotent producer.
func (b *broker) initProducer(id *string) *transactor {
	if id != nil && b.transactors[*id] != nil {
		t := b.transactors[*id]
		t.end(false)
		t.epoch++
		return t
	}
	b.producers++
	t := &transactor{producer: b.producers}
	if id != nil {
		b.transactors[*id] = t
	}
	return t
}

func (t *transactor) end(commit bool) {
	for _, p := range t.partitions {
		p.end(t.producer, commit)
	}
	t.partitions = nil
}

func (b *broker) addPartitions(q *kmsg.AddPartitionsToTxnRequest, a *kmsg.AddPartitionsToTxnResponse) {
	t := b.transactors[q.TransactionalID]
	for _, asked := range q.Topics {
		topic := kmsg.AddPartitionsToTxnResponseTopic{Topic: asked.Topic}
		for _, i := range asked.Partitions {
			out := kmsg.AddPartitionsToTxnResponseTopicPartition{Partition: i}
			p := b.topics[asked.Topic].partitions[i]
			if t.epoch != q.ProducerEpoch {
				out.ErrorCode = kerr.ProducerFenced.Code
			} else if !slices.Contains(t.partitions, p) {
				t.partitions = append(t.partitions, p)
			}
			topic.Partitions = append(topic.Partitions, out)
		}
		a.Topics = append(a.Topics, topic)
	}
}

func (b *broker) produce(q *kmsg.ProduceRequest, a *kmsg.ProduceResponse) {
	for _, asked := range q.Topics {
		topic, stored := kmsg.ProduceResponseTopic{Topic: asked.Topic}, b.topics[asked.Topic]
		maxBytes, _ := strconv.Atoi(stored.settings[maxMessageBytes])
		for _, sent := range asked.Partitions {
			out, p := kmsg.ProduceResponseTopicPartition{Partition: sent.Partition}, stored.partitions[sent.Partition]
			var batch kmsg.RecordBatch
			switch {
			case batch.ReadFrom(sent.Records) != nil:
				out.ErrorCode = kerr.CorruptMessage.Code
			case maxBytes > 0 && len(sent.Records) > maxBytes:
				out.ErrorCode = kerr.MessageTooLarge.Code
			case q.TransactionID != nil && b.transactors[*q.TransactionID].epoch != batch.ProducerEpoch:
				out.ErrorCode = kerr.InvalidProducerEpoch.Code
			case q.TransactionID != nil && !slices.Contains(b.transactors[*q.TransactionID].partitions, p):
				out.ErrorCode = kerr.InvalidTxnState.Code
			default:
				out.BaseOffset, out.ErrorCode = p.produce(batch)
			}
			topic.Partitions = append(topic.Partitions, out)
		}
		a.Topics = append(a.Topics, topic)
	}
}
