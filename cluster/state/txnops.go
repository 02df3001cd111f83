package state

import (
	"fmt"
	"slices"

	"leat/cluster/internal/wire"
	"leat/log"
)

// AppendTxnRef appends the transactional ID, producer, epoch, number, start and deadline of a transaction.
func AppendTxnRef(dst []byte, t TxnRef) []byte {
	dst = wire.AppendUint(wire.AppendUint(wire.AppendBytes(dst, t.ID), t.Producer), uint64(t.Epoch))
	return wire.AppendUint(wire.AppendUint(wire.AppendUint(dst, t.Number), t.StartedMs), t.DeadlineMs)
}

// ReadTxnRef reads what AppendTxnRef has appended.
func ReadTxnRef(r *wire.Reader) (t TxnRef) {
	t.ID, t.Producer, t.Epoch = r.String(), r.Int(), int16(r.Uint())
	t.Number, t.StartedMs, t.DeadlineMs = r.Uint(), r.Int(), r.Int()
	return t
}

// BeginTxn opens a transaction in a partition, unless its producer has one there.
type BeginTxn struct {
	Partition PartitionID
	Txn       TxnRef
}

// Append implements Op.
func (o BeginTxn) Append(dst []byte) []byte {
	return AppendTxnRef(AppendPartitionID(append(dst, tagBeginTxn), o.Partition), o.Txn)
}

// Apply implements Op.
func (o BeginTxn) Apply(s *State) {
	if p := s.partitions[o.Partition]; p != nil {
		if t, i := p.txns.find(o.Txn.Producer); t == nil {
			p.txns.open = slices.Insert(p.txns.open, i, openTxn{TxnRef: o.Txn, first: -1})
		}
	}
}

// AddToTxn returns the operation that adds count records, from base on, to the open transaction of a producer.
func AddToTxn(partition PartitionID, producer int64, base log.Offset, count int) Op {
	return txnRecords{partition, producer, []span{{from: base, to: base + log.Offset(count)}}}
}

type txnRecords struct {
	partition PartitionID
	producer  int64
	spans     []span
}

func (o txnRecords) Append(dst []byte) []byte {
	return appendSpans(wire.AppendUint(AppendPartitionID(append(dst, tagTxnRecords), o.partition), o.producer), o.spans)
}

func (o txnRecords) Apply(s *State) {
	p := s.partitions[o.partition]
	if p == nil || len(o.spans) == 0 {
		return
	}
	if t, _ := p.txns.find(o.producer); t != nil {
		if t.first < 0 {
			t.first = o.spans[0].from
		}
		t.end = max(t.end, o.spans[len(o.spans)-1].to)
		s.replaceSpans(&t.records, t.records.with(o.spans))
	}
}

// PendingCommit stores an offset of a group that is committed with the open transaction of a producer.
type PendingCommit struct {
	Producer int64
	Commit   Commit
}

// Append implements Op.
func (o PendingCommit) Append(dst []byte) []byte {
	return AppendCommit(wire.AppendUint(append(dst, tagPendingCommit), o.Producer), o.Commit)
}

// Apply implements Op.
func (o PendingCommit) Apply(s *State) {
	if p := s.partitions[o.Commit.ID.PartitionID]; p != nil {
		if s.Groups().IsPending(o.Commit.ID) {
			s.dropPending(p, func(c *PendingCommit) bool { return c.Producer == o.Producer && c.Commit.ID == o.Commit.ID })
		}
		p.txns.pending = append(p.txns.pending, o)
		s.countPending(p, &o.Commit, 1)
	}
}

// DropPending removes the pending offsets of a group in a partition.
type DropPending struct{ ID GroupID }

// Append implements Op.
func (o DropPending) Append(dst []byte) []byte {
	return AppendGroupID(append(dst, tagDropPending), o.ID)
}

// Apply implements Op.
func (o DropPending) Apply(s *State) {
	if p := s.partitions[o.ID.PartitionID]; p != nil {
		s.dropPending(p, func(c *PendingCommit) bool { return c.Commit.ID == o.ID })
	}
}

// PrepareTxn notes the log time from which an open transaction may get a commit time. It keeps an earlier one.
type PrepareTxn struct {
	Partition PartitionID
	Producer  int64
	Number    uint64
	TimeMs    int64
}

// Append implements Op.
func (o PrepareTxn) Append(dst []byte) []byte {
	dst = wire.AppendUint(AppendPartitionID(append(dst, tagPrepareTxn), o.Partition), o.Producer)
	return wire.AppendUint(wire.AppendUint(dst, o.Number), o.TimeMs)
}

