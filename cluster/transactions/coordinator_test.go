package transactions

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"leat/internal/fault"
	"leat/log/bus"
)

const timeoutMs = 60_000

// rig makes the calls of producers at one node.
type rig struct {
	*node
	t *testing.T
}

func newRig(t *testing.T) rig { return rig{newWorld().node(), t} }

// other returns another node of the same cluster.
func (r rig) other() rig { return rig{r.world.node(), r.t} }

// expect fails unless an error has a code. The code "" stands for no error.
func expect(t *testing.T, err error, code string) {
	t.Helper()
	if f := fault.As(err); code == "" && err != nil || code != "" && (f == nil || f.Code != code) {
		t.Fatalf("got the error %v, want the code %q", err, code)
	}
}

func (r rig) init(previous bus.Transactor, code string) bus.Transactor {
	r.t.Helper()
	p, err := r.InitProducer(r.t.Context(), previous, timeoutMs)
	expect(r.t, err, code)
	return p
}

func (r rig) produce(p bus.Transactor, partition int32, value string) {
	r.t.Helper()
	expect(r.t, r.AddPartitions(r.t.Context(), p, in(partition)), "")
	r.locked(func() { expect(r.t, r.partitions[partition].append(p, value), "") })
}

// begin returns a new producer that has appended its ID to partition 0.
func (r rig) begin(id string) bus.Transactor {
	r.t.Helper()
	p := r.init(nobody(id), "")
	r.produce(p, 0, id)
	return p
}

func (r rig) end(p bus.Transactor, commit bool, code string) {
	r.t.Helper()
	expect(r.t, r.EndTransaction(r.t.Context(), p, commit), code)
}

// after lets time pass and checks the timers.
func (r rig) after(ms int64) {
	r.t.Helper()
	r.pass(ms)
	expect(r.t, r.checkTimers(r.t.Context()), "")
}

func (r rig) shows(values string, open int) {
	r.t.Helper()
	if visible, n := r.contents(); strings.Join(visible, " ") != values || n != open {
		r.t.Fatalf("the partitions have %q and %d open transactions, want %q and %d", visible, n, values, open)
	}
}

func TestTransactionTakesFourRoundTrips(t *testing.T) {
	r := newRig(t)
	p := r.begin("a")
	r.end(p, true, "")
	r.after(100)
	r.trips = 0
	r.produce(p, 1, "b")
	r.end(p, true, "")
	r.shows("a b", 0)
	r.after(100)
	if r.trips != 4 {
		t.Errorf("%d round trips besides the append", r.trips)
	}
}

// TestAllPartitionsGetOneCommitTime: that holds although another node delivers the outcome to one of them later.
func TestAllPartitionsGetOneCommitTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		r.apart = true
		p := r.begin("a")
		r.produce(p, 1, "b")
		want := r.nowMs + 1
		r.partitions[1].down = true
		r.end(p, true, "")
		r.partitions[1].down = false
		r.other().after(1000)
		r.shows("a b", 0)
		if first, second := r.partitions[0].commitMs, r.partitions[1].commitMs; first != want || second != want {
			t.Errorf("the commit times are %d and %d, want %d", first, second, want)
		}
	})
}

func TestOutcomeCanBeRepeatedButNotReversed(t *testing.T) {
	for commit, visible := range map[bool]string{true: "a", false: ""} {
		r := newRig(t)
		stale, p := r.other(), r.begin("a")
		for _, at := range []rig{r, r, stale} {
			at.end(p, commit, "")
			at.end(p, !commit, bus.CodeTransactionState)
			r.after(2 * timeoutMs)
			stale.follows = true
		}
		r.shows(visible, 0)
		r.end(r.init(p, ""), commit, bus.CodeTransactionState)
	}
}

