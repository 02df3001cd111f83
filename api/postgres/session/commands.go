package session

import (
	"context"
	"strings"

	"leat/codecs"
	"leat/queries/adhoc/statements"
	"leat/queries/sql"
	"leat/queries/sql/scalar"
	"leat/queries/sql/settings"
	"leat/queries/sql/sqlstate"
	"leat/queries/sql/sqltype"
)

// run executes a statement to its end.
func (s *Session) run(ctx context.Context, p *statements.Prepared, params []*scalar.Expr) (tag string, _ error) {
	if err := s.checkUsable(p.Command); err != nil {
		return "", err
	}
	switch c := p.Command.(type) {
	case *sql.Set:
		return c.Tag, s.set(c)
	case *sql.Show:
		return "SHOW", s.show(c)
	case *sql.Transaction:
		return s.transact(ctx, c)
	case *sql.Prepare:
		return "PREPARE", sqlstate.Moved(s.Prepare(ctx, c.Name, c.Text, c.Params), p.Offset+c.TextAt)
	case *sql.Execute:
		return s.executeNamed(ctx, s.request(params), p.Statement, c)
	case *sql.Deallocate:
		return s.deallocate(c.Name)
	case *sql.Fetch:
		return s.fetch(ctx, c)
	case *sql.Close:
		return s.closeCursor(c.Name)
	case *sql.DiscardAll:
		return "DISCARD ALL", s.discard()
	case *sql.Nothing:
		return c.Tag, nil
	}
	return s.runQuery(ctx, p, params)
}

// runQuery is like run for a statement that is not about the session itself.
func (s *Session) runQuery(ctx context.Context, p *statements.Prepared, params []*scalar.Expr) (tag string, _ error) {
	r, err := s.query(params)
	if err != nil {
		return "", err
	}
	switch c := p.Command.(type) {
	case *sql.Select, *sql.Explain, *sql.ShowCreate:
		return s.execute(ctx, r, p)
	case *sql.CopyTo:
		s.config.Client.CopyOut(c.Format)
		tag, err := s.execute(ctx, r, partOf(p, c.Select))
		return strings.Replace(tag, "SELECT", "COPY", 1), err
	case *sql.Declare:
		return "DECLARE CURSOR", s.declare(ctx, r, partOf(p, c.Select), c)
	}
	return s.write(ctx, r, p)
}

// partOf returns the SELECT within a statement.
func partOf(p *statements.Prepared, s *sql.Select) *statements.Prepared {
	return &statements.Prepared{Statement: sql.Statement{Text: p.Text, Offset: p.Offset, Command: s}}
}

func (s *Session) execute(ctx context.Context, r statements.Request, p *statements.Prepared) (tag string, _ error) {
	s.stream.tag = ""
	err := s.config.Executor.ExecutePrepared(ctx, r, p, &s.stream)
	return s.stream.tag, err
}

// write executes a statement that changes rows or definitions. It counts the latter, unless nothing has changed.
func (s *Session) write(ctx context.Context, r statements.Request, p *statements.Prepared) (tag string, _ error) {
	if s.Settings().ReadOnly() {
		return "", sqlstate.Errorf(sqlstate.ReadOnlySQLTransaction, "cannot write in a read-only transaction")
	}
	if c, ok := p.Command.(*sql.CopyFrom); ok {
		columns, err := s.config.Executor.Describe(ctx, r, p.Statement, nil)
		if err == nil {
			r.CopyColumns = columns
			r.CopyData, err = s.config.Client.CopyIn(ctx, c.Format, columns)
		}
		if err != nil {
			return "", err
		}
	}
	skipped := false
	r.Skipped = func() { skipped = true }
	tag, err := s.execute(ctx, r, p)
	switch p.Command.(type) {
	case *sql.Insert, *sql.Update, *sql.Delete, *sql.CopyFrom, *sql.Truncate, *sql.Refresh:
	default:
		if err == nil && !skipped {
			s.state.definitions++
		}
	}
	return tag, err
}

func (s *Session) discard() error {
	if s.block.open || s.HasWrites() {
		return sqlstate.Errorf(sqlstate.ActiveSQLTransaction, "DISCARD ALL cannot run inside a transaction block")
	}
	s.closePortals(func(*Portal) bool { return true })
	s.leaveTransaction()
	s.state.lasting, s.state.current = s.config.Settings, s.config.Settings
	_, err := s.deallocate("")
	return err
}

func (s *Session) set(c *sql.Set) error {
	if c.Settings == nil {
		return s.resetAll()
	}
	if c.Settings[0].Local && !s.block.open && !s.block.script {
		s.config.Client.Warn(errNoBlock("SET LOCAL or SET TRANSACTION"))
	}
	return s.change(c.Settings...)
}

// resetAll keeps the modes of the current transaction.
func (s *Session) resetAll() error {
	current, err := s.keepIsolation(s.config.Settings)
	if err == nil && s.block.open && s.Settings().ReadOnly() {
		current, err = current.With(readOnlySetting, "on")
	}
	if err == nil {
		s.state.lasting, s.state.current = s.config.Settings, current
	}
	return err
}

func (s *Session) change(changes ...sql.Setting) error {
	for _, c := range changes {
		if c.Reset {
			c.Value, _ = s.config.Settings.Get(c.Name) // an invented setting becomes empty, and With refuses an unknown one
		}
		lasting := s.state.lasting
		current, err := s.state.current.With(c.Name, c.Value)
		if err == nil && strings.EqualFold(c.Name, isolationSetting) {
			err = s.checkIsolation(current.Isolation())
		} else if err == nil {
			current, err = s.keepIsolation(current)
		}
		if err == nil && !c.Local && !strings.HasPrefix(strings.ToLower(c.Name), "transaction_") {
			lasting, err = lasting.With(c.Name, c.Value)
		}
		if err != nil {
			return err
		}
		s.state.lasting, s.state.current = lasting, current
		if warning := settings.CheckOwn(c.Name); warning != nil {
			s.config.Client.Warn(warning)
		}
	}
	return nil
}

func showColumns(c *sql.Show) (columns []statements.Column) {
	names := []string{settings.Spelling(c.Name)}
	if c.Name == "all" {
		names = []string{"name", "setting", "description"}
	}
	for _, name := range names {
		columns = append(columns, statements.Column{Name: name, Type: sqltype.Of(sqltype.Text)})
	}
	return columns
}

func (s *Session) show(c *sql.Show) error {
	var rows [][]codecs.Value
	switch value, err := s.Settings().Get(c.Name); {
	case c.Name == "all":
		for _, one := range s.Settings().All() {
			rows = append(rows, []codecs.Value{
				codecs.StringValue(one.Name), codecs.StringValue(one.Value), codecs.StringValue(one.Description),
			})
		}
	case err != nil:
		return err
	default:
		rows = append(rows, []codecs.Value{codecs.StringValue(value)})
	}
	err := s.config.Client.Columns(showColumns(c))
	for i := 0; i < len(rows) && err == nil; i++ {
		err = s.config.Client.Row(rows[i])
	}
	return err
}
