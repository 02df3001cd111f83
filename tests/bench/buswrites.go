//go:build linux

package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"time"

	"leat/client"
)

// raftWrites returns the least number of raft entries that some work has taken in several tries, because a node also
// writes for itself. prepare is not counted.
func (s *settings) raftWrites(node *server, prepare, work func(try int) error) (least uint64, _ error) {
	entries := func() (sum uint64, _ error) {
		var cluster struct{ Shards []shardState }
		answer, err := node.client.Call(s.ctx, client.Request{Method: http.MethodGet, Path: "/cluster"})
		err = errors.Join(err, json.Unmarshal(answer, &cluster))
		for _, shard := range cluster.Shards {
			sum += shard.Applied
		}
		return sum, err
	}
	least = math.MaxUint64
	for try := range 5 {
		err1 := prepare(try)
		before, err2 := entries()
		err3 := work(try)
		after, err4 := entries()
		if err := errors.Join(err1, err2, err3, err4); err != nil {
			return 0, err
		}
		least = min(least, after-before)
	}
	return least, nil
}

// busWrites counts the raft writes of a worker and of a member of a group.
func (b *bench) busWrites() error {
	node, err := startLeat(b.ctx, b.binary, filepath.Join(b.data, "bus-writes"))
	if err != nil {
		return err
	}
	defer node.kill()
	for _, c := range []struct {
		what       string
		partitions int
		count      func(*server, *leatQueue) (uint64, error)
	}{
		{"queue: lease and acknowledge 64 jobs in 8 partitions", 8, b.writesOfWorker},
		{"queue: lease and acknowledge 64 jobs in 64 partitions", 64, b.writesOfWorker},
		{"a live record for a member of a group", 1, b.writesOfMember},
	} {
		clients, err := b.leatQueues(c.partitions, node).open(1)
		if err != nil {
			return err
		}
		writes, err := c.count(node, clients[0].(*leatQueue))
		closeClients(clients)
		if err != nil {
			return fmt.Errorf("%s: %w", c.what, err)
		}
		b.report.add(row{what: c.what, rate: plural(int(writes), "raft write")})
	}
	return nil
}

func (b *bench) writesOfWorker(node *server, c *leatQueue) (uint64, error) {
	jobs := make([][]byte, 64)
	for i := range jobs {
		jobs[i] = newJob()
	}
	return b.raftWrites(node, func(int) error { return c.produce(jobs) }, func(int) error {
		times, err := c.exchange(len(jobs))
		if err != nil || len(times) != len(jobs) {
			return fmt.Errorf("%d jobs were leased: %w", len(times), err)
		}
		_, err = c.call(post("/broker/ack", c.takeReceipts("receipts")))
		return err
	})
}

func (b *bench) writesOfMember(node *server, c *leatQueue) (uint64, error) {
	consume := func(int) error {
		_, err := c.call(get("/broker/consume/" + c.topic + "/readers?member=a"))
		return err
	}
	return b.raftWrites(node, consume, func(offset int) error {
		err := errors.Join(c.produce([][]byte{newJob()}), consume(offset))
		if err == nil {
			_, err = c.call(post("/broker/commit",
				fmt.Appendf(nil, `{"topic":%q,"group":"readers","member":"a","partition":0,"offset":%d}`, c.topic, offset)))
		}
		return errors.Join(err, consume(offset))
	})
}

// loneRow measures the delay from the call of a producer until a webhook has the row, after a quiet second.
func (b *bench) loneRow() error {
	arrived := make(chan time.Duration, 1)
	receiver := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body) // a row that is cut off does not arrive
		for _, sent := range sendTimes(body) {
			select {
			case arrived <- time.Since(busEpoch) - sent:
			default:
			}
		}
	}))
	defer receiver.Close()
	node, err := startLeat(b.ctx, b.binary, filepath.Join(b.data, "bus-webhook"),
		"--webhook-allow", receiver.Listener.Addr().String())
	if err != nil {
		return err
	}
	defer node.kill()
	clients, err := b.leatQueues(partitions, node).open(1)
	if err != nil {
		return err
	}
	defer closeClients(clients)
	spec := fmt.Appendf(nil, `{"name":"alerts","source":{"topic":%q},"sink":{"webhook":%q}}`,
		clients[0].(*leatQueue).topic, receiver.URL)
	_, err = node.client.Call(b.ctx, client.Request{Method: http.MethodPost, Path: "/queries", Body: spec})
	if err != nil {
		return err
	}
	var delays latencies
	for range b.scaled(5 * b.rounds) {
		time.Sleep(1100 * time.Millisecond) // a webhook sends at most one partial batch a second
		if err := clients[0].produce([][]byte{newJob()}); err != nil {
			return err
		}
		select {
		case delay := <-arrived:
			delays = append(delays, delay)
		case <-time.After(startTime):
			return errors.New("a row has not arrived")
		}
	}
	b.report.add(row{what: "a lone row to a webhook", p50: delays.quantile(0.5), p99: delays.quantile(0.99)})
	return nil
}
