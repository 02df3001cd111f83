package commands

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"leat/client"
	"leat/internal/testenv"
)

// TestClientSurvivesLeaderFailure kills a leader under load. The producer must not lose, duplicate or reorder the
// records of a key, and the consumer has to continue.
func TestClientSurvivesLeaderFailure(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	m := startCluster(t)
	c, err := client.New(client.Options{Servers: []string{m.url["a"], m.url["b"], m.url["c"]}, Retry: testenv.Patience})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if _, err := c.CreateTopic(t.Context(), "payments", new(4)); err != nil {
		t.Fatal(err)
	}
	var killed string
	testenv.Eventually(t, "the partition has a leader", func() bool {
		topic, err := c.Topic(t.Context(), "payments")
		if err != nil {
			t.Fatal(err)
		}
		killed = topic.Partitions[0].Leader
		return killed != ""
	})
	consumer, err := c.NewConsumer(t.Context(), client.ConsumerOptions{Topic: "payments", Group: "audit"})
	if err != nil {
		t.Fatal(err)
	}
	defer consumer.Close()
	const keys, records = 10, 20_000
	produced := make(chan error, 1)
	halfway := make(chan struct{})
	go func() {
		p := c.NewProducer("payments", client.ProducerOptions{BufferBytes: 200_000, BatchBytes: 20_000})
		for i := range records {
			if i == records/2 {
				close(halfway)
			}
			if p.Produce(t.Context(), client.Record{Key: fmt.Append(nil, i%keys), Value: fmt.Append(nil, i)}) != nil {
				break // Close tells why
			}
		}
		produced <- p.Close(t.Context())
	}()
	<-halfway
	m.nodes[killed].Kill()
	next := map[string]int{} // by key
	for seen := 0; seen < records; {
		page, err := consumer.Poll(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		for _, r := range page.Records {
			key, err := strconv.Atoi(string(r.Key))
			if want := key + keys*next[string(r.Key)]; err != nil || string(r.Value) != strconv.Itoa(want) {
				t.Fatalf("key %s has %s at %d/%d, not %d", r.Key, r.Value, r.Partition, r.Offset, want)
			}
			next[string(r.Key)]++
		}
		seen += len(page.Records)
		if err := consumer.Commit(t.Context(), page.Records); err != nil {
			t.Fatal(err)
		}
	}
	if err := <-produced; err != nil {
		t.Error(err)
	}
	servers := m.url[killed] + "," + strings.Join(c.Servers(), ",")
	if got := leat(t, "", nil, "group", "list", "payments", "--server", servers); got.exit != exitOK || !regexp.MustCompile(`audit +4 +0 `).MatchString(got.out) {
		t.Errorf("the group: %+v", got)
	}
}
