package fsm

import (
	"bytes"
	"errors"
	"math"
	"testing"

	sm "github.com/lni/dragonboat/v4/statemachine"

	"leat/cluster/proposal"
	"leat/cluster/state"
	"leat/log/crashfs"
)

// refusesAsReused checks the answer to each batch, and that the batch changes nothing. Release 0.7 gives other answers,
// so its replicas would diverge otherwise.
func (p *participant) refusesAsReused(batches ...[]byte) {
	p.t.Helper()
	for i, batch := range batches {
		before, end := p.image(), p.store.logs[ledger].Next()
		done, err := p.Update([]sm.Entry{{Index: p.store.Applied() + 1, Cmd: append(header(p.nowMs), batch...)}})
		must(p.t, err)
		code, body, _, err := proposal.ReadAnswer(done[0].Result.Data)
		must(p.t, err)
		if code != proposal.UnknownProducer || string(body) != proposal.SequenceReused {
			p.t.Errorf("batch %d has the code %d and the body %q", i, code, body)
		}
		if !bytes.Equal(before, p.image()) || end != p.store.logs[ledger].Next() {
			p.t.Errorf("batch %d has changed the shard", i)
		}
	}
}

func (p *participant) image() (image []byte) {
	must(p.t, p.store.state.Freeze().Image(1<<20, func(piece []byte) error {
		image = append(image, piece...)
		return nil
	}))
	return image
}

// handovers are the ways in which a partition gets to another Machine. disk is that of the participant.
var handovers = map[string]func(p *participant, disk *crashfs.Disk){
	"none": func(*participant, *crashfs.Disk) {},
	"restart": func(p *participant, disk *crashfs.Disk) {
		must(p.t, p.Sync())
		p.Machine, _ = openMachine(p.t, disk.Crash())
	},
	"image": func(p *participant, disk *crashfs.Disk) {
		must(p.t, errors.Join(p.SaveImage(nil), p.Sync()))
		p.Machine, _ = openMachine(p.t, disk.Crash())
	},
	"snapshot": func(p *participant, _ *crashfs.Disk) { p.Machine = fromSnapshot(p.t, p.Machine) },
	"backup": func(p *participant, _ *crashfs.Disk) {
		cut, err := p.Cut()
		must(p.t, err)
		defer cut.Release()
		var saved, records bytes.Buffer
		must(p.t, errors.Join(cut.SaveState(&saved), cut.SaveRecords(&records, nil)))
		p.Machine, _ = openMachine(p.t, crashfs.New(2))
		r, err := p.Restore(&saved, func(*state.State) {})
		must(p.t, err)
		must(p.t, errors.Join(r.Records(&records, true), r.Finish()))
		p.do(txnStep(proposal.TxnAbort, txnOf(99, 0, 1))) // the first entry after a restore writes a document
	},
	"split": func(p *participant, _ *crashfs.Disk) {
		old, ids := p.store, []state.PartitionID{ledger}
		p.Machine, _ = openMachine(p.t, crashfs.New(2))
		p.do(proposal.EncodeOpenImport(nil, []state.Trim{{ID: ledger}}))
		frames, err := old.logs[ledger].Read(0, 1<<20, nil)
		must(p.t, err)
		records := frames.Records(0)
		for r, ok := records.Next(); ok; r, ok = records.Next() {
			run := proposal.Run{Base: r.Offset, TimeMs: r.TimeMs}
			run.Block.AddRecord(&r)
			p.do((&proposal.Import{Partition: ledger, Runs: []proposal.Run{run}}).Encode(nil))
		}
		must(p.t, old.state.Freeze().Export(ids, 1, func(piece []byte) error {
			p.do(proposal.EncodeImportState(nil, ledger, piece))
			return nil
		}))
		p.do(proposal.EncodeSetMoveState(nil, state.Settled, ids))
	},
}

