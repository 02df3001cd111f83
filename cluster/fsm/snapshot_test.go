package fsm

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"runtime"
	"testing"

	sm "github.com/lni/dragonboat/v4/statemachine"

	"leat/cluster/proposal"
	"leat/cluster/state"
	"leat/internal/fault"
	"leat/internal/testenv"
	"leat/log"
	"leat/log/crashfs"
)

// stream takes a machine's snapshot.
func stream(t *testing.T, from *Machine) []byte {
	t.Helper()
	cut, err := from.PrepareSnapshot()
	if err != nil {
		t.Fatal(err)
	}
	var b bytes.Buffer
	if err := from.SaveSnapshot(cut, &b, nil); err != nil {
		t.Fatalf("save: %v", err)
	}
	return b.Bytes()
}

// fromSnapshot makes a machine out of another's snapshot, in a directory that
// holds other data.
func fromSnapshot(t *testing.T, from *Machine) *Machine {
	t.Helper()
	disk := crashfs.New(3)
	m, _ := openMachine(t, disk)
	rng := rand.New(rand.NewPCG(9, 9))
	if err := apply(rng, m, (&script{rng: rng}).entries(10), 0); err != nil {
		t.Fatal(err)
	}
	if err := m.RecoverFromSnapshot(bytes.NewReader(stream(t, from)), nil); err != nil {
		t.Fatalf("recover: %v", err)
	}
	// What was recovered is durable.
	again, index := openMachine(t, disk.Crash())
	if index != m.store.Applied() {
		t.Fatalf("after a power cut the machine is at %d, not %d", index, m.store.Applied())
	}
	return again
}

func TestDamagedSnapshotIsRefused(t *testing.T) {
	t.Parallel()
	rng := rand.New(rand.NewPCG(4, 4))
	a, _ := openMachine(t, crashfs.New(1))
	if err := apply(rng, a, (&script{rng: rng}).entries(30), 0); err != nil {
		t.Fatal(err)
	}
	whole := stream(t, a)
	for range 200 {
		damaged := bytes.Clone(whole)
		if rng.IntN(4) == 0 {
			damaged = damaged[:rng.IntN(len(damaged))]
		} else {
			damaged[rng.IntN(len(damaged))] ^= 1 << rng.IntN(8)
		}
		disk := crashfs.New(2)
		m, _ := openMachine(t, disk)
		if err := m.RecoverFromSnapshot(bytes.NewReader(damaged), nil); err == nil {
			t.Fatal("a damaged snapshot was taken")
		}
		// What is left is an empty machine, not half of one.
		again, index := openMachine(t, disk)
		if index != 0 || len(again.store.state.Partitions()) != 0 {
			t.Fatalf("a refused snapshot left index %d and %v", index, again.store.state.Partitions())
		}
	}
}

func TestLostCheckpointIsNoticed(t *testing.T) {
	t.Parallel()
	disk := crashfs.New(1)
	m, _ := openMachine(t, disk)
	rng := rand.New(rand.NewPCG(4, 4))
	if err := apply(rng, m, (&script{rng: rng}).entries(30), 0); err != nil {
		t.Fatal(err)
	}
	if err := disk.Remove(m.dir.checkpoint()); err != nil {
		t.Fatal(err)
	}
	if _, err := testMachine(m.dir.path, disk.FS()).Open(nil); fault.KindOf(err) != fault.Corrupt {
		t.Fatalf("open without a checkpoint: %v", err)
	}
}

// TestSnapshotOfLargeState: a large state is sent to another replica, without a copy of it in memory.
func TestSnapshotOfLargeState(t *testing.T) {
	testenv.Slow(t)
	const docs, size = 80, 1 << 20
	a := newCompared(t)
	for i := range docs {
		value := bytes.Repeat([]byte{byte(i)}, size)
		a.feed(1, entryOf((&proposal.Txn{Puts: []proposal.Put{{Key: fmt.Sprint("doc", i), Value: value}}}).Encode(nil)))
	}
	reader, writer := io.Pipe()
	b := newCompared(t)
	recovered := make(chan error, 1)
	go func() {
		err := b.RecoverFromSnapshot(reader, nil)
		_ = reader.CloseWithError(err) // nobody reads on
		recovered <- err
	}()
	cut, err := a.PrepareSnapshot()
	if err != nil {
		t.Fatal(err)
	}
	err = cut.(*Snapshot).save(writer, nil) // without the pace
	if err = errors.Join(err, writer.Close(), <-recovered); err != nil {
		t.Fatal(err)
	}
	if !bytes.Equal(a.image(), b.image()) {
		t.Error("the replica differs")
	}
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	if cut, err = a.PrepareSnapshot(); err != nil {
		t.Fatal(err)
	}
	if err := cut.(*Snapshot).save(io.Discard, nil); err != nil {
		t.Fatal(err)
	}
	runtime.ReadMemStats(&after)
	if took := after.TotalAlloc - before.TotalAlloc; took > docs*size/8 {
		t.Errorf("a snapshot of %d bytes takes %d bytes of memory", docs*size, took)
	}
}

