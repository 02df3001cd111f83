package fsm

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	sm "github.com/lni/dragonboat/v4/statemachine"

	"leat/cluster/proposal"
	"leat/cluster/state"
	"leat/internal/testenv"
	"leat/log"
	"leat/log/crashfs"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// block is a block of records without keys.
func block(values ...string) log.Block {
	var b log.Block
	for _, v := range values {
		b.Add(nil, []byte(v))
	}
	return b
}

// header is a proposal without commands.
func header(timeMs int64) []byte {
	p := proposal.Begin(nil)
	proposal.SetTime(p, timeMs)
	return p
}

func testMachine(dir string, files log.FS) *Machine {
	return New(Config{Shard: 2, Dir: dir, FS: files})
}

// script makes random raft entries: proposals of a few commands on three topics.
// Topic numbers that were dropped do not come back.
type script struct {
	rng  *rand.Rand
	base uint64
	copy bool // copySource has records

	entry    int
	arriving arrival
}

func (s *script) entries(n int) []sm.Entry {
	entries := make([]sm.Entry, n)
	for i := range entries {
		cmd := header(int64(1_000_000 + i*10))
		if i == 0 {
			cmd = proposal.EncodeOpen(cmd, copySource.Topic, []int32{0})
			cmd = (&proposal.Append{Partition: copySource, Block: block("0", "1", "2", "3", "4", "5")}).Encode(cmd)
		}
		s.entry = i
		for range 1 + s.rng.IntN(4) {
			cmd = s.command(cmd)
		}
		s.copy = true
		entries[i] = sm.Entry{Index: uint64(2*i + 5), Cmd: cmd} // indexes have gaps
	}
	return entries
}

func (s *script) command(dst []byte) []byte {
	id := state.PartitionID{Topic: s.base + s.rng.Uint64N(3), Partition: s.rng.Int32N(2)}
	switch s.rng.IntN(30) {
	case 24, 25, 26, 27, 28, 29:
		return s.slotCommand(dst)
	case 20, 21, 22, 23:
		return s.arriving.command(dst, s)
	case 0, 1:
		return proposal.EncodeOpen(dst, id.Topic, []int32{0, 1})
	case 2:
		s.base++
		return proposal.EncodeDrop(dst, s.base-1)
	case 3, 4:
		return proposal.EncodeCommit(dst, state.GroupID{PartitionID: id, Group: fmt.Sprint("g", s.rng.IntN(2))}, log.Offset(s.rng.IntN(50)))
	case 5:
		return proposal.EncodeCreateTopic(dst, state.Topic{Name: fmt.Sprint("t", s.rng.IntN(3)), Shards: []uint64{2, 2}})
	case 6:
		return proposal.EncodeDeleteTopic(dst, fmt.Sprint("t", s.rng.IntN(3)))
	case 7, 8, 9:
		return s.txn(id).Encode(dst)
	}
	c := proposal.Append{Partition: id, Block: s.block()}
	if s.rng.IntN(3) == 0 {
		key := fmt.Sprint("key", s.rng.IntN(8))
		c.Keyed, c.Key, c.Body = true, state.HashKey(key), state.BodyHash([]byte(key))
	}
	return c.Encode(dst)
}

// copySource is the partition from which transactions copy records. It is never dropped.
var copySource = state.PartitionID{Topic: 1 << 20}

