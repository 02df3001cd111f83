package fsm

import (
	"errors"
	"fmt"
	"slices"
	"testing"

	sm "github.com/lni/dragonboat/v4/statemachine"

	"leat/cluster/proposal"
	"leat/cluster/state"
	"leat/log"
	"leat/log/bus"
	"leat/log/crashfs"
)

func expecting(end log.Offset, value string) []byte {
	return (&proposal.Txn{
		Expects: []proposal.Expectation{{Partition: ledger, End: end}},
		Appends: []proposal.Append{{Partition: ledger, Block: block(value)}},
	}).Encode(nil)
}

func statementTxn(producer int64) state.TxnRef {
	txn := txnOf(bus.MaxStatementProducer-producer, 0, 1)
	txn.ID = fmt.Sprint(bus.LockPrefix, producer)
	return txn
}

func lockOf(txn state.TxnRef, partitions ...state.PartitionID) []byte {
	return (&proposal.Lock{Txn: txn, Partitions: partitions}).Encode(nil)
}

func TestExpectations(t *testing.T) {
	t.Parallel()
	p, txn := newParticipant(t), txnOf(7, 0, 1)
	p.do(expecting(0, "a"), plainBatch("b"), expecting(2, "c")) // the records of the same entry count
	p.expect(proposal.Changed, expecting(2, "early"), expecting(4, "late"))
	p.do(txnStep(proposal.TxnOpen, txn), expecting(3, "d"), txnBatch(txn, 0, "e"))
	p.expect(proposal.Changed, expecting(4, "stable"), expecting(5, "end"))
	p.do(expecting(bus.AnyEnd, "f"), txnStep(proposal.TxnCommit, txn), expecting(6, "g"))
	p.shows("a b c d e f g", 7, 7)
}

func TestLocksExcludeOnlyStatements(t *testing.T) {
	t.Parallel()
	p, first, second, producer := newParticipant(t), statementTxn(1), statementTxn(2), txnOf(7, 0, 1)
	p.expect(proposal.NotOpen, lockOf(second, ledger, state.PartitionID{Topic: 9})) // and so it locks neither
	p.do(txnStep(proposal.TxnOpen, producer), lockOf(first, ledger), lockOf(first, ledger))
	p.Machine = fromSnapshot(t, p.Machine)
	p.expect(proposal.Locked, lockOf(second, ledger), expecting(0, "x"), expecting(bus.AnyEnd, "x"))
	p.do(plainBatch("a"), txnBatch(producer, 0, "b"), txnStep(proposal.TxnCommit, producer), txnBatch(first, 0, "c"))
	p.shows("a b", 2, 3)
	p.do(txnStep(proposal.TxnCommit, first), expecting(3, "d"), lockOf(second, ledger))
	p.expect(proposal.TxnState, lockOf(first, ledger))
	p.shows("a b c d", 4, 4)
}

func TestKafkaProducerWithTheIDOfALockLocksNothing(t *testing.T) {
	t.Parallel()
	p, producer := newParticipant(t), txnOf(7, 0, 1)
	producer.ID = statementTxn(1).ID
	p.do(txnStep(proposal.TxnOpen, producer), expecting(0, "a"), lockOf(statementTxn(2), ledger))
}

// TestExpectationsAfterAPowerCut: entries that are applied again have the same answers, although the partition already
// has their records and later ones.
func TestExpectationsAfterAPowerCut(t *testing.T) {
	t.Parallel()
	txn := statementTxn(1)
	var entries []sm.Entry
	for i, commands := range [][][]byte{
		{proposal.EncodeOpen(nil, ledger.Topic, []int32{0})},
		{expecting(0, "a")},
		{expecting(4, "refused, although the partition will end there")},
		{plainBatch("b"), expecting(2, "c"), expecting(2, "refused")},
		{lockOf(txn, ledger)},
		{txnBatch(txn, 0, "d"), txnStep(proposal.TxnCommit, txn)},
	} {
		entries = append(entries, sm.Entry{Index: uint64(i + 1), Cmd: append(header(1000), slices.Concat(commands...)...)})
	}
	disk := crashfs.New(1)
	m, _ := openMachine(t, disk)
	_, err := m.Update(entries[:1])
	must(t, err)
	must(t, m.Sync())
	first, err := m.Update(slices.Clone(entries[1:]))
	must(t, err)
	_, err = m.store.logs[ledger].Sync()
	must(t, err)

	m, index := openMachine(t, disk.Crash())
	if end := m.store.logs[ledger].Next(); index != 1 || end != 4 {
		t.Fatalf("the machine is at entry %d with %d records, so nothing is applied again", index, end)
	}
	again, err := m.Update(slices.Clone(entries[1:]))
	must(t, err)
	for i := range first {
		if !slices.Equal(first[i].Result.Data, again[i].Result.Data) {
			t.Errorf("entry %d had the answers %x, and now has %x", first[i].Index, first[i].Result.Data, again[i].Result.Data)
		}
	}
}

// failingReads is a file system whose files cannot be read while err is set.
type failingReads struct {
	log.FS
	err error
}

func (f *failingReads) Open(name string) (log.File, error) {
	file, err := f.FS.Open(name)
	if err != nil {
		return nil, err
	}
	return failingFile{file, f}, nil
}

type failingFile struct {
	log.File
	of *failingReads
}

func (f failingFile) ReadAt(p []byte, at int64) (int, error) {
	if f.of.err != nil {
		return 0, f.of.err
	}
	return f.File.ReadAt(p, at)
}

func TestExpectationIsNotDecidedAfterAReadError(t *testing.T) {
	t.Parallel()
	var entries []sm.Entry
	for i, command := range [][]byte{
		proposal.EncodeOpen(nil, ledger.Topic, []int32{0}), expecting(0, "a"), expecting(1, "b"),
	} {
		entries = append(entries, sm.Entry{Index: uint64(i + 1), Cmd: append(header(1000), command...)})
	}
	disk := crashfs.New(1)
	m, _ := openMachine(t, disk)
	_, err := m.Update(entries[:2])
	must(t, err)
	must(t, m.Sync())
	_, err = m.Update(entries[2:])
	must(t, err)
	_, err = m.store.logs[ledger].Sync()
	must(t, err)

	files := &failingReads{FS: disk.Crash()}
	m = testMachine("/data/shards/2", files)
	_, err = m.Open(nil)
	must(t, err)
	files.err = errors.New("input/output error")
	defer func() {
		if cause, _ := recover().(error); !errors.Is(cause, files.err) {
			t.Errorf("the entry has the answers %x, and the panic is %v", entries[2].Result.Data, cause)
		}
	}()
	_, err = m.Update(entries[2:])
	must(t, err)
}
