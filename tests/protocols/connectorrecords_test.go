package protocols

import (
	"crypto/rand"
	"encoding/binary"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"leat/internal/testenv"
	"leat/tests/kafkatest"
	"leat/tests/nodetest"
)

// testRecords checks that the copy equals the committed records, with each codec and with interleaved transactions.
func (e *existingKafka) testRecords(t *testing.T) {
	e.createTopic(t, "raw", 2, "retention.ms=-1")
	for i, codec := range []kgo.CompressionCodec{
		kgo.NoCompression(), kgo.GzipCompression(), kgo.SnappyCompression(), kgo.Lz4Compression(), kgo.ZstdCompression(),
	} {
		producer := e.apacheClient(t, kgo.DefaultProduceTopic("raw"), kgo.ProducerBatchCompression(codec))
		javaLong := binary.BigEndian.AppendUint64(nil, 1<<24) // looks like a frame with the schema ID 1
		noError(t, producer.ProduceSync(nodetest.Deadline(t),
			&kgo.Record{Key: javaLong, Value: fmt.Appendf(nil, "%200d", i), Timestamp: time.UnixMilli(someTime)},
			&kgo.Record{Key: []byte("deleted"), Headers: []kgo.RecordHeader{{Key: "h", Value: []byte{0xFF}}, {Key: "h"}}},
			&kgo.Record{Partition: 1, Key: []byte("empty"), Value: []byte{}},
		).FirstErr())
	}
	begin := func(id string) *kgo.Client {
		producer := e.apacheClient(t, kgo.TransactionalID(id), kgo.TransactionTimeout(clientTime))
		noError(t, producer.BeginTransaction())
		noError(t, producer.ProduceSync(nodetest.Deadline(t), &kgo.Record{Topic: "raw", Value: []byte(id)}).FirstErr())
		return producer
	}
	aborted, committed := begin("aborted"), begin("committed")
	e.post(t, "/sources", `{"name":"records","kafka":"prod","topics":["raw"]}`)
	e.awaitStatus(t, "/sources/records", `"records":15,`)
	noError(t, committed.EndTransaction(nodetest.Deadline(t), kgo.TryCommit))
	noError(t, aborted.EndTransaction(nodetest.Deadline(t), kgo.TryAbort))
	e.awaitStatus(t, "/sources/records", `"records":16,`, `"lag":0`) // although the partition ends with markers
	describe := func(records []*kgo.Record) (text string) {
		for _, r := range records {
			text += fmt.Sprintf("%d %#v %q (null: %t) %#v %d\n", r.Partition, r.Key, r.Value, r.Value == nil, r.Headers, r.Timestamp.UnixMilli())
		}
		return text
	}
	if got, want := describe(e.local(t, "records.raw")), describe(e.remote(t, "raw")); got != want {
		t.Errorf("the copy has\n%swant\n%s", got, want)
	}
	monitor := e.apacheClient(t)
	testenv.Succeeds(t, "a lag monitor sees the source at the end", func() error {
		request := &kmsg.OffsetFetchRequest{Group: "leat-records", Topics: []kmsg.OffsetFetchRequestTopic{{Topic: "raw", Partitions: []int32{0}}}}
		response, err := request.RequestWith(t.Context(), monitor)
		const end = 12 + 2 // records and markers
		if err == nil && (len(response.Topics) == 0 || response.Topics[0].Partitions[0].Offset != end) {
			return fmt.Errorf("the offsets are %+v", response)
		}
		return err
	})
}

func (e *existingKafka) testStart(t *testing.T) {
	e.createTopic(t, "history", 1, "retention.ms=-1")
	noError(t, e.apacheClient(t).ProduceSync(nodetest.Deadline(t),
		&kgo.Record{Topic: "history", Value: []byte("old"), Timestamp: time.UnixMilli(1_700_000_000_000)},
		&kgo.Record{Topic: "history", Value: []byte("recent"), Timestamp: time.UnixMilli(1_700_000_002_000)},
	).FirstErr())
	const spec = `{"name":%q,"kafka":"prod","topics":[{"topic":"history","start":%s}]}`
	e.post(t, "/sources", spec, "between", `{"timestamp":1700000001000}`)
	e.post(t, "/sources", spec, "after", `{"timestamp":1700000003000}`)
	e.post(t, "/sources", spec, "latest", `"latest"`)
	e.produce(t, "history", 0, "new")
	awaitValues(t, e.local, "between.history", "recent", "new")
	awaitValues(t, e.local, "after.history", "new")
	awaitValues(t, e.local, "latest.history", "new")
}

// testNewPartition checks that an added partition is read from its start, even by a source that began at the end.
func (e *existingKafka) testNewPartition(t *testing.T) {
	e.createTopic(t, "growing", 1)
	e.post(t, "/sources", `{"name":"grown","kafka":"prod","topics":[{"topic":"growing","start":"latest"}]}`)
	raw := e.converse(t)
	raw.send(&kmsg.CreatePartitionsRequest{TimeoutMillis: 60_000, Topics: []kmsg.CreatePartitionsRequestTopic{{Topic: "growing", Count: 2}}})
	raw.awaitPartitions("growing", 2)
	e.produce(t, "growing", 1, "first")
	awaitValues(t, e.local, "grown.growing", "first")
}

func (e *existingKafka) converse(t *testing.T) *conversation {
	c := converse(t, e.kafka.Address(kafkatest.Plaintext))
	c.versions = commonVersions(t, c.address, e.address())
	return c
}

