package session

import (
	"slices"
	"strings"

	"leat/queries/adhoc/statements"
	"leat/queries/sql"
	"leat/queries/sql/settings"
	"leat/queries/sql/sqlstate"
)

// A transaction covers the settings and the portals of a session, but not its writes: each of these is stored when its
// statement ends. So a rollback that would have to undo one does the rest of its work, and then fails.

// state is what a rollback returns to.
type state struct {
	lasting, current *settings.Values // without and with the changes that end with the transaction
	writes, portals  int64            // counts since the session began
}

// block is the current transaction. Unless BEGIN has opened it, it ends at the next call of Sync.
type block struct {
	open, failed bool
	script       bool // see Session.Run
	pipeline     bool // see Session.Execute
	queried      bool // a query has run, so the isolation level is fixed
	began        state
	savepoints   []savepoint
	moment       *statements.Transaction // nil unless its queries share one
}

type savepoint struct {
	name  string
	state state
}

func (p savepoint) bytes() int64 { return int64(256 + len(p.name) + 2*p.state.current.Bytes()) }

// Sync ends a transaction that BEGIN has not opened. It returns the status for the message ReadyForQuery.
func (s *Session) Sync() byte {
	switch {
	case s.block.failed:
		return 'E'
	case s.block.open:
		return 'T'
	}
	s.end()
	return 'I'
}

// Fail has to be called for every error that the client gets. It reports whether the client may now believe that writes
// have been undone.
func (s *Session) Fail() (stored bool) {
	s.block.failed = s.block.open
	if !s.block.open {
		stored = s.rollBack(s.block.began) != nil
		s.end()
	}
	return stored
}

// checkUsable refuses a command in a transaction that has failed, unless it ends that.
func (s *Session) checkUsable(command any) error {
	if t, ok := command.(*sql.Transaction); !s.block.failed || ok && (t.Tag == "COMMIT" || t.Tag == "ROLLBACK") {
		return nil
	}
	return sqlstate.Errorf(sqlstate.InFailedSQLTransaction,
		"current transaction is aborted, commands ignored until end of transaction block")
}

// checkWritable refuses a command that changes rows or definitions, if the settings say so.
func (s *Session) checkWritable(command any) error {
	if s.Settings().ReadOnly() {
		return sqlstate.Errorf(sqlstate.ReadOnlySQLTransaction, "cannot write in a read-only transaction")
	}
	if _, onlyWaits := command.(*sql.Refresh); onlyWaits || !s.block.open || !s.Settings().RefusesWritesInTransaction() {
		return nil
	}
	return sqlstate.Errorf(sqlstate.ActiveSQLTransaction,
		"cannot write inside a transaction block, because ROLLBACK could not undo the write").
		WithHint("Use autocommit, or allow it for one transaction with SET LOCAL %s = off.",
			settings.RefuseWritesInTransaction)
}

func errNoBlock(what string) *sqlstate.Error {
	return sqlstate.Errorf(sqlstate.NoActiveSQLTransaction, "%s can only be used in transaction blocks", what)
}

func (s *Session) transact(t *sql.Transaction) (tag string, _ error) {
	switch {
	case (t.Savepoint != "" || t.Chain) && !s.block.open:
		return "", errNoBlock("a savepoint or AND CHAIN")
	case t.Savepoint != "":
		return t.Tag, s.useSavepoint(t)
	case t.Tag == "COMMIT", t.Tag == "ROLLBACK":
		return s.finish(t)
	case s.block.open:
		s.config.Client.Warn(sqlstate.Errorf(sqlstate.ActiveSQLTransaction, "there is already a transaction in progress"))
	}
	err := s.change(t.Modes...)
	s.block.open = s.block.open || err == nil
	return t.Tag, err
}

func (s *Session) finish(t *sql.Transaction) (tag string, err error) {
	if !s.block.open {
		s.config.Client.Warn(sqlstate.Errorf(sqlstate.NoActiveSQLTransaction, "there is no transaction in progress"))
	}
	ended := s.Settings()
	if tag = t.Tag; tag == "ROLLBACK" || s.block.failed {
		tag, err = "ROLLBACK", s.rollBack(s.block.began)
	}
	s.end()
	if t.Chain && err == nil {
		readOnly, _ := ended.Get(readOnlySetting) // it exists
		s.block.open, err = true, s.change(sql.Setting{Name: readOnlySetting, Value: readOnly},
			sql.Setting{Name: isolationSetting, Value: string(ended.Isolation())})
	}
	return tag, err
}

func (s *Session) useSavepoint(t *sql.Transaction) error {
	if t.Tag == "SAVEPOINT" {
		p := savepoint{strings.Clone(t.Savepoint), s.state}
		err := s.keep(p.bytes())
		if err == nil {
			s.block.savepoints = append(s.block.savepoints, p)
		}
		return err
	}
	for i, p := range slices.Backward(s.block.savepoints) {
		switch {
		case p.name != t.Savepoint:
		case t.Tag == "RELEASE":
			s.releaseFrom(i)
			return nil
		default:
			s.releaseFrom(i + 1)
			return s.rollBack(p.state)
		}
	}
	return sqlstate.Errorf(sqlstate.InvalidSavepointSpecification, "savepoint %q does not exist", t.Savepoint)
}

func (s *Session) releaseFrom(first int) {
	for _, p := range s.block.savepoints[first:] {
		s.memory.Give(p.bytes())
	}
	s.block.savepoints = slices.Delete(s.block.savepoints, first, len(s.block.savepoints))
}

func (s *Session) rollBack(to state) error {
	s.closePortals(func(p *Portal) bool { return p.number > to.portals })
	s.state.lasting, s.state.current, s.block.failed = to.lasting, to.current, false
	if n := s.state.writes - to.writes; n > 0 {
		return sqlstate.Errorf(sqlstate.FeatureNotSupported, "the changes of %d earlier statement(s) have been stored, "+
			"and cannot be rolled back", n).WithHint("Each statement takes effect by itself, also within BEGIN and COMMIT. "+
			"SET %s = on refuses such writes.", settings.RefuseWritesInTransaction)
	}
	return nil
}

func (s *Session) end() {
	s.closePortals(func(p *Portal) bool { return !p.hold })
	s.leaveMoment()
	s.releaseFrom(0)
	s.state.current = s.state.lasting
	s.block = block{began: s.state}
}
