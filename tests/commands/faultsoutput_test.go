package commands

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/url"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"leat/client"
	"leat/internal/testenv"
	"leat/tests/nodetest"
)

// outputQuery is a query whose output has to survive kills. Its rows, late rows and dead letters go to the topics
// out-NAME, late-NAME and dead-NAME. If it emits changes, its rows go to the namespace NAME instead.
type outputQuery struct {
	name, spec string
	windowed   bool
	changes    bool
	joins      bool // events and marks
}

func outputQueries() []outputQuery {
	const sides = `"left":{"topic":"events","event_time":"t","max_out_of_orderness":"1s"},"right":{"topic":"marks","event_time":"t","max_out_of_orderness":"1s"}`
	named := func(key, kind string) string {
		return fmt.Sprintf(`"lookup":{"kv":"names","key":%q,"as":"name","type":%q}`, key, kind)
	}
	const timed = `"source":{"topic":"events","event_time":"t","max_out_of_orderness":"1s"},`
	return []outputQuery{
		{name: "even", spec: `"source":{"topic":"events"},"filter":"v % 2 == 0","select":{"id":"id","v":"v"},"sink":{"topic":"out-even","key":"id"}`},
		{name: "window", windowed: true, spec: timed + `"filter":"v >= 10","group_by":["k"],"window":{"hopping":"2s","every":"1s"},
			"aggregate":{"n":"count()","total":"sum(v)","mean":"avg(v * 0.1)","last":"last(id)"},"sink":{"topic":"out-window","key":"k"}`},
		{name: "session", windowed: true, spec: timed + `"group_by":["k"],"window":{"session":100},
			"aggregate":{"n":"count()","mean":"avg(v * 0.1)","most":"max_by(id, v)"},"sink":{"topic":"out-session","key":"k"}`},
		{name: "running", changes: true, spec: timed + `"group_by":["k"],"max_state_bytes":100000000,"aggregate":{"n":"count()","total":"sum(v)","last":"last(id)"},
			"having":"n % 3 != 0","emit":"changes","sink":{"kv":"running","key":"k"}`},
		{name: "merging", windowed: true, changes: true, spec: timed + `"group_by":["k"],"window":{"session":100},"aggregate":{"n":"count()","mean":"avg(v * 0.1)"},
			"emit":"changes","sink":{"kv":"merging","key":["k","window_start"]}`},
		{name: "once", windowed: true, spec: timed + `"distinct":{"by":["k"],"within":20},"select":{"id":"id","k":"k","tenth":"v / 10"},"sink":{"topic":"out-once","key":"id"}`},
		{name: "named", spec: `"source":{"topic":"events"},` + named("k", "inner") + `,"filter":"name.rank > 0",
			"select":{"id":"id","label":"name.label"},"sink":{"topic":"out-named","key":"id"}`},
		{name: "pairs", windowed: true, joins: true, spec: `"join":{"type":"full","on":[["k","k"]],"window":{"before":"60ms","after":20},` + sides + `},
			"select":{"left":"left.id","right":"right.id","k":"left.k ?? right.k"},"sink":{"topic":"out-pairs","key":"k"}`},
		{name: "joined", windowed: true, joins: true, spec: `"join":{"type":"left","on":[["k","k"]],"window":{"tumbling":500},` + sides + `},` + named("left.k", "left") + `,
			"group_by":["name.label"],"window":{"tumbling":"1s"},
			"aggregate":{"n":"count()","mean":"avg(right.v * 0.1)","ranks":"sum(name.rank)","last":"last(left.id)"},"sink":{"topic":"out-joined"}`},
	}
}

// topics returns the topics that the query writes to.
func (q *outputQuery) topics() []string {
	list := []string{"dead-" + q.name}
	if !q.changes {
		list = append(list, "out-"+q.name)
	}
	if q.windowed {
		list = append(list, "late-"+q.name)
	}
	return list
}

func (q *outputQuery) json() []byte {
	late := ""
	if q.windowed {
		late = fmt.Sprintf(`,"late":{"topic":"late-%s"}`, q.name)
	}
	return fmt.Appendf(nil, `{"name":%q,%s%s,"on_error":{"topic":"dead-%s"}}`, q.name, q.spec, late, q.name)
}

// partitions returns the number of partitions that the query reads.
func (q *outputQuery) partitions() int {
	if q.joins {
		return 2 * faultPartitions
	}
	return faultPartitions
}

