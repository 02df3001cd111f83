package client_test

import (
	"crypto/rand"
	"fmt"
	"slices"
	"testing"
	"time"

	"leat/client"
)

// recordsOf describes all records of a topic, sorted.
func recordsOf(t *testing.T, c *client.Client, topic string) (all []string) {
	t.Helper()
	about, err := c.Topic(t.Context(), topic)
	if err != nil {
		t.Fatal(err)
	}
	for _, p := range about.Partitions {
		page, err := c.Fetch(t.Context(), client.Fetch{Topic: topic, Partition: p.Partition, Offset: new(int64(0))})
		if err != nil {
			t.Fatal(err)
		}
		for _, r := range page.Records {
			all = append(all, fmt.Sprint(r.Partition, string(r.Key), string(r.Value), r.Headers))
		}
	}
	slices.Sort(all)
	return all
}

// TestQueueRetry: records that fail again after a reset of the group are dead letters again, and Retry hands out all of
// them again, each once. The topic does not change.
func TestQueueRetry(t *testing.T) {
	t.Parallel()
	c, topic := dial(t, node), rand.Text()
	queue := c.Queue(topic, "g")
	if _, err := c.CreateTopic(t.Context(), topic, new(4)); err != nil {
		t.Fatal(err)
	}
	if n, err := queue.Retry(t.Context()); n != 0 || err != nil {
		t.Errorf("without dead letters: %d, %v", n, err)
	}
	for _, key := range []string{"a", "b", "c", "d", "e"} {
		o := client.ProduceOptions{Key: []byte(key), Headers: map[string]string{"source": "web"}}
		if _, err := c.Produce(t.Context(), topic, []byte("job"), o); err != nil {
			t.Fatal(err)
		}
	}
	records := func(topic string) []string { return recordsOf(t, c, topic) }
	fail := func() {
		t.Helper()
		o := client.TakeOptions{Attempts: 1, Limit: 100, Lease: time.Minute}
		for range 2 {
			jobs, err := queue.Take(t.Context(), o)
			if err == nil && len(jobs) > 0 {
				_, err = queue.Nack(t.Context(), 0, jobs...)
			}
			if err != nil {
				t.Fatal(err)
			}
		}
	}
	once := records(topic)
	fail()
	for p := range 4 {
		if _, err := c.ResetGroup(t.Context(), topic, "g", p, -1); err != nil {
			t.Fatal(err)
		}
	}
	fail()
	if got := records(topic + ".g.dead"); len(got) != 2*len(once) {
		t.Errorf("after failing twice: %q", got)
	}
	for _, want := range []int{2 * len(once), 0} {
		if n, err := queue.Retry(t.Context()); n != want || err != nil {
			t.Errorf("%d records are back, not %d: %v", n, want, err)
		}
	}
	var again []string
	jobs, err := queue.Take(t.Context(), client.TakeOptions{Limit: 100})
	for _, j := range jobs {
		again = append(again, fmt.Sprint(j.Partition, string(j.Key), string(j.Value), j.Headers))
	}
	want := slices.Sorted(slices.Values(slices.Concat(once, once)))
	slices.Sort(again)
	if err != nil || !slices.Equal(again, want) {
		t.Errorf("the queue has\n%q, not\n%q: %v", again, want, err)
	}
	if got := records(topic); !slices.Equal(got, once) {
		t.Errorf("the topic has\n%q, not\n%q", got, once)
	}
}

func TestQueueSettingsAndReceipts(t *testing.T) {
	t.Parallel()
	c, topic, ctx := dial(t, node), rand.Text(), t.Context()
	queue := c.Queue(topic, "g")
	if set, err := queue.Configure(ctx, client.QueueSettings{Ordered: true}); err != nil || set.Queue.MaxAttempts != 5 {
		t.Fatal(set, err)
	}
	for i, delay := range []time.Duration{0, 0, time.Hour} {
		if _, err := c.Produce(ctx, topic, fmt.Append(nil, i), client.ProduceOptions{Key: []byte("k"), Delay: delay}); err != nil {
			t.Fatal(err)
		}
	}
	var taken client.Taken
	for i := range 2 {
		var err error
		taken, err = queue.Next(ctx, client.TakeOptions{Attempts: 1}, taken.Jobs...)
		if err != nil || len(taken.Jobs) != 1 || taken.Jobs[0].Offset != int64(i) || taken.Settled != i || len(taken.Warnings) != 1 {
			t.Fatalf("call %d: %+v, %v", i, taken, err)
		}
	}
	if done, err := queue.Fail(ctx, client.Failure{GiveUp: true, Reason: "why"}, taken.Jobs...); done.Count != 1 || err != nil {
		t.Fatal(done, err)
	}
	dead, err := c.Fetch(ctx, client.Fetch{Topic: topic + ".g.dead", Offset: new(int64(0))})
	if err != nil || len(dead.Records) != 1 || dead.Records[0].Headers["leat-reason"] != "why" {
		t.Errorf("the dead letters are %+v, %v", dead.Records, err)
	}
	if jobs, err := queue.Take(ctx, client.TakeOptions{}); len(jobs) > 0 || err != nil {
		t.Errorf("before the delay: %+v, %v", jobs, err)
	}
}