// TestReusedSequences checks that a batch is a duplicate only within its own transaction.
func TestReusedSequences(t *testing.T) {
	t.Parallel()
	first, second := txnOf(7, 0, 1), txnOf(7, 0, 2)
	a, b := txnBatch(first, 0, "a1", "a2"), txnBatch(first, 2, "b1", "b2")
	reusing := [][]byte{
		a, b, txnBatch(second, 2, "x", "y"), txnBatch(second, 2, "x"), txnBatch(second, 2, "x", "y", "z"),
		txnBatch(second, 3, "x"), txnBatch(second, 0, "w", "x", "y", "z"),
	}
	c, d := txnBatch(second, 4, "c"), txnBatch(second, 5, "d")
	next := func(end proposal.TxnAction) [][]byte {
		return [][]byte{txnStep(end, first), txnStep(proposal.TxnOpen, second)}
	}
	bumped := txnOf(7, 1, 2)
	for name, s := range map[string]struct {
		before [][]byte           // after the batches a and b, and before the handover
		after  func(*participant) // it leaves the transaction number 2 open
		want   string
	}{
		"abort": {next(proposal.TxnAbort), func(p *participant) {
			p.refusesAsReused(reusing...)
			p.do(c, c)
		}, "c"},
		"commit": {next(proposal.TxnCommit), func(p *participant) {
			p.refusesAsReused(reusing...)
			p.do(c, c)
		}, "a1 a2 b1 b2 c"},
		"abort by the next transaction": {next(proposal.TxnAbort)[1:], func(p *participant) {
			p.refusesAsReused(reusing...)
		}, ""},
		"records in the next transaction": {append(next(proposal.TxnAbort), c, d), func(p *participant) {
			p.refusesAsReused(reusing...)
			p.do(c, d)
			p.expect(proposal.OutOfOrder, txnBatch(second, 7, "gap"))
		}, "c d"},
		"no open transaction": {next(proposal.TxnAbort)[:1], func(p *participant) {
			p.expect(proposal.TxnState, reusing...)
			plain := proposal.Append{Partition: ledger, Producer: &proposal.Producer{ID: 7, Sequence: 2}, Block: block("x", "y")}
			p.refusesAsReused(plain.Encode(nil))
			p.do(txnStep(proposal.TxnOpen, second), c)
		}, "c"},
		"abort by a timeout or a new epoch": {[][]byte{txnStep(proposal.TxnAbort, txnOf(7, 1, 1))}, func(p *participant) {
			p.do(txnStep(proposal.TxnOpen, bumped))
			p.expect(proposal.FencedProducer, reusing...)
			p.do(txnBatch(bumped, 0, "x", "y"))
		}, "x y"},
		"new epoch after an abort": {next(proposal.TxnAbort)[:1], func(p *participant) {
			p.do(txnStep(proposal.TxnOpen, bumped), txnBatch(bumped, 0, "x", "y"), txnBatch(bumped, 0, "x", "y"))
			p.expect(proposal.FencedProducer, reusing...)
		}, "x y"},
	} {
		for handover, hand := range handovers {
			t.Run(name+"/"+handover, func(t *testing.T) {
				disk := crashfs.New(1)
				m, _ := openMachine(t, disk)
				p := &participant{m, t, 1000}
				p.do(proposal.EncodeOpen(nil, ledger.Topic, []int32{0}), txnStep(proposal.TxnOpen, first), a, b, a, b)
				p.do(s.before...)
				hand(p, disk)
				s.after(p)
				p.do(txnStep(proposal.TxnCommit, second))
				end := p.store.logs[ledger].Next()
				p.shows(s.want, end, end)
			})
		}
	}
}

// TestReusedSequenceAtTheLimits covers sequences that wrap around, that the partition no longer remembers, and whose
// records have been deleted.
func TestReusedSequenceAtTheLimits(t *testing.T) {
	t.Parallel()
	p, first, second := newParticipant(t), txnOf(7, 0, 1), txnOf(7, 0, 2)
	resumed := &proposal.Producer{ID: 7, Sequence: math.MaxInt32, Resumes: true, Transactional: true}
	batches := [][]byte{(&proposal.Append{Partition: ledger, Producer: resumed, Block: block("x")}).Encode(nil)}
	for sequence := range int32(state.ProducerBatches + 1) {
		batches = append(batches, txnBatch(first, sequence, "x"))
	}
	p.do(txnStep(proposal.TxnOpen, first))
	p.do(batches...)
	p.do(txnStep(proposal.TxnAbort, first), txnStep(proposal.TxnOpen, second), plainBatch("a"), plainBatch("b"))
	p.refusesAsReused(batches...)
	p.do(trimLedger(p.store.logs[ledger].Next()))
	p.refusesAsReused(batches...)
}

// TestReusedSequenceInOnePartition has a transaction in two partitions, of which only one has stored its batch.
func TestReusedSequenceInOnePartition(t *testing.T) {
	t.Parallel()
	p, other := newParticipant(t), state.PartitionID{Topic: ledger.Topic, Partition: 1}
	step := func(action proposal.TxnAction, number uint64) []byte {
		return (&proposal.TxnStep{Txn: txnOf(7, 0, number), Action: action, Targets: proposal.TxnTargets(ledger, other)}).Encode(nil)
	}
	p.do(proposal.EncodeOpen(nil, other.Topic, []int32{other.Partition}), step(proposal.TxnOpen, 1))
	p.do(txnBatch(txnOf(7, 0, 1), 0, "dropped"), step(proposal.TxnAbort, 1), step(proposal.TxnOpen, 2))
	kept := proposal.Append{Partition: other, Producer: &proposal.Producer{ID: 7, Transactional: true}, Block: block("kept")}
	p.do(kept.Encode(nil), kept.Encode(nil))
	p.refusesAsReused(txnBatch(txnOf(7, 0, 2), 0, "kept"))
	if end := p.store.logs[other].Next(); end != 1 {
		t.Errorf("the other partition ends at %d", end)
	}
}
