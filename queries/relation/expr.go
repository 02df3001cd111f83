package relation

import (
	"slices"

	"leat/queries/expr"
)

// Position is a place in the text of a query, for messages. Only the package that has made the tree knows its type.
type Position any

// Expr is a typed expression over column IDs.
type Expr struct {
	Tree *expr.Expr // nil if there is no expression, or if it has a problem
	// Inputs are the columns by their numbers in Tree. They are in the order in which the text names them, and stored
	// rows have their columns in that order.
	Inputs []ColumnID
	At     Position // may be nil
}

// Output is a column with the expression that computes it from the input of its node.
type Output struct {
	Column
	Expr Expr
	// Plain means that the query gives only the path of a field, and no name. The path is then the name of the column.
	Plain bool
}

// columnExpr returns the expression that reads a column whose type does not matter.
func columnExpr(c Column) Expr {
	return Expr{Tree: expr.Column(0, c.Name, expr.KindAny), Inputs: []ColumnID{c.ID}}
}

// Column reports whether the expression only reads a column, and returns its ID.
func (e Expr) Column() (id ColumnID, is bool) {
	if e.Tree == nil {
		return id, false
	}
	if column, is := e.Tree.IsField(); is {
		return e.Inputs[column], true
	}
	return id, false
}

// Reads returns the columns that the expression reads, possibly with duplicates.
func (e Expr) Reads() []ColumnID { return e.ids(e.Tree.Columns()) }

// ids returns the IDs of some columns of Tree.
func (e Expr) ids(columns []int) (ids []ColumnID) {
	for _, column := range columns {
		ids = append(ids, e.Inputs[column])
	}
	return ids
}

// With returns an expression with another tree, which reads some of the same columns. It has only these as Inputs.
func (e Expr) With(tree *expr.Expr) Expr {
	used := slices.Compact(slices.Sorted(slices.Values(tree.Columns())))
	tree = tree.WithColumns(func(column int) int {
		at, _ := slices.BinarySearch(used, column)
		return at
	})
	return Expr{Tree: tree, Inputs: e.ids(used), At: e.At}
}

// Yields reports whether the expression has the values of a column, possibly in another notation.
func (e Expr) Yields(c Column) bool {
	e.Tree, c.Value.Tree = e.Tree.Underlying(), c.Value.Tree.Underlying()
	if id, is := e.Column(); is {
		return id == c.ID
	}
	return e.Tree != nil && c.Value.Tree != nil && slices.Equal(e.Inputs, c.Value.Inputs) &&
		e.Tree.String() == c.Value.Tree.String()
}