func TestNewInstanceFencesTheOldOne(t *testing.T) {
	r := newRig(t)
	old := r.begin("a")
	young := r.other().init(nobody("a"), "")
	r.shows("", 0)
	if old.Epoch != 0 || young.Producer != old.Producer || r.partitions[0].of(old.Producer).epoch == 0 {
		t.Errorf("%v follows %v, or the partition still has the old epoch", young, old)
	}
	expect(t, r.AddPartitions(t.Context(), old, nil), bus.CodeProducerFenced) // although the copy of r allows it
	r.produce(young, 0, "b")
	r.init(old, bus.CodeProducerFenced)
	r.end(old, false, bus.CodeProducerFenced)
	r.end(bus.Transactor{ID: "a", Producer: old.Producer ^ 1, Epoch: young.Epoch}, false, bus.CodeProducerMismatch)
	r.end(nobody("unknown"), false, bus.CodeProducerMismatch)
	r.end(young, true, "")
	r.shows("b", 0)
}

func TestRequestForAnEpochCanBeRepeated(t *testing.T) {
	r := newRig(t)
	first := r.begin("a")
	second := r.init(first, "")
	r.produce(second, 0, "b")
	if again := r.other().init(first, ""); again != second || second.Epoch <= first.Epoch {
		t.Errorf("%v has become %v, and then %v", first, second, again)
	}
	r.end(second, true, "")
	r.shows("b", 0)
	r.init(nobody("a"), "")
	r.init(first, bus.CodeProducerFenced)
	r.init(second, bus.CodeProducerFenced)
}

func TestProducerChangesWhenItsEpochsRunOut(t *testing.T) {
	for _, open := range []bool{false, true} {
		r := newRig(t)
		worn := status{Transactor: bus.Transactor{ID: "a", Producer: 7, Epoch: 32765}}
		_, err := r.write(t.Context(), stored{}, worn)
		expect(t, err, "")
		last := r.init(nobody("a"), "")
		if open {
			r.produce(last, 0, "x")
		}
		if next := r.init(last, ""); last.Epoch != 32766 || next.Epoch != 0 || next.Producer == 7 || r.init(last, "") != next {
			t.Errorf("%v follows %v", next, last)
		}
		r.shows("", 0)
	}
}

func TestOffsetsEndWithTheirTransaction(t *testing.T) {
	r := newRig(t)
	p := r.init(nobody("a"), "")
	for _, value := range []string{"dropped", "kept"} {
		offsets := []bus.PendingCommit{offset("gone", 1, "x"), offset("t", 2, value)}
		expect(t, r.CommitOffsets(t.Context(), p, offsets)[1], bus.CodeTransactionState)
		expect(t, r.AddPartitions(t.Context(), p, nil), "")
		errs := r.CommitOffsets(t.Context(), p, offsets)
		expect(t, errs[0], "unknown_topic")
		expect(t, errs[1], "")
		r.other().end(p, value == "kept", "")
	}
	r.shows("kept", 0)
}

// The producer gives up on a slow node, commits at another one and begins its next transaction.
func TestSlowCommitDoesNotEndTheNextTransaction(t *testing.T) {
	for slow := range 2 { // the write of the decision, or the command for the partition
		r := newRig(t)
		p, reliably, sent := r.begin("a"), r.send, 0
		r.send = func(command func() error) error {
			if sent++; sent > slow {
				r.send = reliably
				r.other().end(p, true, "")
				r.other().produce(p, 0, "half")
			}
			return command()
		}
		r.end(p, true, []string{bus.CodeTransactionEnding, ""}[slow])
		r.shows("a", 1)
	}
}

func TestFullDiskKeepsNoTransactionOpen(t *testing.T) {
	r := newRig(t)
	a, b := r.begin("a"), r.begin("b")
	for _, id := range []string{"replaced", "stopped", "late"} {
		r.begin(id)
	}
	r.full = true
	r.init(nobody("new"), "disk_full")
	expect(t, r.AddPartitions(t.Context(), a, in(1)), "disk_full")
	r.end(a, true, "")
	r.end(b, false, "")
	r.init(nobody("replaced"), "")
	_, err := r.AbortTransaction(t.Context(), "stopped", nil)
	expect(t, err, "")
	r.after(timeoutMs)
	r.shows("a", 0)
}

