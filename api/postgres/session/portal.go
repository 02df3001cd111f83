package session

import (
	"cmp"
	"context"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"leat/codecs"
	"leat/queries/adhoc/statements"
	"leat/queries/sql"
	"leat/queries/sql/pgcatalog"
	"leat/queries/sql/scalar"
	"leat/queries/sql/sqlstate"
)

// Portal is a statement with the values of its parameters. A cursor is a portal that DECLARE has made.
type Portal struct {
	Statement *Statement
	Params    []*scalar.Expr
	Columns   []statements.Column // nil if it returns no rows
	Formats   []int16             // of the columns, as in the message Bind

	number int64 // see state.portals
	bytes  int64
	hold   bool                    // it outlives its transaction
	cursor *statements.Cursor      // nil unless its rows are fetched in parts
	txn    *statements.Transaction // in which cursor was opened; nil if there is none
	unsent [][]codecs.Value        // rows of RETURNING
	verb   string                  // the tag of a write with RETURNING, up to its count
	ran    bool
	failed bool
}

// Bind keeps a portal. The one with the name "" is replaced.
func (s *Session) Bind(name string, p *Portal) error {
	if name == "" {
		s.ClosePortal("")
	} else if s.portals[name] != nil {
		return sqlstate.Errorf(sqlstate.DuplicateCursor, "cursor %.100q already exists", name)
	}
	p.bytes = p.Statement.bytes + int64(256+len(name)+2*len(p.Formats))
	for _, param := range p.Params {
		p.bytes += int64(192 + len(param.Value.Str))
	}
	if err := s.keep(p.bytes); err != nil {
		return err
	}
	s.state.portals++
	name = strings.Clone(name)
	s.portals[name], p.number = p, s.state.portals
	if name != "" {
		s.cursors.Store(name, pgcatalog.Cursor{Name: name, Statement: p.Statement.Text, Hold: p.hold, Created: time.Now()})
	}
	return nil
}

func (s *Session) sortedCursors() (list []pgcatalog.Cursor) {
	for _, c := range s.cursors.Range {
		list = append(list, c.(pgcatalog.Cursor))
	}
	slices.SortFunc(list, func(a, b pgcatalog.Cursor) int { return strings.Compare(a.Name, b.Name) })
	return list
}

// Portal returns a portal or a cursor.
func (s *Session) Portal(name string) (*Portal, error) {
	if found := s.portals[name]; found != nil {
		return found, nil
	}
	return nil, sqlstate.Errorf(sqlstate.InvalidCursorName, "cursor %.100q does not exist", name)
}

// ClosePortal ends a portal, if it exists.
func (s *Session) ClosePortal(name string) {
	if p := s.portals[name]; p != nil {
		s.stop(p)
		s.memory.Give(p.bytes)
		delete(s.portals, name)
		if name != "" {
			s.cursors.Delete(name)
		}
	}
}

func (s *Session) stop(p *Portal) {
	if p.cursor != nil {
		p.cursor.Close()
		txn := p.txn
		p.cursor, p.txn = nil, nil
		s.release(txn)
	}
}

func (s *Session) closePortals(which func(*Portal) bool) {
	for name, p := range s.portals {
		if which(p) {
			s.ClosePortal(name)
		}
	}
}

// MayCommitAlone reports whether p is a write that would commit by itself if Sync followed it. It is false for COPY,
// whose client waits for an answer before it sends more.
func (s *Session) MayCommitAlone(ctx context.Context, p *Portal) bool {
	if s.block.open || s.HasWrites() || p.ran {
		return false
	}
	prepared, err := s.usable(ctx, p.Statement)
	if err != nil { // Execute reports it
		return false
	}
	switch prepared.Command.(type) {
	case *sql.Insert, *sql.Update, *sql.Delete, *sql.Truncate, *sql.Execute:
		return true
	}
	return false
}

