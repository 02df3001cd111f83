package statements

import (
	"cmp"
	"context"
	"errors"

	"leat/codecs"
	"leat/codecs/jsoncodec"
	"leat/queries/sql"
	"leat/queries/sql/logical"
	"leat/queries/sql/scalar"
	"leat/queries/sql/sqlstate"
	"leat/queries/sql/sqltype"
)

// errEnough stops a run that has returned as many rows as its LIMIT allows.
var errEnough = errors.New("the limit has been reached")

// valueBytes is the size of a codecs.Value without its text.
const valueBytes = 32

// output converts the unordered rows of a plan to SQL values, applies ORDER BY and LIMIT, and passes them to take.
type output struct {
	query *sql.Query
	take  func([]codecs.Value) error
	count int64 // number of rows passed to take
	// buffer holds the rows that were passed to take, so that they can be dropped again. It is nil if they are streamed.
	buffer Buffer

	// A row consists of the columns of the query, followed by its sort keys.
	decode  *scalar.RowCoder
	decoder codecs.Decoder // nil before the first call of addJSON
	text    [1][]byte
	columns codecs.Columns
	cells   []codecs.Value

	sorter sorter
	held   heldRows
}

func newOutput(q *sql.Query, take func([]codecs.Value) error, held heldRows) *output {
	types := make([]sqltype.Type, 0, len(q.Columns)+len(q.Order))
	for _, c := range q.Columns {
		types = append(types, c.Type)
	}
	for _, by := range q.Order {
		types = append(types, by.Type)
	}
	return &output{query: q, take: take, held: held, decode: scalar.NewRowDecoder(types)}
}

func (o *output) addJSON(row []byte) error {
	if o.decoder == nil {
		var paths []codecs.Path
		for _, c := range o.query.Columns {
			paths = append(paths, codecs.MemberPath(c.Member))
		}
		for _, by := range o.query.Order {
			paths = append(paths, codecs.MemberPath(by.Member))
		}
		o.decoder, o.cells = jsoncodec.New(paths), make([]codecs.Value, len(paths))
	}
	o.text[0] = row
	if bad := o.decoder.Decode(o.text[:], &o.columns); len(bad) > 0 {
		return sqlstate.OfRow(bad[0].Reason)
	}
	for i := range o.cells {
		o.cells[i] = o.columns.Cols[i].Value(0)
	}
	return o.addCells(o.cells)
}

// addCells adds a row whose values are in the form that scalar.Encode returns.
func (o *output) addCells(cells []codecs.Value) error {
	row, err := o.decode.Convert(cells)
	if err != nil {
		return err
	}
	if len(o.query.Order) == 0 {
		return o.pass(row)
	}
	o.sorter.add(o.query.Order, row)
	return o.held.add(rowBytes(row))
}

func rowBytes(row []codecs.Value) int {
	size := valueBytes * (len(row) + 1)
	for _, v := range row {
		size += len(v.Str)
	}
	return size
}

func (o *output) pass(row []codecs.Value) error {
	if o.buffer == nil {
		if err := o.held.task.BeginOutput(); err != nil {
			return err
		}
	}
	o.count++
	err := o.take(row[:len(o.query.Columns)])
	o.held.task.EndOutput()
	if err == nil && o.count == o.query.Limit {
		return errEnough
	}
	return err
}

// hasFirstRows reports whether at least n rows are waiting to be sorted, and the first sort key of the last one in sort
// order lies within times.
func (o *output) hasFirstRows(ctx context.Context, n int64, times logical.TimeRange) bool {
	rows := o.sorter.entries
	if len(rows) == 0 || int64(len(rows)) < n {
		return false
	}
	o.sorter.sort(ctx, o.held.task, o.query.Order)
	key, ok := logical.TimeKey(rows[len(rows)-1].row[len(o.query.Columns)])
	return ok && times.Meets(logical.TimeRange{Low: key, High: key})
}

// forgetSorted drops the rows that wait to be sorted.
func (o *output) forgetSorted() {
	o.sorter = sorter{}
	o.held.release()
}

// forget drops the rows that wait to be sorted, and those in the buffer.
func (o *output) forget() {
	o.forgetSorted()
	if o.buffer != nil && o.count > 0 {
		o.buffer.DropRows()
		o.count = 0
	}
}

// rowsPerStep is the number of sorted rows that finish passes on between two calls of Step. They take a few
// milliseconds.
const rowsPerStep = 4096

// finish sorts the collected rows, and passes them on.
func (o *output) finish(ctx context.Context) error {
	o.sorter.sort(ctx, o.held.task, o.query.Order)
	err := ctx.Err()
	for i := 0; i < len(o.sorter.entries) && err == nil; i++ {
		err = cmp.Or(o.pass(o.sorter.entries[i].row), ctx.Err())
		if err == nil && (i+1)%rowsPerStep == 0 {
			err = o.held.task.Step()
		}
	}
	return err
}
