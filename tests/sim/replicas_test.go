package sim_test

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"

	"leat/client"
	"leat/log"
	"leat/tests/sim"
)

// equalRecords is a workload without clients. Its check is that each partition is on the disks of exactly three nodes,
// with the same records, offsets and times. Frames may differ, because a snapshot divides the records anew.
func equalRecords() sim.Workload {
	return sim.Workload{Name: "equal-records", Start: func(c *sim.Cluster) func() {
		return func() {
			c.AwaitSettled()
			c.Within(sim.SettleLimit, "each partition is the same on three nodes", func() error { return compareReplicas(c) })
		}
	}}
}

func compareReplicas(c *sim.Cluster) error {
	first, err := firstOffsets(c)
	if err != nil {
		return err
	}
	copies := make(map[string][][]string) // by partition
	for _, n := range c.Nodes() {
		var dirs []string
		for _, segment := range n.Glob("shards/*/p/*/*.seg") {
			dirs = append(dirs, filepath.Dir(segment))
		}
		disk := n.Disk.Clone()
		for _, dir := range slices.Compact(dirs) {
			records, err := storedRecords(disk, n.Path(dir), first[filepath.Base(dir)])
			if err != nil {
				return fmt.Errorf("%s: %w", n, err)
			}
			if len(records) > 0 {
				copies[filepath.Base(dir)] = append(copies[filepath.Base(dir)], records)
			}
		}
	}
	if len(copies) == 0 {
		return errors.New("no node has records")
	}
	for partition, all := range copies {
		if len(all) != 3 {
			return fmt.Errorf("partition %s has %d copies", partition, len(all))
		}
		for _, other := range all[1:] {
			common := min(len(all[0]), len(other)) // a segment may still have deleted records, which a snapshot omits
			if !slices.Equal(all[0][len(all[0])-common:], other[len(other)-common:]) {
				return fmt.Errorf("copies of partition %s differ: %d and %d records", partition, len(all[0]), len(other))
			}
		}
	}
	return nil
}

// firstOffsets returns where the partitions of records.Workload begin, by their directories. Its topic has to be the
// first one. A segment may still have deleted records before these offsets, and nodes do not repair those.
func firstOffsets(c *sim.Cluster) (map[string]log.Offset, error) {
	var topic client.Topic
	err := c.Admin.Call("GET", "/broker/topics/records", "").Decode(&topic)
	first := make(map[string]log.Offset)
	for _, p := range topic.Partitions {
		first[fmt.Sprint("1-", p.Partition)] = log.Offset(p.First)
	}
	return first, err
}

// storedRecords returns the offset, time and bytes of each record of a partition, starting at offset from.
func storedRecords(disk log.FS, dir string, from log.Offset) (records []string, err error) {
	p, err := log.Open(dir, log.Options{FS: disk})
	if err != nil {
		return nil, err
	}
	defer p.Close()
	err = p.Snapshot(max(from, p.First())).Read(func(offset log.Offset, timeMs int64, block log.Block) error {
		for ; block.Count > 0; offset++ {
			rest, err := block.After(1)
			if err != nil {
				return err
			}
			records = append(records, fmt.Sprintf("%d %d %s", offset, timeMs, block.Bytes[:len(block.Bytes)-len(rest.Bytes)]))
			block = rest
		}
		return nil
	})
	return records, err
}