// Execute runs a portal until it has given so many rows, or all for 0. An empty statement has no tag.
// pipeline says that further statements may follow before Sync.
func (s *Session) Execute(
	ctx context.Context, p *Portal, rows int64, pipeline bool,
) (tag string, suspended bool, _ error) {
	s.block.continues, s.described = pipeline, p.Columns != nil
	defer func() { s.described = false }()
	if !p.ran && rows > 0 {
		if err := s.openBound(ctx, p); err != nil {
			return "", false, err
		}
	}
	if rows == 0 {
		rows = math.MaxInt64
	}
	if p.ran {
		count, ended, err := s.advance(ctx, p, rows, &s.stream)
		return cmp.Or(p.verb, "SELECT ") + strconv.FormatInt(count, 10), !ended, err
	}
	prepared, err := s.usable(ctx, p.Statement)
	if err != nil {
		return "", false, err
	}
	p.ran = true
	if p.returnsWrittenRows(prepared.Command) {
		tag, suspended, err = s.runReturning(ctx, p, prepared, rows)
	} else {
		tag, err = s.run(ctx, prepared, p.Params)
	}
	p.failed = err != nil
	return tag, suspended, err
}

func (s *Session) open(p *Portal, r statements.Request, prepared *statements.Prepared) error {
	bytes := statements.CursorBytes + parsedBytes(prepared.Text)
	if err := s.keep(bytes); err != nil {
		return err
	}
	p.ran, p.bytes, p.cursor = true, p.bytes+bytes, s.config.Executor.Open(s.life, r, prepared)
	p.txn = r.Transaction
	return nil
}

// advance passes on further rows of a portal that has begun.
func (s *Session) advance(
	ctx context.Context, p *Portal, rows int64, to statements.Stream,
) (count int64, ended bool, err error) {
	switch err = s.checkUsable(nil); {
	case err != nil:
		return 0, false, err
	case p.failed || !p.ran || p.Columns == nil:
		return 0, false, sqlstate.Errorf(sqlstate.ObjectNotInPrerequisiteState, "the portal cannot be run")
	case p.cursor == nil:
		return p.sendUnsent(rows, to)
	}
	columns, err := p.cursor.Columns(ctx)
	if err == nil {
		err = to.Columns(columns)
	}
	if err == nil {
		count, ended, err = p.cursor.Fetch(ctx, rows, to)
	}
	if p.failed = err != nil; p.failed || ended {
		s.stop(p)
	}
	return count, ended, err
}

func (s *Session) declare(ctx context.Context, r statements.Request, of *statements.Prepared, c *sql.Declare) error {
	if !c.Hold && !s.block.open && !s.block.script {
		return errNoBlock("DECLARE CURSOR")
	}
	p := &Portal{Statement: &Statement{}, Params: r.Params, hold: c.Hold}
	// Parsed anew, the statement does not keep the rest of its script alive.
	own, err := s.Parse(ctx, strings.Clone(of.Text))
	if err == nil {
		of.Text, of.Command = own[0].Text, own[0].Command.(*sql.Declare).Select
		p.Statement.Text = of.Text
		err = s.Bind(c.Name, p)
	}
	if err != nil {
		return err
	}
	if err = s.open(p, r, of); err == nil {
		p.Columns, err = p.cursor.Columns(ctx)
	}
	if err != nil {
		s.ClosePortal(c.Name)
	}
	return err
}

func (s *Session) fetch(ctx context.Context, c *sql.Fetch) (tag string, _ error) {
	p, err := s.Portal(c.Name)
	if err == nil && !p.ran {
		err = s.openBound(ctx, p)
	}
	if err != nil {
		return "", err
	}
	tag, to := "FETCH ", statements.Stream(&s.stream)
	if c.Move {
		tag, to = "MOVE ", skipping{to}
	}
	count, _, err := s.advance(ctx, p, c.Rows, to)
	return tag + strconv.FormatInt(count, 10), withoutPosition(err)
}

// openBound begins a portal of the message Bind, if it is a SELECT.
func (s *Session) openBound(ctx context.Context, p *Portal) error {
	prepared, err := s.usable(ctx, p.Statement)
	if err != nil {
		return err
	}
	if _, selects := prepared.Command.(*sql.Select); !selects {
		return nil
	}
	r, err := s.query(p.Params)
	if err != nil {
		return err
	}
	r.Described = true
	return s.open(p, r, prepared)
}

// skipping drops the rows of MOVE.
type skipping struct{ statements.Stream }

func (skipping) Columns([]statements.Column) error { return nil }
func (skipping) Row([]codecs.Value) error          { return nil }

func (s *Session) closeCursor(name string) (tag string, err error) {
	if name == "" {
		s.closePortals(func(*Portal) bool { return true })
		return "CLOSE CURSOR ALL", nil
	}
	_, err = s.Portal(name)
	s.ClosePortal(name)
	return "CLOSE CURSOR", err
}
