package statements

import (
	"context"
	"sync/atomic"

	"leat/queries/results/snapshot"
)

// Transaction is the moment at which the SELECTs of a REPEATABLE READ transaction see all tables and views. The first
// of them chooses it. The zero value is ready for use, and belongs to one session.
type Transaction struct {
	// first is kept until the end, because writes are checked against it. SELECTs use later once a write has followed it.
	first, later snapshot.Kept
	usesLater    atomic.Bool
	missed       atomic.Pointer[missedSources] // nil if there are none

	// Cursors run concurrently with the session, but do not use the fields below.
	wrote   bool
	written map[rowID]ownRow // since first
	dropped map[string]bool  // the names of the objects that it has dropped since first
}

// End releases the moments. The next SELECT chooses another one.
func (t *Transaction) End() {
	t.releaseAll()
	t.wrote = false
}

func (t *Transaction) releaseAll() {
	t.missed.Store(nil)
	t.first.Release()
	t.later.Release()
	t.usesLater.Store(false)
	t.written, t.dropped = nil, nil
}

// current returns the moment of the next SELECT.
func (t *Transaction) current() *snapshot.Kept {
	if t.usesLater.Load() {
		return &t.later
	}
	return &t.first
}

// noteDropped says that a name no longer means what it did at the first moment. t may be nil.
func (t *Transaction) noteDropped(name string) {
	if t == nil || !t.first.IsChosen() {
		return
	}
	if t.dropped == nil {
		t.dropped = map[string]bool{}
	}
	t.dropped[name] = true
}

// keptMoment returns the moment at which the current statement reads, or nil if it reads the newest rows. A statement
// that writes does so, except in writer.readAt.
func (e *execution) keptMoment() *snapshot.Kept {
	if e.Transaction == nil || e.writes {
		return e.readsAt
	}
	return e.Transaction.current()
}

// chooseMoment gives the transaction its moment, for a SELECT that needs to read nothing.
func (e *execution) chooseMoment(ctx context.Context) error {
	kept := e.keptMoment()
	if kept == nil || kept.IsChosen() {
		return nil
	}
	moment, err := e.await(ctx, nil, new(snapshot.Notices))
	if err != nil {
		return err
	}
	defer moment.Close()
	return moment.Fix(ctx, kept)
}

// leaveMoment is called after a write. The transaction would not see its own rows at its moment, so it takes a new one.
func (e *execution) leaveMoment() {
	t := e.Transaction
	if t == nil {
		return
	}
	t.wrote = true
	if t.current().IsChosen() {
		t.missed.Store(nil)
		t.later.Release()
		t.usesLater.Store(true)
		e.notify("the write is stored at once; the next SELECT of the transaction sees a later moment")
	}
}
