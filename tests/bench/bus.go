//go:build linux

package main

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"
)

// queueSystem is a set of servers that have work queues.
type queueSystem struct {
	name    string
	servers []*server
	create  func(queue string) error
	client  func(w wire, queue string) (queueClient, error)
}

var queuesMade atomic.Int64

// open creates a queue, and returns clients that are spread over the servers.
func (s *queueSystem) open(clients int) (all []queueClient, _ error) {
	queue := "queue" + strconv.FormatInt(queuesMade.Add(1), 10)
	err := s.create(queue)
	for i := 0; i < clients && err == nil; i++ {
		var w wire
		var c queueClient
		if w, err = dialWire(s.servers[i%len(s.servers)].address); err == nil {
			c, err = s.client(w, queue)
			all = append(all, c)
		}
	}
	if err != nil {
		closeClients(all)
		return nil, fmt.Errorf("open a queue of %s: %w", s.name, err)
	}
	return all, nil
}

func closeClients(all []queueClient) {
	for _, c := range all {
		_ = c.Close()
	}
}

func (s *settings) leatQueues(partitions int, nodes ...*server) *queueSystem {
	return &queueSystem{"Leat", nodes,
		func(queue string) error {
			_, err := nodes[0].client.CreateTopic(s.ctx, queue, &partitions)
			return err
		},
		func(w wire, queue string) (queueClient, error) {
			return &leatQueue{wire: w, topic: queue, partitions: partitions}, nil
		}}
}

func redisQueues(redis *server) *queueSystem {
	return &queueSystem{"Redis", []*server{redis},
		func(queue string) error {
			w, err := dialWire(redis.address)
			if err != nil {
				return err
			}
			defer w.Close()
			_, err = (&redisQueue{wire: w}).call(redisCommand("XGROUP", "CREATE", queue, "workers", "0", "MKSTREAM"))
			return err
		},
		func(w wire, queue string) (queueClient, error) { return &redisQueue{wire: w, stream: queue}, nil }}
}

func natsQueues(servers []*server) *queueSystem {
	return &queueSystem{"NATS", servers,
		func(queue string) error {
			reply, err := natsRequest(servers[0].address, "$JS.API.CONSUMER.CREATE."+natsStream+"."+queue, fmt.Sprintf(
				`{"stream_name":%q,"config":{"durable_name":%q,"ack_policy":"explicit","deliver_policy":"new"}}`,
				natsStream, queue))
			if err == nil && bytes.Contains(reply, []byte(`"error"`)) {
				err = errors.New(clip(reply))
			}
			return err
		},
		func(w wire, queue string) (queueClient, error) { return newNatsQueue(w, queue) }}
}

// liveQueue describes jobs that arrive at a steady rate while workers wait for them.
type liveQueue struct {
	workers, limit int
	perSecond      int
}

const jobProducers = 16

// measure returns the delays from the calls of the producers until the workers have the jobs.
func (l liveQueue) measure(s *queueSystem, run time.Duration) (out outcome, _ error) {
	clients, err := s.open(l.workers + jobProducers)
	if err != nil {
		return out, err
	}
	interval := time.Second / time.Duration(l.perSecond)
	first := time.Since(busEpoch) + warmUp // the workers begin to wait meanwhile
	jobs := int64((warmUp+run)/interval) + 1
	var mu sync.Mutex
	var sent, taken atomic.Int64
	ended := make(chan error, len(clients)+1) // nil once all jobs have been taken
	var running sync.WaitGroup
	for _, c := range clients[:l.workers] {
		running.Go(func() {
			for {
				times, err := c.exchange(l.limit)
				now := time.Since(busEpoch)
				mu.Lock()
				for _, at := range times {
					if at >= first+warmUp {
						out.latency = append(out.latency, now-at)
					}
				}
				mu.Unlock()
				if err != nil || taken.Add(int64(len(times))) >= jobs {
					ended <- err
					return
				}
			}
		})
	}
	for _, c := range clients[l.workers:] {
		running.Go(func() {
			for n := sent.Add(1); n <= jobs; n = sent.Add(1) {
				time.Sleep(first + time.Duration(n)*interval - time.Since(busEpoch))
				if err := c.produce([][]byte{newJob()}); err != nil {
					ended <- err
					return
				}
			}
		})
	}
	select {
	case err = <-ended:
	case <-time.After(run + startTime):
		err = fmt.Errorf("only %d of %d jobs have arrived", taken.Load(), jobs)
	}
	took := time.Since(busEpoch) - first
	closeClients(clients)
	running.Wait()
	out.perSecond = float64(jobs) / took.Seconds()
	return out, err
}

