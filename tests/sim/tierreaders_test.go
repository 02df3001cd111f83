package sim_test

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"leat/log/bus"
	"leat/tests/sim"
	"leat/tests/sim/kafkaclient"
)

// The topic "events" has oldRecords records in the store for each of its first oldPartitions partitions. Partition 0
// and one further partition also have newRecords on the disks. Record i has the time i seconds, or newMs more if it is
// on the disks.
const (
	oldPartitions = 3
	oldRecords    = 1100
	newRecords    = 5
	newMs         = 6_000_000
	allEvents     = oldPartitions*oldRecords + 2*newRecords
	// storeWait is a bit more than a read waits for the store.
	storeWait = 3500 * time.Millisecond
)

// oldEvents is a cluster with the topic "events".
type oldEvents struct{ *sim.Cluster }

func withOldEvents(t *testing.T, nodes int, test func(oldEvents)) {
	sim.Test(t, func(t *testing.T, seed uint64) {
		c := oldEvents{sim.Start(t, seed, nodes, sim.Tiered)}
		c.Objects.SetDelay(20 * time.Millisecond)
		c.Admin.Expects = bus.CodeObjectLost
		c.CreateTopic("events", oldPartitions+1)
		c.Admin.Retry("POST", "/sql", "CREATE TABLE events (ts timestamptz, n int)")
		for p := range oldPartitions {
			c.produce(p, 0, oldRecords)
		}
		time.Sleep(15 * time.Second)
		c.Admin.Retry("POST", "/broker/retention", `{"topic":"events","local_ms":1}`)
		c.Within(sim.ProgressLimit, "the records are in the store", func() error {
			if names := c.Objects.Names(); len(names) < oldPartitions {
				return fmt.Errorf("it has %v", names)
			}
			return nil
		})
		time.Sleep(2 * time.Second)
		c.Admin.Retry("POST", "/broker/retention", `{"topic":"events","tier":false}`)
		c.produce(0, newMs, newRecords)
		c.produce(oldPartitions, newMs, newRecords)
		time.Sleep(time.Second)
		test(c)
	})
}

func (c oldEvents) produce(partition int, fromMs int64, records int) {
	var lines strings.Builder
	for i := range int64(records) {
		at := time.UnixMilli(fromMs + i*1000).UTC().Format(time.RFC3339)
		fmt.Fprintf(&lines, `{"Ts":%q,"n":%d,"pad":%q}`+"\n", at, i, strings.Repeat("x", 1000))
	}
	c.Admin.Retry("POST", fmt.Sprint("/broker/topics/events/produce-ndjson?partition=", partition), lines.String())
}

// expect sends a request to the first node. The answer has to come in time, and to contain all texts.
func (c oldEvents) expect(limit time.Duration, method, path, body string, texts ...string) sim.Response {
	began := time.Now()
	r := c.Admin.CallAt(c.Nodes()[0], method, path, body)
	for _, text := range texts {
		if took := time.Since(began); !strings.Contains(string(r.Body), text) || took > limit {
			c.Fatalf("%s %s %s: want %s within %s, got after %s: %s", method, path, body, text, limit, took, r)
		}
	}
	return r
}

// await repeats a GET until the answer contains all texts.
func (c oldEvents) await(path string, texts ...string) {
	c.Within(sim.ProgressLimit, fmt.Sprint(path, " has ", texts), func() error {
		r := c.Admin.CallAt(c.Nodes()[0], "GET", path, "")
		if slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(string(r.Body), text) }) {
			return fmt.Errorf("%s %s", r, r.Body)
		}
		return nil
	})
}

// heal ends an outage, and waits until no node remembers it.
func (c oldEvents) heal() {
	c.Objects.Heal()
	time.Sleep(2 * time.Second)
}