func (s *script) txn(id state.PartitionID) *proposal.Txn {
	c := &proposal.Txn{Puts: []proposal.Put{{Key: fmt.Sprint("doc", s.rng.IntN(3)), Value: []byte(fmt.Sprint(s.rng.Int())), TTLMs: s.rng.Int64N(50)}}}
	if s.rng.IntN(2) == 0 {
		c.Appends = []proposal.Append{{Partition: id, Block: s.block()}}
	}
	if s.rng.IntN(4) == 0 {
		c.Deletes = []string{fmt.Sprint("doc", s.rng.IntN(3))}
	}
	if s.copy && s.rng.IntN(3) == 0 {
		c.Copy = &proposal.Copy{Source: copySource, From: log.Offset(s.rng.IntN(3)), To: 6}
		var references log.Block
		references.AddReference([]byte("k"), s.rng.IntN(3))
		references.AddReference(nil, s.rng.IntN(3))
		references.Add([]byte("gone"), nil)
		c.Copy.Appends = []proposal.Append{{Partition: id, Block: references}}
	}
	if s.copy && s.rng.IntN(12) == 0 {
		c.Trims = []state.Trim{{ID: copySource, First: log.Offset(s.rng.IntN(3))}}
	}
	if s.rng.IntN(3) == 0 {
		c.Fence = &proposal.Fence{Key: "doc0", Version: s.rng.Uint64N(4)}
	}
	return c
}

func (s *script) block() log.Block {
	var b log.Block
	for range 1 + s.rng.IntN(3) {
		var headers log.Headers
		if s.rng.IntN(4) == 0 {
			headers = headers.Set([]byte("trace"), []byte(fmt.Sprint(s.rng.Int())))
		}
		b.AddWithHeaders(headers, []byte("k"), []byte(fmt.Sprint("value ", s.rng.Int())))
	}
	return b
}

// image is the state as bytes.
func (m *Machine) image() (image []byte) {
	_ = m.store.state.Freeze().Image(1<<20, func(piece []byte) error {
		image = append(image, piece...)
		return nil
	})
	return image
}

// contents prints everything a machine holds.
func (m *Machine) contents(t *testing.T) string {
	t.Helper()
	out := fmt.Sprintf("image %x\n", m.image())
	for _, id := range m.store.state.Partitions() {
		p := m.store.logs[id]
		for from := p.First(); from < p.Next(); {
			frames, err := p.Read(from, 1<<20, nil)
			if err != nil {
				t.Fatalf("read %v: %v", id, err)
			}
			c := frames.Records(from)
			for r, ok := c.Next(); ok; r, ok = c.Next() {
				out += fmt.Sprintf("%v %d %d %s %s %q\n", id, r.Offset, r.TimeMs, r.Key, r.Value, r.Headers)
			}
			from = frames.Next()
		}
	}
	return out
}

func openMachine(t *testing.T, disk *crashfs.Disk) (*Machine, uint64) {
	t.Helper()
	m := testMachine("/data/shards/2", disk.FS())
	index, err := m.Open(nil)
	if err != nil {
		t.Fatalf("open: %v", err)
	}
	return m, index
}

// apply feeds the entries above index in random batches, as raft would.
func apply(rng *rand.Rand, m *Machine, entries []sm.Entry, index uint64) error {
	for len(entries) > 0 {
		if entries[0].Index <= index {
			entries = entries[1:]
			continue
		}
		n := 1 + rng.IntN(min(4, len(entries)))
		if _, err := m.Update(append([]sm.Entry{}, entries[:n]...)); err != nil {
			return err
		}
		entries = entries[n:]
		if rng.IntN(8) == 0 {
			if err := m.SaveImage(nil); err != nil {
				return err
			}
		}
		if rng.IntN(6) == 0 {
			if err := m.Sync(); err != nil {
				return err
			}
		}
	}
	return nil
}

