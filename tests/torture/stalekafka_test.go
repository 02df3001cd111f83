package torture

import (
	"bytes"
	bin "encoding/binary"
	"encoding/json"
	"fmt"
	"hash/crc32"
	"io"
	"net"
	"regexp"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// kafkaWrites returns a request of each kind that writes.
func (s *staleScene) kafkaWrites() (writes []staleWrite) {
	for _, q := range append(s.groupRequests(), append(s.transactionRequests(), s.produceRequest())...) {
		w := s.overKafka(q)
		w.forLeader = true
		writes = append(writes, w)
	}
	for _, q := range s.adminRequests() {
		writes = append(writes, s.overKafka(q))
	}
	return writes
}

func (s *staleScene) overKafka(q kmsg.Request) staleWrite {
	conn := s.connect(s.f.kafka[s.frozen])
	return staleWrite{
		name: kmsg.NameForKey(q.Key()),
		send: func() error { return sendKafka(conn, q) },
		receive: func() error {
			_, err := s.receiveKafka(conn, q)
			return err
		},
	}
}

func sendKafka(conn net.Conn, q kmsg.Request) error {
	_, err := conn.Write(kmsg.NewRequestFormatter().AppendRequest(nil, q, 0))
	return err
}

var errorCode = regexp.MustCompile(`"ErrorCode":-?[1-9]`)

// receiveKafka reads a response. It returns an error if that has an error code anywhere.
func (s *staleScene) receiveKafka(conn net.Conn, q kmsg.Request) (kmsg.Response, error) {
	var size uint32
	err := bin.Read(conn, bin.BigEndian, &size)
	body, response := make([]byte, size), q.ResponseKind()
	if err == nil {
		_, err = io.ReadFull(conn, body)
	}
	header := 4
	if response.IsFlexible() {
		header++
	}
	if err == nil {
		err = response.ReadFrom(body[header:])
	}
	if err != nil {
		s.t.Fatalf("%s: %v", kmsg.NameForKey(q.Key()), err)
	}
	if text, _ := json.Marshal(response); errorCode.Match(text) {
		return response, fmt.Errorf("%s", text)
	}
	return response, nil
}

// askLeader sends a request to the leader until it succeeds.
func (s *staleScene) askLeader(q kmsg.Request) (response kmsg.Response) {
	conn := s.connect(s.f.kafka[s.leader])
	defer conn.Close()
	s.succeeds(kmsg.NameForKey(q.Key()), func() (err error) {
		if err = sendKafka(conn, q); err == nil {
			response, err = s.receiveKafka(conn, q)
		}
		return err
	})
	return response
}

func (s *staleScene) observeKafka(name string, q kmsg.Request) {
	s.observe(kmsg.NameForKey(q.Key())+" of "+name, func() string {
		text, _ := json.Marshal(s.askLeader(q))
		return string(text)
	})
}

// observeOffsets observes the offsets of a group. One that is pending in a transaction makes the test fail.
func (s *staleScene) observeOffsets(group string) {
	s.observeKafka(group, &kmsg.OffsetFetchRequest{Version: 7, Group: group, RequireStable: true})
}

func (s *staleScene) produceRequest() kmsg.Request {
	record := kmsg.Record{Value: bytes.Repeat([]byte("old"), 10)}
	record.Length = int32(len(record.AppendTo(nil)) - 1)
	batch := kmsg.RecordBatch{
		Magic: 2, ProducerID: -1, ProducerEpoch: -1, FirstSequence: -1, NumRecords: 1, Records: record.AppendTo(nil),
	}
	const afterLength, afterCRC = 12, 21
	encoded := batch.AppendTo(nil)
	batch.Length = int32(len(encoded) - afterLength)
	batch.CRC = int32(crc32.Checksum(encoded[afterCRC:], crc32.MakeTable(crc32.Castagnoli)))
	return &kmsg.ProduceRequest{Version: 7, Acks: -1, TimeoutMillis: 30_000, Topics: []kmsg.ProduceRequestTopic{{
		Topic: s.topic("batch"), Partitions: []kmsg.ProduceRequestTopicPartition{{Records: batch.AppendTo(nil)}},
	}}}
}

func (s *staleScene) groupRequests() []kmsg.Request {
	topic := s.topic("consumed")
	commit := func(group string, offset int64) kmsg.Request {
		return &kmsg.OffsetCommitRequest{Version: 5, Group: group, Generation: -1, Topics: []kmsg.OffsetCommitRequestTopic{{
			Topic: topic, Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: offset}},
		}}}
	}
	group := func(name string) string {
		s.askLeader(commit(s.prefix+name, 1))
		s.observeOffsets(s.prefix + name)
		return s.prefix + name
	}
	left := s.prefix + "left"
	joined := s.askLeader(&kmsg.JoinGroupRequest{
		Version: 3, Group: left, SessionTimeoutMillis: 600_000, RebalanceTimeoutMillis: 600_000, ProtocolType: "workers",
		Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "any"}},
	}).(*kmsg.JoinGroupResponse)
	s.askLeader(&kmsg.SyncGroupRequest{Version: 2, Group: left, Generation: joined.Generation, MemberID: joined.MemberID})
	s.observeKafka(left, &kmsg.DescribeGroupsRequest{Groups: []string{left}})
	return []kmsg.Request{
		commit(group("rewound"), 0),
		&kmsg.OffsetDeleteRequest{Group: group("cleared"), Topics: []kmsg.OffsetDeleteRequestTopic{{
			Topic: topic, Partitions: []kmsg.OffsetDeleteRequestTopicPartition{{}},
		}}},
		&kmsg.DeleteGroupsRequest{Groups: []string{group("deleted")}},
		&kmsg.LeaveGroupRequest{Version: 2, Group: left, MemberID: joined.MemberID},
	}
}

