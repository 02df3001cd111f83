package aggregates

import (
	"leat/codecs"
	"leat/dataflow"
)

// Converted is an argument that converts the cells of a column, as SQL does to give them their type. For a batch in
// which no cell needs that, the aggregates read the column without evaluating the expression.
type Converted struct {
	dataflow.Expr
	Column dataflow.Column
	// Keeps reports whether the cells of some rows are equal to their converted values.
	Keeps func(c *codecs.Column, rows []int32) bool
}

// columnOf returns the column that an argument reads, if it does nothing else but convert it.
func columnOf(arg dataflow.Expr) (column dataflow.Column, ok bool) {
	if c, is := arg.(*Converted); is {
		return c.Column, true
	}
	column, ok = arg.(dataflow.Column)
	return column, ok
}

// cellsIn returns the cells of an argument that has a column.
func cellsIn(b *dataflow.Batch, arg dataflow.Expr) *codecs.Column {
	column, _ := columnOf(arg)
	return &b.Columns.Cols[column]
}

// changesCells reports whether an argument is Converted, and has to be evaluated for a selected row.
func changesCells(b *dataflow.Batch, arg dataflow.Expr) bool {
	c, is := arg.(*Converted)
	return is && !c.Keeps(&b.Columns.Cols[c.Column], b.Selected)
}
