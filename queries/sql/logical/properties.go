package logical

import (
	"slices"

	"leat/codecs"
	"leat/queries/relation"
	"leat/queries/sql/scalar"
)

// hasOneRow reports whether a node is sure to have exactly one row.
func (n *Node) hasOneRow() bool {
	a, _ := n.Op.(Aggregate)
	return a.Total || n.IsUnit() || Is[Project](n) && n.Inputs[0].hasOneRow()
}

// uniqueBy reports whether it is known that no two rows are equal in some columns. With none, there is at most one row.
func (n *Node) uniqueBy(columns Set) bool {
	switch op := n.Op.(type) {
	case Scan:
		key := each(op.Table.Key, func(i int) *scalar.Expr { return op.Columns[i] })
		return len(key) > 0 && Reads(key...).Within(columns)
	case Values:
		return len(op.Rows) <= 1
	case Aggregate:
		return op.Window == nil && Reads(columnsOf(op.Keys)...).Within(columns)
	case TopN:
		isOpen := func(e *scalar.Expr) bool { return !columns.Contains(columnOf(e)) }
		if op.Limit == 1 && !op.Ties && op.Window == nil && !slices.ContainsFunc(op.Partition, isOpen) {
			return true
		}
	case Project:
		copied, _ := divide(op.Outputs, func(o Output) bool {
			return columns.Contains(o.Column.Column) && columnOf(o.Expr) != 0
		})
		columns = Reads(valuesOf(copied)...)
	case Filter:
		for _, c := range op.Conditions {
			for i := 0; isCall(c, "=") && i < 2; i++ {
				if columnOf(c.Args[i]) != 0 && !Reads(c.Args[1-i]).Meets(n.Has) {
					columns = columns.with(Reads(c.Args[i]))
				}
			}
		}
	case Join:
		if !op.Type.Filters() {
			return false
		}
	case Share, Over:
	default:
		return false
	}
	return n.Inputs[0].uniqueBy(columns)
}

// NotNull reports whether it is known that an expression is not null for any row.
func (n *Node) NotNull(e *scalar.Expr) bool {
	at := n.position(columnOf(e))
	if at < 0 {
		return e.Op == scalar.OpConstant && !e.Value.IsNull()
	}
	switch op := n.Op.(type) {
	case Scan:
		return op.Table.Columns[at].NotNull
	case Project:
		return n.Inputs[0].NotNull(op.Outputs[at].Expr)
	case Aggregate:
		if at < len(op.Keys) {
			return n.Inputs[0].NotNull(op.Keys[at].Expr)
		}
		at -= len(op.Keys)
		return at < len(op.Calls) && op.Calls[at].Fn == "count"
	case Filter:
		if anyRejectsNulls(op.Conditions, Reads(e)) {
			return true
		}
	case Join:
		return op.Type != relation.Full && n.Inputs[0].NotNull(e) || op.Type == relation.Inner && n.Inputs[1].NotNull(e)
	case Values, Union:
		return false
	}
	return n.Inputs[0].NotNull(e)
}

// Needs returns, for each node of a tree, the columns of its output that the result depends on.
func Needs(root *Node) map[*Node]Set {
	needs := map[*Node]Set{root: root.Has}
	for _, n := range slices.Backward(root.Nodes()) {
		read := reads(Needed(n.Op, needs[n]))
		if !Is[Project](n) && !Is[Aggregate](n) {
			read = read.with(needs[n])
		}
		for _, in := range n.Inputs {
			var own []*scalar.Expr
			for i, c := range in.Columns {
				if Is[Union](n) {
					c = n.Columns[i]
				}
				if read.Contains(c.Column) {
					own = append(own, in.Columns[i])
				}
			}
			needs[in] = needs[in].with(Reads(own...))
		}
	}
	return needs
}

// Needed returns an operation without the outputs and calls that are not among the needed columns.
func Needed(op Op, needed Set) Op {
	switch op := op.(type) {
	case Project:
		op.Outputs, _ = divide(op.Outputs, func(o Output) bool { return needed.Contains(o.Column.Column) })
		return op
	case Aggregate:
		op.Calls, _ = divide(op.Calls, func(c Call) bool { return needed.Contains(c.Column.Column) })
		return op
	case Over:
		op.Calls, _ = divide(op.Calls, func(c OverCall) bool { return needed.Contains(c.Column.Column) })
		if op.Calls == nil {
			return Over{}
		}
		return op
	}
	return op
}

// Equalities returns, by the index of a column of a table, the only values that the filters of an optimized tree let
// pass. It lacks the columns for which these are not known.
func Equalities(root *Node, t *Table) (all map[int][]codecs.Value) {
	for _, reader := range root.Nodes() {
		for _, n := range reader.Inputs {
			if scan, _ := n.Op.(Scan); scan.Table != t {
				continue
			}
			own := map[int][]codecs.Value{}
			filter, _ := reader.Op.(Filter)
			for _, c := range filter.Conditions {
				column, values := alternatives(c)
				if at := n.position(column); at >= 0 && (all == nil || all[at] != nil) {
					own[at] = slices.Concat(all[at], values)
				}
			}
			all = own
		}
	}
	return all
}

// alternatives returns the operands of a condition like a = 1, a IN (1, 2) or a = 1 OR a = 2. The column is 0 for any
// other condition.
func alternatives(c *scalar.Expr) (column scalar.ColumnID, values []codecs.Value) {
	switch c.Op {
	case scalar.OpOr:
		for _, a := range c.Args {
			if a.Op == scalar.OpConstant && a.Value.IsNull() {
				continue
			}
			own, more := alternatives(a)
			if own == 0 || column != 0 && own != column {
				return 0, nil
			}
			column, values = own, append(values, more...)
		}
		return column, values
	case scalar.OpIn:
		for _, a := range c.Args[1:] {
			if a.Op != scalar.OpConstant {
				return 0, nil
			}
			values = append(values, a.Value)
		}
		return columnOf(c.Args[0]), values
	}
	if column, value := fixedBy(c); column != 0 {
		return column, []codecs.Value{value.Value}
	}
	return 0, nil
}

// FixedColumns returns the expressions without columns to which a Filter equates columns of its input, by position.
func FixedColumns(n *Node) map[int]*scalar.Expr {
	fixed := map[int]*scalar.Expr{}
	filter, _ := n.Op.(Filter)
	for _, c := range filter.Conditions {
		for i := 0; isCall(c, "=") && i < 2; i++ {
			if at := n.Inputs[0].position(columnOf(c.Args[i])); at >= 0 && len(Reads(c.Args[1-i])) == 0 {
				fixed[at] = c.Args[1-i]
			}
		}
	}
	return fixed
}
