package sql

import (
	"cmp"
	"slices"

	"github.com/sqlc-dev/oliphant/ast"

	"leat/codecs"
	"leat/queries/sql/logical"
	"leat/queries/sql/scalar"
	"leat/queries/sql/sqlstate"
	"leat/queries/sql/sqltype"
)

// grouping is what a level knows about its groups.
type grouping struct {
	calls []logical.Call
	named []field                         // what the clauses after GROUP BY name outside aggregates, for messages
	bits  map[*scalar.Expr][]*scalar.Expr // the arguments of the different calls of GROUPING(), by their placeholders
	// session is set if FROM has session(). Its bounds exist only for groups, because sessions depend on the keys.
	session   *logical.Windows
	sessionAt place

	// The rest is set once the rows are grouped.
	input, output *logical.Node
	// keys keep the ID of a column that is grouped by, so that subqueries can read it.
	keys []logical.Output
	sets [][]int      // the grouping sets, as indexes in keys
	set  *scalar.Expr // the index of a row's set
}

// The limits of GROUP BY.
const (
	maxGroupingSets = 64
	maxGroupKeys    = 256
)

// keyFor returns the column of the grouped rows that has the values of an expression, or nil.
func (g *grouping) keyFor(e *scalar.Expr) *scalar.Expr {
	for _, k := range g.keys {
		if k.Expr.Equal(e) {
			return k.Column
		}
	}
	return nil
}

// checkGrouped refuses a column that the rows have lost by being grouped.
func (l *level) checkGrouped(id scalar.ColumnID) {
	g := &l.grouping
	if g.input == nil || !g.input.Has.Contains(id) || g.output.Has.Contains(id) {
		return
	}
	f := field{at: -1}
	if i := slices.IndexFunc(g.named, func(f field) bool { return logical.Reads(f.value).Contains(id) }); i >= 0 {
		f = g.named[i]
	}
	f.at.refuse(sqlstate.Errorf(sqlstate.GroupingError,
		"column %q must appear in the GROUP BY clause or be used in an aggregate function", f.name).
		WithHint("Add it to GROUP BY, or write any_value(%s).", f.name))
}

// aggregate binds a call of an aggregate function. It belongs to the innermost level whose columns it reads.
func (l *level) aggregate(name string, f *ast.FuncCall) *scalar.Expr {
	if isWindowFunction(name) {
		place(f.Location).unsupported(name+"() WITHIN GROUP", "The rank of 3 is 1 + count(*) FILTER (WHERE x < 3).")
	}
	var before []int
	for outer := l; outer != nil; outer = outer.outer {
		before = append(before, outer.reads)
	}
	var call scalar.AggregateCall
	at, placeholders := place(f.Location), len(l.deferred)
	l.in(clause{name: "the arguments of an aggregate function"}, func() { call = l.aggregateCall(name, f) })
	owner := l
	for i := 0; owner != nil && owner.reads == before[i]; i++ {
		owner = owner.outer
	}
	if owner = cmp.Or(owner, l); !owner.clause.aggregates {
		at.refuse(sqlstate.Errorf(sqlstate.GroupingError, "aggregate functions are not allowed in %s", owner.clause.name).
			WithHint("Filter groups with HAVING, or compute the aggregate in a subquery."))
	}
	if owner != l && len(l.deferred) > placeholders {
		at.unsupported("a subquery in an aggregate of an outer query", "Compute the aggregate in the outer query.")
	}
	resolved := callAggregate(call, owner.inputOrder, at)
	if l.SeparateParts {
		return l.AddSeparately(&owner.grouping.calls, resolved)
	}
	return l.AddAggregate(&owner.grouping.calls, resolved)
}

func (l *level) aggregateCall(name string, f *ast.FuncCall) scalar.AggregateCall {
	var filter *guard
	if f.AggFilter != nil {
		filter = &guard{test: isTrue}
	}
	defer l.setGuard(l.clause.guard)
	l.setGuard(filter)
	call := scalar.AggregateCall{
		Name: name, Args: l.exprs(f.Args), Order: l.sortKeys(f.AggOrder, l.expr),
		Star: f.AggStar, Distinct: f.AggDistinct, WithinGroup: f.AggWithinGroup,
	}
	if f.AggFilter != nil {
		l.setGuard(nil)
		call.Filter = l.condition(f.AggFilter, "FILTER")
		filter.value = call.Filter
	}
	return call
}