// TestFaultsOutput kills a node every two seconds for LEAT_FAULT_SECONDS, while it receives records. Its queries, with
// windows, sessions, joins and lookups, write to topics, and two write changes to namespaces. In the end, these topics
// and namespaces have to equal those of a reference node that reads the same records and is never killed.
func TestFaultsOutput(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	const every = 2 * time.Second
	seconds := intFromEnv(t, "LEAT_FAULT_SECONDS", 4)
	f := &faults{dir: t.TempDir(), rand: testenv.Rand(t)}
	f.start(t)
	startOutput(t, nodetest.Dial(t, f.server.URL))
	kills := max(2, seconds*int(time.Second)/int(every))
	for range kills {
		f.feed(t, every)
		f.restart(t)
	}
	killed := nodetest.Dial(t, f.server.URL)
	awaitOutput(t, killed)
	reference := nodetest.Dial(t, start(t, t.TempDir()).URL)
	startOutput(t, reference)
	for _, topic := range []string{"events", "marks"} {
		copyTopic(t, killed, reference, topic)
	}
	awaitOutput(t, reference)
	rows, queries := int64(0), outputQueries()
	defer func() {
		t.Logf("summary: R23 what queries write, SIGKILL of a lone node: %d rounds, %d queries, %d rows the same: %t", kills, len(queries), rows, !t.Failed())
	}()
	for _, q := range queries {
		got := q.settle(t, killed, reference)
		if q.changes {
			sameNamespace(t, killed, reference, q.name)
		}
		for _, topic := range q.topics() {
			sameTopic(t, killed, reference, topic, q.joins && !strings.HasPrefix(topic, "out-"))
		}
		if r := got.Rows; r.Out < 50 && !q.changes || r.Dead == 0 || q.windowed && r.Late == 0 {
			t.Errorf("the load shows too little of %s: %+v", q.name, r)
		}
		rows += got.Rows.Out + got.Rows.Dead + got.Rows.Late
		t.Logf("%d kills, %s: %+v", kills, q.name, got.Rows)
	}
}

// settle waits until a query has the same counters on both nodes. Rows may still be in flight after it has read all
// records.
func (q *outputQuery) settle(t *testing.T, killed, reference *nodetest.Client) (got client.Query) {
	t.Helper()
	testenv.Succeeds(t, q.name+" counts the same", func() error {
		var want client.Query
		for c, into := range map[*nodetest.Client]*client.Query{killed: &got, reference: &want} {
			var err error
			if *into, err = c.Queries().Get(t.Context(), q.name); err != nil {
				return err
			}
			if n := written(into); n != into.Rows.Out+into.Rows.Dead+into.Rows.Late {
				return fmt.Errorf("%d rows are written of %+v", n, into.Rows)
			}
		}
		if q.changes {
			got.Rows.Out = want.Rows.Out // how often a row changes is not repeatable
		}
		if got.Rows != want.Rows {
			return fmt.Errorf("it counts %+v, and %+v without kills", got.Rows, want.Rows)
		}
		return nil
	})
	return got
}

// written returns the number of rows that the sinks of a query have written.
func written(q *client.Query) (n int64) {
	for _, sink := range q.Sinks {
		n += sink.Written
	}
	return n
}

func startOutput(t *testing.T, c *nodetest.Client) {
	t.Helper()
	for _, topic := range []string{"events", "marks"} {
		c.MustPost(t, "/broker/topics", map[string]any{"name": topic, "partitions": faultPartitions})
	}
	for k := range 6 { // k6 has no name, and k0 no rank
		path := client.Path("kv", "names", fmt.Sprint("k", k))
		value := fmt.Appendf(nil, `{"label":"name %d","rank":%d}`, k/2, k)
		if _, err := c.Call(t.Context(), client.Request{Method: http.MethodPost, Path: path, Body: value}); err != nil {
			t.Fatal(err)
		}
	}
	for _, q := range outputQueries() {
		c.MustStart(t, q.json())
	}
}

// feed produces batches at a bounded rate, and kills the node after the duration long. It first waits until each
// partition has some batches, because windows close only when all partitions advance.
func (f *faults) feed(t *testing.T, long time.Duration) {
	t.Helper()
	const least = 3
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	c := nodetest.Dial(t, f.server.URL)
	r := rand.New(rand.NewPCG(f.rand.Uint64(), 1))
	var taken [2][faultPartitions]atomic.Int64
	var feeder sync.WaitGroup
	feeder.Go(func() {
		for ctx.Err() == nil {
			values := make([]string, 1+r.IntN(200))
			for i := range values {
				values[i] = f.value(r)
			}
			// A failed batch may or may not be in the log. The reference node gets a copy of that log.
			topic, partition := min(1, r.IntN(3)), r.IntN(faultPartitions)
			if sendLines(ctx, c, [...]string{"marks", "events"}[topic], partition, "", []byte(strings.Join(values, "\n"))) == nil {
				taken[topic][partition].Add(1)
			}
			select {
			case <-time.After(10 * time.Millisecond):
			case <-ctx.Done():
			}
		}
	})
	<-time.After(long)
	testenv.Succeeds(t, "the load gets going", func() error {
		for topic := range taken {
			for partition := range taken[topic] {
				if n := taken[topic][partition].Load(); n < least {
					return fmt.Errorf("%d batches were taken", n)
				}
			}
		}
		return nil
	})
	f.server.Kill()
	cancel()
	feeder.Wait()
}

func sendLines(ctx context.Context, c *nodetest.Client, topic string, partition int, key string, lines []byte) error {
	q := url.Values{"partition": {strconv.Itoa(partition)}}
	if key != "" {
		q.Set("idempotency_key", key)
	}
	_, err := c.Call(ctx, client.Request{Method: http.MethodPost, Path: "/broker/topics/" + topic + "/produce-ndjson", Query: q, Body: lines})
	return err
}