// TestMachineRecoversToTheSameState: a machine that is killed at any write, or loses its unsynced bytes in a power
// cut or a remount, ends with the same state as an undisturbed one.
func TestMachineRecoversToTheSameState(t *testing.T) {
	t.Parallel()
	for seed := range testenv.Seeds(t, 150) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			rng := rand.New(rand.NewPCG(seed, 1))
			entries := (&script{rng: rng}).entries(40)
			calm, _ := openMachine(t, crashfs.New(seed))
			if err := apply(rng, calm, entries, 0); err != nil {
				t.Fatal(err)
			}
			want := calm.contents(t)
			disk, crashes := crashfs.New(seed), 0
			for {
				m, index := openMachine(t, disk)
				if crashes < 4 {
					disk.FailWrite(1 + rng.IntN(60))
				}
				err := apply(rng, m, entries, index)
				disk.FailWrite(0)
				if err == nil {
					if got := m.contents(t); got != want {
						t.Fatalf("seed %d: after %d crashes\n%s\nwant\n%s", seed, crashes, got, want)
					}
					since := m.store.changes.since
					got, _, _ := m.store.DocChanges(since, "")
					if want, _, _ := calm.store.DocChanges(since, ""); !reflect.DeepEqual(got, want) {
						t.Fatalf("seed %d: after %d crashes the changes since %d are %v, want %v", seed, crashes, since, got, want)
					}
					return
				}
				crashes++
				disk = []func() *crashfs.Disk{disk.Clone, disk.Crash, disk.Remount}[rng.IntN(3)]()
			}
		})
	}
}

// TestReplicasAreEqual: two replicas that apply the same entries in different batches are equal, and so is one that
// was restored from a snapshot.
func TestReplicasAreEqual(t *testing.T) {
	t.Parallel()
	for seed := range testenv.Seeds(t, 40) {
		rng := rand.New(rand.NewPCG(seed, 2))
		entries := (&script{rng: rng}).entries(60)
		a, _ := openMachine(t, crashfs.New(1))
		b, _ := openMachine(t, crashfs.New(2))
		for _, m := range []*Machine{a, b} {
			if err := apply(rng, m, entries[:50], 0); err != nil {
				t.Fatal(err)
			}
		}
		if got, want := b.contents(t), a.contents(t); got != want {
			t.Fatalf("seed %d: replicas differ:\n%s\nand\n%s", seed, got, want)
		}
		c := fromSnapshot(t, a)
		last := entries[49].Index
		if c.store.Applied() != last {
			t.Fatalf("seed %d: snapshot at %d, not %d", seed, c.store.Applied(), last)
		}
		for _, m := range []*Machine{a, c} {
			if err := apply(rng, m, entries, last); err != nil {
				t.Fatal(err)
			}
		}
		if got, want := c.contents(t), a.contents(t); got != want {
			t.Fatalf("seed %d: the replica from a snapshot differs:\n%s\nfrom\n%s", seed, got, want)
		}
	}
}

// TestUpdateKeepsNoEntry: dragonboat reuses the memory of entries after Update has returned, so no part of them is
// kept.
func TestUpdateKeepsNoEntry(t *testing.T) {
	t.Parallel()
	for seed := range testenv.Seeds(t, 20) {
		entries := (&script{rng: rand.New(rand.NewPCG(seed, 3))}).entries(60)
		a, _ := openMachine(t, crashfs.New(1))
		b, _ := openMachine(t, crashfs.New(1))
		for _, e := range entries {
			if _, err := a.Update([]sm.Entry{e}); err != nil {
				t.Fatal(err)
			}
			lent := []sm.Entry{{Index: e.Index, Cmd: bytes.Clone(e.Cmd)}}
			if _, err := b.Update(lent); err != nil {
				t.Fatal(err)
			}
			for i := range lent[0].Cmd {
				lent[0].Cmd[i] = 0xA5
			}
		}
		if got, want := b.contents(t), a.contents(t); got != want {
			t.Fatalf("seed %d: with entries that are written over it has\n%s\nand not\n%s", seed, got, want)
		}
	}
}

