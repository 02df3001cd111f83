package plan

import (
	"leat/codecs"
	"leat/queries/expr"
	"leat/queries/relation"
)

// columns assigns numbers to the columns of a source, of joined rows or of grouped rows. A column gets its number when
// a step first uses it, so unused fields are neither decoded nor stored. Numbers never change. After all stages have
// been laid out, type layout maps them to positions in batches.
type columns struct {
	failure *layoutFailure
	placed  map[relation.ColumnID]int
	// decoded has an entry for each tree column whose nested fields a decoder extracts. The function allocates a column
	// for one such field.
	decoded map[relation.ColumnID]func(below codecs.Path) int
	// other allocates a column for an ID that is not in decoded. Only joined rows and constants need it.
	other func(relation.ColumnID) int
	// add allocates a column that an operator fills. Joined rows name it by path, and all other rows by name.
	add func(path codecs.Path, name string) int
	// uses logs the result of every call of columns.of, see sourceStep.columnsUsedLater.
	uses []int
	// lengths logs the uses that need only the length of an array, or whether it exists.
	lengths []int
}

// layoutFailure records the first limit that a query exceeds during layout.
type layoutFailure struct {
	err error
	at  relation.Position // the expression that exceeds the limit; nil if unknown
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

// of returns the number of a column, allocating it if needed, and records the use.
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

// define allocates a column that an operator fills, and returns its number. name is passed to add.
func (c *columns) define(column relation.Column, name string) int {
	c.placed[column.ID] = c.add(column.Path, name)
	return c.placed[column.ID]
}

// inputs allocates the input columns of e, and returns a function from an input's index to its column number. trees
// must list either all expressions that read these inputs, or none.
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

// expr rewrites e to refer to columns by their numbers. It returns nil if e has no tree.
func (c *columns) expr(e relation.Expr) *expr.Expr { return e.Tree.WithColumns(c.inputs(e, e.Tree)) }

// computed is a column that holds the values of an expression.
type computed struct {
	column int
	expr   *expr.Expr
}

// operand returns the column that holds the values of o. Unless o is a plain field, it allocates a computed column and
// appends that to list.
func (c *columns) operand(o relation.Output, list *[]computed) (column int, e *expr.Expr) {
	e = c.expr(o.Expr)
	column, is := e.IsField()
	if !is {
		column = c.add(codecs.MemberPath(o.Name), "computed "+e.String())
		*list = append(*list, computed{column, e})
	}
	return column, e
}

// key is like operand, for a grouping key. Operators compare keys as bytes, but equal times can be spelled differently.
// Such a key gets a computed column with a canonical spelling, see expr.Expr.Key.
func (c *columns) key(o relation.Output, list *[]computed) (column int, e *expr.Expr) {
	column, e = c.operand(o, list)
	if key := e.Key(); key != e {
		return c.convert(column, key, o.Name, list), key
	}
	return column, e
}

// convert returns a column for e, which is a conversion of the column that operand has just returned. If that column is
// computed, e replaces its expression, and no column is added.
func (c *columns) convert(column int, e *expr.Expr, name string, list *[]computed) int {
	if last := len(*list) - 1; last >= 0 && (*list)[last].column == column {
		(*list)[last].expr = e
		return column
	}
	column = c.add(codecs.MemberPath(name), "key of "+e.String())
	*list = append(*list, computed{column, e})
	return column
}

// nestedFields lists the fields that a query uses within a value that an operator decodes, such as a lookup's result.
type nestedFields struct {
	paths   []codecs.Path // relative to the value
	columns []int         // the column of each path
}

// decode arranges that each field nested in member gets a column on first use. The column names begin with prefix.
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