// testLostRecords deletes unread records of one topic, and replaces another topic, while the source is paused.
func (e *existingKafka) testLostRecords(t *testing.T) {
	topics := []string{"trimmed", "replaced", "intact"}
	for _, topic := range topics {
		e.createTopic(t, topic, 1)
		e.produce(t, topic, 0, "a")
	}
	e.post(t, "/sources", `{"name":"loss","kafka":"prod","topics":["trimmed","replaced","intact"]}`)
	for _, topic := range topics {
		awaitValues(t, e.local, "loss."+topic, "a")
	}
	_, err := e.http.Sources().Pause(t.Context(), "loss")
	noError(t, err)
	e.awaitStatus(t, "/sources/loss", `"state":"paused"`)
	raw := e.converse(t)
	raw.sendVersion(5, &kmsg.DeleteTopicsRequest{TimeoutMillis: 60_000, TopicNames: []string{"replaced"}})
	e.createTopic(t, "replaced", 2)
	for _, topic := range topics {
		e.produce(t, topic, 0, "b", "c")
	}
	raw.send(&kmsg.DeleteRecordsRequest{TimeoutMillis: 60_000, Topics: []kmsg.DeleteRecordsRequestTopic{
		{Topic: "trimmed", Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Offset: 2}}},
	}})
	_, err = e.http.Sources().Resume(t.Context(), "loss")
	noError(t, err)
	e.awaitStatus(t, "/sources/loss", `"loss.trimmed","state":"stopped"`, `"loss.replaced","state":"stopped"`)
	awaitValues(t, e.local, "loss.intact", "a", "b", "c")
	awaitValues(t, e.local, "loss.trimmed", "a")
	awaitValues(t, e.local, "loss.replaced", "a")
	e.post(t, "/sources/loss/resume?allow_loss=1", `{}`)
	awaitValues(t, e.local, "loss.trimmed", "a", "c")
	awaitValues(t, e.local, "loss.replaced", "a", "b", "c")
}

func (e *existingKafka) testWithdrawals(t *testing.T) {
	e.sql(t, `CREATE TABLE stock (item text PRIMARY KEY, n int)`)
	e.sql(t, `CREATE MATERIALIZED VIEW low WITH (sink.kafka = 'prod', sink.topic = 'low', sink.key = 'item')
		AS SELECT item, n FROM stock WHERE n < 5`)
	began := time.Now().Truncate(time.Millisecond)
	e.sql(t, `INSERT INTO stock VALUES ('jam', 1)`)
	awaitValues(t, e.remote, "low", `{"item":"jam","n":1}`)
	e.sql(t, `UPDATE stock SET n = 9`)
	awaitValues(t, e.remote, "low", `{"item":"jam","n":1}`, "")
	if r := e.remote(t, "low")[1]; string(r.Key) != "jam" || r.Value != nil || r.Timestamp.Before(began) {
		t.Errorf("the withdrawal is %q=%#v at %s", r.Key, r.Value, r.Timestamp)
	}
	for _, topic := range []string{"low", "leat_sinks"} {
		if settings := e.converse(t).ownSettings(topic); settings["cleanup.policy"] != "compact" {
			t.Errorf("%s has the settings %v", topic, settings)
		}
	}
}

// testLargeRows writes rows that exceed the topic's limit together, and one that exceeds it alone.
func (e *existingKafka) testLargeRows(t *testing.T) {
	incompressible := func(size int) string {
		text := ""
		for len(text) < size {
			text += rand.Text()
		}
		return `{"text":"` + text + `"}`
	}
	var fitting []string
	for range 20 {
		fitting = append(fitting, incompressible(1000))
	}
	e.createTopic(t, "wide", 1)
	e.produce(t, "wide", 0, slices.Concat(fitting[:10], []string{incompressible(20_000)}, fitting[10:])...)
	e.post(t, "/sources", `{"name":"large","kafka":"prod","topics":["wide"]}`)
	// Without DescribeConfigs, the sink learns the limit only from the broker's refusals.
	for _, connection := range []string{"prod", "limited"} {
		topic, delivery := "narrow_"+connection, "exactly_once"
		e.createTopic(t, topic, 1, "max.message.bytes=4000")
		if connection == "limited" {
			delivery = "at_least_once"
			noError(t, e.kafka.Allow(t.Context(), kmsg.ACLOperationWrite, kmsg.ACLResourceTypeTopic, topic))
		}
		e.post(t, "/queries", `{"name":%[1]q,"source":{"topic":"large.wide"},"sink":{"kafka":%[2]q,"topic":%[1]q,"delivery":%[3]q},`+
			`"on_error":{"topic":"errors_%[2]s"}}`, topic, connection, delivery)
		e.awaitStatus(t, "/queries/"+topic, `"skipped":1`)
		e.awaitStatus(t, "/queries/"+topic+"/dead-letters", `"kafka"`)
		awaitValues(t, e.remote, topic, fitting...)
	}
}

// testOutage freezes the broker, so that its connections stay open and silent, and later restarts it.
func (e *existingKafka) testOutage(t *testing.T) {
	e.createTopic(t, "ticks", 1)
	e.post(t, "/sources", `{"name":"outage","kafka":"prod","topics":["ticks"]}`)
	e.post(t, "/queries", `{"name":"tocks","source":{"topic":"outage.ticks"},"sink":{"kafka":"prod","topic":"tocks"}}`)
	e.produce(t, "ticks", 0, `{"n":1}`)
	awaitValues(t, e.remote, "tocks", `{"n":1}`)
	noError(t, e.kafka.Brokers[0].Freeze())
	e.awaitStatus(t, "/queries/tocks", `"stale":{`)
	e.kafka.Kill()
	e.awaitStatus(t, "/sources/outage", `"state":"retrying"`)
	noError(t, e.kafka.Start(t.Context()))
	e.produce(t, "ticks", 0, `{"n":2}`)
	awaitValues(t, e.remote, "tocks", `{"n":1}`, `{"n":2}`)
}
