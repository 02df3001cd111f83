package sim_test

import (
	"slices"
	"testing"
	"time"

	"leat/internal/testenv"
	"leat/tests/sim"
)

// TestSlowDisk: a follower with slow syncs does not delay writes, and a leader delays them by a few syncs.
func TestSlowDisk(t *testing.T) {
	testenv.Slow(t)
	const delay = 30 * time.Millisecond
	withProbe(t, failoverLimit, func(p *probe) {
		p.AwaitSettled()
		leader, follower := p.roles()
		healthy := writeLatency(p, leader)
		follower.Disk.SetSyncDelay(delay)
		slowFollower := writeLatency(p, leader)
		follower.Disk.Heal()
		leader.Disk.SetSyncDelay(delay)
		slowLeader := writeLatency(p, leader)
		leader.Disk.Heal()
		p.Logf("P99 of writes: %s, %s with a slow follower, %s with a slow leader", healthy, slowFollower, slowLeader)
		if slowFollower > 2*healthy || slowLeader > 10*delay {
			p.Fatalf("want at most %s and %s", 2*healthy, 10*delay)
		}
	})
}

// writeLatency returns the 99th percentile of the time that a node takes to acknowledge a record.
func writeLatency(p *probe, n *sim.Node) time.Duration {
	took := make([]time.Duration, 200)
	for i := range took {
		p.Sleep(0, 20*time.Millisecond)
		began := time.Now()
		testenv.Succeeds(p.T, "a record is acknowledged", func() error { return p.partition.AppendOne(p.Admin.RecorderAt(n)) })
		took[i] = time.Since(began)
	}
	slices.Sort(took)
	return took[len(took)*99/100-1]
}
