package sql

import (
	"cmp"
	"slices"

	"github.com/sqlc-dev/oliphant/ast"

	"leat/queries/sql/logical"
	"leat/queries/sql/scalar"
	"leat/queries/sql/sqlstate"
	"leat/queries/sql/sqltype"
)

// maxOutputs is the number of columns that a SELECT may have, or may sort or partition its rows by.
const maxOutputs = 1000

// limitColumns refuses a list that is too long. The time for comparing its elements with each other grows with the
// square of its length.
func (p place) limitColumns(list string, length int) {
	if length > maxOutputs {
		p.fail(sqlstate.ProgramLimitExceeded, "%s can have at most %d columns", list, maxOutputs)
	}
}

// query binds a SELECT. outer is the level whose names it can see, or nil.
func (b *binder) query(s *ast.SelectStmt, outer *level) (r result) {
	if into := s.IntoClause; into != nil {
		place(into.Rel.GetLocation()).unsupported("SELECT INTO here", "Send it as a statement of its own.")
	}
	if s.LockingClause != nil {
		startOf(s).unsupported("locking rows with FOR UPDATE or FOR SHARE", "Leave the clause out.")
	}
	l := &level{binder: b, outer: outer}
	l.define(s.WithClause)
	switch {
	case s.Larg != nil:
		r = l.sorted(l.setOperation(s), s.SortClause)
	case s.ValuesLists != nil:
		r = l.sorted(l.values(s), s.SortClause)
	case s == b.statement && b.Written != nil:
		r = l.returning(s)
	default:
		r = l.simple(s)
	}
	r.rows = l.limited(r, s)
	return r
}

// startOf returns the place of the first output of a SELECT.
func startOf(s *ast.SelectStmt) place {
	switch {
	case s.Larg != nil:
		return startOf(s.Larg)
	case len(s.TargetList) > 0:
		return placeOf(s.TargetList[0])
	case len(s.ValuesLists) > 0:
		return placeOf(s.ValuesLists[0].GetList().Items[0])
	}
	return -1
}

// simple binds a SELECT that is neither a set operation nor VALUES, except for its LIMIT.
func (l *level) simple(s *ast.SelectStmt) (r result) {
	input := l.fromList(s.FromClause)
	l.rows, l.names, l.inputOrder = input.rows, input.names, input.order
	l.clause = clause{name: "WHERE", guard: l.conflictGuard(s)}
	l.filter(l.conditions(s.WhereClause))

	l.windows.define(s.WindowClause)
	r.fields = l.selectList(s)
	startOf(s).limitColumns("a SELECT", len(r.fields))
	r.order = l.sortKeys(s.SortClause, func(n *ast.Node) *scalar.Expr { return l.outputOr(n, r.fields, "ORDER BY") })
	on := l.distinctOn(s, r)
	l.clause = clause{name: "HAVING", aggregates: true}
	having := l.conditions(s.HavingClause)

	grouped := l.group(s, r)
	l.filter(having)
	for _, call := range l.windows.calls {
		l.resolve(call)
	}
	if r.order == nil && !grouped && len(input.items) == 1 && (s.DistinctClause == nil || on != nil) {
		r.order = slices.Clone(input.order)
	}
	// With ORDER BY, Postgres calls set-returning functions as late as it can, which may be after DISTINCT ON.
	first := logical.TopN{Sorting: logical.Sorting{Partition: on, Order: r.order}, Limit: 1}
	setsLast := on != nil && s.SortClause != nil && l.sets != nil && !l.sortsBySet(first.Sorting)
	if setsLast {
		first = logical.Rewrite(first, l.resolve)
		l.rows = l.New(first, l.rows)
	}
	distinct := s.DistinctClause != nil && !setsLast
	// The rows of a function keep their order, unless that would change which rows count as equal.
	order := l.expandSets()
	if !distinct && s.LimitOption != ast.LimitOption_LIMIT_OPTION_WITH_TIES &&
		(r.order != nil || s.FromClause == nil) {
		r.order = append(r.order, order...)
	}
	for i := range on {
		on[i] = l.resolveOutput(on[i])
	}
	r = l.resolved(r)
	switch {
	case distinct && on != nil:
		r.rows = l.New(logical.TopN{Sorting: logical.Sorting{Partition: on, Order: r.order}, Limit: 1}, r.rows)
	case distinct:
		r = l.distinct(r)
	}
	return r
}

