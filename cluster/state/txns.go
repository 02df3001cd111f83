package state

import (
	"math"
	"slices"
	"sort"

	"leat/log"
	"leat/log/bus"
)

// These limit the memory for the transactions of producers. The end of a transaction is never refused because of them.
const (
	// MaxOpenTxns is how many transactions may be open in a partition. It is below ActiveProducers, so that there is
	// always a producer that can be forgotten.
	MaxOpenTxns = 5000
	// MaxPendingCommits is how many offsets of groups may wait for these transactions.
	MaxPendingCommits = 5000
	// MaxTxnRanges is how many ranges of aborted or undecided records a shard keeps before it refuses transactional
	// batches. A range is only forgotten when its partition is trimmed beyond it. Compaction does not suffice, because
	// another replica may still have the records.
	MaxTxnRanges = 16 << 20
)

// TxnRef identifies a transaction of a producer.
type TxnRef struct {
	bus.Transactor
	Number                uint64 // grows with each transaction of the producer
	StartedMs, DeadlineMs int64
}

// partitionTxns is what a partition knows about the transactions of producers.
type partitionTxns struct {
	open    []openTxn       // sorted by producer
	pending []PendingCommit // oldest first
	groups  map[string]int  // the number of elements of pending for each group; nil in a View
	hidden  spanSet         // aborted records and markers
}

type openTxn struct {
	TxnRef
	first   log.Offset // of its records, -1 if it has none
	end     log.Offset // one past its last record
	records spanSet

	preparedMs int64 // see PrepareTxn; 0 if it has not been prepared
}

// find returns the open transaction of a producer, or nil, and its place in t.open.
func (t *partitionTxns) find(producer int64) (*openTxn, int) {
	i := sort.Search(len(t.open), func(i int) bool { return t.open[i].Producer >= producer })
	if i == len(t.open) || t.open[i].Producer != producer {
		return nil, i
	}
	return &t.open[i], i
}

func (t *partitionTxns) freeze() partitionTxns {
	return partitionTxns{open: slices.Clone(t.open), pending: slices.Clone(t.pending), hidden: t.hidden}
}

// image encodes the transactions of a partition. The operations can be applied more than once.
func (t *partitionTxns) image(w *imageWriter, id PartitionID) {
	t.hidden.image(w, func(spans []span) Op { return hide{id, spans} })
	for i := 0; i < len(t.open) && w.full(); i++ {
		open := &t.open[i]
		w.piece = BeginTxn{id, open.TxnRef}.Append(w.piece)
		open.records.image(w, func(spans []span) Op { return txnRecords{id, open.Producer, spans} })
		if open.preparedMs != 0 {
			w.piece = PrepareTxn{id, open.Producer, open.Number, open.preparedMs}.Append(w.piece)
		}
	}
	for i := 0; i < len(t.pending) && w.full(); i++ {
		w.piece = t.pending[i].Append(w.piece)
	}
}

// OpenTxn returns the open transaction of a producer, and the offset of its first record, which is -1 if there is none.
func (p *Partition) OpenTxn(producer int64) (txn TxnRef, first log.Offset, ok bool) {
	if t, _ := p.txns.find(producer); t != nil {
		return t.TxnRef, t.first, true
	}
	return TxnRef{}, -1, false
}

// SharesOutcome reports whether a record of a producer is as visible as one that the producer appends now. If the
// producer has an open transaction, the record has to be part of it. Otherwise it must not have been aborted.
func (p *Partition) SharesOutcome(producer int64, record log.Offset) bool {
	if t, _ := p.txns.find(producer); t != nil {
		return t.first >= 0 && record >= t.first
	}
	for aborted := range p.txns.hidden.after(record) {
		return record < aborted.from
	}
	return true
}

// OpenTxns returns the number of open transactions.
func (p *Partition) OpenTxns() int { return len(p.txns.open) }

// HasUndecided reports whether an open transaction has records in the partition.
func (p *Partition) HasUndecided() bool {
	return slices.ContainsFunc(p.txns.open, func(t openTxn) bool { return t.first >= 0 })
}

// IsPrepared reports whether a producer has an open transaction that has been prepared, see PrepareTxn.
func (p *Partition) IsPrepared(producer int64) bool {
	t, _ := p.txns.find(producer)
	return t != nil && t.preparedMs != 0
}

// FirstPreparedMs returns the earliest time at which an open transaction with records in the partition was prepared;
// MaxInt64 if there is none.
func (p *Partition) FirstPreparedMs() int64 {
	first := int64(math.MaxInt64)
	for i := range p.txns.open {
		if t := &p.txns.open[i]; t.preparedMs != 0 && t.first >= 0 {
			first = min(first, t.preparedMs)
		}
	}
	return first
}