// TestSnapshotOfTrimmedFrame: of a frame whose first records were deleted, only the others are sent.
func TestSnapshotOfTrimmedFrame(t *testing.T) {
	t.Parallel()
	m, _ := openMachine(t, crashfs.New(1))
	id := state.PartitionID{Topic: 1}
	cmd := proposal.EncodeOpen(header(7), id.Topic, []int32{0})
	cmd = (&proposal.Append{Partition: id, Block: block("a", "b", "c", "d")}).Encode(cmd)
	later := (&proposal.Append{Partition: id, Block: block("e")}).Encode(header(8))
	later = (&proposal.Txn{Trims: []state.Trim{{ID: id, First: 2}}}).Encode(later)
	_, err := m.Update([]sm.Entry{{Index: 1, Cmd: cmd}, {Index: 2, Cmd: later}})
	must(t, err)
	if got := recordsOf(t, fromSnapshot(t, m)); fmt.Sprint(got) != "[0/2 c 0/3 d 0/4 e]" {
		t.Errorf("%q", got)
	}
}

// TestSnapshotOfRemovedRecords: records that are trimmed and topics that are deleted while a snapshot is streamed are in
// it, because they were there when it was made. Their files are removed once it is complete, even if nothing is written.
func TestSnapshotOfRemovedRecords(t *testing.T) {
	t.Parallel()
	m, _ := openMachine(t, crashfs.New(1))
	a, b := state.PartitionID{Topic: 1}, state.PartitionID{Topic: 2}
	cmd := proposal.EncodeOpen(proposal.EncodeOpen(header(7), a.Topic, []int32{0}), b.Topic, []int32{0})
	cmd = (&proposal.Append{Partition: a, Block: block("a", "b", "c")}).Encode(cmd)
	cmd = (&proposal.Append{Partition: b, Block: block("d")}).Encode(cmd)
	_, err := m.Update([]sm.Entry{{Index: 1, Cmd: cmd}})
	must(t, err)
	want := recordsOf(t, m)
	cut, err := m.PrepareSnapshot()
	must(t, err)
	later := (&proposal.Txn{Trims: []state.Trim{{ID: a, First: 2}}}).Encode(header(8))
	_, err = m.Update([]sm.Entry{{Index: 2, Cmd: proposal.EncodeDrop(later, b.Topic)}})
	must(t, err)
	must(t, m.Sync())
	if m.CheckpointDue() {
		t.Error("another checkpoint is due, which would also keep the files")
	}
	var content bytes.Buffer
	must(t, m.SaveSnapshot(cut, &content, nil))
	if !m.CheckpointDue() {
		t.Error("the files of a deleted topic stay until the next write")
	}
	must(t, m.Sync())
	if stored, err := m.dir.stored(); err != nil || len(stored) != 1 || m.CheckpointDue() {
		t.Errorf("after the snapshot, there are %v, %v", stored, err)
	}
	again, _ := openMachine(t, crashfs.New(2))
	must(t, again.RecoverFromSnapshot(&content, nil))
	if got := recordsOf(t, again); fmt.Sprint(got) != fmt.Sprint(want) {
		t.Errorf("%q, want %q", got, want)
	}
}

// TestLargeSection: a batch of 64 MiB, which the HTTP API accepts, can be read from a snapshot or a backup.
func TestLargeSection(t *testing.T) {
	t.Parallel()
	var b bytes.Buffer
	want := bytes.Repeat([]byte("0123456789abcdef"), 64<<16+10)
	must(t, writeSection(&b, want))
	if got, err := (&sectionReader{from: &b}).next(); err != nil || !bytes.Equal(got, want) {
		t.Errorf("%d bytes, %v", len(got), err)
	}
}

// TestBatchOverTheLimit: a batch that no log accepts is refused. Otherwise the node would end, and again at every start.
func TestBatchOverTheLimit(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	m := newCompared(t)
	id := state.PartitionID{Topic: 1}
	m.feed(1, entryOf(proposal.EncodeOpen(nil, id.Topic, []int32{0})))
	// The record of zeros is not encoded, so that its memory is never used.
	head := (&proposal.Append{Partition: id}).Encode(header(1))
	head = head[:len(head)-2] // count and size of the block
	head = binary.AppendUvarint(append(head, 1), log.MaxBatchBytes+6)
	head = binary.AppendUvarint(append(head, 0), log.MaxBatchBytes)
	large := make([]byte, len(head)+log.MaxBatchBytes)
	copy(large, head)
	binary.LittleEndian.PutUint32(large[proposal.HeaderBytes+1:],
		uint32(len(large)-proposal.HeaderBytes-proposal.CommandHeaderBytes))
	entries, err := m.Update([]sm.Entry{{Index: m.index + 1, Cmd: large}})
	must(t, err)
	if code, _, _, err := proposal.ReadAnswer(entries[0].Result.Data); err != nil || code != proposal.Unreadable {
		t.Errorf("code %d, %v", code, err)
	}
}
