package statements

import (
	"context"

	"leat/codecs"
	"leat/queries/sql/sqlstate"
	"leat/queries/sql/sqltype"
)

// Column is a column of a result.
type Column struct {
	Name   string
	Member string // like Name, but different for all columns of the result
	Type   sqltype.Type
}

// Receiver gets the results of statements. Its methods are called one at a time, and an error of one ends the request.
// The rows of a statement are all of its rows only if Complete follows them.
type Receiver interface {
	// Begin begins a statement, which so many others follow.
	Begin(following int)
	// Columns precedes the rows of a statement that returns rows, even if there are none.
	Columns(columns []Column) error
	// Row gets the SQL values of a row, which are valid during the call.
	Row(values []codecs.Value) error
	Notice(text string)
	// Complete ends a statement with the command tag of Postgres, such as "INSERT 0 2".
	Complete(tag string) error
}

// Warner is a Receiver that tells warnings from notices. Any other one gets a warning as a notice.
type Warner interface {
	Warn(*sqlstate.Error)
}

// Result is all that a Receiver gets for a statement.
type Result struct {
	Columns []Column
	Rows    [][]codecs.Value
	Notices []string
	Tag     string
}

// Run is like Execute, and returns the results of the statements that have succeeded. It does not limit their size.
func (x *Executor) Run(ctx context.Context, r Request) ([]Result, error) {
	var c collector
	err := x.Execute(ctx, r, &c)
	return c.done, err
}

type collector struct {
	current Result
	done    []Result
}

func (c *collector) Begin(int)          { c.current = Result{} }
func (c *collector) Notice(text string) { c.current.Notices = append(c.current.Notices, text) }

func (c *collector) Columns(columns []Column) error {
	c.current.Columns = columns
	return nil
}

func (c *collector) Row(values []codecs.Value) error {
	c.current.Rows = append(c.current.Rows, cloneRow(values))
	return nil
}

func (c *collector) Complete(tag string) error {
	c.current.Tag = tag
	c.done = append(c.done, c.current)
	return nil
}

func cloneRow(values []codecs.Value) []codecs.Value {
	row := make([]codecs.Value, len(values))
	for i, v := range values {
		row[i] = v.Clone()
	}
	return row
}
