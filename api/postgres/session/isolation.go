package session

import (
	"leat/queries/adhoc/statements"
	"leat/queries/sql/scalar"
	"leat/queries/sql/settings"
	"leat/queries/sql/sqlstate"
)

// The queries of a transaction above the level read committed share a moment. Here a query is any statement that reads
// or writes tables, or could.

// The settings with the modes of the current transaction.
const isolationSetting, readOnlySetting = "transaction_isolation", "transaction_read_only"

// query returns the request for a query that is about to run.
func (s *Session) query(params []*scalar.Expr) (statements.Request, error) {
	r, level := s.request(params), s.Settings().Isolation()
	if level == settings.Serializable && !s.Settings().ReadOnly() {
		return r, sqlstate.Errorf(sqlstate.FeatureNotSupported, "a SERIALIZABLE transaction has to be READ ONLY").
			WithHint("Add READ ONLY, or use REPEATABLE READ. A commit checks the rows that a transaction has written, " +
				"but not those that it has only read.")
	}
	b := &s.block
	if b.txn == nil && (b.open || b.continues) {
		b.txn = &statements.Transaction{Repeatable: level.KeepsMoment(), Memory: writeMemory{s.config.Writes, s.config.Pool}}
	}
	// A last statement that depends on no earlier one commits by itself, and so runs again after a conflict.
	if b.open || b.continues || b.txn.HasWrites() || b.txn.HasMoment() {
		r.Transaction = b.txn
	}
	b.queried, r.Described = true, s.described
	return r, nil
}

// checkIsolation refuses a change of the level that comes too late. The two lowest levels mean the same.
func (s *Session) checkIsolation(next settings.Isolation) error {
	switch level := s.Settings().Isolation(); {
	case next == level || !next.KeepsMoment() && !level.KeepsMoment():
	case s.block.queried:
		return sqlstate.Errorf(sqlstate.ActiveSQLTransaction,
			"SET TRANSACTION ISOLATION LEVEL must be called before any query")
	case len(s.block.savepoints) > 0:
		return sqlstate.Errorf(sqlstate.ActiveSQLTransaction,
			"SET TRANSACTION ISOLATION LEVEL must not be called in a subtransaction")
	}
	return nil
}

// keepIsolation returns next with the level of the current transaction, because a new default applies to later ones.
func (s *Session) keepIsolation(next *settings.Values) (*settings.Values, error) {
	if level := s.Settings().Isolation(); level != next.Isolation() {
		return next.With(isolationSetting, string(level))
	}
	return next, nil
}

// leaveTransaction discards the uncommitted writes, and lets the next query choose a level and a moment again.
func (s *Session) leaveTransaction() {
	txn := s.block.txn
	txn.RollBackTo(0)
	s.block.txn, s.block.queried = nil, false
	s.release(txn)
}

// release ends txn unless it is current, or a cursor still reads its moment. A cursor WITH HOLD can be the last.
func (s *Session) release(txn *statements.Transaction) {
	if txn == nil || txn == s.block.txn {
		return
	}
	for _, p := range s.portals {
		if p.txn == txn {
			return
		}
	}
	txn.End()
}