// resolved returns a result over l.rows.
func (l *level) resolved(r result) result {
	for i, f := range r.fields {
		r.fields[i].value = l.resolveOutput(f.value)
	}
	for i, k := range r.order {
		r.order[i].Expr = l.resolveOutput(k.Expr)
	}
	r.rows = l.rows
	return r
}

// selectList binds the outputs of a SELECT, which may stand for the SET of a statement.
func (l *level) selectList(s *ast.SelectStmt) []field {
	isSet := s == l.statement && l.bound.isSet
	l.clause = clause{name: "SELECT", aggregates: true, windows: true, sets: true}
	if isSet && l.Conflicts != nil {
		l.clause = clause{name: "DO UPDATE", guard: l.conflictGuard(s)}
	} else if isSet {
		l.clause = clause{name: "UPDATE", aggregates: true}
	}
	return l.targets(s)
}

func (l *level) targets(s *ast.SelectStmt) (fields []field) {
	var stars []expansion
	for _, n := range s.TargetList {
		target := n.GetResTarget()
		if x, is := l.star(target.Val); is {
			x.start = len(fields)
			fields, stars = append(fields, x.fields...), append(stars, x)
		} else if ref := target.Val.GetColumnRef(); ref != nil && target.Name == "" {
			fields = append(fields, l.column(ref))
		} else {
			value := l.expr(target.Val)
			name, _ := nameOf(target.Val)
			fields = append(fields, field{name: cmp.Or(target.Name, name, value.Name), value: value, at: place(target.Location)})
		}
	}
	return l.boundOutputs(s, fields, stars)
}

// bareName returns the name in a reference to a column without its table, and "" for other nodes.
func bareName(n *ast.Node) string {
	if path := n.GetColumnRef().GetFields(); len(path) == 1 {
		return lastName(path)
	}
	return ""
}

// outputOr binds an expression that may also be the name or the position of an output.
func (l *level) outputOr(n *ast.Node, outputs []field, clause string) *scalar.Expr {
	found := matching(outputs, bareName(n))
	if c := n.GetAConst(); c != nil {
		position := int(c.GetIval().GetIval())
		if c.GetIval() == nil {
			placeOf(n).fail(sqlstate.SyntaxError, "non-integer constant in %s", clause)
		} else if position < 1 || position > len(outputs) {
			placeOf(n).fail(sqlstate.InvalidColumnReference, "%s position %d is not in select list", clause, position)
		}
		found = []int{position - 1}
	}
	if found == nil {
		return typed(l.expr(n))
	}
	if ref := n.GetColumnRef(); ref != nil {
		if f, ok := l.boundColumn(ref, true); ok {
			return typed(f.value)
		}
	}
	first := &outputs[found[0]]
	if slices.ContainsFunc(found, func(i int) bool { return !outputs[i].value.Equal(first.value) }) {
		placeOf(n).fail(sqlstate.AmbiguousColumn, "%s %q is ambiguous", clause, first.name)
	}
	first.value = typed(first.value)
	return first.value
}

func (l *level) sortKeys(list []*ast.Node, bind func(*ast.Node) *scalar.Expr) (keys []scalar.SortKey) {
	for _, n := range list {
		by := n.GetSortBy()
		placeOf(by.Node).limitColumns("ORDER BY", len(list))
		using := builtinName(by.UseOp)
		if using != "" && using != "<" && using != ">" {
			place(by.Location).unsupported("ORDER BY … USING "+using, "Write ASC or DESC.")
		}
		k := scalar.SortKey{Expr: typed(bind(by.Node)), Descending: by.SortbyDir == ast.SortByDir_SORTBY_DESC || using == ">"}
		k.NullsFirst = by.SortbyNulls == ast.SortByNulls_SORTBY_NULLS_FIRST ||
			k.Descending && by.SortbyNulls != ast.SortByNulls_SORTBY_NULLS_LAST
		keys = append(keys, k)
	}
	return keys
}

// sorted binds the ORDER BY of a set operation or of VALUES.
func (l *level) sorted(r result, list []*ast.Node) result {
	if list == nil {
		return r
	}
	l.rows, l.names, l.clause = r.rows, names{fields: r.fields}, clause{name: "ORDER BY"}
	r.order = l.sortKeys(list, func(n *ast.Node) *scalar.Expr { return l.outputOr(n, r.fields, "ORDER BY") })
	return l.resolved(r)
}

