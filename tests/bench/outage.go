//go:build linux

package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"sync"
	"time"

	"leat/client"
)

// Behaviour of a cluster while nodes are down and when they come back.

// fillTrio writes records through the first node, which is the leader, a thousand per call.
func (c *clusterBench) fillTrio(t *trio, records int) (took time.Duration, err error) {
	const connections = 4
	body := bytes.Repeat(append(record(), '\n'), batch)
	calls := make(chan struct{}, records/batch)
	for range records / batch {
		calls <- struct{}{}
	}
	close(calls)
	var filling sync.WaitGroup
	errs := make([]error, connections)
	began := time.Now()
	for i := range connections {
		filling.Go(func() {
			for range calls {
				_, errs[i] = t.nodes[0].client.ProduceLines(c.ctx, clusterTopic, body, client.ProduceOptions{})
				if errs[i] != nil {
					return
				}
			}
		})
	}
	filling.Wait()
	return time.Since(began), errors.Join(errs...)
}

// behind measures how long a follower that lacks many records takes to catch up, and how that affects the latency of
// producers.
func (c *clusterBench) behind() error {
	t, err := c.startTrio("behind", [3]int{2, 1, 1})
	if err != nil {
		return err
	}
	defer t.kill()
	const away, connections = 2, 16
	t.nodes[away].kill()
	t.nodes[away] = nil
	if _, err := c.fillTrio(t, c.records); err != nil {
		return fmt.Errorf("%w: %s", err, t.lastWords())
	}
	l := load{
		addresses: t.addresses(), connections: connections, protocol: durable(),
		requests: [][]byte{post(clusterPath, record())}, warm: warmUp, run: 5 * time.Second,
	}
	before, err := l.do()
	if err != nil {
		return err
	}
	had, err := diskBytes(filepath.Join(t.nodeDir(away), "shards"))
	if err != nil {
		return err
	}
	began := time.Now()
	starting := make(chan error, 1)
	go func() { starting <- t.startNode(c.ctx, away) }()
	// The load ends by itself when the node has caught up.
	l.warm, l.run = 0, startTime
	caught := make(chan struct{})
	l.done = caught
	var took time.Duration
	var failure error
	go func() {
		defer close(caught)
		if failure = <-starting; failure == nil {
			failure = t.awaitLevel(c.ctx, away)
		}
		took = time.Since(began)
	}()
	during, err := l.do()
	<-caught
	if err = errors.Join(err, failure); err != nil {
		return fmt.Errorf("%w: %s", err, t.lastWords())
	}
	has, err := diskBytes(filepath.Join(t.nodeDir(away), "shards"))
	if err != nil {
		return err
	}
	c.report.add(
		row{
			what: fmt.Sprintf("3 nodes: one that lacks %s records catches up", amount(float64(c.records))),
			rate: latency(took), against: amount(float64(has-had)) + "B written there",
		},
		row{
			what: fmt.Sprintf("3 nodes: produce meanwhile, %d connections", connections),
			rate: amount(float64(len(during.latency))/took.Seconds()) + " req/s",
			p50:  during.latency.quantile(0.5), p99: during.latency.quantile(0.99),
			against: fmt.Sprintf("P99 %.2f of that before",
				float64(during.latency.quantile(0.99))/float64(before.latency.quantile(0.99))),
		})
	return nil
}

// awaitLevel waits until a node has applied the same entries as the first node, except for the most recent ones.
func (t *trio) awaitLevel(ctx context.Context, i int) error {
	const near = 200 // entries that may be applied between the two requests
	for began := time.Now(); ; time.Sleep(50 * time.Millisecond) {
		lead, err1 := t.shards(ctx, 0)
		follow, err2 := t.shards(ctx, i)
		if err1 == nil && err2 == nil && follow[0].Applied+near >= lead[0].Applied {
			return nil
		}
		if time.Since(began) > startTime || ctx.Err() != nil {
			return fmt.Errorf("node n%d stands at %v where %v is due: %w", i+1, follow, lead,
				errors.Join(err1, err2, ctx.Err()))
		}
	}
}
