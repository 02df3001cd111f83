package statements

import (
	"context"

	"leat/codecs"
)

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
