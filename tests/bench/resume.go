//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strconv"
	"syscall"
	"time"
)

// The time from a start or a failover to the next result row, with a large state and with a small one. Before each
// kill the query has caught up, and has then read a chunk of changes, which its local copies may lack.

const smallState = 100 << 20

// stateSizes returns the sizes of the small and the large state.
func (o *options) stateSizes() [2]int64 {
	return [2]int64{int64(o.scaled(smallState)), int64(o.scaled(largeState))}
}

// resumeRow compares the times with the small and the large state.
func (o *options) resumeRow(what string, small, large series) row {
	sizes := o.stateSizes()
	seconds := func(s series) string { return latency(time.Duration(float64(time.Second) / s.perSecond())) }
	return row{what: what + " to the next result row, with large state", rate: seconds(large),
		against: fmt.Sprintf("%d MiB of state; %.2f times as long as with %d MiB, %s", sizes[1]>>20, small.ratio(large),
			sizes[0]>>20, seconds(small))}
}

// settle waits until the nodes have brought their local copies up to date after a backlog.
func settle(ctx context.Context, nodes ...*server) error {
	time.Sleep(5 * time.Second) // in which nodes decide to keep a copy, and measure it
	defer syscall.Sync()
	return retry(ctx, shopPatience, 500*time.Millisecond, func() error {
		for _, node := range nodes {
			now, err := node.client.Queries().Get(ctx, shopName)
			if err != nil {
				return err
			}
			if now.StateCopy.Lag > 0 {
				return errors.New("a local copy of the state does not catch up")
			}
		}
		return nil
	})
}

// changeChunk changes a chunk of orders, and waits for the totals.
func (s *shop) changeChunk() error {
	if err := s.putOrders(s.random.IntN(len(s.orders) / chunkRows)); err != nil {
		return err
	}
	return s.awaitTotals()
}

// startWithState measures a single node from its start after SIGKILL. Only one node runs at a time.
func (e *engineBench) startWithState() error {
	var sides []contestant
	for _, size := range e.stateSizes() {
		n, err := e.startShop(fmt.Sprint("start-", size), size)
		defer n.remove()
		if err != nil {
			return err
		}
		if _, err := n.fill(size); err != nil {
			return err
		}
		if err := errors.Join(settle(e.ctx, n.node), n.changeChunk()); err != nil {
			return err
		}
		n.kill()
		sides = append(sides, contestant{"a start", func() (out outcome, err error) {
			defer n.kill()
			began := time.Now()
			if err = n.start(ampleMemory); err == nil {
				err = n.changeOne()
			}
			out.perSecond = 1 / time.Since(began).Seconds()
			if err != nil {
				return out, err
			}
			return out, n.changeChunk()
		}})
	}
	all, err := alternate(e.rounds, sides...)
	if err == nil {
		e.report.add(e.resumeRow("from a start after SIGKILL", all[0], all[1]))
	}
	return err
}

// failoverWithState measures three nodes from the kill of the one that runs the query. The two clusters run one after
// the other, because each keeps the machine busy.
func (c *clusterBench) failoverWithState() error {
	var all [2]series
	for i, size := range c.stateSizes() {
		t, err := c.startTrio(fmt.Sprint("failover-", size), [3]int{2, 1, 1}, func(t *trio) {
			t.flags = []string{"--max-state-bytes", strconv.Itoa(ampleMemory)}
		})
		if err != nil {
			return err
		}
		if all[i], err = c.failovers(t, size); err != nil {
			err = fmt.Errorf("%w: %s", err, t.lastWords())
		}
		t.kill()
		if err = errors.Join(err, os.RemoveAll(t.dir)); err != nil {
			return err
		}
	}
	c.report.add(c.resumeRow("3 nodes: from the kill of the leader", all[0], all[1]))
	return nil
}

// failovers fills a cluster whose first node is the leader. In each round that node is killed, and then returns.
func (c *clusterBench) failovers(t *trio, size int64) (series, error) {
	s := newShop(c.ctx, t.nodes[0].client, size)
	if _, err := s.fill(size); err != nil {
		return nil, err
	}
	if err := settle(c.ctx, t.nodes...); err != nil {
		return nil, err
	}
	s.client = t.nodes[1].client
	all, err := alternate(c.rounds, contestant{"a failover", func() (out outcome, err error) {
		if err := s.changeChunk(); err != nil {
			return out, err
		}
		began := time.Now()
		_ = t.nodes[0].cmd.Process.Kill() // the kernel takes longer to end a large process, which counts
		err = s.changeOne()
		out.perSecond = 1 / time.Since(began).Seconds()
		t.nodes[0].kill()
		if err == nil {
			err = t.startNode(c.ctx, 0)
		}
		if err != nil {
			return out, err
		}
		return out, t.await(c.ctx)
	}})
	if err != nil {
		return nil, err
	}
	return all[0], nil
}
