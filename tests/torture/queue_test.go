package torture

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"testing"
	"time"

	"leat/internal/testenv"
)

const queuePartitions = 3

// jobs are the records of a topic that workers take from a queue. It is safe for concurrent use.
type jobs struct {
	topic string
	watch watch

	mu       sync.Mutex
	produced int
	ended    map[string]int64 // by partition and offset: when the acknowledgement was answered
	again    int              // records that came more than once
	seen     map[string]bool
	problem  error
}

func (j *jobs) fail(err error) {
	if j.problem == nil {
		j.problem = err
	}
}

// take has a worker take records, some of which it acknowledges, gives back or forgets.
func (j *jobs) take(ctx context.Context, c *client, r *rand.Rand) {
	call := j.watch.now()
	a := c.call(ctx, http.MethodGet, "/broker/queue/"+j.topic+"/workers", url.Values{
		"limit": {"5"}, "wait_ms": {"100"}, "lease_ms": {"500"}, "max_attempts": {"100"},
	}, "")
	var page struct {
		Messages []struct {
			Partition int `json:"partition"`
			Offset    int `json:"offset"`
			Attempt   int `json:"attempt"`
		} `json:"messages"`
	}
	if a.status != http.StatusOK || json.Unmarshal(a.body, &page) != nil {
		if _, err := a.result(); err != nil {
			j.mu.Lock()
			defer j.mu.Unlock()
			j.fail(err)
		}
		return
	}
	for _, m := range page.Messages {
		record := fmt.Sprintf("%d/%d", m.Partition, m.Offset)
		j.mu.Lock()
		if ended, ok := j.ended[record]; ok && ended < call {
			j.fail(fmt.Errorf("record %s comes again after it was acknowledged", record))
		}
		if j.seen[record] {
			j.again++
		}
		j.seen[record] = true
		j.mu.Unlock()
		body := fmt.Sprintf(`{"topic":%q,"group":"workers","records":[{"partition":%d,"offset":%d,"attempt":%d}]}`,
			j.topic, m.Partition, m.Offset, m.Attempt)
		switch r.IntN(8) {
		case 0: // the worker dies
		case 1:
			c.call(ctx, http.MethodPost, "/broker/nack", nil, body)
		default:
			if a := c.call(ctx, http.MethodPost, "/broker/ack", nil, body); a.status == http.StatusOK &&
				strings.Contains(string(a.body), `"settled":1`) {
				j.mu.Lock()
				j.ended[record] = j.watch.now()
				j.mu.Unlock()
			}
		}
	}
}

func (j *jobs) produce(ctx context.Context, c *client, r *rand.Rand) {
	for ctx.Err() == nil {
		a := c.call(context.WithoutCancel(ctx), http.MethodPost, "/broker/topics/"+j.topic+"/produce",
			url.Values{"partition": {fmt.Sprint(r.IntN(queuePartitions))}}, "job")
		if a.status == http.StatusOK {
			j.mu.Lock()
			j.produced++
			j.mu.Unlock()
		}
		time.Sleep(10 * time.Millisecond)
	}
}

// TestWorkQueue: workers take records while some of them die and the leaders of partitions are killed, stopped or moved.
// No record comes again once its acknowledgement was answered, and in the end the group has processed all.
// LEAT_FAULT_ROUNDS says how often for each fault.
func TestWorkQueue(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	r := testenv.Rand(t)
	f := startFleet(t, 3)
	again := 0
	for round := range 3 * variable(t, "LEAT_FAULT_ROUNDS", 1) {
		j := &jobs{topic: fmt.Sprint("jobs", round), watch: newWatch(), ended: map[string]int64{}, seen: map[string]bool{}}
		f.dial(t).must(t, http.MethodPost, "/broker/topics", nil,
			fmt.Sprintf(`{"name":%q,"partitions":%d}`, j.topic, queuePartitions))
		f.level(t, j.topic)
		ctx, end := context.WithCancel(t.Context())
		var working sync.WaitGroup
		for i := range 4 {
			c, own := f.dial(t), rand.New(rand.NewPCG(r.Uint64(), r.Uint64()))
			c.spread = true
			working.Go(func() {
				if i == 0 {
					j.produce(ctx, c, own)
				}
				for ctx.Err() == nil {
					j.take(context.WithoutCancel(ctx), c, own)
				}
			})
		}
		time.Sleep(500 * time.Millisecond)
		f.disturb(t, round%3, place{topic: j.topic, partition: r.IntN(queuePartitions)}, r)
		testenv.Eventually(t, "a record comes again", func() bool {
			j.mu.Lock()
			defer j.mu.Unlock()
			return j.again > 0 || j.problem != nil
		})
		end()
		working.Wait()
		c := f.dial(t)
		testenv.Succeeds(t, "all records are acknowledged", func() error {
			j.take(t.Context(), c, r)
			if j.problem != nil {
				return nil
			}
			return f.noLag(c, j.topic)
		})
		if j.problem != nil || len(j.seen) < j.produced {
			t.Errorf("%d of %d records came: %v", len(j.seen), j.produced, j.problem)
		}
		again += j.again
	}
	t.Logf("summary: %d records of work queues handed out again", again)
	f.end(t)
}

// noLag is an error unless the workers have processed all records of a topic.
func (f *fleet) noLag(c *client, topic string) error {
	var groups struct {
		Groups []struct {
			Partitions []struct {
				Lag int `json:"lag"`
			} `json:"partitions"`
		} `json:"groups"`
	}
	a := c.call(context.Background(), http.MethodGet, "/broker/topics/"+topic+"/groups", nil, "")
	if err := a.read(&groups); err != nil || len(groups.Groups) != 1 {
		return errors.Join(err, fmt.Errorf("%d groups", len(groups.Groups)))
	}
	for _, p := range groups.Groups[0].Partitions {
		if p.Lag > 0 {
			return fmt.Errorf("records are left: %v", groups.Groups[0].Partitions)
		}
	}
	return nil
}
