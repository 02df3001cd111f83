package sql

import (
	"github.com/sqlc-dev/oliphant/ast"

	"leat/queries/relation"
	"leat/queries/sql/logical"
	"leat/queries/sql/scalar"
	"leat/queries/sql/sqlstate"
	"leat/queries/sql/sqltype"
)

// recursionSteps is the step of a recursion that must find no more rows. The engine has no loops, so each step is a
// part of the plan. That is enough for the catalogue, in which drivers go from an array type to its elements.
const recursionSteps = 2

// recursive binds a member of WITH RECURSIVE. It may name itself only after a UNION ALL whose first part reads the
// catalogue.
func (l *level) recursive(cte *ast.CommonTableExpr) result {
	s, at, before := cte.Ctequery.GetSelectStmt(), place(cte.Location), l.constantTables
	if !l.Once || s.Op != ast.SetOperation_SETOP_UNION || !s.All || s.WithClause != nil || s.SortClause != nil ||
		s.LimitCount != nil || s.LimitOffset != nil || cte.SearchClause != nil || cte.CycleClause != nil {
		return l.query(s, l)
	}
	step := l.query(s.Larg, l)
	if l.constantTables == before {
		return l.query(s, l)
	}
	step.fields = renamed(step.fields, cte.Ctename, identifiers(cte.Aliascolnames), at)
	var parts []result
	for range recursionSteps {
		previous := l.shared(step)
		l.with[cte.Ctename], parts = previous, append(parts, l.projected(previous.result))
		if step = l.query(s.Rarg, l); !previous.read || len(step.fields) != len(previous.fields) {
			return l.query(s, l) // an ordinary union, or its error
		}
		for i, f := range previous.fields {
			f.value = at.check(scalar.Coerce(step.fields[i].value, f.value.Type))
			step.fields[i] = f
		}
	}
	all, total := l.unionAll(parts...), logical.Aggregate{Total: true}
	tooDeep := sqlstate.Errorf(sqlstate.FeatureNotSupported, "a recursion of more than one level is not supported").
		WithHint("Join the table once for each level.")
	ended := logical.When(at.call("=", l.AddCall(&total.Calls, "count"), scalar.Int(0)), scalar.Bool(true),
		scalar.Fail(tooDeep, sqltype.Of(sqltype.Bool)))
	all.rows = l.Join(relation.Inner, all.rows, l.New(total, step.rows), ended)
	return all
}
