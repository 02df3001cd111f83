package fsm

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	sm "github.com/lni/dragonboat/v4/statemachine"

	"leat/cluster/proposal"
	"leat/cluster/state"
	"leat/internal/testenv"
	"leat/log"
	"leat/log/crashfs"
)

// reopened is the partition that leaves the shard and is opened again.
var reopened = state.PartitionID{Topic: 1}

func openReopened() []byte { return proposal.EncodeOpen(nil, reopened.Topic, []int32{0}) }

func dropReopened() []byte { return proposal.EncodeDrop(nil, reopened.Topic) }

func trimReopened(first log.Offset) []byte {
	return (&proposal.Txn{Trims: []state.Trim{{ID: reopened, First: first}}}).Encode(nil)
}

// applyEach applies each command as the next entry.
func applyEach(t *testing.T, m *Machine, commands ...[]byte) {
	t.Helper()
	for _, c := range commands {
		_, err := m.Update([]sm.Entry{{Index: m.store.Applied() + 1, Cmd: entryOf(c)}})
		must(t, err)
	}
}

// TestReopenedPartitionIsEmpty: replicas have the same digest and the same records after a late command has opened a
// partition again, whether they still have its old files or not.
func TestReopenedPartitionIsEmpty(t *testing.T) {
	t.Parallel()
	remove := proposal.EncodeRemovePartitions(nil, []state.PartitionID{reopened})
	openImport := proposal.EncodeOpenImport(nil, []state.Trim{{ID: reopened}})
	settle := proposal.EncodeSetMoveState(nil, state.Settled, []state.PartitionID{reopened})
	for name, c := range map[string]struct{ leave, open []byte }{
		"moved":               {remove, openReopened()},
		"dropped":             {dropReopened(), openReopened()},
		"dropped in its move": {dropReopened(), openImport},
	} {
		t.Run(name, func(t *testing.T) {
			replicas := make(map[string]*Machine)
			for _, history := range []string{"undisturbed", "checkpointed", "killed", "restored"} {
				disk := crashfs.New(1)
				m, _ := openMachine(t, disk)
				applyEach(t, m, openReopened(), appendOf(0, "old"), appendOf(0, "old"))
				must(t, m.Sync())
				applyEach(t, m, c.leave)
				switch history {
				case "checkpointed":
					must(t, m.Sync())
				case "killed":
					m, _ = openMachine(t, disk)
					applyEach(t, m, c.leave)
				case "restored":
					m = fromSnapshot(t, m)
				}
				compare := proposal.EncodeCompare(nil)
				applyEach(t, m, c.open, compare, compare, settle, appendOf(0, "new"))
				m.ComputeDigests()
				replicas[history] = m
			}
			want := replicas["restored"].Digests()
			for history, m := range replicas {
				if got := m.Digests(); len(got) != 1 || !slices.Equal(got, want) {
					t.Errorf("%s: digests %v, want %v", history, got, want)
				}
				if got := recordsOf(t, m); !slices.Equal(got, []string{"0/0 new"}) {
					t.Errorf("%s: records %q, want only the new one at offset 0", history, got)
				}
			}
		})
	}
}

// TestReopenedPartitionSurvivesCrashes: a partition that is dropped and opened many times gives the same answers on a
// machine that crashes at any write. In the end, no old files are left.
func TestReopenedPartitionSurvivesCrashes(t *testing.T) {
	t.Parallel()
	for seed := range testenv.Seeds(t, 150) {
		rng := rand.New(rand.NewPCG(seed, 4))
		calm, _ := openMachine(t, crashfs.New(seed))
		var entries []sm.Entry
		for i := range uint64(30) {
			cmd := header(1)
			for range 1 + rng.IntN(4) {
				commands := [][]byte{dropReopened(), openReopened(), openReopened(), appendOf(0, fmt.Sprint(i))}
				cmd = append(cmd, commands[min(rng.IntN(7), 3)]...)
			}
			applied, err := calm.Update([]sm.Entry{{Index: i + 1, Cmd: cmd}})
			must(t, err)
			entries = append(entries, applied...)
		}
		disk := crashfs.New(seed)
		for crashes := 0; ; crashes++ {
			m, index := openMachine(t, disk)
			if crashes < 8 {
				disk.FailWrite(1 + rng.IntN(30))
			}
			err := applyAsBefore(t, rng, m, entries[index:])
			disk.FailWrite(0)
			if err != nil && crashes >= 8 {
				t.Fatalf("seed %d: %v", seed, err)
			}
			if err != nil {
				if rng.IntN(2) == 0 {
					disk = disk.Crash()
				}
				continue
			}
			if got, want := m.contents(t), calm.contents(t); got != want {
				t.Fatalf("seed %d: after %d crashes\n%s\nwant\n%s", seed, crashes, got, want)
			}
			must(t, m.Sync())
			if names, err := disk.FS().List(m.dir.partitions()); err != nil || len(names) > len(m.store.logs) {
				t.Fatalf("seed %d: %d partitions have the directories %q: %v", seed, len(m.store.logs), names, err)
			}
			break
		}
	}
}

