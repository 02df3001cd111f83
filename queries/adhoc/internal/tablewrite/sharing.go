package tablewrite

import (
	"context"
	"slices"
	"time"

	"leat/internal/arrival"
	"leat/internal/fault"
	"leat/log"
	"leat/log/bus"
)

// While a statement commits, the other statements of the node queue up. Those whose records do not depend on the table
// use group commit: the statement that has the turn commits their records after its own. There are two such kinds:
//
//   - Statements that have not read the table can be committed in any order. They queue only for a lock.
//   - Statements that only have a Condition can be committed together if all conditions hold and their keys differ.

// offer holds the records of a waiting statement, which the statement that has the turn may commit for it.
type offer struct {
	attempt *Attempt
	arrived time.Time
	client  arrival.Client // may be nil
	outcome chan error     // gets one value if the offer is accepted, before the turn of the accepting statement ends
}

func (o *offer) isAbandoned() bool { return o.client != nil && o.client.Abandoned() }

// arrivalOf returns when the request of a statement arrived; the zero time if that is not known.
func arrivalOf(ctx context.Context) time.Time {
	if stamp := arrival.FromContext(ctx); stamp != nil {
		return stamp.At
	}
	return time.Time{}
}

// canShare reports whether the records of an attempt can be committed together with others.
func (w *write) canShare(a *Attempt) bool {
	return !w.alone && (a == w.fixed || !a.hasRead()) && a.sizeBytes() <= appendBytes
}

// offer returns nil if the records of an attempt cannot be offered.
func (w *write) offer(ctx context.Context, a *Attempt) *offer {
	if !w.canShare(a) {
		return nil
	}
	return &offer{attempt: a, arrived: arrivalOf(ctx), client: arrival.ClientOf(ctx), outcome: make(chan error, 1)}
}

// batch is the commit of the last attempt of a statement, and of the offers that the statement has accepted.
type batch struct {
	write    *write
	all      *Attempt // has the records of all these statements
	accepted []*offer
	outcome  error // of the commit, if settled is true
	settled  bool
}

// newBatch returns a batch without offers. The caller must defer a call of answer.
func (w *write) newBatch() *batch { return &batch{write: w, all: w.last} }

// accept adds the offers of the same kind whose partitions the commit can cover. The statement must have the turn.
func (b *batch) accept(ctx context.Context, covers func(*Attempt) bool) {
	w, own := b.write, b.all
	if !w.canShare(own) {
		return
	}
	size, arrived := own.sizeBytes(), arrivalOf(ctx)
	var keys keySet
	b.accepted = w.turn.accept(func(o *offer) bool {
		other := o.attempt
		switch {
		case o.isAbandoned():
		// The log refuses stale requests, but checks only that of the committing statement. So skip older offers, which may
		// already be stale.
		case o.arrived.Before(arrived):
		case (other.condition == nil) != (own.condition == nil), other.write.topic.Partitions != w.topic.Partitions:
		case size+other.sizeBytes() > appendBytes, !covers(other):
		case own.condition == nil || keys.addDistinct(own, other):
			size += other.sizeBytes()
			return true
		}
		return false
	})
	for i := 0; i < len(b.accepted) && own.condition != nil; {
		o := b.accepted[i]
		if o.attempt.condition(ctx, own.locked) == nil {
			i++
			continue
		}
		b.accepted = slices.Delete(b.accepted, i, i+1)
		o.outcome <- fault.New(fault.Conflict, bus.CodePartitionChanged, "the statement has to check its condition itself")
	}
	if len(b.accepted) == 0 {
		return
	}
	b.all = newAttempt(w, own.locked)
	b.all.ends = own.ends
	b.all.include(own)
	for _, o := range b.accepted {
		b.all.include(o.attempt)
	}
}

// keySet has the keys of the records in a batch. It is nil until there is an offer.
type keySet map[string]bool

// addDistinct adds the keys of other, unless one of them is already in the set, which begins with the keys of own.
func (s *keySet) addDistinct(own, other *Attempt) bool {
	if *s == nil {
		*s = keySet{}
		s.add(own)
	}
	for r := range other.Records() {
		if (*s)[string(r.Key)] {
			return false
		}
	}
	s.add(other)
	return true
}

func (s *keySet) add(a *Attempt) {
	for r := range a.Records() {
		(*s)[string(r.Key)] = true
	}
}

// onBehalfOf returns the context for the commit. If any client of the batch leaves, the commit is refused, and each
// statement tries again by itself.
func (b *batch) onBehalfOf(ctx context.Context) context.Context {
	if len(b.accepted) == 0 {
		return ctx
	}
	clients := []arrival.Client{arrival.ClientOf(ctx)}
	for _, o := range b.accepted {
		clients = append(clients, o.client)
	}
	return arrival.WithClients(ctx, clients)
}

// settle notes the outcome of the commit, and returns that for the committing statement. If the commit was refused
// after another client of the batch had left, the statement tries again alone.
func (b *batch) settle(outcome error) error {
	b.outcome, b.settled = outcome, true
	if outcome == nil || fault.KindOf(outcome) == fault.Timeout || !slices.ContainsFunc(b.accepted, (*offer).isAbandoned) {
		return outcome
	}
	b.write.alone = true
	return errBatchFailed()
}

func errBatchFailed() error {
	return fault.New(fault.Conflict, bus.CodeLockLost, "another statement in the same batch of writes has failed")
}

// answer sends the outcome to the statements of the accepted offers. It does so even after a panic, because they wait
// without a timeout. If an error proves that nothing was committed, each of them retries by itself.
func (b *batch) answer() {
	for _, o := range b.accepted {
		switch {
		case !b.settled:
			o.outcome <- fault.New(fault.Timeout, codeUnknownOutcome,
				"another statement in the same batch of writes has crashed")
		case b.outcome != nil && fault.KindOf(b.outcome) != fault.Timeout:
			o.outcome <- errBatchFailed()
		default:
			o.outcome <- b.outcome
		}
	}
}

// include appends copies of the records of another attempt. Each partition gets one block.
func (a *Attempt) include(other *Attempt) {
	for partition, list := range other.records {
		if a.records[partition] == nil {
			a.records[partition] = make([]log.Block, 1)
		}
		for i := range list {
			a.records[partition][0].Append(&list[i])
		}
	}
}
