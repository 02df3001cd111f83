package tablewrite

import (
	"context"
	"slices"
	"sync"
)

// turns serializes the statements of a node that write to the same topic. If they ran concurrently, all but one would
// conflict and have to retry.
type turns struct {
	mu     sync.Mutex
	queues map[queueID]*queue // a queue is deleted when it has no users
}

type queueID struct {
	topic   uint64
	passing bool // the queue for statements that bypass locks; see passing.go
}

type queue struct {
	taken  chan struct{} // a semaphore: full while a statement has the turn
	users  int           // statements that have the turn or wait for it; guarded by turns.mu
	offers []*offer      // offers of the waiting statements, oldest first; guarded by turns.mu
}

// join returns the queue id, and creates it if necessary. The caller must call part when it is done.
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

// take blocks until it is the statement's turn. If it has to wait, it first calls waits. Meanwhile another statement
// may accept the offer o, which may be nil. take then returns true and the outcome of that commit, without taking the
// turn.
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

// withdraw removes o from q. It returns false if o has already been accepted.
func (t *turns) withdraw(q *queue, o *offer) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	at := slices.Index(q.offers, o)
	if at >= 0 {
		q.offers = slices.Delete(q.offers, at, at+1)
	}
	return at >= 0
}

// accept removes and returns the offers for which fits returns true. The caller must have the turn.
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