// applyAsBefore applies entries with checkpoints between some of them, and expects the results that they already have.
func applyAsBefore(t *testing.T, rng *rand.Rand, m *Machine, entries []sm.Entry) error {
	t.Helper()
	for _, e := range entries {
		got, err := m.Update([]sm.Entry{{Index: e.Index, Cmd: e.Cmd}})
		if err != nil {
			return err
		}
		if !bytes.Equal(got[0].Result.Data, e.Result.Data) {
			t.Fatalf("entry %d has the answers %x, want %x", e.Index, got[0].Result.Data, e.Result.Data)
		}
		if rng.IntN(5) == 0 {
			if err := m.Sync(); err != nil {
				return err
			}
		}
	}
	return nil
}

// TestReopenedPartitionWithoutFiles: a partition that was restored without records keeps its offsets in a checkpoint,
// although it was opened again afterwards.
func TestReopenedPartitionWithoutFiles(t *testing.T) {
	t.Parallel()
	sender, _ := openMachine(t, crashfs.New(1))
	applyEach(t, sender, openReopened(), appendOf(0, "old"), trimReopened(1))
	for _, killed := range []bool{false, true} {
		disk := crashfs.New(1)
		m, _ := openMachine(t, disk)
		must(t, m.RecoverFromSnapshot(bytes.NewReader(stream(t, sender)), nil))
		applyEach(t, m, dropReopened())
		if killed {
			m, _ = openMachine(t, disk)
			applyEach(t, m, dropReopened())
		}
		applyEach(t, m, openReopened(), appendOf(0, "new"), appendOf(0, "new"))
		m, _ = openMachine(t, disk) // all writes have reached the disk before the power cut
		if p := m.store.logs[reopened]; p.Next() != 1 || len(recordsOf(t, m)) > 0 {
			t.Errorf("killed %t: the old partition ends at %d with %q", killed, p.Next(), recordsOf(t, m))
		}
	}
}

// TestReopenedPartitionAfterCut: a snapshot and a checkpoint that began before a partition was opened again both have
// the old one.
func TestReopenedPartitionAfterCut(t *testing.T) {
	t.Parallel()
	disk := crashfs.New(1)
	m, _ := openMachine(t, disk)
	applyEach(t, m, openReopened(), appendOf(0, "trimmed"), appendOf(0, "old"), trimReopened(1))
	snapshot, err := m.PrepareSnapshot()
	must(t, err)
	checkpoint := m.checkpoints.cut()
	for range 2 {
		applyEach(t, m, dropReopened(), openReopened(), appendOf(0, "new"), appendOf(0, "new"))
	}
	var sent bytes.Buffer
	must(t, m.SaveSnapshot(snapshot, &sent, nil))
	must(t, m.checkpoints.save(checkpoint))
	receiver, _ := openMachine(t, crashfs.New(2))
	must(t, receiver.RecoverFromSnapshot(&sent, nil))
	restarted, _ := openMachine(t, disk)
	for from, m := range map[string]*Machine{"snapshot": receiver, "checkpoint": restarted} {
		if got := recordsOf(t, m); !slices.Equal(got, []string{"0/1 old"}) {
			t.Errorf("the %s has the records %q", from, got)
		}
	}
}
