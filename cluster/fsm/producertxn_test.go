package fsm

import (
	"slices"
	"strconv"
	"strings"
	"testing"

	sm "github.com/lni/dragonboat/v4/statemachine"

	"leat/cluster/proposal"
	"leat/cluster/state"
	"leat/log"
	"leat/log/bus"
	"leat/log/crashfs"
)

var ledger = state.PartitionID{Topic: 1}

func txnOf(producer int64, epoch int16, number uint64) state.TxnRef {
	return state.TxnRef{Transactor: bus.Transactor{ID: "id", Producer: producer, Epoch: epoch}, Number: number}
}

func txnStep(action proposal.TxnAction, txn state.TxnRef) []byte {
	return (&proposal.TxnStep{Txn: txn, Action: action, Targets: proposal.TxnTargets(ledger)}).Encode(nil)
}

func txnBatch(txn state.TxnRef, sequence int32, values ...string) []byte {
	p := &proposal.Producer{ID: txn.Producer, Epoch: txn.Epoch, Sequence: sequence, Transactional: true}
	return (&proposal.Append{Partition: ledger, Producer: p, Block: block(values...)}).Encode(nil)
}

func plainBatch(value string) []byte {
	return (&proposal.Append{Partition: ledger, Block: block(value)}).Encode(nil)
}

func trimLedger(first log.Offset) []byte {
	return (&proposal.Txn{Trims: []state.Trim{{ID: ledger, First: first}}}).Encode(nil)
}

// committed returns the values that a reader of the ledger gets.
func (m *Machine) committed(t *testing.T) (values []string) {
	t.Helper()
	p := m.store.logs[ledger]
	if p == nil {
		return nil
	}
	v := m.store.Visibility(ledger, p)
	for from := p.First(); from < v.Stable; {
		frames, err := p.Read(from, 1<<20, nil)
		must(t, err)
		c, isHidden := frames.Records(from), v.HiddenTest()
		for r, ok := c.Next(); ok && r.Offset < v.Stable; r, ok = c.Next() {
			if !isHidden(r.Offset) {
				values = append(values, string(r.Value))
			}
		}
		from = frames.Next()
	}
	return values
}

// participant is a machine with the partition ledger.
type participant struct {
	*Machine
	t     *testing.T
	nowMs int64
}

func newParticipant(t *testing.T) *participant {
	m, _ := openMachine(t, crashfs.New(1))
	p := &participant{m, t, 1000}
	p.do(proposal.EncodeOpen(nil, ledger.Topic, []int32{0}))
	return p
}

// expect applies commands in one entry, and checks that each has the given outcome.
func (p *participant) expect(want proposal.Code, commands ...[]byte) {
	p.t.Helper()
	done, err := p.Update([]sm.Entry{{Index: p.store.Applied() + 1, Cmd: append(header(p.nowMs), slices.Concat(commands...)...)}})
	must(p.t, err)
	answers := done[0].Result.Data
	for i, command := range commands {
		code, body, rest, err := proposal.ReadAnswer(answers)
		must(p.t, err)
		answers = rest
		if code == proposal.OK && proposal.Kind(command[0]) == proposal.KindTxnStep {
			code = proposal.Code(body[0])
		}
		if code != want {
			p.t.Fatalf("command %d has code %d, want %d", i, code, want)
		}
	}
}

func (p *participant) do(commands ...[]byte) {
	p.t.Helper()
	p.expect(proposal.OK, commands...)
}

// shows checks what readers get, here and on a replica that is restored from a snapshot.
func (p *participant) shows(values string, stable, end log.Offset) {
	p.t.Helper()
	for _, m := range []*Machine{p.Machine, fromSnapshot(p.t, p.Machine)} {
		got, v := strings.Join(m.committed(p.t), " "), m.store.Visibility(ledger, m.store.logs[ledger])
		if got != values || v.Stable != stable || v.End != end || (v.HeldBy == nil) != (stable == end) {
			p.t.Fatalf("readers get %q with %+v; want %q, up to %d of %d", got, v, values, stable, end)
		}
	}
}

