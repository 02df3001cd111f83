package statements

import "leat/queries/adhoc/snapshot"

// Transaction is the moment at which the SELECTs of a REPEATABLE READ transaction see all tables and views. The first
// of them chooses it. The zero value is ready for use, and belongs to one session.
type Transaction struct{ kept snapshot.Kept }

// End releases the moment. The next SELECT chooses another one.
func (t *Transaction) End() { t.kept.Release() }

// keptMoment returns the moment at which the current statement reads, or nil if it reads the newest rows. A statement
// that writes does so, because it would otherwise overwrite what has been written since.
func (e *execution) keptMoment() *snapshot.Kept {
	if e.Transaction == nil || e.writes {
		return nil
	}
	return &e.Transaction.kept
}

// leaveMoment is called after a write. The transaction would not see its own rows at its moment, so it takes a new one.
func (e *execution) leaveMoment() {
	if e.Transaction != nil && e.Transaction.kept.Release() {
		e.notify("the write is stored at once, so the next SELECT of the transaction sees a later moment")
	}
}
