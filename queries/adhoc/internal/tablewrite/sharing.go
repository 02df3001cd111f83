package tablewrite

import (
	"context"
	"time"

	"leat/internal/arrival"
	"leat/internal/fault"
	"leat/log"
	"leat/log/bus"
)

// A lock takes several raft commits, during which the other statements of the node queue up. Statements that have not
// read the table can be committed in any order. So they use group commit: if the statement that holds the lock has not
// read the table either, it commits their records after its own.

// offer holds the records of a waiting statement, which the statement that has the turn may commit for it.
type offer struct {
	attempt *Attempt
	arrived time.Time
	client  arrival.Client // may be nil
	outcome chan error     // gets one value if the offer is accepted, before the turn of the accepting statement ends
}

// arrivalOf returns when the request of a statement arrived; the zero time if that is not known.
func arrivalOf(ctx context.Context) time.Time {
	if stamp := arrival.FromContext(ctx); stamp != nil {
		return stamp.At
	}
	return time.Time{}
}

// canShare reports whether the records of an attempt can be committed together with others.
func (a *Attempt) canShare() bool { return !a.hasRead() && a.sizeBytes() <= appendBytes }

// acceptOffers accepts the offers that can be committed under the lock, whose partitions end at locked. It returns
// them, and an attempt with the records of w.last and of these offers.
func (w *write) acceptOffers(ctx context.Context, locked map[int32]log.Offset) (accepted []*offer, all *Attempt) {
	if !w.last.canShare() {
		return nil, w.last
	}
	size, arrived := w.last.sizeBytes(), arrivalOf(ctx)
	accepted = w.turn.accept(func(o *offer) bool {
		if o.client != nil && o.client.Abandoned() {
			return false
		}
		// The log refuses stale requests, but checks only that of the committing statement. So skip older offers, which may
		// already be stale.
		if o.arrived.Before(arrived) || !o.attempt.holdsAt(locked) || size+o.attempt.sizeBytes() > appendBytes {
			return false
		}
		size += o.attempt.sizeBytes()
		return true
	})
	if accepted == nil {
		return nil, w.last
	}
	all = newAttempt(w, nil)
	all.include(w.last)
	for _, o := range accepted {
		all.include(o.attempt)
	}
	return accepted, all
}

// onBehalfOf returns the context for a commit that includes accepted offers. If any of their clients leaves, the lock
// is lost, and each statement tries again by itself.
func onBehalfOf(ctx context.Context, accepted []*offer) context.Context {
	clients := []arrival.Client{arrival.ClientOf(ctx)}
	for _, o := range accepted {
		clients = append(clients, o.client)
	}
	return arrival.WithClients(ctx, clients)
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

// answerOffers sends the outcome of the commit to the statements of the accepted offers. If an error proves that
// nothing was committed, each of them retries by itself, because the error may concern only the accepting statement.
func answerOffers(accepted []*offer, outcome error) {
	if outcome != nil && fault.KindOf(outcome) != fault.Timeout {
		outcome = fault.New(fault.Conflict, bus.CodeLockLost, "another statement in the same batch of writes has failed")
	}
	for _, o := range accepted {
		o.outcome <- outcome
	}
}