func TestRecordsNeedAnOpenTransaction(t *testing.T) {
	t.Parallel()
	p, txn := newParticipant(t), txnOf(7, 0, 1)
	p.expect(proposal.TxnState, txnBatch(txn, 0, "early"))
	p.do(txnStep(proposal.TxnOpen, txn), plainBatch("before"))
	p.expect(proposal.UnknownProducer, txnBatch(txn, 1, "overtaking"))
	p.do(txnBatch(txn, 0, "a"), txnBatch(txn, 0, "a"), plainBatch("after"))
	outside := proposal.Append{Partition: ledger, Producer: &proposal.Producer{ID: 7, Sequence: 1}, Block: block("x")}
	p.expect(proposal.TxnState, outside.Encode(nil), txnBatch(txnOf(7, 1, 1), 0, "other epoch"))
	p.shows("before", 1, 3)
	p.do(txnStep(proposal.TxnCommit, txn))
	p.expect(proposal.TxnState, txnBatch(txn, 1, "late"))
	p.shows("before a after", 3, 3)
}

func TestDelayedTransactionSteps(t *testing.T) {
	t.Parallel()
	p, first, second, third := newParticipant(t), txnOf(7, 0, 1), txnOf(7, 0, 2), txnOf(7, 0, 3)
	p.do(txnStep(proposal.TxnAbort, first)) // it has overtaken its beginning
	p.Machine = fromSnapshot(t, p.Machine)
	p.expect(proposal.TxnState, txnStep(proposal.TxnOpen, first))
	p.do(txnStep(proposal.TxnOpen, second), txnBatch(second, 0, "a"), txnStep(proposal.TxnOpen, second))
	p.do(txnStep(proposal.TxnAbort, first))
	p.shows("", 0, 1)
	p.do(txnStep(proposal.TxnCommit, second), txnStep(proposal.TxnAbort, first))
	p.expect(proposal.TxnState, txnStep(proposal.TxnOpen, second))
	p.do(txnStep(proposal.TxnOpen, third), txnBatch(third, 1, "b"), txnStep(proposal.TxnCommit, second))
	p.shows("a", 1, 2)

	// A transaction that its coordinator does not know is not committed with the next one.
	p.do(txnStep(proposal.TxnOpen, txnOf(7, 0, 4)), txnBatch(third, 2, "c"), txnStep(proposal.TxnCommit, txnOf(7, 0, 5)))
	p.shows("a", 5, 5)
}

func TestEndFencesTheProducer(t *testing.T) {
	t.Parallel()
	p, old, next := newParticipant(t), txnOf(7, 0, 1), txnOf(7, 1, 2)
	abort := txnStep(proposal.TxnAbort, txnOf(7, 1, 1))
	p.do(txnStep(proposal.TxnOpen, old), txnBatch(old, 0, "a"), abort, abort)
	p.Machine = fromSnapshot(t, p.Machine)
	p.expect(proposal.FencedProducer, txnBatch(old, 1, "b"), txnStep(proposal.TxnOpen, txnOf(7, 0, 2)))
	p.do(txnStep(proposal.TxnOpen, next), txnBatch(next, 0, "c", "d"))
	want := []bus.ProducerState{{ID: 7, Epoch: 1, LastSequence: 1, LastMs: p.nowMs, OpenFrom: 2}}
	if got := p.store.Producers(ledger); !slices.Equal(got, want) {
		t.Errorf("the producers are %+v, want %+v", got, want)
	}
	p.do(txnStep(proposal.TxnCommit, next))
	p.shows("c d", 4, 4)
}

// TestShortLivedProducers: Flink uses a new producer for each checkpoint. They are forgotten, but their aborted records
// stay hidden, and an older producer with an open transaction stays known.
func TestShortLivedProducers(t *testing.T) {
	t.Parallel()
	const producers = state.Producers + 100
	p, long := newParticipant(t), txnOf(0, 0, 1)
	p.do(txnStep(proposal.TxnOpen, long), txnBatch(long, 0, "a"))
	for id := range int64(producers) {
		txn := txnOf(1+id, 0, 1)
		p.nowMs += 1000
		p.do(txnStep(proposal.TxnOpen, txn), txnBatch(txn, 0, "x"), txnStep(proposal.TxnAbort, txnOf(1+id, int16(id%2), 1)))
	}
	if n := len(p.store.Producers(ledger)); n != state.Producers {
		t.Errorf("%d producers are remembered, want %d", n, state.Producers)
	}
	p.do(txnBatch(long, 1, "b"), txnStep(proposal.TxnCommit, long))
	p.shows("a b", 2*producers+2, 2*producers+2)
}

