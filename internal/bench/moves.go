//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"leat/client"
)

const (
	movesNodes   = 9
	movesRecords = 3_000_000 // in the topic before anything moves
	pacedWriters = 64
	steadyRun    = 10 * time.Second
)

// moves measures the latency of writes at a quarter of the highest rate while a tenth node takes its share, and while
// the others replace a node that has died, beside that of the undisturbed cluster.
func (c *clusterBench) moves() error {
	t, err := c.startTrio("moves", [3]int{1, 1, 1}, func(t *trio) { t.flags = []string{"--replace-after", "5s"} })
	if err != nil {
		return err
	}
	defer t.kill()
	if err := c.measureMoves(t); err != nil {
		return fmt.Errorf("%w: %s", err, t.lastWords())
	}
	return nil
}

func (c *clusterBench) measureMoves(t *trio) error {
	if _, err := c.enlarge(t, movesNodes); err != nil {
		return err
	}
	if _, err := c.fillTrio(t, movesRecords); err != nil {
		return err
	}
	highest, err := t.write(c.ctx, 0, func() error { time.Sleep(growthRun); return nil })
	if err != nil {
		return err
	}
	rate := highest.perSecond / 4
	steady, err := t.write(c.ctx, rate, func() error { time.Sleep(steadyRun); return nil })
	if err != nil {
		return err
	}
	for _, step := range []struct {
		what       string
		before, do func() error
	}{
		{"a tenth takes its share", func() error { return nil }, func() error {
			return errors.Join(t.join(c.ctx), t.await(c.ctx))
		}},
		{"a dead one is replaced", func() error { // the pause of its shard is in the rows of gaps
			t.nodes[movesNodes].kill()
			time.Sleep(gapRest)
			return nil
		}, func() error { return t.awaitReplaced(c.ctx, movesNodes) }},
	} {
		if err := step.before(); err != nil {
			return err
		}
		during, err := t.write(c.ctx, rate, step.do)
		if err != nil {
			return fmt.Errorf("%s: %w", step.what, err)
		}
		p99 := steady.latency.quantile(0.99)
		c.report.add(rowOf(fmt.Sprintf("%d nodes: produce at a quarter of the highest rate while %s", movesNodes, step.what),
			"req/s", 1, series{during}, fmt.Sprintf("P99 %.2f of that before, %s",
				float64(during.latency.quantile(0.99))/float64(p99), latency(p99))))
	}
	return nil
}

// write lets clients of the first movesNodes nodes write single records while do runs: so many a second together, or
// with 0 as many as they can. A latency counts from the time at which the call was due, so that a pause counts for all
// calls that it delays.
func (t *trio) write(ctx context.Context, rate float64, do func() error) (out outcome, err error) {
	var interval time.Duration
	if rate > 0 {
		interval = time.Duration(pacedWriters / rate * float64(time.Second))
	}
	done, began := make(chan struct{}), time.Now()
	all, errs := make([]latencies, pacedWriters), make([]error, pacedWriters)
	var writing sync.WaitGroup
	for i := range all {
		c, err := client.New(client.Options{Servers: []string{t.nodes[i%movesNodes].address}})
		if errs[i] = err; err != nil {
			continue
		}
		writing.Go(func() {
			defer c.Close()
			for due := began.Add(interval * time.Duration(i) / pacedWriters); errs[i] == nil; due = due.Add(interval) {
				if interval == 0 {
					due = time.Now()
				}
				select {
				case <-done:
					return
				case <-time.After(time.Until(due)):
				}
				_, errs[i] = c.Produce(ctx, clusterTopic, record(), client.ProduceOptions{})
				all[i] = append(all[i], time.Since(due))
			}
		})
	}
	err = do()
	close(done)
	writing.Wait()
	out.latency = slices.Concat(all...)
	out.perSecond = float64(len(out.latency)) / time.Since(began).Seconds()
	return out, errors.Join(err, errors.Join(errs...))
}

// awaitReplaced waits until three nodes keep each shard, and node i is not among them.
func (t *trio) awaitReplaced(ctx context.Context, i int) error {
	for began := time.Now(); ; time.Sleep(200 * time.Millisecond) {
		all, err := t.shards(ctx, 0)
		done := err == nil
		for _, s := range all {
			done = done && len(s.Replicas) == 3
			for _, r := range s.Replicas {
				done = done && r.ID != fmt.Sprint("n", i+1)
			}
		}
		if done {
			return nil
		}
		if time.Since(began) > startTime || ctx.Err() != nil {
			return fmt.Errorf("the shards are on %v: %w", all, errors.Join(err, ctx.Err()))
		}
	}
}
