package plan

import (
	"context"

	"leat/queries/plan/sample"
	"leat/queries/spec"
	"leat/queries/spec/lower"
	"leat/queries/sql"
	"leat/queries/sql/sqltable"
)

// CompileSQL returns the plan of a statement that has been bound to the tables of a catalog. Errors are faults, or have
// a SQLSTATE.
func (n Names) CompileSQL(ctx context.Context, tables *sqltable.Catalog, bound *sql.Query) (*Plan, error) {
	q, problems := n.parse(spec.OfStatement(), func(*spec.Statement) *lower.Statement {
		return &lower.Statement{Query: bound, Tables: tables}
	})
	p, _, problems := n.compileParsed(ctx, q, problems)
	if len(problems) == 0 {
		p.Notices = append(p.Notices, n.guidNotices(p)...)
		return p, nil
	}
	if fallback := bound.Fallback(); fallback != nil {
		return n.CompileSQL(ctx, tables, fallback)
	}
	return nil, sqltable.ErrorOf(problems.Fault())
}

// fallbackFor returns the names with which a refused statement is planned again, see sqltable.Fallback. ok is false if
// there is no other plan to try. q may be nil.
func (n Names) fallbackFor(q *Query) (_ Names, ok bool) {
	n.SQLTables = sqltable.Fallback(n.SQLTables)
	return n, q != nil && q.SQL != nil && n.SQLTables != nil
}

// SQLPins returns the tables that the member "sql" names, nil if the spec has no such member. With them as
// Names.SQLTables, the spec gets the same plan again.
func (p *Plan) SQLPins() *sqltable.Pins { return p.query.SQLPins() }

// guidNotices returns sample.NoticeGUIDs for the tables of a statement that have a schema.
func (n Names) guidNotices(p *Plan) (notices []string) {
	for i := range p.Sources {
		s := &p.Sources[i]
		if d := s.SQLTable; n.History != nil && d != nil && d.HasSchema {
			notices = append(notices, sample.NoticeGUIDs(s.Topic, n.History.Outer(s.Topic))...)
		}
	}
	return notices
}
