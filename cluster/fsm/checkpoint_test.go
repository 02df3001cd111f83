package fsm

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"

	"leat/cluster/proposal"
	"leat/cluster/state"
	"leat/internal/testenv"
	"leat/log"
	"leat/log/crashfs"
)

// TestPowerCutDuringAStartAfterAPowerCut: entries are applied while the checkpoint is written. After a power cut, the
// start returns to the checkpoint, and it can be interrupted at any step as well.
func TestPowerCutDuringAStartAfterAPowerCut(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	for seed := range testenv.Seeds(t, 20) {
		rng := rand.New(rand.NewPCG(seed, 6))
		entries := (&script{rng: rng}).entries(60)
		disk := crashfs.New(seed)
		m, _ := openMachine(t, disk)
		must(t, apply(rng, m, entries[:30], 0))
		now := m.checkpoints.cut()
		_, err := m.Update(entries[30:])
		must(t, err)
		must(t, m.checkpoints.save(now))
		want := m.contents(t)

		after := disk.Crash()
		var mu sync.Mutex // partitions are synced concurrently
		var cuts []*crashfs.Disk
		after.Before(func(crashfs.Op) {
			mu.Lock()
			defer mu.Unlock()
			cuts = append(cuts, after.Crash())
		})
		openMachine(t, after)
		for i, disk := range cuts {
			again, index := openMachine(t, disk)
			if index < entries[29].Index {
				t.Fatalf("seed %d, step %d: the start continues after entry %d, the checkpoint has %d",
					seed, i, index, entries[29].Index)
			}
			must(t, apply(rng, again, entries, index))
			if got := again.contents(t); got != want {
				t.Fatalf("seed %d, step %d:\n%s\nwant\n%s", seed, i, got, want)
			}
		}
	}
}

// TestCloseDuringACheckpoint: partitions that could not be synced because the machine was closed are not taken for
// deleted ones, without which the checkpoint would be complete.
func TestCloseDuringACheckpoint(t *testing.T) {
	t.Parallel()
	m := newCompared(t)
	m.feed(1, entryOf(proposal.EncodeOpen(nil, 1, []int32{0})), entryOf(appendOf(0, "a")))
	now := m.checkpoints.cut()
	must(t, m.Close())
	if err := m.checkpoints.syncPartitions(now); err == nil {
		t.Errorf("the checkpoint counts as complete with %d partitions", len(now.partitions))
	}
}

// openWithSmallSegments opens an empty machine, which is closed when the test ends.
func openWithSmallSegments(t *testing.T, files log.FS) (*Machine, *comparedMachine) {
	t.Helper()
	m := New(Config{Shard: 2, Dir: t.TempDir(), FS: files, SegmentBytes: 4 << 10})
	_, err := m.Open(nil)
	must(t, err)
	t.Cleanup(func() { m.Close() })
	return m, &comparedMachine{Machine: m, t: t}
}

// TestTrimDuringACheckpoint: records that are deleted while a checkpoint is written neither keep those on the disk that
// were deleted before, nor are they removed themselves, because a start may return to the checkpoint.
func TestTrimDuringACheckpoint(t *testing.T) {
	t.Parallel()
	m, fed := openWithSmallSegments(t, log.OS())
	id := state.PartitionID{Topic: 1}
	fed.feed(1, entryOf(proposal.EncodeOpen(nil, id.Topic, []int32{0})))
	for i := range 100 {
		fed.feed(1, entryOf(appendOf(0, fmt.Sprint(i, strings.Repeat("x", 1000)))))
	}
	trim := func(first log.Offset) {
		fed.feed(1, entryOf((&proposal.Txn{Trims: []state.Trim{{ID: id, First: first}}}).Encode(nil)))
	}
	kept := func() int { // records on the disk
		return int(m.store.logs[id].SizeBytes() / 1000)
	}
	trim(40)
	now := m.checkpoints.cut()
	trim(80)
	must(t, m.checkpoints.save(now))
	if n := kept(); n < 60 || n > 65 {
		t.Errorf("about %d records are on the disk, want the 60 that the checkpoint has", n)
	}
	must(t, m.Sync())
	if n := kept(); n < 20 || n > 25 {
		t.Errorf("about %d records are on the disk, want 20", n)
	}
}

