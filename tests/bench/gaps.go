//go:build linux

package main

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"sync"
	"syscall"
	"time"

	"leat/client"
)

const (
	gapClients   = 4 // clients per partition
	backlog      = 1_000_000
	backlogBytes = 150 // size of a record
	gapWarmUp    = 300 * time.Millisecond
	gapRest      = 2 * time.Second // how long the load goes on after a node is ready, while leaders move back to it
)

// gaps measures the longest time without an acknowledged write during a rolling restart, as docs/operations.md
// describes it, and while a follower that lacks many records catches up. For comparison it also measures an undisturbed
// cluster and a killed leader. Each partition has another leader and is measured separately.
func (c *clusterBench) gaps() error {
	t, err := c.startTrio("gaps", [3]int{1, 1, 1})
	if err != nil {
		return err
	}
	defer t.kill()
	steps := []struct {
		what string
		do   func() error
	}{
		{"undisturbed", func() error { time.Sleep(gapRest); return nil }},
		{"a leader is killed", func() error { return t.replace(c.ctx, 0, syscall.SIGKILL) }},
		{"nodes are restarted one by one", func() error { return t.roll(c.ctx) }},
		{"a node returns that lacks " + amount(backlog) + " records", func() error { return t.comeBack(c.ctx, 1) }},
	}
	longest := make([][]time.Duration, len(steps))
	for range c.rounds {
		for i, step := range steps {
			if i == len(steps)-1 {
				if err := c.leaveBehind(t, 1); err != nil {
					return fmt.Errorf("%w: %s", err, t.lastWords())
				}
			}
			gap, err := t.longestGap(c.ctx, step.do)
			if err != nil {
				return fmt.Errorf("%s: %w: %s", step.what, err, t.lastWords())
			}
			longest[i] = append(longest[i], gap)
		}
	}
	for i, step := range steps {
		slices.Sort(longest[i])
		c.report.add(row{
			what: "3 nodes: longest pause of writes, " + step.what,
			rate: latency(longest[i][len(longest[i])/2]) + ", worst " + latency(longest[i][len(longest[i])-1]),
		})
	}
	return nil
}

// replace stops a node with a signal, starts it again and returns once it is ready.
func (t *trio) replace(ctx context.Context, i int, signal syscall.Signal) error {
	if err := t.nodes[i].cmd.Process.Signal(signal); err != nil {
		return fmt.Errorf("end node n%d: %w", i+1, err)
	}
	_ = t.nodes[i].cmd.Wait() // the error only says that the signal ended the process
	return t.startNode(ctx, i)
}

func (t *trio) roll(ctx context.Context) error {
	for i := range t.nodes {
		if err := t.replace(ctx, i, syscall.SIGTERM); err != nil {
			return err
		}
	}
	return nil
}

// leaveBehind kills a node and writes a backlog that the node then lacks.
func (c *clusterBench) leaveBehind(t *trio, i int) error {
	t.nodes[i].kill()
	line := append(bytes.Repeat([]byte("x"), backlogBytes), '\n')
	body := bytes.Repeat(line, batch)
	for n := range backlog / batch {
		to := client.ProduceOptions{Partition: new(n % t.leading())}
		for began := time.Now(); ; {
			_, err := t.nodes[0].client.ProduceLines(c.ctx, clusterTopic, body, to)
			if err == nil {
				break
			}
			if time.Since(began) > startTime || c.ctx.Err() != nil {
				return fmt.Errorf("the backlog is not taken: %w", err)
			}
		}
	}
	return nil
}

// comeBack starts a node and returns once it has caught up.
func (t *trio) comeBack(ctx context.Context, i int) error {
	if err := t.startNode(ctx, i); err != nil {
		return err
	}
	return t.awaitLevel(ctx, i)
}

// longestGap writes to every partition while do runs and for gapRest after it. It returns the longest time in which a
// partition acknowledged no write.
func (t *trio) longestGap(ctx context.Context, do func() error) (longest time.Duration, err error) {
	ctx, end := context.WithCancel(ctx)
	defer end()
	var writing sync.WaitGroup
	acknowledged := make([]chan time.Time, t.leading())
	for partition := range acknowledged {
		acknowledged[partition] = make(chan time.Time, 1024)
		var clients sync.WaitGroup
		for c := range gapClients {
			clients.Go(func() { t.keepWriting(ctx, partition, partition+c, acknowledged[partition]) })
		}
		writing.Go(func() {
			clients.Wait()
			close(acknowledged[partition])
		})
	}
	gaps := make([]time.Duration, len(acknowledged))
	for partition := range acknowledged {
		writing.Go(func() {
			last := time.Now().Add(gapWarmUp)
			for at := range acknowledged[partition] {
				gaps[partition] = max(gaps[partition], at.Sub(last))
				if at.After(last) {
					last = at
				}
			}
			gaps[partition] = max(gaps[partition], time.Since(last))
		})
	}
	time.Sleep(gapWarmUp)
	err = do()
	time.Sleep(gapRest)
	end()
	writing.Wait()
	return slices.Max(gaps), err
}

// keepWriting writes records to a partition, one after the other, and sends the time of each acknowledgement. If a node
// does not answer, the client tries the next one.
func (t *trio) keepWriting(ctx context.Context, partition, node int, acknowledged chan<- time.Time) {
	c, err := t.dial(node)
	if err != nil {
		return // no acknowledgement: the measured gap covers the whole run
	}
	defer c.Close()
	for ctx.Err() == nil {
		if write(ctx, c, partition, startTime) {
			acknowledged <- time.Now()
			continue
		}
		time.Sleep(time.Millisecond)
	}
}