// TestOlderCheckpointComesLast: if two checkpoints are taken at the same time, the older one may be saved last, and
// must not replace the newer one.
func TestOlderCheckpointComesLast(t *testing.T) {
	t.Parallel()
	for seed := range testenv.Seeds(t, 60) {
		rng := rand.New(rand.NewPCG(seed, 3))
		entries := (&script{rng: rng}).entries(60)
		disk := crashfs.New(seed)
		m, _ := openMachine(t, disk)
		if err := apply(rng, m, entries[:30], 0); err != nil {
			t.Fatal(err)
		}
		older := m.checkpoints.cut()
		if _, err := m.Update(append([]sm.Entry{}, entries[30:]...)); err != nil {
			t.Fatal(err)
		}
		for _, c := range []*cut{m.checkpoints.cut(), older} {
			if err := m.checkpoints.save(c); err != nil {
				t.Fatalf("seed %d: %v", seed, err)
			}
		}
		want := m.contents(t)
		after, index := openMachine(t, disk.Crash())
		if got := after.contents(t); got != want || index != entries[59].Index {
			t.Fatalf("seed %d: after a power cut at %d\n%s\nwant\n%s", seed, index, got, want)
		}
	}
}

// TestTransactionIsSeenWhole: the documents of a transaction cannot be read before its records, whatever else is in
// the entry: a query's checkpoint relies on its rows.
func TestTransactionIsSeenWhole(t *testing.T) {
	t.Parallel()
	disk := crashfs.New(1)
	m, _ := openMachine(t, disk)
	rows, other := state.PartitionID{Topic: 1}, state.PartitionID{Topic: 2}
	update := func(index uint64, commands ...[]byte) {
		t.Helper()
		cmd := header(1_000_000)
		for _, c := range commands {
			cmd = append(cmd, c...)
		}
		if _, err := m.Update([]sm.Entry{{Index: index, Cmd: cmd}}); err != nil {
			t.Fatal(err)
		}
	}
	update(5, proposal.EncodeOpen(nil, 1, []int32{0}))
	writes := 0
	disk.Before(func(o crashfs.Op) {
		if o.Kind != "write" {
			return
		}
		if m.store.mu.logs.TryRLock() {
			m.store.mu.logs.RUnlock()
		} else if strings.HasPrefix(o.Name, m.dir.partition(rows)) {
			t.Errorf("no partition can be read during a write to %s", o.Name)
		}
		if !m.store.mu.all.TryRLock() {
			return // nobody reads documents now
		}
		defer m.store.mu.RUnlock()
		writes++
		p, err := m.store.Partition(rows)
		if m.store.state.Doc("checkpoint").Version != 0 && err == nil && (p == nil || p.Next() == 0) {
			t.Errorf("the checkpoint can be read before %s of %s, its rows cannot", o.Kind, o.Name)
		}
		if m.store.logs[other] != nil && m.store.state.Doc("checkpoint").Version == 0 {
			t.Errorf("what came after the transaction can be read before it")
		}
	})
	txn := proposal.Txn{
		Appends: []proposal.Append{{Partition: rows, Block: block("a", "b")}},
		Puts:    []proposal.Put{{Key: "checkpoint", Value: []byte("2 rows")}},
	}
	late := proposal.Txn{Puts: []proposal.Put{{Key: "other", Value: []byte("x")}}}
	update(6, txn.Encode(nil), proposal.EncodeOpen(nil, 2, []int32{0}), late.Encode(nil), proposal.EncodeDrop(nil, 3))
	if m.store.state.Doc("checkpoint").Version == 0 || m.store.state.Doc("other").Version == 0 || m.store.logs[rows].Next() != 2 || m.store.logs[other] == nil || writes == 0 {
		t.Error("the entry was not applied whole")
	}
	if !m.store.mu.all.TryLock() || !m.store.mu.logs.TryLock() || !m.dir.mu.TryLock() {
		t.Error("readers are kept out after the entry")
	}
	m.store.mu.Unlock()
	m.dir.mu.Unlock()
	// The same of a machine that a snapshot is put into, which had a checkpoint before.
	image := stream(t, m)
	if err := m.RecoverFromSnapshot(bytes.NewReader(image), nil); err != nil {
		t.Fatal(err)
	}
	if m.store.state.Doc("checkpoint").Version == 0 || m.store.logs[rows].Next() != 2 {
		t.Error("the snapshot was not put in whole")
	}
}

