package gate

import (
	"context"
	"slices"
	"time"
)

const (
	// modestBytes is the largest account of the class modest. It fits a record of 1 MiB with its copies.
	modestBytes = 4 << 20
	// reviewInterval is how often a budget with waiters looks at its limit and its overdrafts.
	reviewInterval = 100 * time.Millisecond
)

// class groups accounts by size. Modest accounts do not queue behind large ones.
type class int

const (
	modest class = iota
	large
	numClasses
)

// share returns how much of limit may be in use after an account of the class has grown.
func (c class) share(limit int64) int64 {
	if c == large {
		return limit - limit/4
	}
	return limit
}

// queue has the accounts that wait for a budget. Each class is served oldest first.
//
// Requests hold memory while they wait for more, and one request may be larger than the limit. So each class has one
// overdraft: an account that grows without regard to the limit, and leaves the limit to the others. The large overdraft
// never waits, and the modest one waits only for the large one, so there is no deadlock.
type queue struct {
	waiters    []*waiter // by ticket
	tickets    uint64    // the last one given out
	overdrafts [numClasses]overdraft
	reviewing  bool // a call of review is scheduled
}

type waiter struct {
	account *Account
	bytes   int64
	ticket  uint64
	granted chan struct{}
}

// classOf returns the class of an account after it has grown by bytes.
func (b *Budget) classOf(a *Account, bytes int64) class {
	if counted(max(a.Held()+bytes, a.expected.Load())) > min(modestBytes, b.size/8) {
		return large
	}
	return modest
}

// covered returns the bytes in use outside the overdrafts. The caller holds mu.
func (b *Budget) covered() int64 {
	used := b.used
	for i := range b.queue.overdrafts {
		if a := b.queue.overdrafts[i].account; a != nil {
			used -= counted(a.Held())
		}
	}
	return used
}

// fits reports whether an account can grow by bytes within its share of limit. The caller holds mu.
func (b *Budget) fits(a *Account, bytes, limit int64) bool {
	more := counted(a.Held()+bytes) - counted(a.Held())
	return !a.overdrawn.Load() && b.covered()+more <= b.classOf(a, bytes).share(limit)
}

// mayOverdraw reports whether an account has an overdraft that is good for a class.
func (q *queue) mayOverdraw(a *Account, c class) bool {
	return q.overdrafts[c].account == a || q.overdrafts[large].account == a
}

// grant charges bytes unless the account has to wait. The caller holds mu.
func (b *Budget) grant(a *Account, bytes int64) bool {
	q, c := &b.queue, b.classOf(a, bytes)
	if a.ticket.Load() == 0 {
		q.tickets++
		a.ticket.Store(q.tickets)
	}
	isAhead := func(w *waiter) bool { return w.ticket < a.ticket.Load() && b.classOf(w.account, w.bytes) == c }
	ok := q.mayOverdraw(a, c) || b.fits(a, bytes, b.limit()) && !slices.ContainsFunc(q.waiters, isAhead)
	if ok {
		a.add(bytes)
	}
	return ok
}

// wait queues an account until it is charged bytes, or ctx ends.
func (b *Budget) wait(ctx context.Context, a *Account, bytes int64) error {
	w := b.enqueue(a, bytes)
	select {
	case <-w.granted:
		return nil
	case <-ctx.Done():
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	i := slices.Index(b.queue.waiters, w)
	if i < 0 {
		return nil
	}
	b.queue.waiters = slices.Delete(b.queue.waiters, i, i+1)
	b.admit()
	return ctx.Err()
}

func (b *Budget) enqueue(a *Account, bytes int64) *waiter {
	b.mu.Lock()
	defer b.mu.Unlock()
	q, w := &b.queue, &waiter{a, bytes, a.ticket.Load(), make(chan struct{})}
	if a.overdrawn.Load() { // it has outgrown the modest overdraft, which others need
		w.ticket = 0
	}
	i := len(q.waiters)
	for i > 0 && q.waiters[i-1].ticket > w.ticket {
		i--
	}
	q.waiters = slices.Insert(q.waiters, i, w)
	b.admit()
	b.announceShortage()
	b.scheduleReview()
	return w
}

// admit ends the overdrafts that are no longer needed, and serves the waiters that can continue. The caller holds mu.
func (b *Budget) admit() {
	q := &b.queue
	if len(q.waiters) == 0 && q.overdrafts[modest].account == nil && q.overdrafts[large].account == nil {
		return
	}
	limit := b.limit()
	for c := range numClasses {
		b.settle(&q.overdrafts[c], c.share(limit))
	}
	var blocked [numClasses]bool
	q.waiters = slices.DeleteFunc(q.waiters, func(w *waiter) bool {
		a, c := w.account, b.classOf(w.account, w.bytes)
		switch {
		case q.mayOverdraw(a, c), a.Held()+w.bytes <= FreeBytes:
		case blocked[c]:
			return false
		case b.fits(a, w.bytes, limit):
		case q.overdrafts[c].account == nil:
			q.overdraw(a, c)
		default:
			blocked[c] = true
			return false
		}
		a.add(w.bytes)
		close(w.granted)
		return true
	})
}

// scheduleReview makes sure that review runs while there are waiters. The caller holds mu.
func (b *Budget) scheduleReview() {
	if len(b.queue.waiters) > 0 && !b.queue.reviewing {
		b.queue.reviewing = true
		time.AfterFunc(reviewInterval, b.review)
	}
}

// review serves waiters after the limit has risen, and reclaims the memory that keeps them waiting.
func (b *Budget) review() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.admit()
	for c := range numClasses {
		if slices.ContainsFunc(b.queue.waiters, func(w *waiter) bool { return b.classOf(w.account, w.bytes) == c }) {
			b.reclaim(&b.queue.overdrafts[c])
		}
	}
	b.admit()
	if len(b.queue.waiters) > 0 {
		b.interruptStalled()
	}
	b.queue.reviewing = false
	b.scheduleReview()
}
