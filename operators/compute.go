package operators

import (
	"errors"

	"leat/codecs"
	"leat/dataflow"
	"leat/internal/fault"
)

// Computed is a column with the values of an expression.
type Computed struct {
	Column int
	Expr   dataflow.Expr
}

// Compute adds computed columns to rows. A row for which an expression fails becomes a dead letter.
type Compute struct{ columns []Computed }

// NewCompute makes a Compute.
func NewCompute(columns []Computed) *Compute { return &Compute{columns: columns} }

// Process implements dataflow.Operator.
func (c *Compute) Process(_ int, b *dataflow.Batch, out dataflow.Emitter) error {
	dead, err := c.add(b)
	if err == nil {
		err = out.Emit(b)
	}
	if err != nil {
		return err // rows that come through an exchange are offered again
	}
	Report(dead, b, out)
	return nil
}

// Add adds the columns to a batch without emitting it. The error is dataflow.ErrLargeBatch, or from a StopError.
func (c *Compute) Add(b *dataflow.Batch, out dataflow.Emitter) error {
	dead, err := c.add(b)
	Report(dead, b, out)
	return err
}

// add computes the columns. It returns the rows for which an expression failed, and deselects them.
func (c *Compute) add(b *dataflow.Batch) (dead []Rejected, err error) {
	c.Widen(b)
	kept, size := b.Selected[:0], 0
	for _, row := range b.Selected {
		if err := b.CheckSize(size); err != nil {
			return nil, err
		}
		bytes, err := c.AddRow(b, int(row))
		size += bytes
		if err != nil {
			if stop, ok := errors.AsType[StopError](err); ok {
				return nil, fault.New(fault.Unprocessable, "row_failed", "%v", stop.Err)
			}
			dead = append(dead, Rejected{Row: int(row), Reason: err.Error()})
			continue
		}
		kept = append(kept, row)
	}
	b.Selected = kept
	return dead, nil
}

// IsEmpty reports whether there are no columns to compute. c may be nil.
func (c *Compute) IsEmpty() bool { return c == nil || len(c.columns) == 0 }

// Widen makes room for the columns.
func (c *Compute) Widen(b *dataflow.Batch) {
	for _, column := range c.columns {
		b.Columns.Widen(column.Column + 1)
	}
}

// StopError is the error of a valid row that shows a mistake in the spec. It makes the query fail instead of leaving
// the row out, so the row is read again after an edit.
type StopError struct{ Err error }

func (e StopError) Error() string { return e.Err.Error() }

// AddRow computes the columns of a row. It returns the size of the values that it has set, also after an error.
func (c *Compute) AddRow(b *dataflow.Batch, row int) (bytes int, err error) {
	b.BeginRow()
	for _, column := range c.columns {
		v, err := column.Expr.Eval(b, row)
		if err != nil {
			return bytes, err
		}
		b.Columns.Cols[column.Column].Set(row, b.Detach(v))
		bytes += len(v.Str)
	}
	return bytes, nil
}

// ClearRow removes the values of a row, so that their memory can be freed.
func (c *Compute) ClearRow(b *dataflow.Batch, row int) {
	for _, column := range c.columns {
		b.Columns.Cols[column.Column].Set(row, codecs.Value{})
	}
}
