package plan

import (
	"leat/codecs"
	"leat/queries/expr"
	"leat/queries/plan/relation"
)

// columns numbers the columns of some rows in the order in which steps first use them, so a field that nothing uses is
// neither decoded nor stored. The rows are those of a source, joined rows or grouped rows. A number never changes, and
// layout turns it into a position in the batches when all stages have been laid out.
type columns struct {
	failure *layoutFailure
	placed  map[relation.ColumnID]int
	// decoded has a function for each column of the tree whose fields a decoder extracts. It makes a column for a field.
	decoded map[relation.ColumnID]func(below codecs.Path) int
	// other makes a column for any other ID. Only joined rows and constants have such columns.
	other func(relation.ColumnID) int
	// add makes a column that an operator sets. path is its name in joined rows, and name that in other rows.
	add func(path codecs.Path, name string) int
	// uses has the result of each call of the method of, see source.columnsUsedLater.
	uses []int
	// lengths has the uses that need only the length of an array, or whether it exists.
	lengths []int
}

// layoutFailure is the first limit that a query exceeds while it is laid out.
type layoutFailure struct {
	err error
	at  relation.Position // of the expression that exceeds it; nil if that is not known
}

func (f *layoutFailure) note(err error) {
	if f.err == nil {
		f.err = err
	}
}

func newColumns(failure *layoutFailure, add func(codecs.Path, string) int) *columns {
	return &columns{
		failure: failure, add: add,
		placed: map[relation.ColumnID]int{}, decoded: map[relation.ColumnID]func(codecs.Path) int{},
	}
}

// of returns the number of a column.
func (c *columns) of(id relation.ColumnID) int {
	n := c.place(id)
	c.uses = append(c.uses, n)
	return n
}

func (c *columns) place(id relation.ColumnID) int {
	n, placed := c.placed[id]
	if placed || c.failure.err != nil {
		return n
	}
	if whole, below := id.Split(); c.decoded[whole] != nil {
		n = c.decoded[whole](below)
	} else {
		n = c.other(id)
	}
	c.placed[id] = n
	return n
}

// all returns the numbers of the columns of a key.
func (c *columns) all(key []relation.Column) (numbers []int) {
	for _, part := range key {
		numbers = append(numbers, c.of(part.ID))
	}
	return numbers
}

// define makes a column that an operator sets, and returns its number. name is as for add.
func (c *columns) define(column relation.Column, name string) int {
	c.placed[column.ID] = c.add(column.Path, name)
	return c.placed[column.ID]
}

// inputs makes the columns of an expression, and returns their numbers by the ones in its tree. trees has all
// expressions that read these inputs, or none.
func (c *columns) inputs(e relation.Expr, trees ...*expr.Expr) func(int) int {
	numbers, failed := make([]int, len(e.Inputs)), c.failure.err != nil
	for i, id := range e.Inputs {
		numbers[i] = c.of(id)
		if expr.ReadsOnlyLength(i, trees...) {
			c.lengths = append(c.lengths, numbers[i])
		}
	}
	if !failed && c.failure.err != nil && e.At != nil {
		c.failure.at = e.At
	}
	return func(input int) int { return numbers[input] }
}

// expr returns an expression over the numbers of the columns; nil if it has no tree.
func (c *columns) expr(e relation.Expr) *expr.Expr { return e.Tree.WithColumns(c.inputs(e, e.Tree)) }

// computed is a column with the values of an expression.
type computed struct {
	column int
	expr   *expr.Expr
}

// operand returns the column with the values of an expression. One that is not just a field gets a column of its own,
// which is added to list.
func (c *columns) operand(o relation.Output, list *[]computed) (column int, e *expr.Expr) {
	e = c.expr(o.Expr)
	column, is := e.IsField()
	if !is {
		column = c.add(codecs.MemberPath(o.Name), "computed "+e.String())
		*list = append(*list, computed{column, e})
	}
	return column, e
}

// key is like operand, for a value by which rows are grouped. Operators compare keys by their bytes. Where equal times
// may be written differently, they get a computed column with one notation for each value, see expr.Expr.Key.
func (c *columns) key(o relation.Output, list *[]computed) (column int, e *expr.Expr) {
	column, e = c.operand(o, list)
	if key := e.Key(); key != e {
		return c.convert(column, key, o.Name, list), key
	}
	return column, e
}

// convert returns a column with the values of e, which converts those of a column that operand has just returned. If
// that one is computed, it gets the conversion itself.
func (c *columns) convert(column int, e *expr.Expr, name string, list *[]computed) int {
	if last := len(*list) - 1; last >= 0 && (*list)[last].column == column {
		(*list)[last].expr = e
		return column
	}
	column = c.add(codecs.MemberPath(name), "key of "+e.String())
	*list = append(*list, computed{column, e})
	return column
}

// nestedFields are the fields that a query uses of a member which an operator decodes, such as a looked-up value.
type nestedFields struct {
	paths   []codecs.Path // within the member
	columns []int         // by path
}

// decode makes a column for each field of a member when it is first used. prefix begins the names of these columns.
func (c *columns) decode(member relation.Column, prefix string, m *nestedFields) {
	c.decoded[member.ID] = func(below codecs.Path) int {
		if len(m.paths) == expr.MaxFields {
			c.failure.note(expr.ErrTooManyFields)
		}
		column := c.add(member.Path.Concat(below), prefix+" "+below.String())
		m.paths, m.columns = append(m.paths, below), append(m.columns, column)
		return column
	}
}
