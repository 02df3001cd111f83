package protocols

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"leat/client"
	"leat/internal/testenv"
	"leat/tests/kafkatest"
	"leat/tests/nodetest"
)

// TestKafkaClientConnectors runs Kafka sources and sinks against Apache Kafka. A second node is the schema registry.
func TestKafkaClientConnectors(t *testing.T) {
	e := &existingKafka{kafkaClients: downloadKafkaClients(t, "confluent", pip("."))}
	e.kafka = kafkatest.Start(t, kafkatest.Config{Secure: true, Settings: fmt.Sprint("num.partitions=", brokerPartitions)})
	e.registry = start(t, t.TempDir())
	e.kafkaNode = startKafka(t, t.TempDir(), 0, e.connectionFlags()...)
	e.Logs.Keep(1 << 20) // for testPasswords
	e.http = nodetest.Dial(t, e.URL)
	t.Run("join", e.testJoin)
	t.Run("records", e.testRecords)
	t.Run("start", e.testStart)
	t.Run("new partition", e.testNewPartition)
	t.Run("lost records", e.testLostRecords)
	t.Run("withdrawals", e.testWithdrawals)
	t.Run("large rows", e.testLargeRows)
	t.Run("logins", e.testLogins)
	t.Run("ACLs", e.testACLs)
	t.Run("wrong connections", e.testWrongConnections)
	t.Run("wrong specs", e.testWrongSpecs)
	t.Run("outage", e.testOutage)
	t.Run("truncation", e.testTruncation)
	t.Run("passwords", e.testPasswords)
	if t.Failed() {
		t.Logf("the node's log:\n%s\nKafka's log:\n%s", e.Logs, &e.kafka.Brokers[0].Logs)
	}
}

// brokerPartitions is the broker's default for new topics, which differs from Leat's.
const brokerPartitions = 5

// existingKafka is a node that has Apache Kafka and its registry as the connection "prod".
type existingKafka struct {
	*kafkaClients
	http     *nodetest.Client // of the node
	kafka    *kafkatest.Cluster
	registry *nodetest.Node
}

// testJoin joins Avro with Protobuf from Confluent's serializers, and reads the results with its deserializers.
func (e *existingKafka) testJoin(t *testing.T) {
	// This makes the IDs of the two registries differ.
	e.http.MustPost(t, "/subjects/local/versions", client.Definition{Text: `"string"`})
	e.createTopic(t, "orders", 3)
	e.createTopic(t, "pay.v1", 2)
	e.shop(t, "write", "10", "30", "1")
	e.post(t, "/sources", `{"name":"prod","kafka":"prod","topics":["orders",{"topic":"pay.v1","as":"payments"}]}`)
	e.sql(t, `CREATE MATERIALIZED VIEW paid WITH (sink.kafka = 'prod', sink.topic = 'paid', sink.key = 'id', sink.format = 'avro')
		AS SELECT id, price, placed FROM prod.orders WHERE price > 0`)
	for _, format := range []string{"avro", "protobuf"} {
		e.post(t, "/queries", `{"name":%[1]q,"emit":"changes",
			"join":{"on":[["id","id"]],"window":{"within":"1h"},"left":{"topic":"prod.orders"},"right":{"topic":"prod.payments"}},
			"select":{"id":"left.id","method":"right.method","cents":"right.amount.cents"},
			"sink":{"kafka":"prod","topic":%[1]q,"key":["id","method"],"key_format":%[1]q,"format":%[1]q}}`, format)
	}
	e.shop(t, "write", "30", "50", "2")
	const keyed = "id=#,method=card: cents=#50,id=#,method=card"
	for _, c := range []struct{ topic, format, row string }{
		{"paid", "avro", "#: id=#,placed=2026-01-02 03:04:05.678901+00:00,price=#.50"},
		{"avro", "avro", keyed},
		{"protobuf", "protobuf", keyed},
	} {
		want := ""
		for id := 10; id < 50; id++ {
			want += strings.ReplaceAll(c.row, "#", fmt.Sprint(id)) + "\n"
		}
		if got := e.shop(t, "read", c.topic, c.format, "40"); got != want {
			t.Errorf("%s has\n%swant\n%s", c.topic, got, want)
		}
	}
	results := slices.Concat(e.remote(t, "paid"), e.remote(t, "avro"), e.remote(t, "protobuf"))
	if len(results) != 3*40 {
		t.Errorf("the three topics have %d records, want 40 each", len(results))
	}
	e.checkJavaPartitions(t, results)
	// The copy is readable with the node's own registry, including its keys.
	copied := e.run(t, "", "", "python3", "shop.py", e.address(), e.URL, "read", "prod.orders", "avro", "40")
	if original := e.shop(t, "read", "orders", "avro", "40"); copied != original {
		t.Errorf("the copy has\n%swant\n%s", copied, original)
	}
}

