// Package turns divides a node's allowance of small commits among its queries.
//
// A query that has caught up ends its epoch at once, so that its results have no delay. But a commit costs about the
// same however few rows it has, and a thousand queries over one topic would make a thousand commits for each record. So
// after each such epoch, a query reserves a turn and reads nothing until that has come. The records that arrive
// meanwhile share its next commit.
//
// Invariants:
//
//  1. A query never waits before an epoch unless it has just ended one. So a query that rarely gets a record answers at
//     once, however busy the others are.
//  2. No query waits while some of the allowance is left, or while only a few queries are active.
//  3. No wait is longer than MaxWait, even if the allowance is then exceeded.
package turns

import (
	"slices"
	"sync"
	"time"

	"leat/internal/tick"
)

const (
	// MaxWait is the longest wait for a turn. It leaves a query enough time to be less than three seconds behind.
	MaxWait = 2400 * time.Millisecond
	// burstTime is the time for which an unused allowance is saved up.
	burstTime = 250 * time.Millisecond
	// fewQueries is how many queries may commit as often as they like, as long as no other one does.
	fewQueries = 4
	// A long wait ends at a multiple of its length divided by roundingShare, rounded down to a power of two. The queries
	// that wake together then share a write and a sync of the log.
	roundingShare = 32
)

// Allowance is the rate of small commits on a node. It is safe for concurrent use.
type Allowance struct {
	interval time.Duration // between two turns; 0 = there is no limit

	mu sync.Mutex
	// These are the times of the last turns that have been reserved. Queries that are watched have turns of their own, so
	// they wait only for each other.
	usual, watched time.Time
	recent         []*Ticket // the last fewQueries different ones that have ended an epoch, the latest last
}

// NewAllowance returns an allowance of so many commits a second. With 0, no query ever waits.
func NewAllowance(perSecond int) *Allowance {
	if perSecond <= 0 {
		return &Allowance{}
	}
	return &Allowance{interval: time.Second / time.Duration(perSecond)}
}

// Ticket is the place of one query in an Allowance. It is safe for concurrent use.
type Ticket struct {
	of           *Allowance
	woken        chan struct{}
	watchedUntil time.Time // guarded by Allowance.mu
}

// NewTicket returns the ticket for a query.
func (a *Allowance) NewTicket() *Ticket { return &Ticket{of: a, woken: make(chan struct{}, 1)} }

// Reserve counts an epoch that has just ended, and returns the time at which the query may begin its next one.
func (t *Ticket) Reserve(now time.Time) time.Time {
	a := t.of
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.interval == 0 || a.isAmongFew(t) {
		return now
	}
	last := &a.usual
	if now.Before(t.watchedUntil) {
		last = &a.watched
	}
	wait := min(max(last.Sub(now), -burstTime)+a.interval, MaxWait)
	*last = now.Add(wait)
	if wait <= 0 {
		return now
	}
	step := time.Millisecond
	for 2*step <= wait/roundingShare {
		step *= 2
	}
	return now.Add(wait - time.Duration(last.UnixNano())%step)
}

// isAmongFew records that a query has ended an epoch. It reports whether fewer than fewQueries others have done so
// since its previous one. It needs mu.
func (a *Allowance) isAmongFew(t *Ticket) bool {
	at := slices.Index(a.recent, t)
	switch {
	case at >= 0:
		a.recent = slices.Delete(a.recent, at, at+1)
	case len(a.recent) == fewQueries:
		a.recent = slices.Delete(a.recent, 0, 1)
	}
	a.recent = append(a.recent, t)
	return at >= 0
}

// Wake ends the wait of the query for its turn. If it is not waiting, that holds for its next wait.
func (t *Ticket) Wake() {
	tick.Signal(t.woken)
}

// Woken returns the channel that receives a value after Wake.
func (t *Ticket) Woken() <-chan struct{} { return t.woken }

// Watch says that somebody is waiting for new results of the query, from now on and for some time.
func (t *Ticket) Watch(now time.Time, span time.Duration) {
	t.of.mu.Lock()
	defer t.of.mu.Unlock()
	if !now.Before(t.watchedUntil) {
		t.Wake()
	}
	if until := now.Add(span); until.After(t.watchedUntil) {
		t.watchedUntil = until
	}
}
