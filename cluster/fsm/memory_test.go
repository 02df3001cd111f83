package fsm

import (
	"fmt"
	"io"
	"testing"

	sm "github.com/lni/dragonboat/v4/statemachine"

	"leat/cluster/proposal"
	"leat/cluster/state"
	"leat/internal/memory"
	"leat/log/crashfs"
)

const pageBytes = 100_000

// metered is a machine on a node with 8 MiB.
type metered struct {
	*Machine
	t      *testing.T
	budget *memory.Budget
}

func openMetered(t *testing.T) metered {
	budget := memory.NewBudget(8 << 20)
	m := New(Config{
		Shard: 2, Dir: "/shard", FS: crashfs.New(1).FS(), Memory: budget, ChangeBytes: func() int64 { return 3 * pageBytes },
	})
	_, err := m.Open(nil)
	must(t, err)
	t.Cleanup(func() {
		must(t, m.Close())
		for _, pool := range budget.Usage() {
			if pool.Bytes != 0 {
				t.Errorf("a closed machine has %d bytes in the pool %v", pool.Bytes, pool.Use)
			}
		}
	})
	return metered{m, t, budget}
}

func (m metered) do(command []byte) {
	m.t.Helper()
	_, err := m.Update([]sm.Entry{{Index: m.store.Applied() + 1, Cmd: append(header(1), command...)}})
	must(m.t, err)
}

func pageKey(i int) string { return state.PrefixOf("pages") + fmt.Sprint(i) }

func putCommand(key string, size int, deletes ...string) []byte {
	return (&proposal.Txn{Puts: []proposal.Put{{Key: key, Value: make([]byte, size)}}, Deletes: deletes}).Encode(nil)
}

func TestGrowthPredictsUsage(t *testing.T) {
	t.Parallel()
	m, id := openMetered(t), state.PartitionID{Topic: 1}
	m.do(proposal.EncodeOpen(nil, id.Topic, []int32{0}))
	group := func(name string) state.GroupID { return state.GroupID{PartitionID: id, Group: name} }
	keyed := (&proposal.Append{Partition: id, Block: block("a"), Keyed: true}).Encode(nil)
	produced := func(sequence int32) []byte {
		p := &proposal.Producer{ID: 7, Sequence: sequence}
		return (&proposal.Append{Partition: id, Block: block("a"), Producer: p}).Encode(nil)
	}
	noted := proposal.NotedReset{Commit: state.Commit{ID: group("noted"), Note: &state.Note{Metadata: "text"}}}
	for _, c := range []struct {
		name    string
		command []byte
		grows   bool
	}{
		{"a plain append", (&proposal.Append{Partition: id, Block: block("a")}).Encode(nil), false},
		{"an idempotency key", keyed, true},
		{"its repetition", keyed, false},
		{"a producer", produced(0), true},
		{"its next batch", produced(1), false},
		{"a group", proposal.EncodeCommit(nil, group("g"), 0), true},
		{"its next commit", proposal.EncodeCommit(nil, group("g"), 1), false},
		{"a fenced group", proposal.EncodeFencedCommit(nil, proposal.Fence{Key: "none"}, group("fenced"), 0), true},
		{"a group with a note", noted.Encode(nil), true},
		{"a value", putCommand(pageKey(1), 1000), true},
		{"a larger value", putCommand(pageKey(1), 2000), true},
		{"a smaller value", putCommand(pageKey(1), 500), false},
		{"a value in place of another", putCommand(pageKey(2), 500, pageKey(1)), false},
		{"a checkpoint", putCommand("checkpoint", 100), true},
		{"the next checkpoint", putCommand("checkpoint", 100), false},
	} {
		g, want := m.store.Estimator().Command(c.command), m.store.Memory().Usage
		want[g.Cause.Part()] += g.Added - g.Freed
		m.do(c.command)
		if got := m.store.Memory().Usage; got != want || g.Added > g.Freed != c.grows {
			t.Errorf("%s: the growth is %+v, and the usage %v instead of %v", c.name, g, got, want)
		}
	}
}

func TestCopiesCountUntilTheyEnd(t *testing.T) {
	t.Parallel()
	for name, begin := range map[string]func(m metered) (end func()){
		"image": func(m metered) func() {
			now := m.freeze()
			return func() { must(t, m.images.save(now, func(w io.Writer) io.Writer { return w })) }
		},
		"comparison": func(m metered) func() {
			m.do(proposal.EncodeCompare(nil)) // the first one after a start is skipped
			m.do(proposal.EncodeCompare(nil))
			return m.ComputeDigests
		},
		"snapshot": func(m metered) func() {
			cut := m.store.cut()
			return func() { must(t, cut.SaveState(io.Discard)) }
		},
		"abandoned snapshot": func(m metered) func() { return m.store.cut().Release },
	} {
		m := openMetered(t)
		keys := m.budget.Pool(memory.Keys)
		m.do(putCommand(pageKey(0), pageBytes))
		one, end := keys.Used(), begin(m)
		m.do(putCommand(pageKey(0), pageBytes))
		during := keys.Used()
		end()
		if one < pageBytes || during != 2*one || keys.Used() != one {
			t.Errorf("%s: %d bytes before, %d during and %d after it", name, one, during, keys.Used())
		}
	}
}

func TestChangesCountOnceReplaced(t *testing.T) {
	t.Parallel()
	m := openMetered(t)
	for round, want := range []int64{0, 3 * pageBytes} {
		for i := range 10 {
			m.do(putCommand(pageKey(i), pageBytes))
		}
		_, _, all := m.store.DocChanges(0, "")
		if got := m.budget.Pool(memory.Replication).Used(); got != want || all != (round == 0) {
			t.Errorf("round %d: the changes take %d bytes, want %d; all are kept: %t", round, got, want, all)
		}
	}
}

func TestImageIsDueAfterLargeDeletions(t *testing.T) {
	t.Parallel()
	m := openMetered(t)
	m.do(putCommand(pageKey(0), 10*pageBytes))
	must(t, m.SaveImage(nil))
	m.do(putCommand(pageKey(0), 1))
	if !m.ImageDue() {
		t.Error("a start would read the deleted values")
	}
	must(t, m.SaveImage(nil))
	if m.ImageDue() {
		t.Error("another image is due")
	}
}