// distinctOn returns the expressions of DISTINCT ON, and checks that either form of DISTINCT fits ORDER BY.
func (l *level) distinctOn(s *ast.SelectStmt, r result) (on []*scalar.Expr) {
	for _, n := range s.DistinctClause {
		if n.GetNode() != nil {
			placeOf(n).limitColumns("DISTINCT ON", len(s.DistinctClause))
			on = append(on, l.outputOr(n, r.fields, "DISTINCT ON"))
		}
	}
	unsorted := slices.Clone(on)
	for i := 0; s.DistinctClause != nil && i < len(r.order); i++ {
		l.Spend(len(on) + len(r.fields))
		e, at := r.order[i].Expr, placeOf(s.SortClause[i].GetSortBy().Node)
		if on == nil && !slices.ContainsFunc(valuesOf(r.fields), e.Equal) {
			at.refuse(sqlstate.Errorf(sqlstate.InvalidColumnReference,
				"for SELECT DISTINCT, ORDER BY expressions must appear in select list").
				WithHint("Sort by the name or the position of an output."))
		}
		if len(unsorted) > 0 && !slices.ContainsFunc(on, e.Equal) {
			at.fail(sqlstate.InvalidColumnReference, "SELECT DISTINCT ON expressions must match initial ORDER BY expressions")
		}
		unsorted = slices.DeleteFunc(unsorted, e.Equal)
	}
	return on
}

// distinct drops the duplicates among the rows of a result. It has to be sorted by its outputs, if at all.
func (b *binder) distinct(r result) result {
	var g grouping
	for i, f := range r.fields {
		if r.fields[i].value = g.keyFor(typed(f.value)); r.fields[i].value == nil {
			key := b.output(f)
			g.keys, r.fields[i].value = append(g.keys, key), key.Column
		}
		b.Spend(i)
	}
	for i, k := range r.order {
		r.order[i].Expr = g.keyFor(k.Expr)
	}
	r.rows = b.New(logical.Aggregate{Keys: g.keys}, r.rows)
	return r
}

// output returns a new column for a field.
func (b *binder) output(f field) logical.Output {
	value := typed(f.value)
	return logical.Output{Column: b.Column(f.name, value.Type), Expr: value}
}

// limited returns the rows of a result after LIMIT and OFFSET.
func (l *level) limited(r result, s *ast.SelectStmt) *logical.Node {
	limit, hasLimit := l.count(s.LimitCount, "LIMIT", sqlstate.InvalidRowCountInLimitClause)
	offset, _ := l.count(s.LimitOffset, "OFFSET", sqlstate.InvalidRowCountInResultOffsetClause)
	switch {
	case hasLimit && limit == 0:
		return l.Filter(r.rows, scalar.Bool(false))
	case hasLimit && max(limit, offset) <= logical.MaxLimit:
		return l.New(logical.TopN{
			Sorting: logical.Sorting{Order: r.order}, Limit: limit, Offset: offset,
			Ties: s.LimitOption == ast.LimitOption_LIMIT_OPTION_WITH_TIES,
		}, r.rows)
	case offset > 0:
		return l.Skip(r.rows, r.order, offset)
	}
	return r.rows
}

// count evaluates a number of rows. given is false if the node is nil or the value is null. code is the SQLSTATE for a
// negative number.
func (l *level) count(n *ast.Node, what, code string) (rows int64, given bool) {
	if n == nil {
		return 0, false
	}
	at := placeOf(n)
	v, err := at.check(scalar.Assign(l.constant(n, what), sqltype.Of(sqltype.Int8))).Eval()
	at.refuse(err)
	if v.Int() < 0 {
		at.fail(code, "%s must not be negative", what)
	}
	return v.Int(), !v.IsNull()
}

// constant binds an expression whose value the plan depends on.
func (l *level) constant(n *ast.Node, what string) (e *scalar.Expr) {
	l.in(clause{name: what}, func() { e = l.expr(n) })
	if len(logical.Reads(e)) > 0 || logical.UsesNow(e) {
		placeOf(n).unsupported(what+" with a column, a subquery or now()", "Write a constant or a parameter.")
	}
	v, err := e.Eval()
	placeOf(n).refuse(err)
	if l.Describe != nil && v.IsNull() {
		return scalar.Sample(e)
	}
	return scalar.Constant(v, e.Type)
}