// follow opens a stream. It returns the number of its records, and whether the last heartbeat says that it waits.
func (c oldEvents) follow(path string) (*atomic.Int64, *atomic.Bool) {
	response, err := (&http.Client{Transport: c.Admin.HTTP.Transport}).Get(c.Nodes()[0].URL() + path)
	c.Must(err)
	records, waits := new(atomic.Int64), new(atomic.Bool)
	go func() {
		for lines := bufio.NewScanner(response.Body); lines.Scan(); {
			if strings.HasPrefix(lines.Text(), `{"offset"`) {
				records.Add(1)
			} else {
				waits.Store(strings.Contains(lines.Text(), `"waiting":"The records are `))
			}
		}
	}()
	return records, waits
}

// TestConsumersOutlastTheStore: consumers over HTTP get the records on the disks during an outage, and all others
// afterwards.
func TestConsumersOutlastTheStore(t *testing.T) {
	for name, outage := range map[string]func(*sim.ObjectStore){
		"hanging": (*sim.ObjectStore).Hang, "failing": func(s *sim.ObjectStore) { s.FailShare(1) },
	} {
		t.Run(name, func(t *testing.T) {
			withOldEvents(t, 1, func(c oldEvents) {
				outage(c.Objects)
				streamed, waits := c.follow("/broker/stream/events?offsets=0,0,0,0")
				time.Sleep(time.Second)
				if streamed.Load() != newRecords {
					c.Fatalf("the stream has %d records", streamed.Load())
				}
				const queue = "/broker/queue/events/q?max_attempts=1&lease_ms=600000&limit=1000"
				c.expect(storeWait, "GET", queue, "", `"count":5`)
				for range 3 {
					c.expect(storeWait, "GET", queue, "", bus.CodeStoreUnavailable)
					c.expect(storeWait, "GET", "/broker/consume/events/g/1", "", bus.CodeStoreUnavailable)
					c.expect(storeWait, "GET", "/broker/consume/events/g/1?from=0", "", bus.CodeStoreUnavailable)
					c.expect(storeWait, "GET", "/broker/topics/events/records", "", "some records are missing", `"partition":3`)
					c.expect(storeWait, "GET", "/broker/topics/events/search?partition=0", "", `"next_before":1100`)
					time.Sleep(20 * time.Second)
				}
				c.expect(storeWait, "GET", "/broker/consume/events/h?member=m", "", `"count":5`, `"truncated":true`)
				if !waits.Load() {
					c.Fatalf("the stream does not say that it waits")
				}
				c.heal()
				if taken := c.drain(queue); taken != allEvents-newRecords || streamed.Load() != allEvents {
					c.Fatalf("the queue has given %d further records, and the stream %d in all", taken, streamed.Load())
				}
			})
		})
	}
}

// TestStreamsFromATimeOutlastTheStore: a stream that begins at a time waits too, and gets no record from before it.
func TestStreamsFromATimeOutlastTheStore(t *testing.T) {
	withOldEvents(t, 1, func(c oldEvents) {
		between := time.Now().UnixMilli()
		time.Sleep(time.Second)
		c.produce(1, newMs, newRecords)
		time.Sleep(15 * time.Second)
		c.Admin.Retry("POST", "/broker/retention", `{"topic":"events","tier":true}`)
		c.produce(1, newMs, oldRecords)
		c.await("/broker/topics/events", fmt.Sprint(`"local_offset":`, 2*oldRecords+newRecords))
		c.Admin.Retry("POST", "/broker/retention", `{"topic":"events","tier":false}`)
		c.Objects.FailShare(1)
		const later = oldRecords + newRecords
		streams := []struct {
			path          string
			during, after int64
			records       *atomic.Int64
			waits         *atomic.Bool
		}{
			{path: "?from=0", during: newRecords, after: allEvents + later},
			{path: "?from=1", after: allEvents + later},
			{path: fmt.Sprint("?from=", between), after: later},
			{path: fmt.Sprint("/1?from=", between), after: later},
		}
		for i := range streams {
			s := &streams[i]
			s.records, s.waits = c.follow("/broker/stream/events" + s.path)
		}
		time.Sleep(time.Minute)
		for _, s := range streams {
			if s.records.Load() != s.during || !s.waits.Load() {
				c.Fatalf("%s has %d records, and says that it waits: %t", s.path, s.records.Load(), s.waits.Load())
			}
		}
		c.heal()
		time.Sleep(10 * time.Second)
		for _, s := range streams {
			if s.records.Load() != s.after || s.waits.Load() {
				c.Fatalf("%s has %d of %d records, and waits: %t", s.path, s.records.Load(), s.after, s.waits.Load())
			}
		}
	})
}