func TestLimitsOfTransactions(t *testing.T) {
	t.Parallel()
	p, txn := newParticipant(t), txnOf(0, 0, 1)
	p.apply.maxTxnRanges = 2
	p.do(txnStep(proposal.TxnOpen, txn), txnBatch(txn, 0, "a"), plainBatch("b"), txnBatch(txn, 1, "c"))
	for id := int64(1); id < state.MaxOpenTxns; id++ {
		state.BeginTxn{Partition: ledger, Txn: txnOf(id, 0, 1)}.Apply(p.store.state)
	}
	p.expect(proposal.TxnLimit, txnBatch(txn, 2, "d"), txnStep(proposal.TxnOpen, txnOf(state.MaxOpenTxns, 0, 1)))
	p.do(plainBatch("e"), txnStep(proposal.TxnAbort, txn), txnStep(proposal.TxnOpen, txnOf(0, 0, 2)))
	p.expect(proposal.TxnLimit, txnBatch(txn, 2, "d"))
	p.shows("b e", 5, 5)
	p.do(trimLedger(4), txnBatch(txn, 2, "d"))
}

func TestPendingOffsets(t *testing.T) {
	t.Parallel()
	a, b, group := txnOf(1, 0, 1), txnOf(2, 0, 1), state.GroupID{PartitionID: ledger, Group: "g"}
	store := func(txn state.TxnRef, offset log.Offset, fence *proposal.Fence) []byte {
		target := proposal.TxnTarget{Commit: state.Commit{ID: group, Offset: offset, Note: &state.Note{Metadata: "m"}}, Fence: fence}
		return (&proposal.TxnStep{Txn: txn, Action: proposal.TxnOffsets, Targets: []proposal.TxnTarget{target}}).Encode(nil)
	}
	commitA, commitB := txnStep(proposal.TxnCommit, a), txnStep(proposal.TxnCommit, b)
	for name, c := range map[string]struct {
		commands  [][]byte // after a has stored the offset 5
		committed log.Offset
		pending   bool
		notes     int64
	}{
		"open":              {nil, 0, true, 1},
		"committed":         {[][]byte{commitA}, 5, false, 1},
		"aborted":           {[][]byte{txnStep(proposal.TxnAbort, a)}, 0, false, 0},
		"stored again":      {[][]byte{store(a, 3, nil), commitA}, 3, false, 1},
		"a later one waits": {[][]byte{store(b, 7, nil), commitA}, 5, true, 2},
		"a later one wins":  {[][]byte{store(b, 7, nil), commitB, commitA}, 7, false, 1},
		"a later commit":    {[][]byte{proposal.EncodeResetGroup(nil, nil, group, 2), commitA}, 2, false, 0},
		"a repeated end":    {[][]byte{commitA, proposal.EncodeCommit(nil, group, 9), commitA}, 9, false, 0},
		"group deleted":     {[][]byte{proposal.EncodeDeleteGroup(nil, ledger.Topic, "g"), commitA}, 0, false, 0},
		"topic deleted":     {[][]byte{proposal.EncodeDrop(nil, ledger.Topic)}, 0, false, 0},
	} {
		p := newParticipant(t)
		p.do(store(a, 5, &proposal.Fence{Key: "generation"}))
		p.expect(proposal.Fenced, store(a, 6, &proposal.Fence{Key: "generation", Version: 9}))
		p.Machine = fromSnapshot(t, p.Machine)
		p.do(c.commands...)
		got, _, notes := p.store.GroupCommit(group)
		if pending := p.store.IsPending(group); got.Offset != c.committed || pending != c.pending || notes != c.notes {
			t.Errorf("%s: offset %d, pending %t, %d bytes of notes", name, got.Offset, pending, notes)
		}
	}
}

func TestLimitOfPendingOffsets(t *testing.T) {
	t.Parallel()
	p, txn := newParticipant(t), txnOf(1, 0, 1)
	store := func(from, to int) []byte {
		step := proposal.TxnStep{Txn: txn, Action: proposal.TxnOffsets}
		for i := from; i < to; i++ {
			group := state.GroupID{PartitionID: ledger, Group: strconv.Itoa(i)}
			step.Targets = append(step.Targets, proposal.TxnTarget{Commit: state.Commit{ID: group}})
		}
		return step.Encode(nil)
	}
	p.do(store(0, state.MaxPendingCommits), store(0, 1))
	p.expect(proposal.TxnLimit, store(-1, 0))
	pending := p.store.GroupCount()
	p.do(txnStep(proposal.TxnCommit, txn))
	if pending != state.MaxPendingCommits || p.store.GroupCount() != pending {
		t.Errorf("the quota counts %d offsets before the commit, and %d after it", pending, p.store.GroupCount())
	}
}
