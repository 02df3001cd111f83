//go:build linux

package main

import (
	"bytes"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"leat/client"
)

const (
	growthPartitions = 36 // a multiple of the numbers of nodes
	growthRun        = 3 * time.Second
)

// need is what the nodes need for 1,000 records.
type need struct {
	what              string
	text              func(float64) string
	averages, largest []float64 // by round
}

// add takes the result of a round: what each node used up for so many records.
func (n *need) add(used []float64, records float64) {
	sum := 0.0
	for _, u := range used {
		sum += u
	}
	n.averages = append(n.averages, sum/float64(len(used))*1000/records)
	n.largest = append(n.largest, slices.Max(used)*1000/records)
}

// growth measures the disk space and the processor time that a node needs for 1,000 records, while the cluster grows.
// Three nodes keep each record, so both should fall as 3/N. Not counted are the raft log, whose size is limited, and
// the processor time of an idle node.
func (c *clusterBench) growth() error {
	t, err := c.startTrio("growth", [3]int{1, 1, 1})
	if err != nil {
		return err
	}
	defer t.kill()
	var three []need
	for _, size := range []int{3, 6, 9} {
		needs, err := c.needs(t, size)
		if err != nil {
			return fmt.Errorf("%d nodes: %w: %s", size, err, t.lastWords())
		}
		if size == 3 {
			three = needs
		}
		for i, n := range needs {
			average := median(n.averages)
			r := row{
				what: fmt.Sprintf("%d nodes: %s", size, n.what),
				rate: n.text(average) + " a node, largest " + n.text(median(n.largest)), detail: true,
			}
			if size > 3 {
				r.against = fmt.Sprintf("%.2f of 3 nodes; 3/%d is %.2f", average/median(three[i].averages), size,
					3/float64(size))
			}
			c.report.add(r)
		}
	}
	return nil
}

// needs lets nodes join until the cluster has the given size, and measures it.
func (c *clusterBench) needs(t *trio, size int) ([]need, error) {
	leaders, err := c.enlarge(t, size)
	if err != nil {
		return nil, err
	}
	asTime := func(v float64) string { return latency(time.Duration(v)) }
	disk := need{what: "disk space for 1000 records", text: func(v float64) string { return amount(v) + "B" }}
	many := need{what: "processor time for 1000 records in one call", text: asTime}
	single := need{what: "processor time for 1000 records in 1000 calls", text: asTime}
	for range c.rounds {
		idle, _, err := t.spent(func() error { time.Sleep(growthRun); return nil })
		if err != nil {
			return nil, err
		}
		for _, load := range []struct {
			need  *need
			lines int           // records a call
			every time.Duration // between the calls to a partition
		}{{&many, batch, 240 * time.Millisecond}, {&single, 1, 40 * time.Millisecond}} {
			var records float64
			cpu, space, err := t.spent(func() (err error) {
				records, err = c.writeEvery(load.every, load.lines, leaders)
				return err
			})
			if err != nil {
				return nil, err
			}
			for i := range cpu {
				cpu[i] -= idle[i]
			}
			load.need.add(cpu, records)
			if load.lines == batch {
				disk.add(space, records)
			}
		}
	}
	return []need{disk, many, single}, nil
}

// enlarge lets nodes join until the cluster has the given size, and creates the topic again. It returns a client for
// each partition, which calls its leader.
func (c *clusterBench) enlarge(t *trio, size int) (leaders []*client.Client, err error) {
	first := t.nodes[0].client
	if _, err := first.DeleteTopic(c.ctx, clusterTopic); err != nil {
		return nil, err
	}
	for len(t.nodes) < size {
		if err := errors.Join(t.join(c.ctx), t.await(c.ctx)); err != nil {
			return nil, err
		}
	}
	if _, err := first.CreateTopic(c.ctx, clusterTopic, new(growthPartitions)); err != nil {
		return nil, err
	}
	topic, err := first.Topic(c.ctx, clusterTopic)
	if err != nil {
		return nil, err
	}
	for _, p := range topic.Partitions {
		node, err := strconv.Atoi(strings.TrimPrefix(p.Leader, "n"))
		if err != nil {
			return nil, fmt.Errorf("partition %d has no leader: %w", p.Partition, err)
		}
		leaders = append(leaders, t.nodes[node-1].client)
	}
	return leaders, nil
}

// spent returns the processor time in nanoseconds and the disk space for records in bytes that each node uses up while
// do runs, and for gapRest after it, when files are synced.
func (t *trio) spent(do func() error) (cpu, disk []float64, err error) {
	cpu, disk = make([]float64, len(t.nodes)), make([]float64, len(t.nodes))
	count := func(sign float64) error {
		for i, s := range t.nodes {
			used, err1 := s.cpu()
			size, err2 := diskBytes(filepath.Join(t.nodeDir(i), "shards"))
			if err := errors.Join(err1, err2); err != nil {
				return err
			}
			cpu[i] += sign * float64(used)
			disk[i] += sign * float64(size)
		}
		return nil
	}
	if err := count(-1); err != nil {
		return nil, nil, err
	}
	if err := do(); err != nil {
		return nil, nil, err
	}
	time.Sleep(gapRest)
	return cpu, disk, count(1)
}

// writeEvery calls the leader of each partition at regular intervals, at different moments, so that nodes can seldom
// write the records of several calls at once. It returns the number of records.
func (c *clusterBench) writeEvery(interval time.Duration, lines int, leaders []*client.Client) (float64, error) {
	body := bytes.Repeat(append(record(), '\n'), lines)
	end := time.Now().Add(growthRun)
	var calls atomic.Int64
	errs := make([]error, len(leaders))
	var writing sync.WaitGroup
	for partition, leader := range leaders {
		writing.Go(func() {
			to := client.ProduceOptions{Partition: &partition}
			time.Sleep(interval * time.Duration(partition) / time.Duration(len(leaders)))
			for tick := time.Tick(interval); errs[partition] == nil && time.Now().Before(end); <-tick {
				_, errs[partition] = leader.ProduceLines(c.ctx, clusterTopic, body, to)
				calls.Add(1)
			}
		})
	}
	writing.Wait()
	return float64(calls.Load()) * float64(lines), errors.Join(errs...)
}