// TestTrimThatEndsASegment: a negative trim deletes nothing, also if it is repeated, but a later trim to its place
// frees all space before it.
func TestTrimThatEndsASegment(t *testing.T) {
	t.Parallel()
	m, fed := openWithSmallSegments(t, log.OS())
	id := state.PartitionID{Topic: 1}
	trim := func(first log.Offset) {
		fed.feed(1, entryOf((&proposal.Txn{Trims: []state.Trim{{ID: id, First: first}}}).Encode(nil)))
	}
	fed.feed(1, entryOf(proposal.EncodeOpen(nil, id.Topic, []int32{0})))
	trim(-1)
	fed.feed(1, entryOf(appendOf(0, strings.Repeat("x", 1000))))
	trim(-1)
	trim(-1)
	fed.feed(1, entryOf(appendOf(0, "kept")))
	p := m.store.logs[id]
	if p.First() != 0 || p.Next() != 2 {
		t.Fatalf("the partition has the offsets %d to %d", p.First(), p.Next())
	}
	trim(1)
	must(t, m.Sync())
	if p.SizeBytes() > 500 {
		t.Errorf("%d bytes are on the disk", p.SizeBytes())
	}
}

// removals is a file system that calls a function before it removes a file.
type removals struct {
	log.FS
	before func(name string)
}

func (r *removals) Remove(name string) error {
	r.before(name)
	return r.FS.Remove(name)
}

// TestSnapshotDuringRemoval: a snapshot may begin while a checkpoint removes files. Its records stay, even if they are
// deleted at that moment.
func TestSnapshotDuringRemoval(t *testing.T) {
	t.Parallel()
	files := &removals{log.OS(), func(string) {}}
	m, fed := openWithSmallSegments(t, files)
	id := state.PartitionID{Topic: 1}
	fed.feed(1, entryOf(proposal.EncodeOpen(nil, id.Topic, []int32{0})))
	for i := range 100 {
		fed.feed(1, entryOf(appendOf(0, fmt.Sprint(i, strings.Repeat("x", 1000)))))
	}
	trim := func(first log.Offset) {
		fed.feed(1, entryOf((&proposal.Txn{Trims: []state.Trim{{ID: id, First: first}}}).Encode(nil)))
	}
	trim(40)
	var begun *Snapshot
	files.before = func(name string) {
		if begun == nil && strings.HasPrefix(name, m.dir.partition(id)) {
			var err error
			begun, err = m.Cut()
			must(t, err)
			trim(80)
		}
	}
	must(t, m.Sync())
	if begun == nil {
		t.Fatal("the checkpoint removed no file")
	}
	defer begun.Release()
	must(t, m.Sync())
	records := 0
	must(t, begun.parts[0].records.Read(func(_ log.Offset, _ int64, b log.Block) error {
		records += b.Count
		return nil
	}))
	if records != 60 {
		t.Errorf("the snapshot has %d records, not 60", records)
	}
}

func TestOnlyChangedPartitionsCountAsSynced(t *testing.T) {
	t.Parallel()
	m, fed := openWithSmallSegments(t, log.OS())
	fed.feed(1, entryOf(proposal.EncodeOpen(nil, 1, []int32{0, 1, 2})))
	must(t, m.Sync())
	for _, changed := range [][]int32{{0, 2, 2}, {}, {1}} {
		before := m.PartitionSyncs()
		for _, p := range changed {
			fed.feed(1, entryOf(appendOf(p, "record")))
		}
		must(t, m.Sync())
		if got, want := m.PartitionSyncs()-before, len(slices.Compact(changed)); got != int64(want) {
			t.Errorf("%d syncs are counted, want %d", got, want)
		}
	}
}
