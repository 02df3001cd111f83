package statements

import (
	"context"
	"slices"

	"leat/codecs"
	"leat/codecs/exact"
	"leat/internal/fault"
	"leat/queries/sql"
	"leat/queries/sql/sqlstate"
	"leat/queries/sql/sqltype"
)

// returning computes the RETURNING clause of one attempt. It is evaluated before the commit, so that an error in it
// writes nothing. The client sees the rows only after the commit.
type returning struct {
	clause *sql.Select
	query  bound
	// sources has an index in writer.columns for each of query.Returned, or -1 if the value is the next of selected.
	sources  []int
	selected []sql.ReturnedColumn // the SELECT of an UPDATE or a DELETE has these as its last outputs
	inputs   [][]codecs.Value     // see sql.Written
	rows     [][]codecs.Value
}

// writeReturning is write for a statement that may have a RETURNING clause. The client can write the returned values
// back, so the clause chooses the first moment of a transaction, as a SELECT does.
func (e *execution) writeReturning(
	ctx context.Context, verb string, name sql.Object, clause *sql.Select, collect func(*writer) error,
) (tag string, _ error) {
	if clause != nil && e.Transaction != nil {
		if err := e.chooseMoment(ctx); err != nil {
			return "", err
		}
	}
	return e.write(ctx, verb, name, collect)
}

func (e *execution) bindReturning(ctx context.Context, clause *sql.Select, rows [][]codecs.Value) (bound, error) {
	if err := e.Guard.Check(Read, ""); err != nil {
		return bound{}, err
	}
	return e.bindWith(ctx, clause, sql.Options{Written: &sql.Written{Rows: rows}})
}

// describeReturning returns the columns of a clause, which may be nil.
func (e *execution) describeReturning(ctx context.Context, clause *sql.Select) ([]Column, error) {
	if clause == nil {
		return nil, nil
	}
	q, err := e.bindReturning(ctx, clause, nil)
	if err != nil {
		return nil, err
	}
	return returnedColumns(q), nil
}

// returnedColumns returns the columns of RETURNING without the row number.
func returnedColumns(q bound) []Column { return q.columns()[:len(q.Columns)-1] }

// beginReturning binds a clause, which may be nil. DELETE returns the rows that it has read, other statements those
// that they write.
func (w *writer) beginReturning(ctx context.Context, clause *sql.Select, deletes bool) error {
	if clause == nil {
		return nil
	}
	q, err := w.bindReturning(ctx, clause, nil)
	if err != nil {
		return err
	}
	r, names := returning{clause: clause, query: q}, columnNames(w.columns)
	for _, c := range q.Returned {
		source := slices.Index(names, c.Name)
		switch {
		case deletes || !c.OfTarget:
			source, r.selected = -1, append(r.selected, c)
		case source < 0:
			return sqlstate.Errorf(sqlstate.UndefinedColumn, "column %q of relation %q does not exist", c.Name, w.table.Name)
		case w.columns[source].RecordParts() != nil:
			return sqlstate.Errorf(sqlstate.FeatureNotSupported, "RETURNING cannot have %q, because its record does not "+
				"exist yet", c.Name).WithHint("List the other columns, and read this one with SELECT.")
		}
		r.sources = append(r.sources, source)
	}
	w.returning = r
	return nil
}

// addReturned adds an input row of RETURNING. record is the value that is written, or nil for a deletion. selected has
// the values of returning.selected.
func (w *writer) addReturned(record []byte, selected []codecs.Value) (err error) {
	r := &w.returning
	if r.clause == nil {
		return nil
	}
	var stored []codecs.Value
	if record != nil {
		if stored, err = w.decode(record); err != nil {
			return err
		}
	}
	row := make([]codecs.Value, len(r.sources), len(r.sources)+1)
	for i, source := range r.sources {
		if source >= 0 {
			row[i] = stored[source].Clone()
		} else {
			row[i], selected = selected[0].Clone(), selected[1:]
		}
		if r.query.Returned[i].Type.Base == sqltype.JSONB { // see upsert.conflictRow
			row[i] = exact.Numbers(row[i])
		}
	}
	r.inputs = append(r.inputs, append(row, codecs.IntValue(int64(len(r.inputs)))))
	return w.held.add(rowBytes(row))
}

// evaluateReturning computes the rows, in the order in which they are written. Only subqueries need a plan.
func (w *writer) evaluateReturning(ctx context.Context) error {
	r := &w.returning
	if r.inputs == nil {
		return nil
	}
	r.rows = make([][]codecs.Value, len(r.inputs))
	take := func(values []codecs.Value) error {
		last := len(values) - 1
		r.rows[values[last].Int()] = cloneRow(values[:last])
		return w.held.add(rowBytes(values))
	}
	if simple := r.query.Simple(); simple != nil {
		return w.project(ctx, r.query, simple, slices.Values(r.inputs), take)
	}
	planned, err := w.bindReturning(ctx, r.clause, r.inputs)
	if err != nil {
		return err
	}
	return w.read(ctx, planned, take)
}

// offerReturned lets the receiver refuse the result before the commit. It may have been prepared for other columns, and
// a Buffer has a limited size.
func (w *writer) offerReturned(to Receiver) error {
	r := &w.returning
	if r.clause == nil {
		return nil
	}
	columns := returnedColumns(r.query)
	if w.offered == nil {
		w.offered = columns
		if err := to.Columns(columns); err != nil {
			return err
		}
	} else if !slices.Equal(columns, w.offered) {
		return sqlstate.Errorf(sqlstate.ObjectNotInPrerequisiteState,
			"nothing was written, because the columns of RETURNING changed while the statement ran")
	}
	buffer, ok := to.(*meteredBuffer)
	if !ok {
		return nil
	}
	buffer.DropRows() // those of an earlier attempt
	for ; len(r.rows) > 0; r.rows = r.rows[1:] {
		if err := buffer.Row(r.rows[0]); err != nil {
			return err
		}
	}
	return buffer.reserve()
}

// sendReturned follows the commit unless there is a transaction. Its error must then not suggest that nothing was
// written.
func (w *writer) sendReturned() error {
	rows := w.returning.rows
	if len(rows) == 0 {
		return nil
	}
	err := w.task.BeginOutput()
	defer w.task.EndOutput()
	for i := 0; i < len(rows) && err == nil; i++ {
		err = w.to.Row(rows[i])
	}
	if err != nil && w.Transaction == nil {
		return fault.New(fault.Timeout, codeUnknownOutcome, "the rows have been stored, but cannot be returned: %v", err)
	}
	return err
}
