package lower

import (
	"fmt"
	"slices"

	"leat/queries/relation"
	"leat/queries/spec"
	"leat/queries/spec/advice"
	"leat/queries/spec/sqltable"
	"leat/queries/sql"
	"leat/queries/sql/sqlstate"
)

// Statement is the field "sql" of a query, bound to its tables.
type Statement struct {
	*sql.Query
	Tables *sqltable.Catalog

	sources []sql.Use // by spec.Query.Sources
}

// Binder binds the field "sql". It returns nil after it has reported a problem.
type Binder func(*spec.Statement) *Statement

// BindTo returns the Binder for the tables of a resolver, see sqltable.CatalogOf. unranked is
// sql.Options.UnrankedComparisons.
func BindTo(tables sqltable.Resolver, unranked bool) Binder {
	return func(s *spec.Statement) *Statement {
		before := s.Found()
		bound := &Statement{Tables: sqltable.CatalogOf(s, tables)}
		parsed, err := sql.ParseSelect(s.SQL)
		if err == nil && s.Found() == before {
			options := bound.Tables.Options()
			options.UnrankedComparisons = unranked
			bound.Query, err = sql.Bind(parsed, options)
		}
		if err == nil && bound.Query != nil && len(bound.Columns) == 0 { // such as SELECT * over a topic without records
			err = sqlstate.Errorf(sqlstate.UndefinedColumn, "the rows of the query would have no columns")
		}
		if err != nil {
			s.AddSQL(s.Query().SQL, bound.Tables.Advise(err))
		}
		if s.Found() > before {
			return nil
		}
		if bound.HasStar {
			bound.Tables.MarkStarred(func(other sqltable.Resolver) (*sql.Query, error) {
				return sql.Bind(parsed, sqltable.CatalogOf(s, other).Options())
			})
		}
		return bound
	}
}

// addSources gives the query a source for each table. bound may be nil.
func (bound *Statement) addSources(s *spec.Statement) {
	if bound == nil {
		return
	}
	bound.sources, s.Query().Namespaces = bound.Uses, slices.Clone(bound.Namespaces)
	for _, r := range bound.Tables.Readings(bound.Uses) {
		s.Read(r)
	}
}

// statement makes the stages of the query's statement, whose sources have been lowered. It reports whether it could.
func (b *binder) statement() bool {
	q, bound := b.stage, b.bound
	q.Statement, q.Traits = bound, statementTraits()
	if bound != nil {
		q.DeclaredTables, q.constants = bound.Tables.Declared(), bound.Strings
	}
	if q.Flawed {
		return false
	}
	stages, read, err := bound.Stages(sql.StageOptions{
		Name: q.Name, EveryMs: q.ChangesEveryMs, Early: q.Changes, LatenessMs: q.AllowedLateness,
		Source: func(u sql.Use) *relation.Node { return q.Inputs[slices.Index(bound.sources, u)].rows },
	})
	q.unplanned = err
	if err != nil {
		b.AddSQL(q.SQL, err)
		return false
	}
	q.planned, q.Rows, q.read = stages[:len(stages)-1], stages[len(stages)-1], read
	if emit := q.At.Member("emit"); emit != nil && !q.Changes && q.Rows.IsTable() {
		b.Invalid(emit, `the rows of this statement change, so they are never final: remove "emit", or group by a window`)
	}
	q.Notices = append(q.Notices, bound.Warnings...)
	for _, text := range bound.Mistakes {
		b.mistake(spec.Mistake{At: q.SQL, Text: text})
	}
	for _, name := range bound.Tables.Unused() {
		q.Notices = append(q.Notices, fmt.Sprintf(`%q in "tables" has no effect, because the statement does not name it`, name))
	}
	return true
}

// orderSources puts the sources of a statement in the order in which its stages read them, which is that of the
// checkpoints. Only the first lowering shows this order.
func (q *Query) orderSources() {
	sources, inputs := q.Sources, q.Inputs
	q.Sources, q.Inputs = nil, nil
	for _, use := range q.read {
		i := slices.Index(q.Statement.sources, use)
		q.Sources, q.Inputs = append(q.Sources, sources[i]), append(q.Inputs, inputs[i])
	}
	q.Statement.sources = q.read
}

// SQLPins returns what a stored query needs to bind its statement in the same way again; nil if it has none.
func (q *Query) SQLPins() *sqltable.Pins {
	if q.Statement == nil {
		return nil
	}
	return q.Statement.Tables.Pins()
}

// Subject identifies the query and its language, so that messages can word their advice for it.
func (q *Query) Subject() advice.Subject { return advice.For(q.Name, q.Query, q.SQLPins()) }
