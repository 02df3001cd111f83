package sim_test

import (
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"leat/cmd/server"
	"leat/internal/simnet"
	"leat/tests/sim"
	"leat/tests/sim/kafkaclient"
)

// overlappingCalls is the number of calls that start one after the other, without waiting for answers.
const overlappingCalls = 24

// TestOverlappingCalls checks that a call takes no more round trips between the nodes because others are in flight.
func TestOverlappingCalls(t *testing.T) {
	sim.Test(t, func(t *testing.T, seed uint64) {
		c, leader, follower := startWithOneLeader(t, seed)
		c.Admin.HTTP.Transport.(*http.Transport).MaxIdleConnsPerHost = overlappingCalls
		over := func(n *sim.Node, method, path, body string) func(int) error {
			return func(int) error { return c.Admin.CallAt(n, method, path, body).Failure() }
		}
		const produce = "/broker/topics/orders/produce"
		cases := []struct {
			name    string
			trips   float64
			perTrip time.Duration // calls that start in each round trip
			call    func(i int) error
		}{
			{"produce", 1, 7, over(leader, "POST", produce, "x")},
			{"burst of produces", 1, 50, over(leader, "POST", produce, "x")},
			{"forwarded produce", 2, 7, over(follower, "POST", produce, "x")},
			{"write of a key", 1, 7, over(leader, "POST", "/kv/shop/key", "x")},
			{"read of a key", 1, 7, over(leader, "GET", "/kv/shop/key", "")},
			{"read at a follower", 2, 7, over(follower, "GET", "/kv/shop/key", "")},
			{"Kafka's producers", 1, 7, kafkaProducers(c, 10, kgo.DisableIdempotentWrite())},
			{"one idempotent producer", 1, 3, kafkaProducers(c, 1)},
		}
		for _, roundTrip := range []time.Duration{2 * time.Millisecond, 30 * time.Millisecond} {
			setExactRoundTrip(c, roundTrip)
			for _, each := range cases {
				slowestOverlapping(c, roundTrip, each.call) // opens connections
				trips := float64(slowestOverlapping(c, roundTrip/each.perTrip, each.call)) / float64(roundTrip)
				c.Logf("%s at %v: %.2f round trips", each.name, roundTrip, trips)
				if trips < each.trips || trips > 1.1*each.trips {
					t.Errorf("%s at %v: %.2f round trips, want %v", each.name, roundTrip, trips, each.trips)
				}
			}
		}
	})
}

// TestOverlappingSyncs checks that overlapping writes wait for a few syncs, but not for a second round trip.
func TestOverlappingSyncs(t *testing.T) {
	sim.Test(t, func(t *testing.T, seed uint64) {
		const roundTrip = 30 * time.Millisecond
		c, leader, _ := startWithOneLeader(t, seed)
		setExactRoundTrip(c, roundTrip)
		produce := func(int) error { return c.Admin.CallAt(leader, "POST", "/broker/topics/orders/produce", "x").Failure() }
		for _, delay := range []time.Duration{roundTrip / 15, roundTrip / 6} {
			for _, n := range c.Nodes() {
				n.Disk.SetSyncDelay(delay)
			}
			slowestOverlapping(c, roundTrip, produce) // the leader learns how long a commit takes
			took := slowestOverlapping(c, roundTrip/7, produce)
			c.Logf("with syncs of %v, a write took %v", delay, took)
			if limit := roundTrip + 5*delay; took > limit {
				t.Errorf("want at most %v", limit)
			}
		}
	})
}

// TestOverlappingSequences changes the leader while an idempotent producer has several batches in flight, so that raft
// drops some of them. Each record has to be stored once and in order.
func TestOverlappingSequences(t *testing.T) {
	sim.Test(t, func(t *testing.T, seed uint64) {
		c, leader, follower := startWithOneLeader(t, seed)
		setExactRoundTrip(c, 30*time.Millisecond)
		producer := newKafkaProducer(c)
		var want []string
		var producing sync.WaitGroup
		producing.Go(func() {
			for i := range 400 {
				want = append(want, strconv.Itoa(i))
				producer.Produce(t.Context(), kgo.StringRecord(want[i]), func(_ *kgo.Record, err error) { c.Must(err) })
				time.Sleep(7 * time.Millisecond)
			}
			c.Must(producer.Flush(t.Context()))
		})
		for _, next := range []*sim.Node{follower, leader, follower} {
			c.Sleep(400*time.Millisecond, 700*time.Millisecond)
			c.Transfer(onlyDataShard, next)
		}
		producing.Wait()
		c.AwaitSettled()
		if got, err := kafkaclient.ReadOverHTTP(c.Admin, follower, "orders", 0); err != nil || !slices.Equal(got, want) {
			t.Fatalf("the partition has %v: %v", got, err)
		}
	})
}

const onlyDataShard = 2

// startWithOneLeader starts three nodes that forward writes, with one data shard and the topic "orders".
func startWithOneLeader(t *testing.T, seed uint64) (c *sim.Cluster, leader, follower *sim.Node) {
	c = sim.Start(t, seed, 3, func(s *server.Settings) {
		s.ProxyWrites = true
		s.Nodes = strings.Replace(s.Nodes, ":1:", ":2:", 1) // one data shard for each node with the highest priority
	})
	c.CreateTopic("orders", 1)
	c.AwaitSettled()
	nodes := c.Nodes()
	c.Transfer(onlyDataShard, nodes[0])
	return c, nodes[0], nodes[1]
}

// setExactRoundTrip separates the nodes, and gives them time to measure the distance. Admin is close to all of them.
func setExactRoundTrip(c *sim.Cluster, roundTrip time.Duration) {
	for _, n := range c.Nodes() {
		c.Net.SetLinks(n.IP, c.Admin.Host.IP(), simnet.Link{Delay: time.Microsecond, Exact: true})
	}
	setAllLinks(c, simnet.Link{Delay: roundTrip / 2, Exact: true})
	time.Sleep(3 * time.Second)
}

// slowestOverlapping starts calls at a fixed interval, and returns the longest latency.
func slowestOverlapping(c *sim.Cluster, interval time.Duration, call func(i int) error) time.Duration {
	took := make([]time.Duration, overlappingCalls)
	var calls sync.WaitGroup
	for i := range took {
		calls.Go(func() {
			began := time.Now()
			c.Must(call(i))
			took[i] = time.Since(began)
		})
		time.Sleep(interval)
	}
	calls.Wait()
	return slices.Max(took)
}

func newKafkaProducer(c *sim.Cluster, options ...kgo.Opt) *kgo.Client {
	client := kafkaclient.New(c, c.Admin, append(options, kgo.DefaultProduceTopic("orders"))...)
	_, _, err := client.ProducerID(c.T.Context())
	c.Must(err)
	return client
}

// kafkaProducers returns a call that produces a record with each of several clients in turn.
func kafkaProducers(c *sim.Cluster, count int, options ...kgo.Opt) func(i int) error {
	clients := make([]*kgo.Client, count)
	for i := range clients {
		clients[i] = newKafkaProducer(c, options...)
	}
	return func(i int) error {
		return clients[i%count].ProduceSync(c.T.Context(), kgo.StringRecord(strconv.Itoa(i))).FirstErr()
	}
}