// Apply implements Op.
func (o PrepareTxn) Apply(s *State) {
	if p := s.partitions[o.Partition]; p != nil {
		if t, _ := p.txns.find(o.Producer); t != nil && t.Number == o.Number && t.preparedMs == 0 {
			t.preparedMs = o.TimeMs
		}
	}
}

// EndTxn commits or aborts the open transaction of a producer in a partition.
type EndTxn struct {
	Partition PartitionID
	Producer  int64
	Commit    bool
	Marker    log.Offset // only used if the transaction is aborted and has records
}

// Append implements Op.
func (o EndTxn) Append(dst []byte) []byte {
	dst = wire.AppendUint(AppendPartitionID(append(dst, tagEndTxn), o.Partition), o.Producer)
	return wire.AppendUint(wire.AppendBool(dst, o.Commit), o.Marker)
}

// Apply implements Op.
func (o EndTxn) Apply(s *State) {
	p := s.partitions[o.Partition]
	if p == nil {
		return
	}
	t, i := p.txns.find(o.Producer)
	if t == nil {
		return
	}
	if o.Commit {
		s.commitPending(p, o.Producer)
	} else {
		s.dropPending(p, func(c *PendingCommit) bool { return c.Producer == o.Producer })
		if t.first >= 0 {
			aborted := slices.Collect(t.records.after(p.First - 1))
			hide{o.Partition, append(aborted, span{o.Marker, o.Marker + 1, true})}.Apply(s)
		}
	}
	s.replaceSpans(&t.records, spanSet{})
	p.txns.open = slices.Delete(p.txns.open, i, i+1)
}

// hide adds aborted records and markers to a partition. Only images and imports have it.
type hide struct {
	partition PartitionID
	spans     []span
}

func (o hide) Append(dst []byte) []byte {
	return appendSpans(AppendPartitionID(append(dst, tagHide), o.partition), o.spans)
}

func (o hide) Apply(s *State) {
	if p := s.partitions[o.partition]; p != nil {
		s.replaceSpans(&p.txns.hidden, p.txns.hidden.with(o.spans))
	}
}

// FenceProducer raises the epoch of a producer in a partition, and its Producer.NextTxn. It lowers neither.
type FenceProducer struct {
	Partition PartitionID
	ID        int64
	Epoch     int16
	TimeMs    int64
	NextTxn   uint64
}

// Append implements Op.
func (o FenceProducer) Append(dst []byte) []byte {
	dst = wire.AppendUint(AppendPartitionID(append(dst, tagFenceProducer), o.Partition), o.ID)
	return wire.AppendUint(wire.AppendUint(wire.AppendUint(dst, uint64(o.Epoch)), o.TimeMs), o.NextTxn)
}

// Apply implements Op.
func (o FenceProducer) Apply(s *State) {
	if s.partitions[o.Partition] == nil {
		return
	}
	p, known := s.Producers.Find(o.Partition, o.ID)
	if !known || p.Epoch < o.Epoch {
		p = Producer{Partition: o.Partition, ID: o.ID, Epoch: o.Epoch, NextTxn: p.NextTxn}
	}
	p.TimeMs, p.NextTxn = o.TimeMs, max(p.NextTxn, o.NextTxn)
	s.Producers.set(p)
}

// readTxnOp reads an operation for the transactions of producers. Any other tag is an error of r.
func readTxnOp(tag byte, r *wire.Reader) Op {
	switch tag {
	case tagBeginTxn:
		return BeginTxn{ReadPartitionID(r), ReadTxnRef(r)}
	case tagTxnRecords:
		return txnRecords{ReadPartitionID(r), r.Int(), readSpans(nil, r)}
	case tagPendingCommit:
		return PendingCommit{r.Int(), ReadCommit(r)}
	case tagDropPending:
		return DropPending{ReadGroupID(r)}
	case tagPrepareTxn:
		return PrepareTxn{ReadPartitionID(r), r.Int(), r.Uint(), r.Int()}
	case tagEndTxn:
		return EndTxn{ReadPartitionID(r), r.Int(), r.Bool(), log.Offset(r.Uint())}
	case tagHide:
		return hide{ReadPartitionID(r), readSpans(nil, r)}
	case tagFenceProducer:
		return FenceProducer{ReadPartitionID(r), r.Int(), int16(r.Uint()), r.Int(), r.Uint()}
	}
	r.Err = fmt.Errorf("unknown operation %d", tag)
	return nil
}
