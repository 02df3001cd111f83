package fsm

import (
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

// txnHistory returns random entries of three producers, and what readers get after each number of them.
func txnHistory(rng *rand.Rand, n int) (entries []sm.Entry, visible [][]string) {
	type record struct {
		value string
		txn   state.TxnRef
	}
	var records []record
	var numbers [3]uint64
	var sequences [3]int32
	outcomes := map[state.TxnRef]proposal.TxnAction{{}: proposal.TxnCommit}
	steps := [][]byte{proposal.EncodeOpen(nil, ledger.Topic, []int32{0})}
	visible = [][]string{nil}
	for i := range n {
		cmd := append(header(int64(1000+i)), steps[rng.IntN(len(steps))]...) // repeated, however late
		for range rng.IntN(4) {
			id, value := rng.Int64N(3), fmt.Sprint(len(records))
			txn := txnOf(id, 0, numbers[id])
			switch rng.IntN(5) {
			case 0:
				cmd, records = append(cmd, plainBatch(value)...), append(records, record{value: value})
			case 1, 2:
				outcomes[txn] = proposal.TxnCommit + proposal.TxnAction(rng.IntN(2))
				steps = append(steps, txnStep(proposal.TxnOpen, txn), txnStep(outcomes[txn], txn))
				cmd = append(cmd, txnStep(outcomes[txn], txn)...)
				numbers[id]++
			default:
				cmd = slices.Concat(cmd, txnStep(proposal.TxnOpen, txn), txnBatch(txn, sequences[id], value))
				records = append(records, record{value, txn})
				sequences[id]++
			}
		}
		var values []string
		for _, r := range records {
			if !outcomes[r.txn].Ends() {
				break
			}
			if outcomes[r.txn] == proposal.TxnCommit {
				values = append(values, r.value)
			}
		}
		entries, visible = append(entries, sm.Entry{Index: uint64(i + 1), Cmd: cmd}), append(visible, values)
	}
	return entries, visible
}

// checkReceiver checks what readers get at a replica that receives a snapshot of m, before and after the later entries.
func checkReceiver(t *testing.T, m *Machine, later []sm.Entry, visible [][]string) {
	t.Helper()
	receiver := fromSnapshot(t, m)
	if got := receiver.committed(t); !slices.Equal(got, visible[0]) {
		t.Fatalf("after a snapshot during recovery, readers get %v, want %v", got, visible[0])
	}
	_, err := receiver.Update(slices.Clone(later))
	must(t, err)
	if got := receiver.committed(t); !slices.Equal(got, visible[len(later)]) {
		t.Fatalf("after that snapshot and the later entries, readers get %v, want %v", got, visible[len(later)])
	}
}

// TestVisibilityDuringRecovery: after kills and power cuts, the log may have records of transactions that the state
// does not know yet. After each entry, readers get exactly what was committed then, and so does a snapshot.
func TestVisibilityDuringRecovery(t *testing.T) {
	t.Parallel()
	rng, ahead := testenv.Rand(t), 0
	for range 30 {
		entries, visible := txnHistory(rng, 40)
		disk := crashfs.New(rng.Uint64())
		for crashes, done := 0, false; !done; crashes++ {
			m := New(Config{Shard: 2, Dir: "/data/shards/2", FS: disk.FS(), SegmentBytes: 400})
			index, err := m.Open(nil)
			must(t, err)
			if len(m.store.replayed) > 0 {
				ahead++
				checkReceiver(t, m, entries[index:], visible[index:])
			}
			if crashes < 5 {
				disk.FailWrite(1 + rng.IntN(30))
			}
			for ; err == nil && !done; index++ {
				if got := m.committed(t); !slices.Equal(got, visible[index]) {
					t.Fatalf("at entry %d after %d crashes, readers get %v, want %v", index, crashes, got, visible[index])
				}
				if done = int(index) == len(entries); !done {
					err = apply(rng, m, entries[index:index+1], index)
				}
			}
			disk.FailWrite(0)
			if done {
				if got := fromSnapshot(t, m).committed(t); !slices.Equal(got, visible[len(entries)]) {
					t.Fatalf("after a snapshot, readers get %v, want %v", got, visible[len(entries)])
				}
			} else if rng.IntN(3) > 0 {
				disk = disk.Crash()
			}
		}
	}
	if ahead == 0 {
		t.Error("the log was never ahead of the state")
	}
}

// wakes checks that a command wakes a reader that waits at an offset.
func (p *participant) wakes(at log.Offset, command []byte) {
	p.t.Helper()
	wait := func() <-chan struct{} { return p.store.WaitStable(ledger, p.store.logs[ledger], at) }
	isClosed := func(c <-chan struct{}) bool {
		select {
		case <-c:
			return true
		default:
			return false
		}
	}
	waiting := wait()
	early := isClosed(waiting)
	p.do(command)
	if early || !isClosed(waiting) || !isClosed(wait()) {
		p.t.Fatalf("a reader at %d is woken before the command: %t; after it: %t", at, early, isClosed(waiting))
	}
}

func TestTrimInsideOpenTransactions(t *testing.T) {
	t.Parallel()
	p, a, b := newParticipant(t), txnOf(1, 0, 1), txnOf(2, 0, 1)
	p.do(txnStep(proposal.TxnOpen, a), txnStep(proposal.TxnOpen, b), txnBatch(a, 0, "a0", "a1"), txnBatch(b, 0, "b0"))
	p.wakes(0, trimLedger(1))
	p.shows("", 1, 3)
	p.wakes(1, txnStep(proposal.TxnAbort, a))
	p.shows("", 2, 4)
	p.do(trimLedger(4))
	p.shows("", 4, 4)
	p.do(txnBatch(b, 1, "b1"))
	p.shows("", 4, 5)
	p.wakes(4, txnStep(proposal.TxnCommit, b))
	p.shows("b1", 5, 5)
}

// TestImportedRecordsWaitForTheirState: a move copies records before it is known which of them were aborted.
func TestImportedRecordsWaitForTheirState(t *testing.T) {
	t.Parallel()
	m, _ := openMachine(t, crashfs.New(1))
	p := &participant{m, t, 1000}
	records := proposal.Import{Partition: ledger, Runs: []proposal.Run{{TimeMs: 1, Block: block("a")}}}
	p.do(proposal.EncodeOpenImport(nil, []state.Trim{{ID: ledger}}), records.Encode(nil))
	p.expect(proposal.Moving, txnStep(proposal.TxnAbort, txnOf(1, 0, 1)))
	p.shows("", 0, 0)
	p.wakes(0, proposal.EncodeSetMoveState(nil, state.Settled, []state.PartitionID{ledger}))
	p.shows("a", 1, 1)
}

// TestCompactionWaitsForADurableCommit: a power cut must not reopen a transaction whose records have replaced others.
func TestCompactionWaitsForADurableCommit(t *testing.T) {
	t.Parallel()
	p, txn := newParticipant(t), txnOf(1, 0, 1)
	p.do(plainBatch("old"), txnStep(proposal.TxnOpen, txn), txnBatch(txn, 0, "new"))
	must(t, p.store.logs[ledger].Seal())
	for _, want := range []log.Offset{1, 2} {
		must(t, p.Sync())
		p.do(txnStep(proposal.TxnCommit, txn))
		if _, _, until, _ := p.store.Compaction(ledger); until != want {
			t.Errorf("compaction may go up to %d, want %d", until, want)
		}
	}
}

func TestVisibilityWithoutTransactionsAllocatesNothing(t *testing.T) {
	p := newParticipant(t)
	p.do(plainBatch("a"))
	if n := testing.AllocsPerRun(100, func() { p.store.Visibility(ledger, p.store.logs[ledger]).CountHidden(0, 1) }); n > 0 {
		t.Errorf("%v allocations", n)
	}
}
