package sim_test

import (
	"slices"
	"testing"

	"leat/internal/testenv"
	"leat/tests/sim"
	"leat/tests/sim/faults"
)

// TestDamagedFiles damages each kind of file of a killed node. See faults.Damage for what has to follow.
func TestDamagedFiles(t *testing.T) {
	testenv.Slow(t)
	for name, patterns := range map[string][]string{
		"records":  {"shards/*/p/*/*.seg", "shards/*/p/*/*.idx", "shards/*/p/*/*/*.payload", "shards/*/p/*/*/table"},
		"state":    {"shards/*/state/*.seg", "shards/*/state/*.idx", "shards/*/checkpoint"},
		"raft":     {"raft/*.payload", "raft/watermark", "raft/index", "raft/*.wal"},
		"identity": {"identity.json", "peers.json", "progress.json", "nodehost/dragonboat.ds", "nodehost/NODEHOST.ID"},
	} {
		t.Run(name, func(t *testing.T) {
			s := sim.Scenario{Workloads: storageWorkloads()}
			for _, pattern := range patterns {
				s.Faults = append(s.Faults, faults.DamagedFile(pattern))
			}
			sim.Test(t, s.Run)
		})
	}
}

// TestFlippedBytes changes bytes in the files of running nodes.
func TestFlippedBytes(t *testing.T) {
	testenv.Slow(t)
	sim.Test(t, sim.Scenario{Workloads: storageWorkloads(), Faults: slices.Repeat(faults.Named("flipped-byte"), 4)}.Run)
}

// TestOldCopies puts disks back from snapshots. See faults.OldCopies for what has to follow.
func TestOldCopies(t *testing.T) {
	testenv.Slow(t)
	sim.Test(t, sim.Scenario{Workloads: storageWorkloads(), Faults: slices.Repeat(faults.OldCopies(), 3)}.Run)
}
