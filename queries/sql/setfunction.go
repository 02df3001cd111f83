package sql

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/sqlc-dev/oliphant/ast"

	"leat/queries/relation"
	"leat/queries/sql/logical"
	"leat/queries/sql/scalar"
	"leat/queries/sql/sqltype"
)

// setCall is a call of a set-returning function.
type setCall struct {
	name  string
	args  []*scalar.Expr
	at    place
	whole bool         // it stands in a select list, where each row has to be one value
	depth int          // how deeply other calls are nested in its arguments
	value *scalar.Expr // in a select list; set by expandSets

	placeholder *scalar.Expr // for value
}

// tableFunction binds functions in FROM.
func (l *level) tableFunction(f *ast.RangeFunction) from {
	var calls []setCall
	for _, n := range f.Functions {
		items := n.GetList().Items
		call, at := items[0].GetFuncCall(), placeOf(items[0])
		switch name := builtinName(call.GetFuncname()); {
		case f.Coldeflist != nil || len(items) > 1 && items[1].GetNode() != nil:
			at.unsupported("a list of column definitions", "Use jsonb_array_elements(x) AS e, and (e->>'name')::type.")
		case isStreamFunction(name) && len(f.Functions) == 1 && !f.Ordinality:
			return l.streamFunction(name, call).as(f.Alias, at)
		case name == "subscribe":
			return l.subscribe(call).as(f.Alias, at)
		case name == "unnest" && len(call.Args) > 1:
			for _, array := range l.exprs(call.Args) {
				calls = append(calls, setCall{name: name, args: []*scalar.Expr{array}, at: at})
			}
		case scalar.IsSet(name):
			calls = append(calls, setCall{name: name, args: l.exprs(call.Args), at: at})
		default: // any other function returns one row
			name, _ = nameOf(items[0])
			calls = append(calls, setCall{name: name, value: l.expr(items[0]), at: at})
		}
	}
	l.rows = l.Unit()
	fields, ordinal := l.zip(calls)
	if len(fields) == 1 && f.Alias != nil && fields[0].name == calls[0].name {
		fields[0].name = f.Alias.Aliasname
	}
	if f.Ordinality {
		fields = append(fields, field{name: "ordinality", value: ordinal})
	}
	r := l.projected(result{l.rows, fields, []scalar.SortKey{{Expr: ordinal}}})
	table := r.item(calls[0].name).as(f.Alias, calls[0].at)
	table.items[0].isValue = len(fields) == 1
	return table
}

// zip joins l.rows to the rows of some functions, which stand side by side. It returns their columns, and the number of
// the row from 1.
func (l *level) zip(calls []setCall) (fields []field, ordinal *scalar.Expr) {
	var rows *logical.Node
	for _, c := range calls {
		for i, a := range c.args {
			c.args[i] = l.resolve(a)
		}
		if c.value != nil {
			c.value = l.resolve(c.value)
		}
		r := l.projected(l.rowsOf(c))
		fields = append(fields, r.fields...)
		if rows == nil {
			rows, ordinal = r.rows, r.order[0].Expr
		} else {
			rows = l.Join(relation.Full, rows, r.rows, c.at.call("=", ordinal, r.order[0].Expr))
			ordinal = c.at.call("coalesce", ordinal, r.order[0].Expr)
		}
	}
	l.rows = l.Join(relation.Inner, l.rows, rows)
	return fields, ordinal
}

// rowsOf returns the rows of a call, in the order of their numbers.
func (b *binder) rowsOf(c setCall) result {
	if c.value != nil {
		return result{b.Unit(), []field{{name: c.name, value: c.value}}, []scalar.SortKey{{Expr: scalar.Int(1)}}}
	}
	set, err := scalar.CallSet(c.name, c.args...)
	c.at.refuse(err)
	op := logical.Expand{
		Array: set.Array, Count: set.Count,
		Element: b.Column("element", set.Element), Ordinal: b.Column("ordinal", sqltype.Of(sqltype.Int8)),
	}
	op.Long = op.Count != nil && (op.Count.Op != scalar.OpConstant || op.Count.Value.Int() > maxShortSeries)
	r := result{rows: b.New(op, b.Unit()), order: []scalar.SortKey{{Expr: op.Ordinal}}}
	for i, value := range set.Columns(op.Element, op.Ordinal) {
		r.fields = append(r.fields, field{name: cmp.Or(set.Names[i], c.name), value: value})
	}
	if x := r.fields[0].value; c.whole && c.name == scalar.ExpandArray && x.Type.Is(sqltype.Int2) {
		r.fields = []field{{name: c.name, value: c.at.check(scalar.Record(x, r.fields[1].value))}}
	}
	return r
}

// setFunction binds a set-returning function in a select list.
func (l *level) setFunction(name string, f *ast.FuncCall) *scalar.Expr {
	first := len(l.sets)
	defer l.setGuard(l.clause.guard)
	l.setGuard(nil) // the function is called for all rows, before the expression around it
	c := setCall{name: name, args: l.exprs(f.Args), at: place(f.Location), whole: true}
	refuse := func(where string) {
		c.at.unsupported(name+"() in "+where, fmt.Sprintf("Move it to FROM, as in FROM t, %s(…) AS x.", name))
	}
	fields := l.rowsOf(c).fields
	if !l.clause.sets || len(fields) > 1 {
		refuse(l.clause.name)
	}
	for _, inner := range l.sets[first:] {
		c.depth = max(c.depth, inner.depth+1)
	}
	index := len(l.sets)
	l.sets = append(l.sets, c)
	l.sets[index].placeholder = l.later(name, fields[0].value.Type, func() *scalar.Expr {
		if l.sets[index].value == nil {
			refuse("GROUP BY")
		}
		return l.sets[index].value
	})
	return l.sets[index].placeholder
}

// sortsBySet reports whether a sorting reads a set-returning function of the select list.
func (l *level) sortsBySet(s logical.Sorting) bool {
	keys := slices.Clone(s.Partition)
	for _, k := range s.Order {
		keys = append(keys, k.Expr)
	}
	read := logical.Reads(keys...)
	return slices.ContainsFunc(l.sets, func(c setCall) bool { return read.Contains(c.placeholder.Column) })
}

// expandSets adds the rows of the set-returning functions in the select list, and returns their order.
func (l *level) expandSets() (order []scalar.SortKey) {
	for depth := 0; ; depth++ {
		calls := slices.DeleteFunc(slices.Clone(l.sets), func(c setCall) bool { return c.depth != depth })
		if len(calls) == 0 {
			return order
		}
		fields, ordinal := l.zip(calls)
		for i, c := range l.sets {
			if c.depth == depth {
				l.sets[i].value, fields = fields[0].value, fields[1:]
			}
		}
		order = append(order, scalar.SortKey{Expr: ordinal})
	}
}

// maxShortSeries is the length up to which a series leaves a stream a stream, see logical.Expand.Long.
const maxShortSeries = 100
