package session

import (
	"context"
	"slices"
	"strings"

	"leat/queries/adhoc/statements"
	"leat/queries/sql"
	"leat/queries/sql/settings"
	"leat/queries/sql/sqlstate"
)

// A transaction covers the writes, the settings and the portals of a session. A change of a definition takes effect at
// once, and a rollback warns that it stays.

// state is what a rollback returns to.
type state struct {
	lasting, current     *settings.Values // without and with the changes that end with the transaction
	definitions, portals int64            // counts since the session began
}

// block is the current transaction. Unless BEGIN has opened it, it is committed by the next call of EndImplicit.
type block struct {
	open, failed bool
	script       bool // see Session.Run
	continues    bool // further statements may follow the current one before EndImplicit
	queried      bool // a query has run, so the isolation level is fixed
	began        state
	savepoints   []savepoint
	txn          *statements.Transaction // nil until a query needs it
}

type savepoint struct {
	name   string
	state  state
	writes int // see statements.Transaction.Savepoint
}

func (p savepoint) bytes() int64 { return int64(256 + len(p.name) + 2*p.state.current.Bytes()) }

// EndImplicit commits and ends a transaction that BEGIN has not opened. Call it after the last statement of a script,
// and for the message Sync.
func (s *Session) EndImplicit(ctx context.Context) error {
	if s.block.open {
		return nil
	}
	defer s.end()
	return s.commit(ctx)
}

// CommitBeforeViews commits the writes of a script early if only reads follow them, and one of those reads a
// materialized view, which would otherwise lack the writes. rest has the statements that have yet to run. It has no
// effect after BEGIN.
func (s *Session) CommitBeforeViews(ctx context.Context, rest []sql.Statement) error {
	if s.block.open || !s.HasWrites() {
		return nil
	}
	var reads []*sql.Select
	for _, statement := range rest {
		switch c := statement.Command.(type) {
		case *sql.Select:
			reads = append(reads, c)
		case *sql.CopyTo:
			reads = append(reads, c.Select)
		default:
			return nil
		}
	}
	r := s.request(nil)
	if slices.ContainsFunc(reads, func(c *sql.Select) bool { return s.config.Executor.ReadsMaterializedView(ctx, r, c) }) {
		return s.commit(ctx)
	}
	return nil
}

// HasWrites reports whether the transaction has uncommitted writes.
func (s *Session) HasWrites() bool { return s.block.txn.HasWrites() }

// Status returns the status for the message ReadyForQuery.
func (s *Session) Status() byte {
	switch {
	case s.block.failed:
		return 'E'
	case s.block.open:
		return 'T'
	}
	return 'I'
}

// Fail has to be called for every error that the client gets, before it is sent.
func (s *Session) Fail() {
	s.block.failed = s.block.open
	if !s.block.open {
		s.rollBack(s.block.began, 0)
		s.end()
	}
}

// commit stores the writes of the transaction. If that fails, it rolls the transaction back.
func (s *Session) commit(ctx context.Context) error {
	if !s.HasWrites() {
		return nil
	}
	r := s.request(nil)
	r.Transaction = s.block.txn
	err := s.config.Executor.Commit(ctx, r)
	if err != nil {
		s.rollBack(s.block.began, 0)
	}
	return err
}

// checkUsable refuses a command in a transaction that has failed, unless it ends that.
func (s *Session) checkUsable(command any) error {
	if t, ok := command.(*sql.Transaction); !s.block.failed || ok && (t.Tag == "COMMIT" || t.Tag == "ROLLBACK") {
		return nil
	}
	return sqlstate.Errorf(sqlstate.InFailedSQLTransaction,
		"current transaction is aborted, commands ignored until end of transaction block")
}

func errNoBlock(what string) *sqlstate.Error {
	return sqlstate.Errorf(sqlstate.NoActiveSQLTransaction, "%s can only be used in transaction blocks", what)
}

func (s *Session) transact(ctx context.Context, t *sql.Transaction) (tag string, _ error) {
	switch {
	case (t.Savepoint != "" || t.Chain) && !s.block.open:
		return "", errNoBlock("a savepoint or AND CHAIN")
	case t.Savepoint != "":
		return t.Tag, s.useSavepoint(t)
	case t.Tag == "COMMIT", t.Tag == "ROLLBACK":
		return s.finish(ctx, t)
	case s.block.open:
		s.config.Client.Warn(sqlstate.Errorf(sqlstate.ActiveSQLTransaction, "there is already a transaction in progress"))
	}
	err := s.change(t.Modes...)
	s.block.open = s.block.open || err == nil
	return t.Tag, err
}

func (s *Session) finish(ctx context.Context, t *sql.Transaction) (tag string, err error) {
	if !s.block.open {
		s.config.Client.Warn(sqlstate.Errorf(sqlstate.NoActiveSQLTransaction, "there is no transaction in progress"))
	}
	ended := s.Settings()
	if tag = t.Tag; tag == "ROLLBACK" || s.block.failed {
		tag = "ROLLBACK"
		s.rollBack(s.block.began, 0)
	} else {
		err = s.commit(ctx)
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
		p := savepoint{strings.Clone(t.Savepoint), s.state, s.block.txn.Savepoint()}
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
			s.rollBack(p.state, p.writes)
			return nil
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

// rollBack returns to an earlier state. writes is a result of statements.Transaction.Savepoint.
func (s *Session) rollBack(to state, writes int) {
	s.closePortals(func(p *Portal) bool { return p.number > to.portals })
	s.block.txn.RollBackTo(writes)
	s.state.lasting, s.state.current, s.block.failed = to.lasting, to.current, false
	if s.state.definitions > to.definitions {
		s.config.Client.Warn(sqlstate.Errorf(sqlstate.Warning,
			"CREATE, ALTER and DROP have taken effect at once, and are not rolled back"))
	}
}

func (s *Session) end() {
	s.closePortals(func(p *Portal) bool { return !p.hold })
	s.leaveTransaction()
	s.releaseFrom(0)
	s.state.current = s.state.lasting
	s.block = block{began: s.state}
}
