package logical

import (
	"maps"
	"slices"

	"leat/codecs"
	"leat/queries/sql/scalar"
)

// units has the integer columns of a node that count the time since 1970 in another unit than milliseconds.
type units map[scalar.ColumnID]codecs.TimeUnit

// UnitOf returns the unit of an integer expression over the columns of a node, if its values are times from a column
// with TableColumn.Unit. Otherwise it returns codecs.UnstatedUnit, which stands for milliseconds.
func UnitOf(rows *Node, e *scalar.Expr) codecs.TimeUnit { return unitsOf(rows).of(e) }

// Units returns UnitOf for each column of a node.
func Units(rows *Node) []codecs.TimeUnit { return each(rows.Columns, unitsOf(rows).of) }

func unitsOf(root *Node) units {
	all := map[*Node]units{}
	for _, n := range root.Nodes() {
		all[n] = unitsAfter(n, each(n.Inputs, func(in *Node) units { return all[in] }))
	}
	return all[root]
}

// unitsAfter returns the units of a node, given those of its inputs.
func unitsAfter(n *Node, inputs []units) units {
	in := units{}
	for _, u := range inputs {
		maps.Copy(in, u)
	}
	out := maps.Clone(in)
	switch op := n.Op.(type) {
	case Scan:
		for i, c := range op.Table.Columns {
			out[op.Columns[i].Column] = c.Unit
		}
	case Project:
		for _, o := range op.Outputs {
			out[o.Column.Column] = in.of(o.Expr)
		}
	case Aggregate:
		for _, k := range op.Keys {
			out[k.Column.Column] = in.of(k.Expr)
		}
		for _, c := range op.Calls {
			out[c.Column.Column] = in.ofCall(c)
		}
	case Over:
		for _, c := range op.Calls {
			out[c.Column.Column] = in.ofCall(c.Call)
			if slices.Contains([]string{"lag", "lead", "first_value", "last_value", "nth_value"}, c.Function) {
				out[c.Column.Column] = in.of(c.Args[0])
			}
		}
	case Windows:
		out[op.Start.Column], out[op.End.Column] = op.Unit, op.Unit
	case Union:
		for i, c := range op.Columns {
			var found []codecs.TimeUnit
			for k, input := range n.Inputs {
				found = append(found, inputs[k].of(input.Columns[i]))
			}
			out[c.Column] = commonUnit(found)
		}
	}
	maps.DeleteFunc(out, func(id scalar.ColumnID, u codecs.TimeUnit) bool {
		return u == codecs.UnstatedUnit || !n.Has.Contains(id)
	})
	return out
}

// of returns the unit of an expression. A time keeps its unit when a length is added, but not when it is multiplied:
// ts * 1000 converts seconds to milliseconds.
func (u units) of(e *scalar.Expr) codecs.TimeUnit {
	switch {
	case len(u) == 0 || !e.Type.IsInteger():
	case e.Op == scalar.OpColumn:
		return u[e.Column]
	case e.Op == scalar.OpCast:
		return u.of(e.Args[0])
	case isCall(e, "+", "-"):
		left, right := u.of(e.Args[0]), u.of(e.Args[1])
		if right == codecs.UnstatedUnit {
			return left
		}
		if left == codecs.UnstatedUnit && e.Name == "+" {
			return right
		}
	case e.Name == "coalesce", e.Name == "least", e.Name == "greatest", e.Name == "nullif":
		found := each(e.Args, u.of)
		return commonUnit(slices.DeleteFunc(found, func(unit codecs.TimeUnit) bool { return unit == codecs.UnstatedUnit }))
	}
	return codecs.UnstatedUnit
}

// ofCall returns the unit of an aggregate.
func (u units) ofCall(c Call) codecs.TimeUnit {
	if c.Fn != "min" && c.Fn != "max" {
		return codecs.UnstatedUnit
	}
	return u.of(c.Arg)
}

func commonUnit(list []codecs.TimeUnit) codecs.TimeUnit {
	if distinct := slices.Compact(list); len(distinct) == 1 {
		return distinct[0]
	}
	return codecs.UnstatedUnit
}

// inUnit converts an integer of milliseconds to a unit. For seconds, it has to be a multiple of 1,000.
func inUnit(ms *scalar.Expr, unit codecs.TimeUnit) *scalar.Expr {
	switch unit {
	case codecs.UnstatedUnit:
		return ms
	case codecs.Seconds:
		return call("/", ms, scalar.Int(1000))
	}
	return call("*", ms, scalar.Int(unit.PerSecond()/1000))
}