// awaitOutput waits until all queries have processed the whole log and their sinks have written all rows. It fails if
// there is no progress for a while.
func awaitOutput(t *testing.T, c *nodetest.Client) {
	t.Helper()
	for _, q := range outputQueries() {
		var now client.Query
		moved := func() int64 { return written(&now) + now.Rows.In }
		for last := int64(-1); ; last = moved() {
			done := false
			testenv.Succeeds(t, q.name+" gets on", func() (err error) {
				if now, err = c.Queries().Get(t.Context(), q.name); err != nil {
					return err
				}
				written := now.Rows.Out + now.Rows.Dead + now.Rows.Late
				done = now.Lag() == 0 && len(now.Partitions) == q.partitions() && moved() == now.Rows.In+written
				if !done && moved() == last {
					err = fmt.Errorf("it is %s (%v), lag %d, with %+v, sinks %+v", now.State, now.Error, now.Lag(), now.Rows, now.Sinks)
				}
				return err
			})
			if done {
				break
			}
		}
	}
}

// copyTopic copies a topic from one node to another, alternating between its partitions.
func copyTopic(t *testing.T, from, to *nodetest.Client, topic string) {
	t.Helper()
	var readers []*topicReader
	for p := range faultPartitions {
		readers = append(readers, newTopicReader(from, topic, p))
	}
	for copied := true; copied; {
		copied = false
		for p, r := range readers {
			var lines bytes.Buffer
			for range pageRecords {
				record := r.next(t)
				if record == nil {
					break
				}
				lines.Write(append(record.Value, '\n'))
			}
			if lines.Len() > 0 {
				copied = true
				key := strconv.FormatInt(*r.from.Offset, 10)
				testenv.Succeeds(t, "a copy", func() error { return sendLines(t.Context(), to, topic, p, key, lines.Bytes()) })
			}
		}
	}
}

// topicReader reads a partition record by record.
type topicReader struct {
	client *nodetest.Client
	from   client.Fetch
	page   []client.Record
}

func newTopicReader(c *nodetest.Client, topic string, partition int) *topicReader {
	return &topicReader{client: c, from: client.Fetch{Topic: topic, Partition: partition, Offset: new(int64(0)), Limit: pageRecords}}
}

// next returns the next record, or nil at the end.
func (r *topicReader) next(t *testing.T) *client.Record {
	t.Helper()
	if len(r.page) == 0 {
		page, err := r.client.Fetch(t.Context(), r.from)
		if err != nil {
			t.Fatal(err)
		}
		r.from.Offset = &page.Next
		if r.page = page.Records; len(r.page) == 0 {
			return nil
		}
	}
	first := &r.page[0]
	r.page = r.page[1:]
	return first
}

// sameTopic compares the offsets, keys and values of a topic on two nodes. With mixed, it compares only the values, in
// any order, because both sides of a join write to the same partition.
func sameTopic(t *testing.T, a, b *nodetest.Client, topic string, mixed bool) {
	t.Helper()
	for p := range faultPartitions {
		x, y := newTopicReader(a, topic, p), newTopicReader(b, topic, p)
		if mixed {
			if got, want := x.values(t), y.values(t); !slices.Equal(got, want) {
				t.Errorf("%s/%d has %d rows that are not the %d without kills", topic, p, len(got), len(want))
			}
			continue
		}
		for {
			got, want := x.next(t), y.next(t)
			if !reflect.DeepEqual(got, want) {
				t.Errorf("%s/%d has %+v, and without kills %+v", topic, p, got, want)
				break
			}
			if got == nil {
				break
			}
		}
	}
}

// sameNamespace compares a namespace of two servers, as soon as the last changes are in it.
func sameNamespace(t *testing.T, a, b *nodetest.Client, namespace string) {
	t.Helper()
	testenv.Succeeds(t, "namespace "+namespace, func() error {
		got, want := namespaceValues(t, a, namespace), namespaceValues(t, b, namespace)
		for key := range want {
			if got[key] != want[key] {
				return fmt.Errorf("%s is %s, and without kills %s", key, got[key], want[key])
			}
		}
		if len(got) != len(want) || len(want) == 0 {
			return fmt.Errorf("there are %d keys, and without kills %d", len(got), len(want))
		}
		return nil
	})
}

func namespaceValues(t *testing.T, c *nodetest.Client, namespace string) map[string]string {
	t.Helper()
	list, err := c.KV(namespace).List(t.Context(), client.KeyRange{})
	if err != nil {
		t.Fatal(err)
	}
	values := map[string]string{}
	for _, key := range list.Keys {
		found, err := c.KV(namespace).Get(t.Context(), key.Key)
		if err != nil {
			t.Fatal(err)
		}
		values[key.Key] = string(found.Value)
	}
	return values
}

// values returns the values of all records, sorted.
func (r *topicReader) values(t *testing.T) (list []string) {
	t.Helper()
	for record := r.next(t); record != nil; record = r.next(t) {
		list = append(list, string(record.Value))
	}
	slices.Sort(list)
	return list
}
