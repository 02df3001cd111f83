package protocols

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"leat/internal/testenv"
)

// wireTransactor is a transactional producer that makes one call at a time. Its methods return the names of error
// codes. They repeat a call only while the answer asks every client to do so.
type wireTransactor struct {
	*conversation
	id       string
	producer int64
	epoch    int16
	timeout  time.Duration
}

// transactor returns a producer that has not called InitProducerId yet. From then on the conversation uses the
// versions before KIP-890. With later ones Kafka has other errors, and adds partitions to a transaction by itself.
func (c *conversation) transactor(short string) *wireTransactor {
	c.t.Helper()
	c.versions = maps.Clone(c.versions)
	c.versions[kmsg.Produce.Int16()], c.versions[kmsg.TxnOffsetCommit.Int16()] = 10, 3
	p := &wireTransactor{conversation: c, id: c.name(short), producer: -1, epoch: -1, timeout: 10 * time.Minute}
	request := &kmsg.FindCoordinatorRequest{CoordinatorType: 1, CoordinatorKeys: []string{p.id}}
	p.must(p.settled(func() string { // Kafka first has to create its topic for transactions
		return errorName(c.send(request).(*kmsg.FindCoordinatorResponse).Coordinators[0].ErrorCode)
	}))
	return p
}

// started calls InitProducerId, which has to succeed.
func (p *wireTransactor) started() *wireTransactor {
	p.t.Helper()
	p.must(p.initProducer())
	return p
}

// as returns a producer with the same transactional ID that claims another producer ID and epoch.
func (p *wireTransactor) as(producer int64, epoch int16) *wireTransactor {
	other := *p
	other.producer, other.epoch = producer, epoch
	return &other
}

func (p *wireTransactor) must(answer string) {
	p.t.Helper()
	if !strings.Contains(answer, "NONE") {
		p.t.Fatalf("the answer to producer %q is %s", p.id, answer)
	}
}

// settled repeats a call while the coordinator is unavailable or is ending a transaction.
func (p *wireTransactor) settled(call func() string) (answer string) {
	p.t.Helper()
	testenv.Succeeds(p.t, "the coordinator is ready", func() error {
		answer = call()
		if strings.Contains(answer, "COORDINATOR") || strings.Contains(answer, "CONCURRENT_TRANSACTIONS") {
			return fmt.Errorf("it answers %s", answer)
		}
		return nil
	})
	return answer
}

// initProducer calls InitProducerId with the current producer ID and epoch, and takes those of the answer.
func (p *wireTransactor) initProducer() string {
	p.t.Helper()
	return p.settled(func() string {
		a := p.send(&kmsg.InitProducerIDRequest{
			TransactionalID: &p.id, TransactionTimeoutMillis: int32(p.timeout.Milliseconds()),
			ProducerID: p.producer, ProducerEpoch: p.epoch,
		}).(*kmsg.InitProducerIDResponse)
		if a.ErrorCode == 0 {
			p.producer, p.epoch = a.ProducerID, a.ProducerEpoch
		}
		return errorName(a.ErrorCode)
	})
}

// addPartitions returns the error of each partition, such as "[0=NONE 1=NONE]".
func (p *wireTransactor) addPartitions(topic string, partitions ...int32) string {
	p.t.Helper()
	return p.settled(func() string {
		a := p.send(&kmsg.AddPartitionsToTxnRequest{
			TransactionalID: p.id, ProducerID: p.producer, ProducerEpoch: p.epoch,
			Topics: []kmsg.AddPartitionsToTxnRequestTopic{{Topic: topic, Partitions: partitions}},
		}).(*kmsg.AddPartitionsToTxnResponse)
		var codes []string
		for _, t := range a.Topics {
			for _, partition := range t.Partitions {
				codes = append(codes, fmt.Sprint(partition.Partition, "=", errorName(partition.ErrorCode)))
			}
		}
		slices.Sort(codes)
		return fmt.Sprint(codes)
	})
}

// batchRequest returns the request that appends a batch to partition 0 in the producer's transaction.
func (p *wireTransactor) batchRequest(topic string, sequence int32, b *wireBatch) *kmsg.ProduceRequest {
	b.Attributes |= 0x10
	request := produceRequest(topic, 0, b.from(p.producer, p.epoch, sequence).encode())
	request.TransactionID = &p.id
	return request
}

// appendBatch leaves the offset out of its answer, because a commit takes an offset in Kafka and none in Leat.
func (p *wireTransactor) appendBatch(topic string, sequence int32, b *wireBatch) string {
	p.t.Helper()
	return strings.Fields(produceOutcome(p.send(p.batchRequest(topic, sequence, b))))[0]
}

// begin adds partition 0 to the transaction and appends a batch to it. Both have to succeed.
func (p *wireTransactor) begin(topic string, sequence int32, b *wireBatch) *wireTransactor {
	p.t.Helper()
	p.must(p.addPartitions(topic, 0))
	p.must(p.appendBatch(topic, sequence, b))
	return p
}

func (p *wireTransactor) addGroup(group string) string {
	p.t.Helper()
	return p.settled(func() string {
		return errorName(p.send(&kmsg.AddOffsetsToTxnRequest{
			TransactionalID: p.id, ProducerID: p.producer, ProducerEpoch: p.epoch, Group: group,
		}).(*kmsg.AddOffsetsToTxnResponse).ErrorCode)
	})
}

