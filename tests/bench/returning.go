//go:build linux

package main

import (
	"bytes"
	"errors"
	"fmt"
	"time"

	"leat/client"
)

// The megabytes that a cluster has before one of its nodes stops, and those that the node misses.
const historyMegabytes, missedMegabytes = 700, 450

// returning measures what a node writes when it returns to a cluster with a long history.
func (c *clusterBench) returning() error {
	t, err := c.startTrio("returning", [3]int{2, 1, 1})
	if err != nil {
		return err
	}
	defer t.kill()
	const away = 2
	if err := c.writeMegabytes(t, c.scaled(historyMegabytes)); err != nil {
		return err
	}
	if _, err := t.nodes[away].awaitQuiet(c.ctx); err != nil {
		return err
	}
	t.nodes[away].kill()
	t.nodes[away] = nil
	missed := c.scaled(missedMegabytes)
	if err := c.writeMegabytes(t, missed); err != nil {
		return err
	}
	if _, err := t.nodes[0].awaitQuiet(c.ctx); err != nil { // it compacts its raft log at a checkpoint
		return err
	}
	began := time.Now()
	if err := t.startNode(c.ctx, away); err != nil { // a node is ready when it has caught up
		return fmt.Errorf("%w: %s", err, t.lastWords())
	}
	took := time.Since(began)
	_, err1 := t.nodes[away].awaitQuiet(c.ctx)
	written, err2 := t.nodes[away].writtenBytes()
	cpu, err3 := t.nodes[away].cpu()
	if err := errors.Join(err1, err2, err3); err != nil {
		return err
	}
	c.report.add(row{
		what: fmt.Sprintf("3 nodes: one that has missed %d MB of %d MB returns", missed, missed+c.scaled(historyMegabytes)),
		rate: latency(took),
		against: fmt.Sprintf("writes %.2f times what it has missed, in %.1f processor seconds",
			float64(written)/1e6/float64(missed), cpu.Seconds()),
	})
	return nil
}

// writeMegabytes produces records of 1,000 bytes, a megabyte in each call.
func (c *clusterBench) writeMegabytes(t *trio, megabytes int) error {
	lines := bytes.Repeat(append(bytes.Repeat([]byte("x"), 999), '\n'), 1000)
	for range megabytes {
		if _, err := t.nodes[0].client.ProduceLines(c.ctx, clusterTopic, lines, client.ProduceOptions{}); err != nil {
			return fmt.Errorf("%w: %s", err, t.lastWords())
		}
	}
	return nil
}
