package transactions

import (
	"errors"
	"math"
	"slices"

	"leat/cluster/state"
	"leat/internal/fault"
	"leat/log/bus"
)

// phase is the state of the latest transaction of an ID. The numbers are stored.
type phase uint8

const (
	empty phase = iota // no transaction has begun in this epoch
	ongoing
	committing
	aborting
	committed
	aborted
)

// ending reports whether the outcome is decided, but some partitions may not know it.
func (p phase) ending() bool { return p == committing || p == aborting }

func (p phase) unfinished() bool { return p == ongoing || p.ending() }

func (p phase) name() bus.TransactionState {
	return [...]bus.TransactionState{
		bus.TransactionEmpty, bus.TransactionOngoing, bus.TransactionCommitting, bus.TransactionAborting,
		bus.TransactionCommitted, bus.TransactionAborted,
	}[p]
}

const (
	noProducer = -1
	// lastEpoch is the highest epoch that a producer gets. The one above it is reserved for fencing that producer.
	lastEpoch = math.MaxInt16 - 1
)

// errEnding is returned by a transition that is only possible once all partitions know the last outcome.
var errEnding = errors.New("the previous transaction is ending")

// status is what is stored about a transactional ID. Its methods are the transitions of the state machine: they return
// the next status, and have no side effects.
type status struct {
	bus.Transactor // Producer is noProducer if the ID is unknown
	// previous is an older instance that may still call InitProducer, because no other one has replaced it. Either it has
	// asked for the current epoch and may have missed the answer, or its transaction has timed out.
	previous bus.Transactor
	fenced   bool // the epoch was raised by an abort, and no producer has it
	restored bool // the producer comes from a backup

	phase     phase
	number    uint64 // of the latest transaction, from 1
	timeoutMs int64
	startedMs int64
	commitMs  int64 // the commit time while the phase is committing; 0 if it has none
	// The partitions in which an unfinished transaction may have records, and offsets of groups. Both are sorted.
	records, offsets []state.PartitionID
}

// nobody returns the instance that stands for no producer of an ID.
func nobody(id string) bus.Transactor { return bus.Transactor{ID: id, Producer: noProducer, Epoch: -1} }

// initialize gives the next epoch to a caller, which is nobody if it is a new instance. unused is a new producer ID, in
// case one is needed. If a transaction is open, initialize only aborts it: the result is then fenced, and the caller
// has to repeat the transition.
func (s status) initialize(caller bus.Transactor, timeoutMs, unused int64) (status, error) {
	switch {
	case caller.Producer == noProducer || s.Producer == noProducer || caller == s.Transactor:
	case s.restored && caller.Producer == s.Producer && caller.Epoch > s.Epoch: // it got its epoch after the backup
	case caller != s.previous:
		return s, errFenced(caller)
	case !s.fenced && !s.restored:
		return s, nil // a repetition
	}
	switch {
	case s.phase == ongoing:
		return s.fence(caller), nil
	case s.phase.ending():
		return s, errEnding
	}
	next := status{Transactor: s.Transactor, previous: caller, number: s.number, timeoutMs: timeoutMs}
	switch {
	case s.Producer == noProducer || s.Epoch >= lastEpoch:
		next.Producer, next.Epoch = unused, 0
	case s.IsStatement() != (unused <= bus.MaxStatementProducer): // a Kafka client has chosen the ID of a statement
		next.Producer, next.Epoch = unused, 0
	case s.restored: // the next epochs of the old producer ID may have been given out after the backup
		next.Producer, next.Epoch = unused, s.Epoch+1
	default:
		next.Epoch++
	}
	return next, nil
}

// fence aborts the open transaction without its producer, and raises the epoch. Otherwise the producer could send the
// rest of its records in a new transaction, and commit them. Only previous or a new instance can get the next epoch.
func (s status) fence(previous bus.Transactor) status {
	s.Epoch++
	s.phase, s.fenced, s.previous = aborting, true, previous
	return s
}