// commitOffset calls TxnOffsetCommit on behalf of a member, which need not have joined its group.
func (p *wireTransactor) commitOffset(m *wireMember, topic string, partition int32, offset int64, text string) string {
	p.t.Helper()
	asked := kmsg.TxnOffsetCommitRequestTopic{Topic: topic, Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{
		{Partition: partition, Offset: offset, LeaderEpoch: -1, Metadata: &text},
	}}
	return p.settled(func() string {
		return errorName(p.send(&kmsg.TxnOffsetCommitRequest{
			TransactionalID: p.id, ProducerID: p.producer, ProducerEpoch: p.epoch, Group: m.request.Group,
			Generation: m.generation, MemberID: m.request.MemberID, InstanceID: m.request.InstanceID,
			Topics: []kmsg.TxnOffsetCommitRequestTopic{asked},
		}).(*kmsg.TxnOffsetCommitResponse).Topics[0].Partitions[0].ErrorCode)
	})
}

func (p *wireTransactor) commit() string { return p.end(true) }
func (p *wireTransactor) abort() string  { return p.end(false) }

// end calls EndTxn. If that succeeds, it waits until the partitions have the outcome, which may be after the answer.
func (p *wireTransactor) end(commit bool) string {
	p.t.Helper()
	answer := p.settled(func() string {
		return errorName(p.send(&kmsg.EndTxnRequest{
			TransactionalID: p.id, ProducerID: p.producer, ProducerEpoch: p.epoch, Commit: commit,
		}).(*kmsg.EndTxnResponse).ErrorCode)
	})
	if answer == "NONE" {
		p.awaitEnd()
	}
	return answer
}

func (p *wireTransactor) awaitEnd() {
	p.t.Helper()
	testenv.Eventually(p.t, "the transaction has ended", func() bool {
		state := p.describe().State
		return state != "Ongoing" && !strings.HasPrefix(state, "Prepare")
	})
}

func (p *wireTransactor) describe() kmsg.DescribeTransactionsResponseTransactionState {
	p.t.Helper()
	request := &kmsg.DescribeTransactionsRequest{TransactionalIDs: []string{p.id}}
	return p.send(request).(*kmsg.DescribeTransactionsResponse).TransactionStates[0]
}

// state returns the answer to DescribeTransactions without the producer ID and the time, which differ between brokers.
func (p *wireTransactor) state() string {
	p.t.Helper()
	return p.settled(func() string {
		d := p.describe()
		if d.ErrorCode != 0 {
			return errorName(d.ErrorCode)
		}
		var topics []string
		for _, t := range d.Topics {
			topics = append(topics, fmt.Sprint(t.Topic, slices.Sorted(slices.Values(t.Partitions))))
		}
		slices.Sort(topics)
		return fmt.Sprintf("%s own=%t epoch=%d timeout=%d started=%d %v", d.State, d.ProducerID == p.producer,
			d.ProducerEpoch, d.TimeoutMillis, min(d.StartTimestamp, 1), topics)
	})
}

// writeMarker calls WriteTxnMarkers, as Kafka's tool does to abort a transaction.
func (p *wireTransactor) writeMarker(topic string, partition int32, commit bool) string {
	p.t.Helper()
	a := p.send(&kmsg.WriteTxnMarkersRequest{Markers: []kmsg.WriteTxnMarkersRequestMarker{{
		ProducerID: p.producer, ProducerEpoch: p.epoch, Committed: commit,
		Topics: []kmsg.WriteTxnMarkersRequestMarkerTopic{{Topic: topic, Partitions: []int32{partition}}},
	}}}).(*kmsg.WriteTxnMarkersResponse)
	return errorName(a.Markers[0].Topics[0].Partitions[0].ErrorCode)
}

// committedFetch is fetchRequest with the isolation level read_committed.
func committedFetch(topic string, offsets ...int64) *kmsg.FetchRequest {
	request := fetchRequest(topic, offsets...)
	request.IsolationLevel = 1
	return request
}

// consume repeats a fetch of one partition as a consumer does, until its position stays the same. It returns the values
// and the distance to the end of the partition, such as "NONE [a b] lag=0".
func (c *conversation) consume(request *kmsg.FetchRequest) string {
	c.t.Helper()
	var values []string
	var options kgo.ProcessFetchPartitionOpts
	if request.IsolationLevel == 1 {
		options.IsolationLevel = kgo.ReadCommitted()
	}
	for asked := &request.Topics[0].Partitions[0]; ; {
		p := c.fetch(request)[0]
		options.Offset = asked.FetchOffset
		fetched, next := kgo.ProcessFetchPartition(options, &p, kgo.DefaultDecompressor(), nil)
		for _, r := range fetched.Records {
			values = append(values, string(r.Value))
		}
		if next == asked.FetchOffset {
			return fmt.Sprintf("%s %v lag=%d", errorName(p.ErrorCode), values, p.HighWatermark-next)
		}
		asked.FetchOffset = next
	}
}

// visible returns what consumers of both isolation levels read in partition 0 from an offset.
func (c *conversation) visible(topic string, from int64) string {
	c.t.Helper()
	return fmt.Sprintf("committed: %s, uncommitted: %s",
		c.consume(committedFetch(topic, from)), c.consume(fetchRequest(topic, from)))
}