// callAggregate resolves a call over rows that come in a given order.
func callAggregate(call scalar.AggregateCall, order []scalar.SortKey, at place) *scalar.Aggregate {
	if call.Order == nil && !call.Distinct && scalar.DependsOnOrder(call.Name) {
		call.Order = order
	}
	a, err := scalar.CallAggregate(call)
	at.refuse(err)
	return a
}

// group groups l.rows if the statement asks for that, and reports whether it does.
func (l *level) group(s *ast.SelectStmt, r result) bool {
	g, by := &l.grouping, &groupBy{level: l, outputs: r.fields}
	if s.GroupClause == nil && s.HavingClause == nil && g.calls == nil && g.session == nil {
		return false
	}
	l.clause = clause{name: "GROUP BY"}
	sets := by.product(s.GroupClause)
	if s.GroupDistinct {
		slices.SortFunc(sets, slices.Compare)
		sets = slices.CompactFunc(sets, slices.Equal)
	}
	dependent := by.dependentColumns(sets)
	op := logical.Rewrite(logical.Aggregate{Keys: by.keys, Calls: g.calls, Total: by.keys == nil}, l.resolve)
	if g.session != nil {
		l.assignSessions(op.Keys, len(sets))
	}
	g.input, g.keys, g.sets, g.set = l.rows, by.keys, sets, scalar.Int(0)
	if len(sets) == 1 {
		if l.Once {
			g.sortKeys(op.Keys, r.order)
		}
		l.rows = l.New(op, l.rows)
	} else {
		l.groupBySets(op)
	}
	l.rows = l.Extend(l.rows, dependent...)
	g.output = l.rows
	return true
}

// sortKeys moves the keys that ORDER BY names to the front. Groups leave in the order of their keys, so the rows of a
// single SELECT are then often sorted already.
func (g *grouping) sortKeys(keys []logical.Output, order []scalar.SortKey) {
	ranks := map[*scalar.Expr]int{}
	for i, k := range slices.Backward(order) {
		ranks[g.keyFor(k.Expr)] = i - len(order)
	}
	slices.SortStableFunc(keys, func(a, b logical.Output) int { return ranks[a.Column] - ranks[b.Column] })
}

// groupBySets makes the union of the groups of each grouping set. The keys that a set lacks are null.
func (l *level) groupBySets(op logical.Aggregate) {
	g, in := &l.grouping, l.New(logical.Share{}, l.rows)
	g.set = l.Column("grouping set", g.set.Type)
	columns := append(slices.Clip(l.New(op, in).Columns), g.set)
	var inputs []*logical.Node
	for number, set := range g.sets {
		own, values := logical.Aggregate{Calls: op.Calls, Total: len(set) == 0}, slices.Clone(columns)
		for i, k := range op.Keys {
			if slices.Contains(set, i) {
				own.Keys = append(own.Keys, k)
			} else {
				values[i] = scalar.Null(k.Column.Type)
			}
		}
		values[len(values)-1] = scalar.Int(int64(number))
		inputs = append(inputs, l.Project(l.New(own, in), values...))
	}
	l.rows = l.New(logical.Union{Columns: columns}, inputs...)
}

// groupingBits binds GROUPING(), which has a bit for each argument that is not in the grouping set of the row.
func (l *level) groupingBits(f *ast.GroupingFunc) *scalar.Expr {
	g, args, at, integer := &l.grouping, l.exprs(f.Args), place(f.Location), sqltype.Of(sqltype.Int4)
	l.Spend(len(g.bits))
	for placeholder, earlier := range g.bits {
		if slices.EqualFunc(args, earlier, (*scalar.Expr).Equal) {
			return placeholder
		}
	}
	if g.bits == nil {
		g.bits = map[*scalar.Expr][]*scalar.Expr{}
	}
	placeholder := l.later("grouping", integer, func() *scalar.Expr {
		if len(args) > 31 || slices.ContainsFunc(args, func(a *scalar.Expr) bool { return g.keyFor(a) == nil }) {
			at.fail(sqlstate.GroupingError, "GROUPING takes up to 31 expressions of the GROUP BY clause of its own query")
		}
		var tests, results []*scalar.Expr
		for number, set := range g.sets {
			var bits int64
			for _, a := range args {
				bits <<= 1
				if !slices.ContainsFunc(set, func(i int) bool { return g.keys[i].Expr.Equal(a) }) {
					bits++
				}
			}
			tests = append(tests, at.call("=", g.set, scalar.Int(int64(number))))
			results = append(results, scalar.Constant(codecs.IntValue(bits), integer))
		}
		return at.check(scalar.Case(tests, results, results[0]))
	})
	g.bits[placeholder] = args
	return placeholder
}

