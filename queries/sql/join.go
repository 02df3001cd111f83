package sql

import (
	"slices"
	"strings"

	"github.com/sqlc-dev/oliphant/ast"

	"leat/queries/relation"
	"leat/queries/sql/scalar"
	"leat/queries/sql/sqlstate"
)

// join binds a JOIN.
func (l *level) join(j *ast.JoinExpr, lateral names) from {
	t := relation.JoinType(strings.ToLower(strings.TrimPrefix(j.Jointype.String(), "JOIN_")))
	left := l.fromItem(j.Larg, lateral)
	right, at := l.fromItem(j.Rarg, lateral.and(left.names)), placeOf(j.Rarg)
	if t.Outer()[1] && right.rows.Free.Meets(left.rows.Has) {
		at.fail(sqlstate.InvalidColumnReference, "the type of a join must be INNER or LEFT for a LATERAL reference")
	}
	joined := left.beside(right, at)
	l.names, l.clause = joined.names, clause{name: "JOIN/ON"}
	on := l.conditions(j.Quals)
	if common := l.joinColumns(j, left, right); common.using != nil {
		joined.fields, on.plain = merge(t, common, [2][]field{left.fields, right.fields}, at)
		if alias := j.JoinUsingAlias; alias != nil {
			joined.items = append(joined.items, &item{name: alias.Aliasname, fields: joined.fields[:len(common.using)]})
		}
	}
	if t == relation.Right {
		t, left, right = relation.Left, right, left
	}
	switch {
	case on.steps == nil:
		l.rows = l.Join(t, left.rows, right.rows, on.plain...)
	case t == relation.Inner:
		l.rows = l.Join(t, left.rows, right.rows)
		l.filter(on)
	case t == relation.Left: // the condition makes a lateral subquery of the right side
		l.rows = right.rows
		l.filter(on)
		l.rows = l.Join(t, left.rows, l.rows)
	default:
		placeOf(j.Quals).unsupported("a subquery in the condition of a FULL JOIN",
			"Make it a column of one side, as in FROM (SELECT *, (SELECT …) AS x FROM a) a FULL JOIN …")
	}
	joined.rows = l.rows
	return joined
}

// commonNames returns the names in USING, or those that a NATURAL join compares.
func commonNames(j *ast.JoinExpr, left, right from) []string {
	using := identifiers(j.UsingClause)
	for i := 0; j.IsNatural && i < len(left.fields); i++ {
		if name := left.fields[i].name; matching(right.fields, name) != nil {
			using = append(using, name)
		}
	}
	return using
}

// merge returns the fields and the conditions of a join with USING. Each pair of compared columns is one field.
func merge(t relation.JoinType, common boundJoin, sides [2][]field, at place) (fields []field, on []*scalar.Expr) {
	sides = [2][]field{slices.Clone(sides[0]), slices.Clone(sides[1])}
	for k, name := range common.using {
		var pair []field
		for i, side := range []string{"left", "right"} {
			found := matching(sides[i], name)
			if common.pairs != nil {
				found = []int{slices.Index(sides[i], common.pairs[2*k+i])}
			}
			if found == nil {
				at.fail(sqlstate.UndefinedColumn, "column %q specified in USING clause does not exist in %s table", name, side)
			} else if len(found) > 1 {
				at.fail(sqlstate.AmbiguousColumn, "common column name %q appears more than once in %s table", name, side)
			}
			pair = append(pair, sides[i][found[0]])
			sides[i] = slices.Delete(sides[i], found[0], found[0]+1)
		}
		on = append(on, at.call("=", valuesOf(pair)...))
		merged, values := pair[0], valuesOf(pair)
		merged.unmerged = common.needsOn
		at.unify("JOIN/USING", values)
		switch {
		case t == relation.Full:
			merged.value = at.call("coalesce", values...)
		case t == relation.Right, t == relation.Inner && values[0] != pair[0].value && values[1] == pair[1].value:
			merged.value = values[1]
		default:
			merged.value = values[0]
		}
		fields = append(fields, merged)
	}
	return slices.Concat(fields, sides[0], sides[1]), on
}
