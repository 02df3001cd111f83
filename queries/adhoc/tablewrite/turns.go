package tablewrite

import (
	"context"
	"slices"
	"sync"
)

// turns queues the statements of a node by topic. Without it, all but one of them would be refused in each round.
type turns struct {
	mu     sync.Mutex
	queues map[queueID]*queue // only those with users
}

type queueID struct {
	topic   uint64
	passing bool // the queue is that of the statements which pass the others
}

type queue struct {
	taken  chan struct{} // has an element while it is some statement's turn
	users  int           // that have the turn or wait for it; guarded by turns.mu
	offers []*offer      // of those that wait, oldest first; guarded by turns.mu
}

// join returns a queue. The caller has to call part.
func (t *turns) join(id queueID) *queue {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.queues == nil {
		t.queues = make(map[queueID]*queue)
	}
	if t.queues[id] == nil {
		t.queues[id] = &queue{taken: make(chan struct{}, 1)}
	}
	t.queues[id].users++
	return t.queues[id]
}

func (t *turns) part(id queueID) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.queues[id].users--
	if t.queues[id].users == 0 {
		delete(t.queues, id)
	}
}

// turn is the place of one statement in the queue of its topic.
type turn struct {
	of    *turns
	queue queueID
	held  *queue // nil unless it is this statement's turn
}

// take returns when it is the statement's turn. If it has to wait, it calls waits first. Meanwhile another statement
// may accept the offer o, unless that is nil. Then take returns its outcome instead, and the statement has no turn.
func (t *turn) take(ctx context.Context, o *offer, waits func()) (accepted bool, _ error) {
	if t.held != nil {
		return false, nil
	}
	q := t.of.join(t.queue)
	select {
	case q.taken <- struct{}{}:
		t.held = q
		return false, nil
	default:
	}
	waits()
	var outcome chan error
	if o != nil {
		outcome = o.outcome
		t.of.post(q, o)
	}
	var err error
	select {
	case q.taken <- struct{}{}:
		t.held = q
	case err = <-outcome:
		t.of.part(t.queue)
		return true, err
	case <-ctx.Done():
		defer t.of.part(t.queue)
		err = ctx.Err()
	}
	if o != nil && !t.of.withdraw(q, o) {
		t.leave()
		return true, <-outcome
	}
	return false, err
}

func (t *turns) post(q *queue, o *offer) {
	t.mu.Lock()
	defer t.mu.Unlock()
	q.offers = append(q.offers, o)
}

// withdraw removes an offer. It returns false if that has been accepted.
func (t *turns) withdraw(q *queue, o *offer) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	at := slices.Index(q.offers, o)
	if at >= 0 {
		q.offers = slices.Delete(q.offers, at, at+1)
	}
	return at >= 0
}

// accept removes and returns the offers for which fits returns true. It has to be the statement's turn.
func (t *turn) accept(fits func(*offer) bool) (accepted []*offer) {
	t.of.mu.Lock()
	defer t.of.mu.Unlock()
	t.held.offers = slices.DeleteFunc(t.held.offers, func(o *offer) bool {
		if !fits(o) {
			return false
		}
		accepted = append(accepted, o)
		return true
	})
	return accepted
}

// leave ends the statement's turn, if it has it.
func (t *turn) leave() {
	if t.held != nil {
		<-t.held.taken
		t.held = nil
		t.of.part(t.queue)
	}
}