func (e *existingKafka) checkJavaPartitions(t *testing.T, records []*kgo.Record) {
	t.Helper()
	var keys, got strings.Builder
	for _, r := range records {
		fmt.Fprintf(&keys, "%x\n", r.Key)
		fmt.Fprintln(&got, r.Partition)
	}
	want := e.run(t, "", keys.String(), "java", "-XX:TieredStopAtLevel=1", "-cp", e.kafka.ClassPath, "Partitions.java",
		fmt.Sprint(brokerPartitions))
	if got.String() != want {
		t.Errorf("the partitions are %s, but Java chooses %s", strings.Fields(got.String()), strings.Fields(want))
	}
}

// shop runs testdata/confluent/shop.py against Kafka and its registry.
func (e *existingKafka) shop(t *testing.T, args ...string) string {
	t.Helper()
	return e.run(t, "", "", "python3", append([]string{"shop.py", e.kafka.Address(kafkatest.Plaintext), e.registry.URL}, args...)...)
}

func (e *existingKafka) post(t *testing.T, path, format string, args ...any) {
	t.Helper()
	e.http.MustPost(t, path, json.RawMessage(fmt.Sprintf(format, args...)))
}

func (e *existingKafka) sql(t *testing.T, statement string) {
	t.Helper()
	_, err := e.http.SQL(t.Context(), statement)
	noError(t, err)
}

func (e *existingKafka) createTopic(t *testing.T, name string, partitions int, settings ...string) {
	t.Helper()
	noError(t, e.kafka.CreateTopic(t.Context(), name, partitions, settings...))
}

// apacheClient returns a client of Kafka that sends each record to the partition that it names.
func (e *existingKafka) apacheClient(t *testing.T, options ...kgo.Opt) *kgo.Client {
	t.Helper()
	c, err := e.kafka.Client(append(options, kgo.RecordPartitioner(kgo.ManualPartitioner()))...)
	noError(t, err)
	t.Cleanup(c.Close)
	return c
}

// produce writes values to a partition in Kafka.
func (e *existingKafka) produce(t *testing.T, topic string, partition int32, values ...string) {
	t.Helper()
	var records []*kgo.Record
	for _, value := range values {
		records = append(records, &kgo.Record{Topic: topic, Partition: partition, Value: []byte(value)})
	}
	noError(t, e.apacheClient(t).ProduceSync(nodetest.Deadline(t), records...).FirstErr())
}

// remote returns the committed records of a topic in Kafka, by partition and offset.
func (e *existingKafka) remote(t *testing.T, topic string) []*kgo.Record {
	t.Helper()
	return scanTopic(t, e.kafka.Address(kafkatest.Plaintext), topic)
}

// local is like remote for a topic of the node.
func (e *existingKafka) local(t *testing.T, topic string) []*kgo.Record {
	t.Helper()
	return scanTopic(t, e.address(), topic)
}

func scanTopic(t *testing.T, address, topic string) (records []*kgo.Record) {
	t.Helper()
	noError(t, kafkatest.Scan(t.Context(), address, topic, func(r *kgo.Record) { records = append(records, r) }))
	slices.SortStableFunc(records, func(a, b *kgo.Record) int { return int(a.Partition - b.Partition) })
	return records
}

// awaitValues waits until read returns as many records as wanted, and then compares their values.
func awaitValues(t *testing.T, read func(*testing.T, string) []*kgo.Record, topic string, want ...string) {
	t.Helper()
	var got []string
	testenv.Succeeds(t, topic+" is complete", func() error {
		got = nil
		for _, r := range read(t, topic) {
			got = append(got, string(r.Value))
		}
		if len(got) < len(want) {
			return fmt.Errorf("it has %.80q, want %.80q", got, want)
		}
		return nil
	})
	if !slices.Equal(got, want) {
		t.Fatalf("%s has %.80q, want %.80q", topic, got, want)
	}
}

// awaitStatus waits until the answer to a GET contains all parts.
func (e *existingKafka) awaitStatus(t *testing.T, path string, parts ...string) {
	t.Helper()
	testenv.Succeeds(t, "the status at "+path, func() error {
		body, err := e.http.Get(t.Context(), path, nil)
		for _, part := range parts {
			if !strings.Contains(string(body), part) {
				return fmt.Errorf("no %s in %s, %v", part, body, err)
			}
		}
		return nil
	})
}

func noError(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
