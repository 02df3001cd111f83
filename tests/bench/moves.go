//go:build linux

package main

import (
	"bytes"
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
	steadyRun    = 6 * time.Second
	// movesPoll is the interval at which a node is asked whether the moves are over. Each time it asks the others.
	movesPoll = 500 * time.Millisecond
)

// disturbance is what happens to a cluster while its latency is measured.
type disturbance struct {
	what   string
	before func(*trio) // nil = nothing
	do     func(context.Context, *trio) error
	during series    // by round
	ratios []float64 // of the P99 to that of the undisturbed cluster, by round
}

// moves measures the latency of writes at a quarter of the highest rate while a tenth node takes its share, and while
// the others replace a node that has died. The speed of the machine drifts, so the undisturbed cluster is measured
// before and after each.
func (c *clusterBench) moves() error {
	all := []disturbance{{
		what: "a tenth takes its share",
		do: func(ctx context.Context, t *trio) error {
			return errors.Join(t.join(ctx), t.awaitEvery(ctx, movesPoll))
		},
	}, {
		what: "a dead one is replaced",
		before: func(t *trio) { // the pause of its shard is in the rows of gaps
			t.nodes[movesNodes].kill()
			time.Sleep(gapRest)
		},
		do: func(ctx context.Context, t *trio) error { return t.awaitReplaced(ctx, movesNodes) },
	}}
	for round := range c.rounds {
		t, err := c.startTrio(fmt.Sprint("moves", round), [3]int{1, 1, 1}, func(t *trio) {
			t.flags = []string{"--replace-after", "5s"}
		})
		if err != nil {
			return err
		}
		if err = c.measureMoves(t, all); err != nil {
			err = fmt.Errorf("%w: %s", err, t.lastWords())
		}
		t.kill()
		if err != nil {
			return err
		}
	}
	for _, d := range all {
		c.report.add(rowOf(fmt.Sprintf("%d nodes: produce at a quarter of the highest rate while %s", movesNodes, d.what),
			"req/s", 1, d.during, fmt.Sprintf("P99 %.2f of that before and after; rounds %.2f to %.2f",
				median(d.ratios), slices.Min(d.ratios), slices.Max(d.ratios))))
	}
	return nil
}

// measureMoves adds a round to each disturbance.
func (c *clusterBench) measureMoves(t *trio, all []disturbance) error {
	leaders, err := c.enlarge(t, movesNodes)
	if err != nil {
		return err
	}
	body := bytes.Repeat(append(record(), '\n'), batch)
	for call := range movesRecords / batch {
		p := call % len(leaders)
		if _, err := leaders[p].ProduceLines(c.ctx, clusterTopic, body, client.ProduceOptions{Partition: &p}); err != nil {
			return err
		}
	}
	highest, err := t.write(c.ctx, 0, func() error { time.Sleep(growthRun); return nil })
	if err != nil {
		return err
	}
	rate := highest.perSecond / 4
	steady := func() (outcome, error) {
		return t.write(c.ctx, rate, func() error { time.Sleep(steadyRun); return nil })
	}
	before, err := steady()
	if err != nil {
		return err
	}
	for i := range all {
		d := &all[i]
		if d.before != nil {
			d.before(t)
		}
		during, err := t.write(c.ctx, rate, func() error { return d.do(c.ctx, t) })
		if err != nil {
			return fmt.Errorf("%s: %w", d.what, err)
		}
		after, err := steady()
		if err != nil {
			return err
		}
		usual := slices.Concat(before.latency, after.latency).quantile(0.99)
		d.during = append(d.during, during)
		d.ratios = append(d.ratios, float64(during.latency.quantile(0.99))/float64(usual))
		before = after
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
		errs[i] = err
		if err != nil {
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
	for began := time.Now(); ; time.Sleep(movesPoll) {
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