// drain takes records from a queue until it has no more, or fails, and returns their number.
func (c oldEvents) drain(queue string) (taken int) {
	for {
		var page struct{ Count int }
		if c.Admin.Call("GET", queue, "").Decode(&page) != nil || page.Count == 0 {
			return taken
		}
		taken += page.Count
	}
}

// TestQueueKeepsDamagedRecords: a queue does not acknowledge the leased records that follow a damaged block.
func TestQueueKeepsDamagedRecords(t *testing.T) {
	withOldEvents(t, 1, func(c oldEvents) {
		const queue = "/broker/queue/events/q?max_attempts=1&lease_ms=600000&limit=1000"
		putBack := c.Objects.Damage(c.Objects.Names()[1], func(b []byte) []byte {
			b[len(b)/2]++
			return b
		})
		before := c.drain(queue)
		c.expect(storeWait, "GET", queue, "", bus.CodeObjectLost)
		c.expect(storeWait, "GET", "/broker/consume/events/g/1?limit=1000", "", `"truncated":true`)
		putBack()
		time.Sleep(time.Second)
		if after := c.drain(queue); before <= allEvents-oldRecords || before+after != allEvents {
			c.Fatalf("the queue has given %d and then %d records", before, after)
		}
	})
}

// fetchOld fetches the first partitions from their start.
func (c oldEvents) fetchOld(broker *kgo.Broker, partitions int32) []kmsg.FetchResponseTopicPartition {
	metadata, err := kmsg.NewPtrMetadataRequest().RequestWith(context.Background(), broker)
	c.Must(err)
	request, topic := kmsg.NewPtrFetchRequest(), kmsg.FetchRequestTopic{Topic: "events", TopicID: metadata.Topics[0].TopicID}
	for p := range partitions {
		asked := kmsg.NewFetchRequestTopicPartition()
		asked.Partition, asked.PartitionMaxBytes = p, 1<<20
		topic.Partitions = append(topic.Partitions, asked)
	}
	request.MinBytes, request.MaxWaitMillis, request.Topics = 1, 2000, []kmsg.FetchRequestTopic{topic}
	answer, err := request.RequestWith(context.Background(), broker)
	c.Must(err)
	return answer.Topics[0].Partitions
}

func (c oldEvents) listOffset(broker *kgo.Broker, partition int32, at int64) (int64, error) {
	request, asked := kmsg.NewPtrListOffsetsRequest(), kmsg.NewListOffsetsRequestTopicPartition()
	asked.Partition, asked.Timestamp = partition, at
	request.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: "events"}}
	request.Topics[0].Partitions = append(request.Topics[0].Partitions, asked)
	answer, err := request.RequestWith(context.Background(), broker)
	c.Must(err)
	return answer.Topics[0].Partitions[0].Offset, kerr.ErrorForCode(answer.Topics[0].Partitions[0].ErrorCode)
}

