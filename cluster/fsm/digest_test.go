package fsm

import (
	"fmt"
	"slices"
	"testing"

	sm "github.com/lni/dragonboat/v4/statemachine"

	"leat/cluster/proposal"
	"leat/cluster/state"
	"leat/log"
)

// comparedMachine is a machine that is fed entries.
type comparedMachine struct {
	*Machine
	t     *testing.T
	index uint64
}

func newCompared(t *testing.T) *comparedMachine {
	t.Helper()
	m := testMachine(t.TempDir(), log.OS())
	if _, err := m.Open(nil); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = m.Close() })
	return &comparedMachine{Machine: m, t: t}
}

// entryOf is a proposal of commands.
func entryOf(commands ...[]byte) []byte {
	return append(header(1), slices.Concat(commands...)...)
}

func appendOf(partition int32, value string) []byte {
	var b log.Block
	b.Add(nil, []byte(value))
	return (&proposal.Append{Partition: state.PartitionID{Topic: 1, Partition: partition}, Block: b}).Encode(nil)
}

// feed has the machine apply entries, so many in one Update.
func (m *comparedMachine) feed(together int, entries ...[]byte) {
	m.t.Helper()
	var batch []sm.Entry
	for i, e := range entries {
		m.index++
		batch = append(batch, sm.Entry{Index: m.index, Cmd: e})
		if len(batch) == together || i == len(entries)-1 {
			if _, err := m.Update(batch); err != nil {
				m.t.Fatal(err)
			}
			batch = nil
		}
	}
	m.ComputeDigests()
}

// TestDigests: machines that have applied the same entries have the same digest, whatever the batches, and any other
// byte gives another one. A machine that was opened again has no digest until it has applied all entries between two
// comparisons.
func TestDigests(t *testing.T) {
	t.Parallel()
	compare := entryOf(proposal.EncodeCompare(nil))
	open := entryOf(proposal.EncodeOpen(nil, 1, []int32{0, 1}))
	put := func(value string) []byte {
		return (&proposal.Txn{Puts: []proposal.Put{{Key: "k", Value: []byte(value)}}}).Encode(nil)
	}
	entries := [][]byte{open, compare, entryOf(appendOf(0, "a"), appendOf(1, "b")), entryOf(put("v")), entryOf(appendOf(0, "c"), proposal.EncodeCompare(nil)), entryOf(appendOf(0, "d")), compare}
	whole := newCompared(t)
	whole.feed(100, entries...)
	want := whole.digests.all()
	if len(want) != 2 || want[0].Index != 5 || want[1].Index != 7 || want[0].Sum == want[1].Sum {
		t.Fatalf("%v", want)
	}
	one := newCompared(t)
	one.feed(1, entries...)
	if got := one.digests.all(); !slices.Equal(got, want) {
		t.Errorf("one by one %v, together %v", got, want)
	}
	for what, at := range map[string]struct {
		entry int
		with  []byte
	}{
		"a record":    {2, entryOf(appendOf(0, "A"), appendOf(1, "b"))},
		"a partition": {2, entryOf(appendOf(1, "a"), appendOf(1, "b"))},
		"a document":  {3, entryOf(put("w"))},
		"a group":     {3, entryOf(put("v"), proposal.EncodeCommit(nil, state.GroupID{PartitionID: state.PartitionID{Topic: 1}, Group: "g"}, 0))},
	} {
		other := newCompared(t)
		changed := slices.Clone(entries)
		changed[at.entry] = at.with
		other.feed(3, changed...)
		if got := other.digests.all(); len(got) != 2 || got[0].Sum == want[0].Sum {
			t.Errorf("%s: %v is not seen against %v", what, got, want)
		}
	}
	again := newCompared(t)
	again.feed(1, entries[:4]...)
	must(t, again.Sync())
	if err := again.Close(); err != nil {
		t.Fatal(err)
	}
	next := &comparedMachine{Machine: testMachine(again.dir.path, log.OS()), t: t, index: 4}
	if _, err := next.Open(nil); err != nil {
		t.Fatal(err)
	}
	defer next.Close()
	next.feed(1, entries[4:]...)
	if got := next.digests.all(); !slices.Equal(got, want[1:]) {
		t.Errorf("opened again %v, want %v", got, want[1:])
	}
}

// BenchmarkCompare is how long a comparison holds up a shard with 100,000 documents of 200 bytes.
func BenchmarkCompare(b *testing.B) {
	m := testMachine(b.TempDir(), log.OS())
	if _, err := m.Open(nil); err != nil {
		b.Fatal(err)
	}
	defer m.Close()
	const documents = 100_000
	value := make([]byte, 200)
	for i := range documents {
		m.apply.do(state.Put{Key: fmt.Sprintf("namespace/key-%d", i), Doc: state.Doc{Value: value, Version: uint64(i + 1)}})
	}
	for b.Loop() {
		m.apply.compare(1)
	}
}

// BenchmarkDigestAppended adds an append of a thousand records of 64 bytes to the digest.
func BenchmarkDigestAppended(b *testing.B) {
	var block log.Block
	for range 1000 {
		block.Add(nil, make([]byte, 64))
	}
	f := &openFrame{batch: log.Batch{Blocks: []log.Block{block}}}
	var d digests
	b.SetBytes(int64(len(block.Bytes)))
	for b.Loop() {
		d.appended(f)
	}
}