// drainQueue fills a queue, and measures one worker that empties it. The server's processor time is in busyCores.
func drainQueue(s *queueSystem, jobs, limit int) (out outcome, _ error) {
	clients, err := s.open(1)
	if err != nil {
		return out, err
	}
	defer closeClients(clients)
	for chunk := range slices.Chunk(slices.Repeat([][]byte{newJob()}, jobs), batch) {
		if err := clients[0].produce(chunk); err != nil {
			return out, err
		}
	}
	began := time.Now()
	used, err := s.servers[0].cpuOf(func() error {
		for left := jobs; left > 0; {
			at := time.Now()
			times, err := clients[0].exchange(limit)
			if err != nil || len(times) == 0 {
				return cmp.Or(err, fmt.Errorf("%d jobs are missing", left))
			}
			left, out.latency = left-len(times), append(out.latency, time.Since(at))
		}
		return nil
	})
	took := time.Since(began).Seconds()
	out.perSecond, out.busyCores = float64(jobs)/took, used.Seconds()/took
	return out, err
}

// compareQueues measures Leat, and in turn with it another system unless that is nil. ratio describes the result.
func (s *settings) compareQueues(
	what string, leat, other *queueSystem, do func(*queueSystem) (outcome, error), ratio func(leat, other series) string,
) (row, error) {
	var sides []contestant
	for _, system := range []*queueSystem{leat, other} {
		if system != nil {
			sides = append(sides, contestant{system.name, func() (outcome, error) { return do(system) }})
		}
	}
	all, err := alternate(s.rounds, sides...)
	if err != nil {
		return row{}, fmt.Errorf("%s: %w", what, err)
	}
	r := rowOf(what, "jobs/s", 1, all[0], "")
	if other != nil {
		r.against = ratio(all[0], all[1]) + " of " + other.name
	}
	return r, nil
}

func delayRatio(leat, other series) string { return fmt.Sprintf("P50 %.2f", leat.slower(other)) }

func (s *settings) liveJobs(workers, limit, perSecond int) func(*queueSystem) (outcome, error) {
	l := liveQueue{workers, limit, s.scaled(perSecond)}
	return func(system *queueSystem) (outcome, error) { return l.measure(system, s.run) }
}

// queuesOnOneNode compares the work queue of a new node with Redis Streams.
func (b *bench) queuesOnOneNode() error {
	node, err := startLeat(b.ctx, b.binary, filepath.Join(b.data, "bus-node"))
	if err != nil {
		return err
	}
	defer node.kill()
	var redis *queueSystem
	if b.systems.redis != nil {
		redis = redisQueues(b.systems.redis)
	}
	backlog := func(jobs, limit int) func(*queueSystem) (outcome, error) {
		return func(s *queueSystem) (outcome, error) { return drainQueue(s, b.scaled(jobs), limit) }
	}
	perJob := func(o outcome) float64 { return o.busyCores / o.perSecond }
	for _, c := range []struct {
		what  string
		do    func(*queueSystem) (outcome, error)
		ratio func(leat, other series) string
	}{
		{"queue: live jobs, 1 worker", b.liveJobs(1, 100, 2000), delayRatio},
		{"queue: live jobs, 200 workers", b.liveJobs(200, 1, 2000), delayRatio},
		{"queue: a backlog, 1 job a call", backlog(4000, 1),
			func(leat, other series) string { return fmt.Sprintf("rate %.2f", leat.ratio(other)) }},
		{"queue: a backlog, 100 jobs a call", backlog(200_000, 100), func(leat, other series) string {
			return fmt.Sprintf("processor time %.2f", leat.median(perJob)/other.median(perJob))
		}},
	} {
		r, err := b.compareQueues(c.what, b.leatQueues(partitions, node), redis, c.do, c.ratio)
		if err != nil {
			return err
		}
		b.report.add(r)
	}
	return nil
}

// queuesOnThreeNodes compares the work queue of a cluster with NATS JetStream.
func (c *clusterBench) queuesOnThreeNodes() error {
	var t *trio
	var servers []*server
	var starting errgroup.Group
	starting.Go(func() (err error) {
		t, err = c.startTrio("bus-cluster", [3]int{1, 1, 1}, func(t *trio) { t.flags = []string{"--proxy-writes"} })
		return err
	})
	starting.Go(func() (err error) {
		if c.systems.peers == "" {
			c.systems.peers = c.systems.buildPeers()
		}
		dir := filepath.Join(c.data, "bus-nats")
		if err = os.Mkdir(dir, 0o755); err == nil && c.systems.peers != "" {
			servers, err = startNats(c.ctx, c.systems.peers, dir, 3, nil)
		}
		return err
	})
	err := starting.Wait()
	defer killAll(servers)
	if t != nil {
		defer t.kill()
	}
	if err != nil {
		return err
	}
	var nats *queueSystem
	if servers != nil {
		nats = natsQueues(servers)
	}
	r, err := c.compareQueues("3 nodes: queue, live jobs, 9 workers", c.leatQueues(partitions, t.nodes...), nats,
		c.liveJobs(9, 1, 500), delayRatio)
	if err == nil {
		c.report.add(r)
	}
	return err
}