func TestKafkaReadsTheStore(t *testing.T) {
	withOldEvents(t, 1, func(c oldEvents) {
		broker := kafkaclient.New(c.Cluster, c.NewClient("admin")).SeedBrokers()[0]
		for _, want := range [][3]int64{
			{0, -2, 0}, {0, -4, oldRecords}, {0, -5, oldRecords - 1}, {oldPartitions, -4, 0}, {oldPartitions, -5, -1},
		} {
			if got, err := c.listOffset(broker, int32(want[0]), want[1]); got != want[2] || err != nil {
				c.Fatalf("partition, time and offset should be %v, got %d: %v", want, got, err)
			}
		}
		began := time.Now()
		first := c.fetchOld(broker, oldPartitions)
		hasRecords := func(p kmsg.FetchResponseTopicPartition) bool { return len(p.RecordBatches) > 0 }
		if took := time.Since(began); !slices.ContainsFunc(first, hasRecords) || took > 60*time.Millisecond {
			c.Fatalf("a fetch has taken %s for two rounds of requests, or has no records", took)
		}
		for range 3 {
			time.Sleep(time.Second)
			first = c.fetchOld(broker, oldPartitions)
		}
		for _, p := range first {
			if n := len(p.RecordBatches); n < 1_000_000 || n > 1<<20 {
				c.Fatalf("partition %d has %d bytes in the answer", p.Partition, n)
			}
		}
		time.Sleep(time.Minute) // the cache is empty again
		c.Objects.FailShare(1)
		began = time.Now()
		if p := c.fetchOld(broker, 1)[0]; time.Since(began) < 2*time.Second || len(p.RecordBatches) > 0 {
			c.Fatalf("a fetch in an outage has not waited: %+v", p)
		}
		if _, err := c.listOffset(broker, 0, 1); !errors.Is(err, kerr.RequestTimedOut) {
			c.Fatalf("a search in an outage gives %v", err)
		}
		next, count := map[int32]int64{}, 0
		consumer := kafkaclient.NewConsumer(c.Cluster, "consumer", kgo.ReadCommitted(), func(r *kgo.Record) {
			if r.Offset != next[r.Partition] {
				c.Fatalf("got offset %d of partition %d, want %d", r.Offset, r.Partition, next[r.Partition])
			}
			next[r.Partition]++
			count++
		}, "events")
		defer consumer.Close()
		poll := func(want int, end time.Time) {
			c.Must(consumer.Poll(func() error {
				if count != want || time.Now().Before(end) {
					return fmt.Errorf("got %d of %d records", count, want)
				}
				return nil
			}))
		}
		poll(newRecords, time.Now().Add(10*time.Second))
		c.heal()
		poll(allEvents, time.Now())
	})
}

const countPerMinute = `{"name":"%s","source":{"topic":"events","event_time":"Ts","idle_timeout":"1s"},
	"window":{"tumbling":"1m"},"aggregate":{"n":"count()"}}`

// TestQueriesOutlastTheStore: a query says what it waits for, reads the other partitions, and makes no record late.
func TestQueriesOutlastTheStore(t *testing.T) {
	withOldEvents(t, 3, func(c oldEvents) {
		c.Objects.Hang()
		c.expect(2*storeWait, "POST", "/queries", fmt.Sprintf(countPerMinute, "minutes"), `"minutes"`)
		c.expect(2*storeWait, "POST", "/queries", `{"name":"live","source":{"topic":"events","start":"latest"}}`, `"live"`)
		waits := []string{`"state":"running"`, "are in the object store", "can reach the object store", `"in":5,`}
		c.await("/queries/minutes", waits...)
		for range 5 {
			time.Sleep(20 * time.Second)
			c.expect(time.Second/4, "GET", "/queries/minutes", "", append(waits, `"stale":`)...)
			c.expect(time.Second/4, "GET", "/queries/minutes/results", "", "are in the object store")
			c.expect(time.Second/4, "GET", "/queries", "", `"live"`)
		}
		sim.Kill(c.Nodes()...)
		c.StartAll()
		c.await("/queries/minutes", waits...)
		lost := c.Objects.Names()[1]
		putBack := c.Objects.Remove(lost)
		c.heal()
		c.await("/queries/minutes", `"state":"running"`, lost, fmt.Sprintf(`"in":%d,`, allEvents-oldRecords))
		putBack()
		c.await("/queries/minutes", fmt.Sprintf(`"in":%d,`, allEvents), `"late":0,`, `"out":19`)
		c.expect(time.Second, "GET", "/queries/minutes/results", "", `"n":180`)
		time.Sleep(3 * time.Second) // the node of the query tells the others every two seconds what it waits for
		for _, n := range c.Nodes() {
			if r := c.Admin.CallAt(n, "GET", "/queries/minutes", ""); r.Failure() != nil || strings.Contains(string(r.Body), lost) {
				c.Fatalf("the query still waits at %s: %s %s", n, r, r.Body)
			}
		}

		time.Sleep(time.Minute) // the caches are empty again
		c.Objects.Remove(lost)
		c.Admin.Retry("POST", "/queries", fmt.Sprintf(countPerMinute, "again"))
		c.await("/queries/again", `"state":"running"`, lost)
		c.Admin.Retry("POST", "/broker/delete-before", `{"topic":"events","partition":1,"before_offset":1100}`)
		c.await("/queries/again", `"state":"running"`, `"out":19`) // it had yet to begin with that partition
	})
}