// groupBy binds the clause GROUP BY.
type groupBy struct {
	*level
	outputs []field
	keys    []logical.Output
}

// product returns the grouping sets that combine one set of each element of a list.
func (g *groupBy) product(list []*ast.Node) [][]int {
	sets := [][]int{nil}
	for _, n := range list {
		sets = combine(sets, g.element(n), n)
	}
	return sets
}

func combine(left, right [][]int, n *ast.Node) (sets [][]int) {
	if len(left)*len(right) > maxGroupingSets {
		placeOf(n).refuse(logical.TooComplex("GROUP BY has more than %d grouping sets", maxGroupingSets))
	}
	for _, a := range left {
		for _, b := range right {
			sets = append(sets, slices.Compact(slices.Sorted(slices.Values(slices.Concat(a, b)))))
		}
	}
	return sets
}

// element returns the grouping sets of an element of GROUP BY.
func (g *groupBy) element(n *ast.Node) (sets [][]int) {
	if row := n.GetRowExpr(); row != nil {
		return g.product(row.Args)
	}
	set := n.GetGroupingSet()
	if set == nil {
		return [][]int{{g.key(n)}}
	}
	if set.Kind != ast.GroupingSetKind_GROUPING_SET_SETS {
		sets = [][]int{nil}
	}
	for _, part := range set.Content {
		own := g.element(part)
		switch set.Kind {
		case ast.GroupingSetKind_GROUPING_SET_ROLLUP:
			sets = append(sets, combine(sets[len(sets)-1:], own, n)...)
		case ast.GroupingSetKind_GROUPING_SET_CUBE:
			sets = combine(sets, append(own, nil), n)
		default:
			sets = append(sets, own...)
		}
	}
	return sets
}

// key binds an expression of GROUP BY, and returns its index in keys. The name of an input wins over that of an output.
func (g *groupBy) key(n *ast.Node) int {
	outputs := g.outputs
	if g.groupsByInput(n, outputs) {
		outputs = nil
	}
	e := g.outputOr(n, outputs, "GROUP BY")
	g.Spend(e.Size() + len(outputs)/8 + len(g.keys) + len(g.grouping.calls))
	if i := slices.IndexFunc(g.keys, func(k logical.Output) bool { return k.Expr.Equal(e) }); i >= 0 {
		return i
	}
	read := logical.Reads(e)
	if slices.ContainsFunc(g.grouping.calls, func(c logical.Call) bool { return read.Contains(c.Column.Column) }) ||
		read.Meets(logical.Reads(g.windows.calls...)) {
		placeOf(n).fail(sqlstate.GroupingError, "aggregate and window functions are not allowed in GROUP BY")
	}
	if len(g.keys) == maxGroupKeys {
		placeOf(n).refuse(logical.TooComplex("GROUP BY has more than %d expressions", maxGroupKeys))
	}
	key := g.Output(e)
	if i := slices.IndexFunc(g.outputs, func(f field) bool { return f.value.Equal(e) }); i >= 0 {
		key = g.output(g.outputs[i])
	}
	if e.Op == scalar.OpColumn && g.rows.Has.Contains(e.Column) {
		key.Column = e
	}
	g.keys = append(g.keys, key)
	return len(g.keys) - 1
}

// dependentColumns returns the columns that can be used without being grouped by, because the primary key of their
// table is in all grouping sets. It adds the aggregates that have their values.
func (g *groupBy) dependentColumns(sets [][]int) (outputs []logical.Output) {
	index := func(e *scalar.Expr) int {
		return slices.IndexFunc(g.keys, func(k logical.Output) bool { return k.Expr.Equal(e) })
	}
	isMissing := func(e *scalar.Expr) bool {
		return slices.ContainsFunc(sets, func(set []int) bool { return !slices.Contains(set, index(e)) })
	}
	named := logical.Reads(valuesOf(g.grouping.named)...)
	for _, it := range g.names.items {
		if it.key == nil || slices.ContainsFunc(it.key, isMissing) {
			continue
		}
		for _, f := range it.fields {
			if named.Contains(f.value.Column) && index(f.value) < 0 {
				outputs = append(outputs, logical.Output{Column: f.value, Expr: g.AddCall(&g.grouping.calls, "any_value", f.value)})
			}
		}
	}
	return outputs
}
