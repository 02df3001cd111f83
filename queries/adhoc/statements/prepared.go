package statements

import (
	"context"
	"slices"
	"sync/atomic"

	"leat/codecs"
	"leat/queries/spec/sqltable"
	"leat/queries/sql"
	"leat/queries/sql/scalar"
	"leat/queries/sql/sqlstate"
	"leat/queries/sql/sqltype"
)

// The calls in this file are the steps of Execute, for a session. Positions in their errors refer to the script.

// Prepared is a statement that can be executed many times, with parameters of the same types. It is safe for concurrent
// use.
type Prepared struct {
	sql.Statement
	runs atomic.Int64
	kept atomic.Pointer[keptPlan] // an execution takes it out while it uses it
	// shards has the readscope.Shards of the last run of the kept plan.
	shards atomic.Uint64
}

// Parse parses r.SQL, which may have the statements of a session. The caller has to execute those itself.
func (x *Executor) Parse(ctx context.Context, r Request) (list []sql.Statement, err error) {
	err = x.do(ctx, r, nil, func(context.Context, *execution) (err error) {
		list, err = sql.ParseInSession(r.SQL)
		return err
	})
	return list, err
}

// doStatement is like do, for one statement of a script.
func (x *Executor) doStatement(
	ctx context.Context, r Request, s *Prepared, to Receiver, step func(context.Context, *execution) error,
) error {
	r.SQL = s.Text
	return x.do(ctx, r, to, func(ctx context.Context, e *execution) error {
		ctx = e.withReadScope(ctx, s)
		if err := e.beginStatement(ctx, s.Text); err != nil {
			return err
		}
		return sqlstate.Moved(step(ctx, e), s.Offset)
	})
}

// Stream is a Receiver that can take the rows of a subscription.
type Stream interface {
	Receiver
	// Flush says that no further rows may come for a while.
	Flush() error
	// Set applies a call of set_config().
	Set(sql.Setting) error
}

// ExecutePrepared executes one statement. A subscription has no timeout.
func (x *Executor) ExecutePrepared(ctx context.Context, r Request, p *Prepared, to Stream) error {
	r.endless = p.subscribes()
	return x.doStatement(ctx, r, p, to, p.execute)
}

func (p *Prepared) subscribes() bool {
	s, ok := p.Command.(*sql.Select)
	return ok && s.Subscribes()
}

func (p *Prepared) execute(ctx context.Context, e *execution) error {
	tag, err := e.answerByKeptPlan(ctx, p)
	if tag == "" && err == nil {
		tag, err = e.command(ctx, p.Command)
	}
	if err != nil {
		return err
	}
	return e.to.Complete(tag)
}

// ReadsMaterializedView reports whether a SELECT names one, directly or through plain views. It is false if the
// statement is not valid.
func (x *Executor) ReadsMaterializedView(ctx context.Context, r Request, s *sql.Select) (reads bool) {
	_ = x.do(ctx, r, nil, func(ctx context.Context, e *execution) error { // the execution reports any error
		q, err := e.bindNow(ctx, s, sql.Options{})
		reads = err == nil && slices.ContainsFunc(q.catalog.Found(), func(d *sqltable.Definition) bool {
			return d.Kind == sqltable.Query
		})
		return err
	})
	return reads
}

// Describe returns the columns of a statement without executing it; nil if it returns no rows. For COPY … FROM they
// are those of the data. It replaces the Unknown types in params by those that the statement implies, or else by text.
func (x *Executor) Describe(
	ctx context.Context, r Request, s sql.Statement, params []sqltype.Type,
) (columns []Column, err error) {
	err = x.doStatement(ctx, r, &Prepared{Statement: s}, nil, func(ctx context.Context, e *execution) (err error) {
		if len(params) > 0 {
			e.described = params
		}
		columns, err = e.describe(ctx, s.Command)
		return err
	})
	for i, t := range params {
		if t.Is(sqltype.Unknown) {
			params[i] = sqltype.Of(sqltype.Text)
		}
	}
	return columns, err
}

func (e *execution) describe(ctx context.Context, command any) (_ []Column, err error) {
	var returning *sql.Select
	switch c := command.(type) {
	case *sql.Select:
		q, err := e.bindAnswer(ctx, c)
		if err != nil {
			return nil, err
		}
		return q.columns(), nil
	case *sql.Explain:
		_, err = e.describe(ctx, c.Command)
		return planColumns(), err
	case *sql.ShowCreate:
		return showCreateColumns(), nil
	case *sql.CreateTableAs:
		e.writes = true
		_, err = e.describe(ctx, c.Select)
	case *sql.Declare:
		_, err = e.describe(ctx, c.Select)
	case *sql.CopyTo:
		_, err = e.describe(ctx, c.Select)
	case *sql.CopyFrom:
		return e.describeWrite(ctx, c.Object, c.Columns, nil)
	case *sql.Insert:
		returning = c.Returning
		err = e.describeInsert(ctx, c)
	case *sql.Update:
		returning = c.Returning
		_, err = e.describeWrite(ctx, c.Object, c.Columns, func(d sql.Defaults) *sql.Select { return c.Rows(d, nil) })
	case *sql.Delete:
		returning = c.Returning
		_, err = e.describeWrite(ctx, c.Object, nil, func(sql.Defaults) *sql.Select { return c.Rows(nil) })
	}
	if err != nil {
		return nil, err
	}
	return e.describeReturning(ctx, returning)
}

// describeWrite returns the columns to which a statement assigns. It binds the SELECT of its rows, unless rows is nil.
func (e *execution) describeWrite(
	ctx context.Context, table sql.Object, list []sql.AssignedColumn, rows func(sql.Defaults) *sql.Select,
) ([]Column, error) {
	w, err := e.newWriter(ctx, table)
	if err != nil {
		return nil, err
	}
	a, err := w.assign(ctx, list)
	if err == nil && rows != nil {
		_, err = e.bind(ctx, rows(a.defaults), a.types)
	}
	return w.assigned(a), err
}

// describeInsert binds the rows of an INSERT, and its ON CONFLICT.
func (e *execution) describeInsert(ctx context.Context, s *sql.Insert) error {
	w, err := e.newWriter(ctx, s.Object)
	if err != nil {
		return err
	}
	s = w.withoutGenerated(s)
	a, err := w.assign(ctx, s.Columns)
	if err == nil {
		_, err = e.bind(ctx, s.Rows(a.defaults), a.types)
	}
	if err == nil && s.Conflict != nil {
		_, _, err = w.newUpsert(ctx, s.Conflict)
	}
	return err
}

// Arguments returns the values of the parameters in an EXECUTE.
func (x *Executor) Arguments(
	ctx context.Context, r Request, s sql.Statement, types []sqltype.Type,
) (params []*scalar.Expr, err error) {
	err = x.doStatement(ctx, r, &Prepared{Statement: s}, new(noticeList), func(ctx context.Context, e *execution) error {
		q, err := e.bind(ctx, s.Command.(*sql.Execute).Params, types)
		if err != nil {
			return err
		}
		if simple := q.Simple(); simple == nil || simple.Table != nil || len(q.Columns) != len(types) {
			return sqlstate.Errorf(sqlstate.FeatureNotSupported, "EXECUTE cannot have a subquery, an aggregate or a set")
		}
		_, err = e.rows(ctx, q, func(row []codecs.Value) error {
			for i, v := range cloneRow(row) {
				params = append(params, scalar.Constant(v, types[i]))
			}
			return nil
		})
		return err
	})
	return params, err
}