// LockHolder returns the producer of the open transaction that belongs to a bus.Lock.
func (p *Partition) LockHolder() (producer int64, locked bool) {
	for i := range p.txns.open {
		if t := &p.txns.open[i]; t.IsLock() {
			return t.Producer, true
		}
	}
	return 0, false
}

// HasRoomForOffset reports whether a producer can store a pending offset of a group within MaxPendingCommits. It can
// always replace its own, so that a request can be repeated.
func (p *Partition) HasRoomForOffset(producer int64, group string) bool {
	return len(p.txns.pending) < MaxPendingCommits || slices.ContainsFunc(p.txns.pending, func(c PendingCommit) bool {
		return c.Producer == producer && c.Commit.ID.Group == group
	})
}

// Pending returns the number of offsets in the shard that wait for the end of a transaction.
func (g Groups) Pending() int { return g.state.pending }

// OpenTxns returns the open transactions that began before a time, each with its partitions in no particular order. It
// leaves out the copies of moving partitions that clients do not write to.
func (s *State) OpenTxns(beforeMs int64) map[TxnRef][]PartitionID {
	all := make(map[TxnRef][]PartitionID)
	for id, p := range s.partitions {
		for _, t := range p.txns.open {
			if t.StartedMs < beforeMs && p.MoveState < Fenced {
				all[t.TxnRef] = append(all[t.TxnRef], id)
			}
		}
	}
	return all
}

// TxnRanges returns the number of ranges of aborted or undecided records in the shard.
func (s *State) TxnRanges() int { return s.txnRanges }

// TxnRangesByTopic divides TxnRanges by the IDs of the topics that have any.
func (s *State) TxnRangesByTopic() map[uint64]int {
	ranges := make(map[uint64]int)
	for id, p := range s.partitions {
		n := p.txns.hidden.spans
		for i := range p.txns.open {
			n += p.txns.open[i].records.spans
		}
		if n > 0 {
			ranges[id.Topic] += n
		}
	}
	return ranges
}

// IsPending reports whether an open transaction has an offset for a group.
func (g Groups) IsPending(id GroupID) bool {
	p := g.state.partitions[id.PartitionID]
	return p != nil && p.txns.groups[id.Group] > 0
}

// replaceSpans replaces a set of a partition or of an open transaction, and keeps TxnRanges up to date.
func (s *State) replaceSpans(set *spanSet, next spanSet) {
	s.txnRanges += next.spans - set.spans
	*set = next
}

// dropPending removes the pending offsets for which gone returns true. It calls gone once for each, oldest first.
func (s *State) dropPending(p *Partition, gone func(*PendingCommit) bool) {
	kept := p.txns.pending[:0]
	for i := range p.txns.pending {
		if c := &p.txns.pending[i]; gone(c) {
			s.countPending(p, &c.Commit, -1)
		} else {
			kept = append(kept, *c)
		}
	}
	clear(p.txns.pending[len(kept):])
	p.txns.pending = kept
	if len(kept) == 0 {
		p.txns.pending, p.txns.groups = nil, nil
	}
}

// countPending updates the counts for a pending offset that is added (1) or removed (-1).
func (s *State) countPending(p *Partition, c *Commit, change int) {
	s.pending, s.noteBytes = s.pending+change, s.noteBytes+int64(change)*c.Note.size()
	if p.txns.groups == nil {
		p.txns.groups = make(map[string]int)
	}
	if p.txns.groups[c.ID.Group] += change; p.txns.groups[c.ID.Group] == 0 {
		delete(p.txns.groups, c.ID.Group)
	}
}

// commitPending commits the pending offsets of a producer. Of several offsets of a group, the one that was stored last
// wins, in whichever order their transactions commit. So the older ones are dropped.
func (s *State) commitPending(p *Partition, producer int64) {
	ahead := make(map[string]bool) // the groups whose offset of this producer is further on in the list
	for _, c := range p.txns.pending {
		if c.Producer == producer {
			ahead[c.Commit.ID.Group] = true
			c.Commit.Apply(s)
		}
	}
	s.dropPending(p, func(c *PendingCommit) bool {
		if c.Producer == producer {
			delete(ahead, c.Commit.ID.Group)
			return true
		}
		return ahead[c.Commit.ID.Group]
	})
}

// forgetTxns releases the share of the shard's limits that a removed partition had.
func (s *State) forgetTxns(p *Partition) {
	s.replaceSpans(&p.txns.hidden, spanSet{})
	for i := range p.txns.open {
		s.replaceSpans(&p.txns.open[i].records, spanSet{})
	}
	s.dropPending(p, func(*PendingCommit) bool { return true })
}
