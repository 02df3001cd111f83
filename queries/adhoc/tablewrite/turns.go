package tablewrite

import (
	"context"
	"sync"
)

// turns queues the statements of a node by topic. Without it, all but one of them would be refused in each round.
type turns struct {
	mu     sync.Mutex
	queues map[uint64]*queue // by the ID of the topic; only those with users
}

type queue struct {
	taken chan struct{} // has an element while it is some statement's turn
	users int           // that have the turn or wait for it; guarded by turns.mu
}

// join returns the queue of a topic. The caller has to call part.
func (t *turns) join(topic uint64) *queue {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.queues == nil {
		t.queues = make(map[uint64]*queue)
	}
	if t.queues[topic] == nil {
		t.queues[topic] = &queue{taken: make(chan struct{}, 1)}
	}
	t.queues[topic].users++
	return t.queues[topic]
}

func (t *turns) part(topic uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.queues[topic].users--
	if t.queues[topic].users == 0 {
		delete(t.queues, topic)
	}
}

// turn is the place of one statement in the queue of its topic.
type turn struct {
	of    *turns
	topic uint64
	held  *queue // nil unless it is this statement's turn
}

// take returns when it is the statement's turn. If it has to wait, it calls waits first.
func (t *turn) take(ctx context.Context, waits func()) error {
	if t.held != nil {
		return nil
	}
	q := t.of.join(t.topic)
	select {
	case q.taken <- struct{}{}:
	default:
		waits()
		select {
		case q.taken <- struct{}{}:
		case <-ctx.Done():
			t.of.part(t.topic)
			return ctx.Err()
		}
	}
	t.held = q
	return nil
}

// leave ends the statement's turn, if it has it.
func (t *turn) leave() {
	if t.held != nil {
		<-t.held.taken
		t.held = nil
		t.of.part(t.topic)
	}
}
