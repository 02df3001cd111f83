package fsm

import (
	"bytes"
	"errors"
	"path/filepath"
	"testing"

	sm "github.com/lni/dragonboat/v4/statemachine"

	"leat/cluster/proposal"
	"leat/cluster/state"
	"leat/log"
	"leat/log/crashfs"
)

// replica is another replica of a shard. It only answers Fetch.
type replica struct {
	machine *Machine
	notSent error
}

func (r *replica) Repair(state.PartitionID, log.Damage, func([]byte) error) error {
	return errors.New("not now")
}

func (r *replica) Fetch(id state.PartitionID, from, _ log.Offset) ([]byte, error) {
	frames, err := r.machine.store.logs[id].ReadStored(from, 1<<20, nil)
	return frames.Stored(), err
}

func (r *replica) Restored(string) {}

func (r *replica) NotSent(err error) { r.notSent = err }

// TestDamagedSource: a replica whose records are damaged neither ends the process when it streams a snapshot, nor when
// it applies a transaction that copies them. It copies the records of another replica.
func TestDamagedSource(t *testing.T) {
	t.Parallel()
	source, target := state.PartitionID{Topic: 1}, state.PartitionID{Topic: 2}
	disk := crashfs.New(1)
	whole, _ := openMachine(t, crashfs.New(2))
	other := &replica{machine: whole}
	damaged := New(Config{Shard: whole.dir.shard, Dir: whole.dir.path, FS: disk, Repairer: other})
	_, err := damaged.Open(nil)
	must(t, err)

	cmd := proposal.EncodeOpen(proposal.EncodeOpen(header(1), 1, []int32{0}), 2, []int32{0})
	cmd = (&proposal.Append{Partition: source, Block: block("first", "second")}).Encode(cmd)
	var references log.Block
	references.AddReference(nil, 1)
	references.AddReference([]byte("key"), 0)
	txn := proposal.Txn{Copy: &proposal.Copy{Source: source, To: 2, Appends: []proposal.Append{{Partition: target, Block: references}}}}
	for _, m := range []*Machine{whole, damaged} {
		_, err := m.Update([]sm.Entry{{Index: 5, Cmd: cmd}})
		must(t, err)
		if m == damaged {
			flip(t, disk, filepath.Join(m.dir.partition(source), "00000000000000000000.seg"), "second")
		}
		_, err = m.Update([]sm.Entry{{Index: 6, Cmd: txn.Encode(header(2))}})
		must(t, err)
	}
	if got, want := stored(t, damaged, target), stored(t, whole, target); !bytes.Equal(got, want) {
		t.Errorf("copied were %q, not %q", got, want)
	}

	cut, err := damaged.PrepareSnapshot()
	must(t, err)
	if err := damaged.SaveSnapshot(cut, new(bytes.Buffer), nil); !errors.Is(err, sm.ErrSnapshotStreaming) || other.notSent == nil {
		t.Errorf("a snapshot of damaged records ends with %v, reported is %v", err, other.notSent)
	}
}

// stored returns the frames of a partition.
func stored(t *testing.T, m *Machine, id state.PartitionID) []byte {
	t.Helper()
	frames, err := m.store.logs[id].ReadStored(0, 1<<20, nil)
	must(t, err)
	return frames.Stored()
}

// flip changes a byte of a value in a file.
func flip(t *testing.T, disk *crashfs.Disk, name, value string) {
	t.Helper()
	f, err := disk.Open(name)
	must(t, err)
	size, err := f.Size()
	must(t, err)
	b := make([]byte, size)
	_, err = f.ReadAt(b, 0)
	must(t, err)
	_, err = f.WriteAt([]byte{value[0] ^ 1}, int64(bytes.Index(b, []byte(value))))
	must(t, err)
}

// TestDamagedState: damage in the image or the state log of a running machine is repaired from memory, so that the next
// start has the whole state.
func TestDamagedState(t *testing.T) {
	t.Parallel()
	for _, file := range []string{"image", "state log", "neither"} {
		disk := crashfs.New(1)
		m, _ := openMachine(t, disk)
		put := func(index uint64, value string) {
			txn := proposal.Txn{Puts: []proposal.Put{{Key: value, Value: []byte(value)}}}
			_, err := m.Update([]sm.Entry{{Index: index, Cmd: txn.Encode(header(int64(index)))}})
			must(t, err)
		}
		put(5, "in the image")
		must(t, m.SaveImage(nil))
		must(t, m.Sync())
		put(6, "in the state log")
		must(t, m.Sync())
		want := m.contents(t)
		switch file {
		case "image":
			flip(t, disk, m.dir.image(5), "in the image")
		case "state log":
			flip(t, disk, filepath.Join(m.dir.stateLog(), "00000000000000000000.seg"), "in the state log")
		}
		must(t, m.CheckState(nil))
		if replaced := m.images.current().index == 6; replaced != (file != "neither") {
			t.Errorf("%s damaged: a new image was written: %t", file, replaced)
		}
		must(t, m.Close())
		for range 2 {
			again, _ := openMachine(t, disk)
			if got := again.contents(t); got != want {
				t.Errorf("%s damaged: the state is\n%s\nnot\n%s", file, got, want)
			}
			must(t, again.Close())
		}
	}
}

// TestDamagedCheckpoint: a start restores a damaged checkpoint from its copy, and the other way round, even if no new
// checkpoint is due.
func TestDamagedCheckpoint(t *testing.T) {
	t.Parallel()
	disk := crashfs.New(1)
	m, _ := openMachine(t, disk)
	_, err := m.Update([]sm.Entry{{Index: 5, Cmd: proposal.EncodeOpen(header(1), 1, []int32{0})}})
	must(t, err)
	must(t, m.Sync())
	name := m.dir.checkpoint()
	must(t, m.Close())
	for _, damaged := range []string{name, name + ".copy", name} {
		flip(t, disk, damaged, checkpointMagic)
		again, applied := openMachine(t, disk)
		if applied != 5 {
			t.Errorf("with damage in %s it starts at %d", damaged, applied)
		}
		must(t, again.Close())
	}
}
