package fsm

import (
	"fmt"
	"testing"

	"leat/cluster/proposal"
	"leat/cluster/state"
	"leat/log"
	"leat/log/bus"
)

// at applies commands at a log time.
func (p *participant) at(ms int64, commands ...[]byte) {
	p.t.Helper()
	p.nowMs = ms
	p.do(commands...)
}

func (p *participant) ends(momentMs int64) Ends {
	p.t.Helper()
	e, err := p.store.Ends([]state.PartitionID{ledger}, []*log.Partition{p.store.logs[ledger]}, []string{"shop"}, momentMs)
	must(p.t, err)
	return e
}

// endsAre compares the ends of the ledger at some moments. They may also be "undecided" or "lost".
func (p *participant) endsAre(want map[int64]string) {
	p.t.Helper()
	for ms, end := range want {
		e := p.ends(ms)
		got := fmt.Sprint(e.Offsets[0])
		if e.Lost {
			got = "lost"
		} else if e.DecidedMs < ms {
			got = "undecided"
		}
		if got != end {
			p.t.Errorf("at log time %d, the end at moment %d is %s, want %s", p.store.LogTimeMs(), ms, got, end)
		}
	}
}

func commitAt(ms int64, txn state.TxnRef) []byte {
	step := proposal.TxnStep{Txn: txn, Action: proposal.TxnCommit, Targets: proposal.TxnTargets(ledger), CommitMs: ms}
	return step.Encode(nil)
}

func TestMomentsHaveTheRecordsBeforeThem(t *testing.T) {
	t.Parallel()
	p := newParticipant(t)
	p.at(1049, plainBatch("a"))
	p.endsAre(map[int64]string{1000: "0", 1050: "undecided", bus.Present: "1"})
	p.at(1050, plainBatch("b"))
	p.endsAre(map[int64]string{1050: "1", 1100: "undecided"})
	p.at(1060, proposal.EncodeAdvance(nil, 1200))
	p.at(1070, plainBatch("c")) // log time does not go back
	p.endsAre(map[int64]string{1050: "1", 1100: "2", 1200: "2", bus.Present: "3"})
	p.at(1210, trimLedger(1))
	p.at(1250, proposal.EncodeTick(nil))
	if before, after := p.ends(1200).Trimmed, p.ends(1250).Trimmed; before == nil || after != nil {
		t.Errorf("the moments before and after a trim have the trimmed topics %v and %v", before, after)
	}
}

// TestMomentsKeepTheirEndsWhenTransactionsEnd: a transaction belongs to the moments after its end, wherever its records
// are. It does not delay a moment unless it has been prepared.
func TestMomentsKeepTheirEndsWhenTransactionsEnd(t *testing.T) {
	t.Parallel()
	for action, end := range map[proposal.TxnAction]string{proposal.TxnCommit: "3", proposal.TxnAbort: "4"} {
		p, txn := newParticipant(t), txnOf(7, 0, 1)
		p.at(1010, plainBatch("a"), txnStep(proposal.TxnOpen, txn), txnBatch(txn, 0, "b"))
		p.at(1110, plainBatch("c"))
		p.endsAre(map[int64]string{1050: "1", 1100: "1"})
		p.at(1160, txnStep(action, txn))
		p.at(1200, proposal.EncodeTick(nil))
		p.endsAre(map[int64]string{1050: "1", 1100: "1", 1150: "1", 1200: end, bus.Present: end})
	}
}

func TestCommitTimeDecidesTheMomentsOfATransaction(t *testing.T) {
	t.Parallel()
	p, txn := newParticipant(t), txnOf(7, 0, 1)
	p.at(1010, txnStep(proposal.TxnOpen, txn), txnBatch(txn, 0, "a"))
	p.at(1060, txnStep(proposal.TxnPrepare, txn))
	p.at(1210, txnStep(proposal.TxnPrepare, txn), plainBatch("b")) // a repetition keeps the earlier time
	p.endsAre(map[int64]string{1050: "0", 1100: "undecided", 1200: "undecided"})

	restored := &participant{fromSnapshot(t, p.Machine), t, 1260}
	restored.at(1260, proposal.EncodeTick(nil))
	restored.endsAre(map[int64]string{1200: "lost", 1250: "undecided"})

	for _, replica := range []*participant{p, restored} {
		replica.at(1270, commitAt(1120, txn))
		replica.endsAre(map[int64]string{1250: "2"})
	}
	p.endsAre(map[int64]string{1050: "0", 1100: "0", 1150: "1", 1200: "1"})
	if e := p.ends(bus.Present); e.CommitMs != 1120 || e.DecidedMs != 1270 {
		t.Errorf("the present ends are %+v", e)
	}

	next := txnOf(7, 0, 2) // another shard's clock is ahead
	p.at(1280, txnStep(proposal.TxnOpen, next), txnBatch(next, 1, "c"), txnStep(proposal.TxnPrepare, next))
	p.at(1290, commitAt(5001, next))
	p.endsAre(map[int64]string{5000: "2", 5050: "undecided", bus.Present: "3"})
}

// TestLateCommitChangesNoMoment: the shard was down while the others were prepared.
func TestLateCommitChangesNoMoment(t *testing.T) {
	t.Parallel()
	p, txn := newParticipant(t), txnOf(7, 0, 1)
	p.at(1010, txnStep(proposal.TxnOpen, txn), txnBatch(txn, 0, "a"))
	p.at(9000, proposal.EncodeTick(nil))
	p.endsAre(map[int64]string{9000: "0"})
	p.at(9010, commitAt(5000, txn))
	p.at(9050, proposal.EncodeTick(nil))
	p.endsAre(map[int64]string{9000: "0", 9050: "1"})
}

func TestMomentsHaveTheCutsOfSources(t *testing.T) {
	t.Parallel()
	p := newParticipant(t)
	store := func(ms int64, cut string) {
		p.at(ms, (&proposal.Txn{Puts: []proposal.Put{
			{Key: bus.CutKey("shop"), Value: []byte(cut)}, {Key: bus.CutBaseKey("shop"), Value: []byte(cut)},
		}}).Encode(nil))
	}
	store(1060, "a")
	store(1110, "b")
	store(1120, "c")
	store(1300, "d")
	for ms, want := range map[int64]string{1050: "", 1100: "a", 1150: "c", 1300: "c", bus.Present: "d"} {
		if e := p.ends(ms); string(e.Cuts[0].Value) != want || string(e.Bases[0].Value) != want || e.Lost {
			t.Errorf("moment %d has %+v, want the cut %q", ms, e, want)
		}
	}
	store(1200+bus.MaxPinTime.Milliseconds(), "e")
	p.endsAre(map[int64]string{1100: "lost", 1150: "0"})
	p.at(3*bus.MaxPinTime.Milliseconds(), proposal.EncodeTick(nil))
	if left := p.store.history.cuts[bus.CutKey("shop")]; left.entries != nil || left.bytes != 0 {
		t.Errorf("an idle source keeps %+v", left)
	}
}