func TestLimits(t *testing.T) {
	r := newRig(t)
	for ms, code := range map[int64]string{0: bus.CodeTransactionTimeout, 36e5: "", 36e5 + 1: bus.CodeTransactionTimeout} {
		_, err := r.InitProducer(t.Context(), nobody(strings.Repeat("\xff", maxIDBytes)), ms)
		expect(t, err, code)
	}
	r.init(nobody(""), "invalid_transactional_id")
	r.init(nobody(strings.Repeat("x", maxIDBytes+1)), "invalid_transactional_id")
	r.others = map[string]int{statusPrefix: maxIDs - 3, timerPrefix: maxUnfinished - 1}
	a, b := r.begin("a"), r.init(nobody("b"), "")
	r.init(nobody("c"), "quota_exceeded")
	expect(t, r.AddPartitions(t.Context(), b, nil), "quota_exceeded")
	r.produce(a, 1, "more")
	r.init(a, "")
	expect(t, r.AddPartitions(t.Context(), b, append(in(0), bus.TopicPartition{Topic: "gone"})), "unknown_topic")
	r.shows("", 0)
	r.produce(b, 0, "b")
}

func TestOperatorListsAndAborts(t *testing.T) {
	r := newRig(t)
	p := r.begin("open")
	r.end(r.begin("done"), true, "")
	all, err := r.ListTransactions(t.Context(), 2, false)
	if err != nil || len(all) != 2 || all[0].State != bus.TransactionCommitted || all[0].Partitions != nil {
		t.Errorf("all IDs: %v, %v", all, err)
	}
	open, err := r.ListTransactions(t.Context(), 2, true)
	if err != nil || len(open) != 1 || open[0].Transactor != p || !slices.Equal(open[0].Partitions, in(0)) {
		t.Errorf("open transactions: %v, %v", open, err)
	}
	for id, code := range map[string]string{
		"done": bus.CodeTransactionState, "unknown": "unknown_transaction", "open": bus.CodeProducerFenced,
	} {
		_, err := r.AbortTransaction(t.Context(), id, &bus.Transactor{Producer: p.Producer, Epoch: 5})
		expect(t, err, code)
	}
	for range 2 {
		if got, err := r.AbortTransaction(t.Context(), "open", &p); err != nil || got.State != bus.TransactionAborted {
			t.Errorf("after the abort: %v, %v", got, err)
		}
	}
	r.shows("done", 0)
	r.init(p, bus.CodeProducerFenced)
}

// A producer that outlives its cluster has sent records that the backup lacks, so it must not commit the others.
func TestRestoreAbortsWhatIsUndecided(t *testing.T) {
	r := newRig(t)
	open, decided := r.begin("open"), r.begin("decided")
	_, err := r.update(t.Context(), "decided", func(s status) (status, error) { return s.decide(decided, true) })
	expect(t, err, "")
	_, err = r.Transact(t.Context(), bus.Txn{Puts: []bus.Doc{{Key: bus.RestoredKey}}})
	expect(t, err, "")
	r.end(open, true, bus.CodeProducerMismatch)
	r.after(0)
	r.shows("decided", 0)
	expect(t, r.AddPartitions(t.Context(), decided, in(1)), bus.CodeProducerMismatch)
	decided.Epoch += 3
	for _, survivor := range []bus.Transactor{open, decided} {
		p := r.init(survivor, "")
		if p.Producer == survivor.Producer || p.Epoch == 0 {
			t.Errorf("%v follows %v", p, survivor)
		}
		r.produce(p, 1, "new")
		r.end(p, true, "")
	}
	r.shows("decided new new", 0)
}