// check returns an error unless the caller is the current instance of the producer.
func (s status) check(caller bus.Transactor) error {
	switch {
	case s.Producer == noProducer || caller.Producer != s.Producer:
		return fault.New(fault.Conflict, bus.CodeProducerMismatch,
			"The transactional ID %q does not belong to producer %d", s.ID, caller.Producer)
	case s.restored: // the backup may lack a part of the transaction that the caller is in
		return fault.New(fault.Conflict, bus.CodeProducerMismatch,
			"The transactional ID %q was restored from a backup: initialize its producer again", s.ID)
	case caller.Epoch != s.Epoch || s.fenced:
		return errFenced(caller)
	}
	return nil
}

// addRecords adds partitions to the open transaction. It begins one if there is none.
func (s status) addRecords(caller bus.Transactor, partitions []state.PartitionID, nowMs int64) (status, error) {
	if err := s.check(caller); err != nil {
		return s, err
	}
	if s.phase.ending() {
		return s, errEnding
	}
	if s.phase != ongoing {
		s.phase, s.number, s.startedMs = ongoing, s.number+1, nowMs
	}
	s.records = union(s.records, partitions)
	return s, nil
}

// addOffsets notes the partitions in which the open transaction is going to store offsets.
func (s status) addOffsets(caller bus.Transactor, partitions []state.PartitionID) (status, error) {
	if err := s.check(caller); err != nil {
		return s, err
	}
	if s.phase != ongoing {
		return s, s.errNotOpen()
	}
	s.offsets = union(s.offsets, partitions)
	return s, nil
}

// decide sets the outcome of the open transaction. The last decision can be repeated, but not reversed.
//
// A producer may also abort the transaction that a timeout has aborted already. Clients do that before they ask for a
// new epoch, and give up if it fails. The old epoch stays fenced.
func (s status) decide(caller bus.Transactor, commit bool) (status, error) {
	if !commit && s.fenced && !s.restored && caller == s.previous && caller.Producer != noProducer {
		return s, nil
	}
	if err := s.check(caller); err != nil {
		return s, err
	}
	decided, done := aborting, aborted
	if commit {
		decided, done = committing, committed
	}
	switch s.phase {
	case ongoing:
		s.phase = decided
	case decided, done:
	default:
		return s, s.errNotOpen()
	}
	return s, nil
}

// abort aborts the open transaction for an operator. If only is not nil, it has to be a transaction of that instance.
func (s status) abort(only *bus.Transactor) (status, error) {
	switch {
	case s.Producer == noProducer:
		return s, errUnknown(s.ID)
	case s.phase == aborting || s.phase == aborted:
		return s, nil
	case s.phase != ongoing:
		return s, s.errNotOpen()
	case only != nil && (only.Producer != s.Producer || only.Epoch != s.Epoch):
		return s, s.check(*only)
	}
	return s.fence(nobody(s.ID)), nil
}

// complete records that all partitions know the outcome of a transaction that is ending.
func (s status) complete() status {
	if s.phase == committing {
		s.phase = committed
	} else {
		s.phase = aborted
	}
	s.records, s.offsets, s.commitMs = nil, nil, 0
	return s
}

// ref names the latest transaction in the commands for its partitions.
func (s status) ref() state.TxnRef {
	return state.TxnRef{
		Transactor: s.Transactor, Number: s.number, StartedMs: s.startedMs, DeadlineMs: s.startedMs + s.timeoutMs,
	}
}

// union returns a new sorted list with each partition of a and b once.
func union(a, b []state.PartitionID) []state.PartitionID {
	all := slices.Concat(a, b)
	slices.SortFunc(all, state.ComparePartitions)
	return slices.Compact(all)
}

func (s status) errNotOpen() error {
	return fault.New(fault.Conflict, bus.CodeTransactionState,
		"The transactional ID %q has no open transaction; its state is %s", s.ID, s.phase.name())
}

func errFenced(t bus.Transactor) error {
	return fault.New(fault.Conflict, bus.CodeProducerFenced, "Epoch %d of the transactional ID %q has ended: another "+
		"producer has taken over the ID, or its transaction was aborted by a timeout or an operator", t.Epoch, t.ID)
}

func errUnknown(id string) error {
	return fault.New(fault.NotFound, "unknown_transaction", "There is no transactional ID %q", id)
}
