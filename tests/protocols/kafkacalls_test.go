package protocols

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"net"
	"os"
	"strconv"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"leat/internal/testenv"
	"leat/tests/nodetest"
)

// TestKafkaCalls makes the calls that the tests of clients do not need.
func TestKafkaCalls(t *testing.T) {
	t.Parallel()
	n := startKafka(t, t.TempDir(), 0)
	c, ctx := n.client(t, kgo.RecordPartitioner(kgo.ManualPartitioner())), nodetest.Deadline(t)
	if _, err := nodetest.Dial(t, n.URL).CreateTopic(t.Context(), "t", new(1)); err != nil {
		t.Fatal(err)
	}
	var records []*kgo.Record
	for i := range 10 {
		records = append(records, &kgo.Record{Topic: "t", Value: []byte(strconv.Itoa(i))})
	}
	if err := c.ProduceSync(ctx, records...).FirstErr(); err != nil {
		t.Fatal(err)
	}

	epochs := kmsg.NewPtrOffsetForLeaderEpochRequest()
	epochs.Topics = []kmsg.OffsetForLeaderEpochRequestTopic{{
		Topic: "t", Partitions: []kmsg.OffsetForLeaderEpochRequestTopicPartition{{CurrentLeaderEpoch: -1, LeaderEpoch: 0}},
	}}
	if a, err := epochs.RequestWith(ctx, c); err != nil || a.Topics[0].Partitions[0].EndOffset != 10 {
		t.Errorf("OffsetForLeaderEpoch: %+v, %v", a, err)
	}

	remove := kmsg.NewPtrDeleteRecordsRequest()
	remove.Topics = []kmsg.DeleteRecordsRequestTopic{{
		Topic: "t", Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Offset: 4}},
	}}
	if a, err := remove.RequestWith(ctx, c); err != nil || a.Topics[0].Partitions[0].LowWatermark != 4 {
		t.Errorf("DeleteRecords: %+v, %v", a, err)
	}
	if got := poll(t, n.client(t, kgo.ConsumeTopics("t")), 6); string(got[0].Value) != "4" {
		t.Errorf("after DeleteRecords the topic begins with %s", got[0].Value)
	}

	commit := kmsg.NewPtrOffsetCommitRequest()
	commit.Group, commit.Generation = "g", -1
	commit.Topics = []kmsg.OffsetCommitRequestTopic{{
		Topic: "t", Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: 7, LeaderEpoch: -1}},
	}}
	if a, err := commit.RequestWith(ctx, c); err != nil || a.Topics[0].Partitions[0].ErrorCode != 0 {
		t.Errorf("OffsetCommit without a member: %+v, %v", a, err)
	}
	forget := kmsg.NewPtrOffsetDeleteRequest()
	forget.Group = "g"
	forget.Topics = []kmsg.OffsetDeleteRequestTopic{{
		Topic: "t", Partitions: []kmsg.OffsetDeleteRequestTopicPartition{{Partition: 0}},
	}}
	if a, err := forget.RequestWith(ctx, c); err != nil || a.ErrorCode != 0 || a.Topics[0].Partitions[0].ErrorCode != 0 {
		t.Errorf("OffsetDelete: %+v, %v", a, err)
	}
	if groups, err := nodetest.Dial(t, n.URL).Groups(t.Context(), "t"); err != nil || len(groups) != 0 {
		t.Errorf("after OffsetDelete: %+v, %v", groups, err)
	}
}

// TestKafkaStrangers sends what is no request of the protocol. The node ends these connections, and serves others.
func TestKafkaStrangers(t *testing.T) {
	t.Parallel()
	n := startKafka(t, t.TempDir(), 0)
	for name, sent := range map[string]string{
		"HTTP":                     "GET / HTTP/1.1\r\nHost: a\r\n\r\n",
		"a size of 2 GiB":          "\x7f\xff\xff\xff",
		"a negative size":          "\xff\xff\xff\xff",
		"an empty request":         "\x00\x00\x00\x00",
		"an unknown call":          "\x00\x00\x00\x0a\x7f\xff\x00\x00\x00\x00\x00\x01\xff\xff",
		"a Produce without fields": "\x00\x00\x00\x0a\x00\x00\x00\x07\x00\x00\x00\x01\xff\xff",
		"2 billion topics":         "\x00\x00\x00\x0e\x00\x03\x00\x01\x00\x00\x00\x01\xff\xff\x7f\xff\xff\xff",
	} {
		c, err := net.Dial("tcp", n.address())
		if err != nil {
			t.Fatal(err)
		}
		_ = c.SetDeadline(time.Now().Add(testenv.Patience))
		if _, err := io.WriteString(c, sent); err != nil {
			t.Error(name, err)
		}
		if answer, err := io.ReadAll(c); errors.Is(err, os.ErrDeadlineExceeded) || len(answer) > 0 {
			t.Errorf("%s: the answer is %q, %v", name, answer, err)
		}
		_ = c.Close()
	}
	if err := n.client(t).Ping(nodetest.Deadline(t)); err != nil {
		t.Error(err)
	}
}

// TestKafkaTLS connects with the settings that docs/kafka.md has for tokens and certificates.
func TestKafkaTLS(t *testing.T) {
	t.Parallel()
	dir, port := t.TempDir(), testenv.Ports(t, 1)
	ca, cert, key := nodetest.Tested.Certificates(t, dir, "127.0.0.1")
	launched := launchWith(t, t.TempDir(), []string{"LEAT_TOKENS=secret"}, "--kafka-port", strconv.Itoa(port),
		"--tls-cert", cert, "--tls-key", key)
	launched.URL = launched.Ready(t)
	n := &kafkaNode{launched, port}
	text, err := os.ReadFile(ca)
	if err != nil {
		t.Fatal(err)
	}
	trusted := x509.NewCertPool()
	trusted.AppendCertsFromPEM(text)
	login := kgo.SASL(plain.Auth{User: "anybody", Pass: "secret"}.AsMechanism())
	encrypted := n.client(t, login, kgo.DialTLSConfig(&tls.Config{RootCAs: trusted}))
	if err := encrypted.ProduceSync(nodetest.Deadline(t), &kgo.Record{Topic: "t", Value: []byte("v")}).FirstErr(); err != nil {
		t.Error(err)
	}
	if err := n.client(t, login, kgo.RequestRetries(0)).Ping(nodetest.Deadline(t)); err == nil {
		t.Error("a client without TLS is served")
	}
}