// TestZonesOfTheStoreSurviveRestarts: only the first statement on a time column downloads the history.
func TestZonesOfTheStoreSurviveRestarts(t *testing.T) {
	withOldEvents(t, 3, func(c oldEvents) {
		count := func(where string, want string) {
			c.expect(storeWait, "POST", "/sql", "SELECT count(*) AS total FROM events WHERE "+where, want)
		}
		const recent = "ts >= '1970-01-01 01:00:00Z'"
		c.Objects.FailShare(1)
		count(recent, bus.CodeStoreUnavailable)
		c.expect(storeWait, "POST", "/sql", "SELECT column_name FROM information_schema.columns", `"ts"`)
		c.heal()
		count(recent, `"total":10}`)
		sim.Kill(c.Nodes()...)
		c.StartAll()
		c.Objects.Hang()
		before := c.Objects.Counts()
		began := time.Now()
		count(recent, `"total":10}`)
		if took := time.Since(began); took > time.Second || c.Objects.Counts() != before {
			c.Fatalf("a statement on recent rows has taken %s, or has used the store", took)
		}
		c.heal()
		count("ts < '1970-01-01 00:00:10Z'", `"total":30}`)
		count("ts >= '1970-01-01 00:18:10Z'", `"total":40}`)
		c.Admin.Retry("POST", "/broker/delete-before", `{"topic":"events","partition":0,"before_offset":4}`)
		count("ts < '1970-01-01 00:00:10Z'", `"total":26}`)
		c.Admin.Retry("POST", "/sql", "CREATE TABLE eastern (ts timestamptz GENERATED ALWAYS AS (to_timestamp(n + 9000)) STORED,"+
			" n int) WITH (topic = 'events')")
		c.expect(storeWait, "POST", "/sql", "SELECT count(*) AS total FROM eastern WHERE "+recent,
			fmt.Sprintf(`"total":%d}`, allEvents-4))
	})
}

// TestLagOfRecordsInTheStore: the lag of a query has an age without a download, also if no record is on the disks.
func TestLagOfRecordsInTheStore(t *testing.T) {
	withOldEvents(t, 1, func(c oldEvents) {
		c.Objects.Hang()
		c.Admin.Retry("POST", "/queries", fmt.Sprintf(countPerMinute, "minutes"))
		c.await("/queries/minutes", `"in":5,`)
		var status struct {
			Partitions []struct {
				LagMs int64 `json:"lag_ms"`
			}
		}
		c.Must(c.expect(time.Second/4, "GET", "/queries/minutes", "", `"lag_ms"`).Decode(&status))
		for p, got := range status.Partitions[:oldPartitions] {
			// The records have waited 15 seconds for their limit, and at least 3 since.
			if got.LagMs < 18_000 || got.LagMs > 60_000 {
				c.Fatalf("partition %d has a lag of %d ms", p, got.LagMs)
			}
		}
	})
}
