package cluster

import (
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"leat/internal/fault"
	"leat/internal/testenv"
	"leat/log/bus"
)

// startWithTopic starts a lone node or a cluster with the topic "t", and returns the leader of its shard and a follower.
func startWithTopic(t *testing.T, count int, configure func(*Config)) (nodes []*running, leader, follower *running) {
	if count == 1 {
		config := Config{Dir: t.TempDir()}
		configure(&config)
		leader = start(t, config)
		if _, err := leader.CreateTopic(within(t, time.Minute), "t", 1); err != nil {
			t.Fatal(err)
		}
		return []*running{leader}, leader, nil
	}
	g := startGroup(t, count, configure)
	g.createTopic("t", 1)
	time.Sleep(time.Minute) // until the leaders have been balanced
	shard := g.nodes[0].shards.Topic("t").Shards[0]
	return g.nodes, g.nodes[g.leader(shard)], g.nodes[g.follower(shard)]
}

// TestRefusalsAreReported: whichever check refuses a write for lack of space, every node reports that disk as full, a
// log has a warning, and the report ends when there is space.
func TestRefusalsAreReported(t *testing.T) {
	t.Parallel()
	const ample = 60 << 20
	write := func(size int) func(*testing.T, *running) error {
		return func(t *testing.T, leader *running) error {
			_, err := leader.Append(within(t, time.Minute), bus.Append{Topic: "t", Block: block(strings.Repeat("x", size))})
			return err
		}
	}
	for name, c := range map[string]struct {
		nodes    int
		follower bool  // the disk is that of a follower
		free     int64 // on that disk
		refuse   func(t *testing.T, leader *running) error
	}{
		"a lone node below its reserve":   {1, false, reserve - 1, write(1)},
		"a lone node above its reserve":   {1, false, reserve + 1000, write(1000)},
		"a write that exceeds the rest":   {1, false, reserve * 13 / 8, write(8 << 20)},
		"a leader above its reserve":      {3, false, reserve + 1000, write(1000)},
		"a follower below its reserve":    {3, true, reserve - 1, write(1)},
		"a follower at its reserve":       {3, true, reserve, write(1)},
		"a write that exceeds a follower": {3, true, reserve + 1000, write(4 << 20)},
		"a local copy": {1, false, reserve * 5 / 4, func(_ *testing.T, n *running) error {
			return n.Storage.AdmitCopy(1)
		}},
	} {
		runVirtual(t, name, func(t *testing.T) {
			disks, logs := make(map[string]*tightDisk), new(testenv.Tail)
			logs.Keep(1 << 20)
			configure := func(c *Config) {
				disks[c.NodeID] = newTightDisk(ample)
				c.FS, c.Logger = disks[c.NodeID], slog.New(slog.NewTextHandler(logs, nil))
			}
			nodes, leader, tight := startWithTopic(t, c.nodes, configure)
			if !c.follower {
				tight = leader
			}
			allReport := func(want bool) bool {
				return !slices.ContainsFunc(nodes, func(n *running) bool {
					isWrong := func(m bus.Member) bool { return m.Full != (want && m.ReplicaID == tight.ID()) }
					return slices.ContainsFunc(n.Members(), isWrong) || c.nodes == 1 && n.Disk().Full != want
				})
			}
			disks[tight.config.NodeID].set(c.free)
			time.Sleep(2 * time.Second) // until the disk has been measured and polled
			wantFault(t, c.refuse(t, leader), fault.DiskFull, "disk_full")
			time.Sleep(15 * time.Second) // a scrape comes later
			if !allReport(true) || !strings.Contains(logs.String(), "is almost full") {
				t.Fatalf("the refusal is not reported: %+v, %+v\n%s", leader.Disk(), leader.Members(), logs)
			}
			disks[tight.config.NodeID].set(ample)
			time.Sleep(2 * time.Second)
			if !allReport(false) {
				t.Errorf("the disk is still reported as full: %+v, %+v", leader.Disk(), leader.Members())
			}
		})
	}
}
