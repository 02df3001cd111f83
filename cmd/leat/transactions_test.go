package main

import (
	"regexp"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"leat/tests/nodetest"
)

// TestOperatorAbortsATransaction finds the transaction that holds back a topic, and aborts it.
func TestOperatorAbortsATransaction(t *testing.T) {
	t.Parallel()
	const id = "shop./../a b\x1b[2J"
	n := startKafka(t, t.TempDir(), 0)
	http := nodetest.Dial(t, n.URL)
	if _, err := http.CreateTopic(t.Context(), "orders", new(1)); err != nil {
		t.Fatal(err)
	}
	producer := n.client(t, kgo.TransactionalID(id), kgo.DefaultProduceTopic("orders"))
	if err := producer.BeginTransaction(); err != nil {
		t.Fatal(err)
	}
	if err := producer.ProduceSync(nodetest.Deadline(t), kgo.StringRecord("aborted")).FirstErr(); err != nil {
		t.Fatal(err)
	}
	http.MustPost(t, "/broker/topics/orders/produce", "later")
	run := func(exit int, want string, args ...string) {
		t.Helper()
		o := leat(t.Context(), "", nil, append(args, "--server", n.URL)...)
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
	reader := n.client(t, kgo.ConsumeTopics("orders"), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	if first := poll(t, reader, 1)[0]; string(first.Value) != `"later"` {
		t.Errorf("the first record after the abort is %q", first.Value)
	}
	if producer.EndTransaction(nodetest.Deadline(t), kgo.TryCommit) == nil {
		t.Error("the producer has committed an aborted transaction")
	}
}
