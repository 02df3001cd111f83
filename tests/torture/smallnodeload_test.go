package torture

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"leat/internal/tick"
)

const (
	kafkaProducers, kafkaConsumers = 100, 100
	keyWriters                     = 4
)

// smallNodeLoad has the clients of TestSmallNode, and what the node has acknowledged to them.
type smallNodeLoad struct {
	t *testing.T

	unserved      atomic.Int64 // clients that have not had their first answer
	lastID        atomic.Int64 // of keys and records
	keys, records sync.Map     // the acknowledged IDs

	keyBytes, refusedKeys, produced, consumed, selects, refusedSelects, late, smallRequests, slowestMs atomic.Int64
}

func (l *smallNodeLoad) String() string {
	return fmt.Sprintf("%d MiB of keys stored and %d keys refused, %d records produced and %d consumed, "+
		"%d large SELECTs answered and %d refused, %d keys or SELECTs timed out, %d small requests answered within %d ms",
		l.keyBytes.Load()>>20, l.refusedKeys.Load(), l.produced.Load(), l.consumed.Load(), l.selects.Load(),
		l.refusedSelects.Load(), l.late.Load(), l.smallRequests.Load(), l.slowestMs.Load())
}

// start runs the clients until ctx ends.
func (l *smallNodeLoad) start(ctx context.Context, n *smallNode, clients *sync.WaitGroup) {
	repeat := func(pause time.Duration, step func() error) {
		l.unserved.Add(1)
		served := sync.OnceFunc(func() { l.unserved.Add(-1) })
		clients.Go(func() {
			for ctx.Err() == nil {
				if err := step(); err != nil && ctx.Err() == nil {
					l.t.Error(err)
					return
				}
				served()
				_ = tick.Sleep(ctx, pause)
			}
		})
	}
	small := dial(l.t, n.url)
	repeat(50*time.Millisecond, func() error { return l.askSmall(ctx, small) })
	for range keyWriters {
		c := dial(l.t, n.url)
		repeat(20*time.Millisecond, func() error { return l.writeKey(ctx, c) })
	}
	for _, statement := range []string{
		"SELECT * FROM orders ORDER BY id DESC",
		"SELECT * FROM orders",
		"SELECT count(*) FROM orders a JOIN orders b USING (note)",
		"SELECT count(DISTINCT repeat(note, 40)) FROM orders", // larger than the node
		"SELECT count(*) FROM (SELECT note FROM orders GROUP BY note) g",
	} {
		c := dial(l.t, n.url)
		repeat(time.Second, func() error { return l.selectLarge(ctx, c, statement) })
	}
	for range kafkaProducers {
		c := l.dialKafka(ctx, n, kgo.DefaultProduceTopic("events"))
		repeat(2*time.Second, func() error { return l.produce(ctx, c) })
	}
	for i := range kafkaConsumers {
		options := []kgo.Opt{kgo.ConsumeTopics("events"), kgo.ConsumerGroup(fmt.Sprint("g", l.lastID.Add(1)))}
		if i%2 == 0 {
			options = []kgo.Opt{kgo.ConsumeTopics("orders")} // a backlog
		}
		c := l.dialKafka(ctx, n, options...)
		repeat(2*time.Second, func() error {
			fetches := c.PollFetches(ctx)
			l.consumed.Add(int64(fetches.NumRecords()))
			return fetches.Err()
		})
	}
}

// dialKafka returns a client that is closed when ctx ends.
func (l *smallNodeLoad) dialKafka(ctx context.Context, n *smallNode, options ...kgo.Opt) *kgo.Client {
	c, err := kgo.NewClient(append(options, kgo.SeedBrokers(n.kafka), kgo.WithContext(ctx))...)
	if err != nil {
		l.t.Fatal(err)
	}
	context.AfterFunc(ctx, c.Close)
	return c
}

func (l *smallNodeLoad) askSmall(ctx context.Context, c *client) error {
	for _, r := range []struct{ method, path, body string }{
		{http.MethodGet, "/ready", ""},
		{http.MethodGet, "/kv/config/theme", ""},
		{http.MethodPost, "/sql", "SELECT * FROM totals"},
		{http.MethodPost, "/broker/topics/pings/produce?timeout_ms=30000", "ping"},
	} {
		began := time.Now()
		if a := c.call(ctx, r.method, r.path, nil, r.body); a.status != http.StatusOK {
			return fmt.Errorf("%s: status %d, %v: %.300s", r.path, a.status, a.err, a.body)
		}
		l.smallRequests.Add(1)
		l.slowestMs.Store(max(l.slowestMs.Load(), time.Since(began).Milliseconds()))
	}
	return nil
}