func (s *staleScene) transactionRequests() []kmsg.Request {
	topic := s.topic("transacted")
	initialize := func(id string) kmsg.Request {
		return &kmsg.InitProducerIDRequest{Version: 1, TransactionalID: &id, TransactionTimeoutMillis: 600_000}
	}
	producer := func(name string, open bool) *kmsg.AddOffsetsToTxnRequest {
		id := s.prefix + name
		p := s.askLeader(initialize(id)).(*kmsg.InitProducerIDResponse)
		begin := &kmsg.AddOffsetsToTxnRequest{
			TransactionalID: id, ProducerID: p.ProducerID, ProducerEpoch: p.ProducerEpoch, Group: id,
		}
		if open {
			s.askLeader(begin)
		}
		s.observeKafka(id, &kmsg.DescribeTransactionsRequest{TransactionalIDs: []string{id}})
		return begin
	}
	adding, ending, job := producer("adding", false), producer("ending", true), producer("job", true)
	s.observeOffsets(job.Group)
	return []kmsg.Request{
		initialize(producer("fenced", true).TransactionalID),
		producer("beginning", false),
		&kmsg.AddPartitionsToTxnRequest{
			TransactionalID: adding.TransactionalID, ProducerID: adding.ProducerID, ProducerEpoch: adding.ProducerEpoch,
			Topics: []kmsg.AddPartitionsToTxnRequestTopic{{Topic: topic, Partitions: []int32{0}}},
		},
		&kmsg.EndTxnRequest{
			TransactionalID: ending.TransactionalID, ProducerID: ending.ProducerID, ProducerEpoch: ending.ProducerEpoch,
			Commit: true,
		},
		&kmsg.TxnOffsetCommitRequest{
			TransactionalID: job.TransactionalID, ProducerID: job.ProducerID, ProducerEpoch: job.ProducerEpoch,
			Group: job.Group, Topics: []kmsg.TxnOffsetCommitRequestTopic{{
				Topic: topic, Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{Offset: 1}},
			}},
		},
	}
}

func (s *staleScene) adminRequests() []kmsg.Request {
	const ofTopic = kmsg.ConfigResourceTypeTopic
	configured := func(name string) string {
		name = s.topic(name)
		s.observeKafka(name, &kmsg.DescribeConfigsRequest{Version: 1, Resources: []kmsg.DescribeConfigsRequestResource{{
			ResourceType: ofTopic, ResourceName: name, ConfigNames: []string{"retention.ms"},
		}}})
		return name
	}
	day := new("86400000")
	return []kmsg.Request{
		&kmsg.CreateTopicsRequest{Version: 4, Topics: []kmsg.CreateTopicsRequestTopic{{
			Topic: s.absentTopic("created"), NumPartitions: 1, ReplicationFactor: -1,
		}}},
		&kmsg.DeleteTopicsRequest{Version: 3, TopicNames: []string{s.topic("removed")}},
		&kmsg.CreatePartitionsRequest{Topics: []kmsg.CreatePartitionsRequestTopic{{Topic: s.topic("grown"), Count: 2}}},
		&kmsg.DeleteRecordsRequest{Topics: []kmsg.DeleteRecordsRequestTopic{{
			Topic: s.topic("emptied"), Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Offset: -1}},
		}}},
		&kmsg.AlterConfigsRequest{Resources: []kmsg.AlterConfigsRequestResource{{
			ResourceType: ofTopic, ResourceName: configured("set"),
			Configs: []kmsg.AlterConfigsRequestResourceConfig{{Name: "retention.ms", Value: day}},
		}}},
		&kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
			ResourceType: ofTopic, ResourceName: configured("changed"),
			Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "retention.ms", Value: day}},
		}}},
	}
}
