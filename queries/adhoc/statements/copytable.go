package statements

import (
	"cmp"
	"context"
	"errors"
	"time"

	"leat/codecs"
	"leat/internal/arrival"
	"leat/queries/manage/change"
	"leat/queries/spec/sqltable"
	"leat/queries/sql"
	"leat/queries/sql/sqlstate"
)

// undoTime limits the removal of a table that could not be filled. The time of its statement may be over by then.
const undoTime = 10 * time.Second

// copyTable executes CREATE TABLE … AS.
func (e *execution) copyTable(ctx context.Context, c *sql.CreateTableAs) (tag string, err error) {
	for range maxBindings {
		if tag, err = e.copyOnce(ctx, c); !errors.Is(err, errReplaced) {
			return tag, err
		}
	}
	return "", sqlstate.Errorf(sqlstate.SerializationFailure, "%v", errReplaced)
}

// errReplaced has no SQLSTATE, so that the writer does not try again with the same SELECT.
var errReplaced = errors.New("a view was rebuilt while the statement was reading it")

// copyOnce returns errReplaced, and leaves no table, if a view that it reads is rebuilt after the SELECT has been
// bound.
func (e *execution) copyOnce(ctx context.Context, c *sql.CreateTableAs) (tag string, err error) {
	const withoutRows = "CREATE TABLE AS"
	o, err := e.locateNew(ctx, c.Object)
	d := &sqltable.Definition{Name: sqltable.NameOf(o.Name), Kind: sqltable.Declared}
	if err := cmp.Or(err, e.administer(d.Name, "")); err != nil {
		return "", err
	}
	e.writes = true
	// The SELECT is bound only once and first, because the new table may hide one that it reads.
	q, err := e.bindAnswer(ctx, c.Select)
	if err == nil {
		err = describeCopy(d, c, q)
	}
	if err != nil {
		return "", sqlstate.At(err, c.At)
	}
	if _, isTopic := e.config.Log.Topic(d.Name); isTopic {
		err = errTaken(d.Name)
	} else {
		err = e.redefine(ctx, sql.KindTable, change.Redefinition{Name: d.Name, Declare: constant(d)})
	}
	if err != nil || c.NoData {
		return withoutRows, e.created(err, o, c.IfNotExists, c.Options)
	}
	o.At = -1 // no name in the SELECT means the new table
	tag, err = e.write(ctx, "SELECT", o, func(w *writer) error {
		err := w.read(ctx, q, func(row []codecs.Value) error {
			_, err := w.put(row)
			return err
		})
		if w.rebind {
			w.rebind, err = false, errReplaced
		}
		return err
	})
	if err != nil {
		undo, cancel := context.WithTimeout(context.WithoutCancel(arrival.WithoutClient(ctx)), undoTime)
		defer cancel()
		if failure := e.queries.SQL.Undeclare(undo, d.Name); failure != nil {
			e.warn("the empty table remains, because it could not be dropped: " + failure.Error())
		}
	}
	return tag, err
}

// describeCopy gives a table the columns of a SELECT, and the options of its statement.
func describeCopy(d *sqltable.Definition, c *sql.CreateTableAs, q bound) (err error) {
	switch {
	case q.Subscription != nil || q.Sets != nil:
		return sqlstate.Errorf(sqlstate.FeatureNotSupported, "CREATE TABLE AS cannot call subscribe() or set_config()")
	case len(c.Columns) > len(q.Columns):
		return sqlstate.Errorf(sqlstate.SyntaxError, "too many column names were specified")
	case len(q.Columns) == 0:
		return sqlstate.Errorf(sqlstate.UndefinedColumn, "the table would have no columns")
	case c.Options.Members["topic"] != nil:
		return errOption(c.Options, "topic", "the rows are copied to a new topic with the name of the table")
	}
	for i, column := range q.Columns {
		if i < len(c.Columns) {
			column.Name = c.Columns[i]
		}
		d.Columns = append(d.Columns, sqltable.Column{Name: column.Name, Type: column.Type})
	}
	d.Options, err = optionsOf(c.Options)
	return err
}
