package commands

import (
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"leat/internal/testenv"
	"leat/tests/nodetest"
)

// startWithKafka starts a node that serves Kafka's protocol. connect returns a new client of that protocol.
func startWithKafka(t *testing.T) (n *nodetest.Node, connect func(...kgo.Opt) *kgo.Client) {
	t.Helper()
	port := strconv.Itoa(testenv.Ports(t, 1))
	return start(t, t.TempDir(), "--kafka-port", port), func(options ...kgo.Opt) *kgo.Client {
		t.Helper()
		c, err := kgo.NewClient(append(options, kgo.SeedBrokers("127.0.0.1:"+port))...)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(c.Close)
		return c
	}
}

// openTransaction begins a transaction that has a group and no partitions, so that it stays open when topics are deleted.
func openTransaction(t *testing.T, c *kgo.Client, id, group string) {
	t.Helper()
	begin := kmsg.NewPtrInitProducerIDRequest()
	begin.TransactionalID, begin.TransactionTimeoutMillis = &id, int32((10 * time.Minute).Milliseconds())
	testenv.Succeeds(t, "the transaction is open", func() error {
		producer, err := begin.RequestWith(nodetest.Deadline(t), c)
		if err != nil {
			return err
		}
		if err := kerr.ErrorForCode(producer.ErrorCode); err != nil {
			return err
		}
		add := kmsg.AddOffsetsToTxnRequest{
			TransactionalID: id, ProducerID: producer.ProducerID, ProducerEpoch: producer.ProducerEpoch, Group: group,
		}
		added, err := add.RequestWith(nodetest.Deadline(t), c)
		if err != nil {
			return err
		}
		return kerr.ErrorForCode(added.ErrorCode)
	})
}

// TestOperatorAbortsATransaction finds the transaction that holds back a topic, and aborts it.
func TestOperatorAbortsATransaction(t *testing.T) {
	t.Parallel()
	const id = "shop./../a b\x1b[2J"
	n, connect := startWithKafka(t)
	http := nodetest.Dial(t, n.URL)
	if _, err := http.CreateTopic(t.Context(), "orders", new(1)); err != nil {
		t.Fatal(err)
	}
	producer := connect(kgo.TransactionalID(id), kgo.DefaultProduceTopic("orders"))
	if err := producer.BeginTransaction(); err != nil {
		t.Fatal(err)
	}
	if err := producer.ProduceSync(nodetest.Deadline(t), kgo.StringRecord("aborted")).FirstErr(); err != nil {
		t.Fatal(err)
	}
	http.MustPost(t, "/broker/topics/orders/produce", "later")
	run := func(exit int, want string, args ...string) {
		t.Helper()
		o := leat(t, "", nil, append(args, "--server", n.URL)...)
		if text := o.out + o.err; o.exit != exit || !regexp.MustCompile(want).MatchString(text) ||
			strings.Contains(text, "\x1b") {
			t.Errorf("%q: exit code %d with %q, want %d with %q", args, o.exit, text, exit, want)
		}
	}
	run(0, `shop\./\.\./a b.* open .* 2 +orders`, "transactions", "list")
	metrics, err := http.Get(t.Context(), "/metrics", nil)
	if !strings.Contains(string(metrics), `leat_partition_withheld_records{partition="0",topic="orders"} 2`) {
		t.Errorf("the metrics do not have the withheld records: %v\n%s", err, metrics)
	}
	run(exitNotFound, "nobody", "transactions", "abort", "nobody")
	run(0, "is aborted", "transactions", "abort", id)
	reader := connect(kgo.ConsumeTopics("orders"), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	fetched := reader.PollFetches(nodetest.Deadline(t))
	if err := fetched.Err(); err != nil || fetched.Empty() {
		t.Fatalf("no record is read after the abort: %v", err)
	}
	if first := fetched.Records()[0]; string(first.Value) != `"later"` {
		t.Errorf("the first record after the abort is %q", first.Value)
	}
	if producer.EndTransaction(nodetest.Deadline(t), kgo.TryCommit) == nil {
		t.Error("the producer has committed an aborted transaction")
	}
}