// TestLostTailIsAppliedAgain: whatever one file has lost of the writes after the checkpoint, every record has its old
// offset once the later entries are applied again.
func TestLostTailIsAppliedAgain(t *testing.T) {
	t.Parallel()
	const entries, before = 60, 20
	all := [][]byte{entryOf(proposal.EncodeOpen(nil, 1, []int32{0, 1}))}
	for i := range entries {
		all = append(all, entryOf(appendOf(int32(i%2), fmt.Sprint("record ", i, strings.Repeat("x", 100)))))
	}
	for loss, lose := range map[string]func(content []byte, synced int) []byte{
		"nothing":            func(b []byte, _ int) []byte { return b },
		"all frames":         func(b []byte, synced int) []byte { return b[:synced] },
		"all but the length": func(b []byte, synced int) []byte { clear(b[synced:]); return b },
		"the middle":         func(b []byte, synced int) []byte { clear(b[(synced+len(b))/2:][:512]); return b },
		"one bit":            func(b []byte, _ int) []byte { b[len(b)*3/4] ^= 1; return b },
	} {
		for _, dir := range []string{"p/1-0", "state"} {
			m := newCompared(t)
			m.feed(1, all[:before]...)
			must(t, m.Sync())
			name := filepath.Join(m.dir.path, dir, "00000000000000000000.seg")
			synced, err := os.ReadFile(name)
			must(t, err)
			m.feed(1, all[before:]...)
			want := recordsOf(t, m.Machine)
			must(t, m.Close())
			content, err := os.ReadFile(name)
			must(t, err)
			must(t, os.WriteFile(name, lose(content, len(synced)), 0o600))

			again := &comparedMachine{Machine: testMachine(m.dir.path, log.OS()), t: t}
			again.index, err = again.Open(nil)
			must(t, err)
			again.feed(1, all[again.index:]...)
			if got := recordsOf(t, again.Machine); !slices.Equal(got, want) {
				t.Errorf("%s loses %s: %d records, want %d", dir, loss, len(got), len(want))
			}
			must(t, again.Close())
		}
	}
}

// TestLoadKeepsTraces: until Open, every start learns which entries the raft log has to have, even if they have only
// changed the state.
func TestLoadKeepsTraces(t *testing.T) {
	t.Parallel()
	disk := crashfs.New(1)
	m, _ := openMachine(t, disk)
	applyEach(t, m, openReopened())
	must(t, m.Sync())
	applyEach(t, m, appendOf(0, "record"), (&proposal.Txn{Puts: []proposal.Put{{Key: "k", Value: []byte("v")}}}).Encode(nil))
	load := func(want uint64) {
		t.Helper()
		m = testMachine(m.dir.path, disk)
		reached, err := m.Load()
		must(t, errors.Join(err, m.Sync(), m.SaveImage(nil)))
		if reached != want || m.store.Applied() != 1 {
			t.Errorf("the files reach entry %d and the state %d, want %d and 1", reached, m.store.Applied(), want)
		}
	}
	load(3)
	must(t, m.Close())
	load(3)
	_, err := m.Open(nil)
	must(t, errors.Join(err, m.Close()))
	load(2) // the partition still has its record
}

// recordsOf are all records of a machine, with partition and offset.
func recordsOf(t *testing.T, m *Machine) (all []string) {
	t.Helper()
	for _, id := range m.store.state.Partitions() {
		p := m.store.logs[id]
		for from := p.First(); from < p.Next(); {
			frames, err := p.Read(from, 1<<20, nil)
			must(t, err)
			records := frames.Records(from)
			for r, ok := records.Next(); ok; r, ok = records.Next() {
				all = append(all, fmt.Sprintf("%d/%d %s", id.Partition, r.Offset, r.Value))
			}
			must(t, records.Err())
			from = frames.Next()
		}
	}
	return all
}
