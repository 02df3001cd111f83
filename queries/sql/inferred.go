package sql

import (
	"fmt"
	"slices"

	"leat/queries/sql/logical"
	"leat/queries/sql/scalar"
)

// warnAboutInferred adds a warning if the statement divides a column that is an integer only because no record with a
// fraction has been seen. One such record would change the quotients of all rows. A continuous query keeps its types.
func (q *Query) warnAboutInferred() {
	if !q.options.Once || !slices.ContainsFunc(q.Uses, func(u Use) bool { return u.Table.Declaration != "" }) {
		return
	}
	type origin struct {
		table  *Table
		column string
	}
	origins := map[scalar.ColumnID]origin{} // of the integers that depend on such a column
	originOf := func(e *scalar.Expr) (found origin) {
		if e.Type.IsInteger() {
			e.Walk(func(part *scalar.Expr) {
				if part.Op == scalar.OpColumn && found.table == nil {
					found = origins[part.Column]
				}
			})
		}
		return found
	}
	var warned []*Table
	check := func(e *scalar.Expr) {
		if e.Op != scalar.OpCall || e.Name != "/" {
			return
		}
		if o := originOf(e); o.table != nil && !slices.Contains(warned, o.table) {
			warned = append(warned, o.table)
			q.Warnings = append(q.Warnings, fmt.Sprintf("a division of integers drops the remainder, and column %q of %q is "+
				"an integer only because its newest records have no fractions; to settle the types, run: %s", o.column,
				o.table.Name, o.table.Declaration))
		}
	}
	for _, n := range q.root.Nodes() {
		switch op := n.Op.(type) {
		case logical.Scan:
			for _, c := range op.Columns {
				if op.Table.Declaration != "" && c.Type.IsInteger() {
					origins[c.Column] = origin{op.Table, c.Name}
				}
			}
		case logical.Project:
			for _, o := range op.Outputs {
				origins[o.Column.Column] = originOf(o.Expr)
			}
		}
		for _, e := range logical.Exprs(n.Op) {
			e.Walk(check)
		}
	}
}

// OnlyPasses reports whether the statement does no more with the columns of that name than to output or count their
// values. Their type then affects neither which rows there are nor any other value.
func (q *Query) OnlyPasses(column string) bool {
	var copies []*scalar.Expr
	reads := func(list ...*scalar.Expr) bool { return logical.Reads(list...).Meets(logical.Reads(copies...)) }
	for _, n := range q.root.Nodes() {
		used := logical.Exprs(n.Op)
		switch op := n.Op.(type) {
		case logical.Scan:
			for i, c := range op.Columns {
				if c.Name == column {
					copies = append(copies, c)
					if slices.Contains(op.Table.Key, i) {
						return false
					}
				}
			}
		case logical.Project:
			used = nil
			for _, o := range op.Outputs {
				sorts := n == q.root && slices.ContainsFunc(q.Order, func(k Order) bool { return k.Member == o.Column.Name })
				if sorts || o.Expr.Op != scalar.OpColumn {
					used = append(used, o.Expr)
				} else if reads(o.Expr) {
					copies = append(copies, o.Column)
				}
			}
		case logical.Union:
			for i, c := range op.Columns {
				if slices.ContainsFunc(n.Inputs, func(in *logical.Node) bool { return reads(in.Columns[i]) }) {
					copies = append(copies, c)
				}
			}
		case logical.Aggregate:
			op.Calls = slices.DeleteFunc(slices.Clone(op.Calls), func(c logical.Call) bool {
				return c.Fn == "count" && c.Filter == nil && c.Arg != nil && c.Arg.Op == scalar.OpColumn
			})
			used = logical.Exprs(op)
		}
		if reads(used...) {
			return false
		}
	}
	return true
}
