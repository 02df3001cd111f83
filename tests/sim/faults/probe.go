package faults

import (
	"bytes"
	"errors"
	"fmt"
	"strings"

	"leat/tests/sim"
)

// probe is a temporary topic through which a fault writes to a known shard, whatever the workloads do.
type probe struct {
	cluster    *sim.Cluster
	topic      string
	partitions int // as many as there are data shards
	partition  int // a random one
	shard      uint64
}

// newProbe waits until the cluster has settled, so that the partition stays in its shard.
func newProbe(c *sim.Cluster) *probe {
	p := &probe{cluster: c, topic: fmt.Sprintf("probe_%x", c.Rand.Uint64()), partitions: len(c.AwaitSettled().Shards) - 1}
	p.partition = c.Rand.IntN(p.partitions)
	c.CreateTopic(p.topic, p.partitions)
	p.writeFirstRecord()
	c.Within(sim.ProgressLimit, "a record is stored", p.findShard)
	return p
}

// producePath returns the path that appends a record to a partition.
func (p *probe) producePath(partition int) string {
	return fmt.Sprintf("/broker/topics/%s/produce?partition=%d", p.topic, partition)
}

// batchPath returns the path that appends lines to the probe's partition.
func (p *probe) batchPath() string {
	return fmt.Sprintf("/broker/topics/%s/produce-ndjson?partition=%d", p.topic, p.partition)
}

// ballast returns lines of 64 KiB.
func ballast(lines int) string { return strings.Repeat(strings.Repeat("x", 64<<10-1)+"\n", lines) }

// writeFirstRecord always uses the same idempotency key, and reports whether the leader knew it.
func (p *probe) writeFirstRecord() (duplicate bool) {
	var answer struct{ Duplicate bool }
	r := p.cluster.Admin.Retry("POST", p.producePath(p.partition)+"&idempotency_key=first", p.topic)
	p.cluster.Must(r.Decode(&answer))
	return answer.Duplicate
}

// findShard searches the disks for the first record, because no call returns the shard of a partition.
func (p *probe) findShard() error {
	for _, n := range p.cluster.Nodes() {
		for _, name := range n.Glob(fmt.Sprintf("shards/*/p/*-%d/*.seg", p.partition)) {
			if bytes.Contains(n.ReadFile(name), []byte(p.topic)) {
				p.shard = shardOf(name)
				return nil
			}
		}
	}
	return errors.New("no segment has it")
}

// shardOf returns the shard to which one of Node.Files belongs, or 0.
func shardOf(name string) (shard uint64) {
	_, _ = fmt.Sscanf(name, "shards/%d", &shard)
	return shard
}

func (p *probe) delete() {
	p.cluster.Within(sim.ProgressLimit, "a topic is deleted", func() error {
		if r := p.cluster.Admin.Call("DELETE", "/broker/topics/"+p.topic, ""); r.Status != 404 {
			return r.Failure()
		}
		return nil
	})
}