// valueOfID returns random bytes, which do not compress.
func valueOfID(id int64, size int) []byte {
	var seed [32]byte
	copy(seed[:], strconv.FormatInt(id, 10))
	value := make([]byte, size)
	_, _ = rand.NewChaCha8(seed).Read(value)
	return value
}

func valueOfKey(id int64) string { return string(valueOfID(id, []int{100, 40_000, 1_000_000}[id%3])) }

// lacksMemory reports whether an answer is a refusal that names memory as its cause.
func (a answer) lacksMemory() bool {
	return a.status >= http.StatusBadRequest && a.status != http.StatusInternalServerError &&
		(strings.Contains(string(a.body), "memory") || strings.Contains(string(a.body), `"sqlstate":"53200"`))
}

func (l *smallNodeLoad) writeKey(ctx context.Context, c *client) error {
	id := l.lastID.Add(1)
	value := valueOfKey(id)
	switch a := c.call(ctx, http.MethodPost, fmt.Sprint("/kv/pages/", id), nil, value); {
	case a.status == http.StatusOK:
		l.keys.Store(id, true)
		l.keyBytes.Add(int64(len(value)))
	case a.isLate(): // it is not acknowledged
		l.late.Add(1)
	case !a.lacksMemory():
		return fmt.Errorf("key %d: status %d, %v: %.300s", id, a.status, a.err, a.body)
	case a.status != http.StatusServiceUnavailable: // the store is full, not just busy
		l.refusedKeys.Add(1)
		_ = tick.Sleep(ctx, 200*time.Millisecond)
	}
	return nil
}

func (l *smallNodeLoad) selectLarge(ctx context.Context, c *client, statement string) error {
	switch a := c.call(ctx, http.MethodPost, "/sql?format=csv", nil, statement); {
	case a.status == http.StatusOK:
		l.selects.Add(1)
	case a.lacksMemory(), errors.Is(a.err, io.ErrUnexpectedEOF): // an evicted download is cut off
		l.refusedSelects.Add(1)
	case strings.Contains(string(a.body), `"sqlstate":"57014"`):
		l.late.Add(1)
	default:
		return fmt.Errorf("%s: status %d, %v: %.300s", statement, a.status, a.err, a.body)
	}
	return nil
}

func (l *smallNodeLoad) produce(ctx context.Context, c *kgo.Client) error {
	id := l.lastID.Add(1)
	record := &kgo.Record{Key: strconv.AppendInt(nil, id, 10), Value: valueOfID(id, 4000)}
	if err := c.ProduceSync(ctx, record).FirstErr(); err != nil {
		return err
	}
	l.records.Store(id, true)
	l.produced.Add(1)
	return nil
}

// checkKeys reads and deletes the acknowledged keys. Afterwards the store has to accept a large one again.
func (l *smallNodeLoad) checkKeys(n *smallNode) {
	c := dial(l.t, n.url)
	for id := range l.keys.Range {
		path := fmt.Sprint("/kv/pages/", id)
		var got struct{ Value []byte }
		err := c.must(l.t, http.MethodGet, path, nil, "").read(&got)
		if err != nil || string(got.Value) != valueOfKey(id.(int64)) {
			l.t.Errorf("key %d has another value, of %d bytes: %v", id, len(got.Value), err)
		}
		c.must(l.t, http.MethodDelete, path, nil, "")
	}
	c.must(l.t, http.MethodPost, "/kv/pages/again", nil, strings.Repeat("x", 1_000_000))
}

// checkRecords reads until it has seen every acknowledged record.
func (l *smallNodeLoad) checkRecords(ctx context.Context, n *smallNode) {
	c := l.dialKafka(ctx, n, kgo.ConsumeTopics("events"))
	seen := make(map[int64]bool)
	for missing := l.produced.Load(); missing > 0; {
		fetches := c.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			l.t.Fatalf("%d records are missing: %v", missing, err)
		}
		for _, r := range fetches.Records() {
			id, _ := strconv.ParseInt(string(r.Key), 10, 64)
			if seen[id] || string(r.Value) != string(valueOfID(id, 4000)) {
				l.t.Fatalf("record %d is doubled or changed", id)
			}
			seen[id] = true
			if _, acknowledged := l.records.Load(id); acknowledged {
				missing--
			}
		}
	}
}
