package fsm

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"
	"testing"

	sm "github.com/lni/dragonboat/v4/statemachine"

	"leat/cluster/proposal"
	"leat/cluster/state"
	"leat/log"
	"leat/log/crashfs"
)

// machineWith returns a machine on the real disk with two partitions, each of which has many records with a text.
func machineWith(t *testing.T, text string) *Machine {
	t.Helper()
	m := testMachine(t.TempDir()+"/shard", log.OS())
	_, err := m.Open(nil)
	must(t, err)
	t.Cleanup(func() { _ = m.Close() })
	entries := []sm.Entry{{Index: 1, Cmd: proposal.EncodeOpen(header(7), 1, []int32{0, 1})}}
	for i := range 16 {
		c := proposal.Append{
			Partition: state.PartitionID{Topic: 1, Partition: int32(i % 2)}, Block: block(strings.Repeat(text, 100_000)),
		}
		entries = append(entries, sm.Entry{Index: uint64(2 + i), Cmd: c.Encode(header(int64(8 + i)))})
	}
	_, err = m.Update(entries)
	must(t, err)
	return m
}

// interrupted is a buffer that calls a function before its first write.
type interrupted struct {
	bytes.Buffer
	first func()
}

func (w *interrupted) Write(p []byte) (int, error) {
	if w.Len() == 0 {
		w.first()
	}
	return w.Buffer.Write(p)
}

// TestSnapshotOutlivesItsReplica: a snapshot that is being read keeps its records when the replica is removed or
// replaced. Their files are removed after its release.
func TestSnapshotOutlivesItsReplica(t *testing.T) {
	t.Parallel()
	replace := func(t *testing.T, m *Machine) {
		must(t, m.RecoverFromSnapshot(bytes.NewReader(stream(t, machineWith(t, "y"))), nil))
		must(t, m.Sync())
	}
	remove := func(t *testing.T, m *Machine) {
		must(t, m.Close())
		m.AfterSnapshots(func() { must(t, m.Remove()) })
	}
	for name, changes := range map[string][]func(*testing.T, *Machine){
		"removed": {remove}, "replaced": {replace}, "replaced twice": {replace, replace},
		"replaced and removed": {replace, remove},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			m := machineWith(t, "x")
			want := stream(t, m)
			cut, err := m.Cut()
			must(t, err)
			var content bytes.Buffer
			must(t, cut.SaveState(&content))
			records := &interrupted{first: func() {
				for _, change := range changes {
					change(t, m)
				}
			}}
			must(t, cut.SaveRecords(records, nil))
			content.Write(records.Bytes())
			if !bytes.Equal(content.Bytes(), want) {
				t.Errorf("the snapshot has changed: %d bytes, want %d", content.Len(), len(want))
			}
			cut.Release()
			left := m.dir.path
			if !m.store.Closed() {
				left = m.dir.retired()
				if m.CheckpointDue() {
					must(t, m.Sync())
				}
			}
			if _, err := os.Stat(left); !errors.Is(err, fs.ErrNotExist) {
				t.Errorf("%s is left: %v", left, err)
			}
		})
	}
}

// TestRetiredFilesAfterACrash: the next start removes the files that were kept for a backup.
func TestRetiredFilesAfterACrash(t *testing.T) {
	t.Parallel()
	m := machineWith(t, "x")
	_, err := m.Cut()
	must(t, err)
	must(t, m.RecoverFromSnapshot(bytes.NewReader(stream(t, machineWith(t, "y"))), nil))
	must(t, m.Close())
	again := testMachine(m.dir.path, log.OS())
	_, err = again.Open(nil)
	must(t, errors.Join(err, again.Close()))
	if _, err := os.Stat(m.dir.retired()); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("the files are left: %v", err)
	}
}

// TestBackupsDuringOneImport: a chain of backups is restored completely if two of them were made while a partition was
// moving to the shard. Some of the records that arrived between these two are older than the first one.
func TestBackupsDuringOneImport(t *testing.T) {
	t.Parallel()
	m, _ := openMachine(t, crashfs.New(1))
	id, index := state.PartitionID{Topic: 7}, uint64(0)
	update := func(timeMs int64, command func(dst []byte) []byte) {
		index++
		_, err := m.Update([]sm.Entry{{Index: index, Cmd: command(header(timeMs))}})
		must(t, err)
	}
	arrive := func(base log.Offset, timeMs int64) func([]byte) []byte {
		return (&proposal.Import{Partition: id, Runs: []proposal.Run{{Base: base, TimeMs: timeMs, Block: block("x")}}}).Encode
	}
	var newestState bytes.Buffer
	var records []*bytes.Buffer
	var lastMs int64
	backUp := func() {
		cut, err := m.Cut()
		must(t, err)
		defer cut.Release()
		newestState.Reset()
		records = append(records, new(bytes.Buffer))
		must(t, errors.Join(cut.Skip(lastMs), cut.SaveState(&newestState), cut.SaveRecords(records[len(records)-1], nil)))
		lastMs = cut.LogTimeMs()
	}
	update(1000, func(dst []byte) []byte { return proposal.EncodeOpenImport(dst, []state.Trim{{ID: id}}) })
	update(1001, arrive(0, 5))
	backUp()
	update(2000, arrive(1, 6))
	update(2001, arrive(2, 1500))
	backUp()
	update(3000, func(dst []byte) []byte {
		return proposal.EncodeSetMoveState(dst, state.Settled, []state.PartitionID{id})
	})
	backUp()

	restored, _ := openMachine(t, crashfs.New(2))
	r, err := restored.Restore(&newestState, func(*state.State) {})
	must(t, err)
	for i, one := range records {
		must(t, r.Records(one, i == len(records)-1))
	}
	must(t, r.Finish())
	if got, want := recordsOf(t, restored), recordsOf(t, m); fmt.Sprint(got) != fmt.Sprint(want) {
		t.Errorf("%q, want %q", got, want)
	}
}

// TestRemoveAfterCrash: a replica that was killed while it wrote a file, or while it received a snapshot, is removed
// without being opened first.
func TestRemoveAfterCrash(t *testing.T) {
	t.Parallel()
	m := machineWith(t, "x")
	must(t, m.Close())
	must(t, m.dir.beginRestore())
	must(t, os.WriteFile(m.dir.checkpoint()+".tmp", nil, 0o600))
	must(t, New(Config{Dir: m.dir.path, FS: log.OS()}).Remove())
	if _, err := os.Stat(m.dir.path); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("the directory is left: %v", err)
	}
}
