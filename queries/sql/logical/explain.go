package logical

import (
	"fmt"
	"strings"

	"leat/queries/sql/scalar"
)

// Explain describes a tree, with a line for each node and its inputs below it. It leaves out what the result does not
// depend on.
func Explain(root *Node) string {
	var b strings.Builder
	needs, shared, names := Needs(root), map[*Node]int{}, qualified(root)
	var write func(n *Node, indent string)
	write = func(n *Node, indent string) {
		op := Needed(n.Op, needs[n])
		if Is[Join](n) {
			op = op.rewrite(names.In)
		}
		text := describe(op, needs[n])
		if number := shared[n]; number > 0 {
			fmt.Fprintf(&b, "%sshared rows %d, as above\n", indent, number)
			return
		} else if Is[Share](n) {
			shared[n] = len(shared) + 1
			text = fmt.Sprint("shared rows ", shared[n])
		}
		if text != "" {
			b.WriteString(indent + text + "\n")
			indent += "  "
		}
		for _, in := range n.Inputs {
			write(in, indent)
		}
	}
	write(root, "")
	return b.String()
}

// qualified returns the columns of all tables with names like o.id.
func qualified(root *Node) Substitution {
	names := Substitution{}
	for _, n := range root.Nodes() {
		scan, _ := n.Op.(Scan)
		for _, c := range scan.Columns {
			names[c.Column] = scalar.Column(c.Column, scan.Alias+"."+c.Name, c.Type)
		}
	}
	return names
}

// describe returns the line of an operation, or "" if it does nothing.
func describe(op Op, needed Set) string {
	switch op := op.(type) {
	case Scan:
		columns, _ := divide(op.Columns, within(needed))
		return "read " + op.Table.Name + listed(": ", columns)
	case Values:
		return fmt.Sprint("constant rows: ", len(op.Rows))
	case Filter:
		return "filter " + scalar.And(op.Conditions...).String()
	case Project:
		computed, _ := divide(op.Outputs, func(o Output) bool { return o.Expr.String() != o.Column.String() })
		return listed("compute ", computed)
	case Join:
		text := string(op.Type) + " join" + inEventTime(op.Reach != nil)
		if len(op.Conditions) > 0 {
			text += " on " + scalar.And(op.Conditions...).String()
		}
		return text
	case Union:
		return "union all"
	case Aggregate:
		return "group" + inEventTime(op.Window != nil) + listed(" by ", op.Keys) + listed(": ", op.Calls)
	case TopN:
		text := fmt.Sprintf("rows %d to %d", op.Offset+1, op.Offset+op.Limit)
		if op.Ties {
			text += " with ties"
		}
		return text + inEventTime(op.Window != nil) + op.describe()
	case Over:
		return listed("window functions ", op.Calls) + inEventTime(op.InEventTime) + op.describe()
	case Expand:
		if op.Array == nil {
			return fmt.Sprintf("repeat %s times", op.Count)
		}
		return "unnest " + op.Array.String()
	}
	return ""
}

func inEventTime(is bool) string {
	if is {
		return " in event time"
	}
	return ""
}

// listed returns the elements of a list after a prefix, or "" if there are none.
func listed[T any](prefix string, list []T) string {
	if len(list) == 0 {
		return ""
	}
	return prefix + strings.Join(each(list, func(x T) string { return fmt.Sprint(x) }), ", ")
}

func (s Sorting) describe() string {
	return listed(" per ", s.Partition) + listed(" by ", each(s.Order, func(k scalar.SortKey) string {
		if k.Descending {
			return k.Expr.String() + " DESC"
		}
		return k.Expr.String()
	}))
}

func (o Output) String() string {
	if name, value := o.Column.String(), o.Expr.String(); name != value {
		return value + " AS " + name
	}
	return o.Expr.String()
}

func (c Call) String() string {
	args, _ := divide([]*scalar.Expr{c.Arg, c.By}, func(e *scalar.Expr) bool { return e != nil })
	text := c.Fn + "(" + listed("", args) + ")"
	if c.Filter != nil {
		text += " FILTER (WHERE " + c.Filter.String() + ")"
	}
	return text
}

func (c OverCall) String() string {
	if c.Function == "" {
		return c.Call.String()
	}
	return c.Function + "(" + listed("", c.Args) + ")"
}
