package plan

import (
	"context"
	"slices"
	"strings"

	"leat/queries/plan/relation"
	"leat/queries/plan/sample"
	"leat/queries/results/output"
	"leat/queries/spec"
	"leat/queries/spec/lower"
	"leat/queries/sql"
	"leat/queries/sql/rules"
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

// The key of a sink has to be a key of the rows. Where that relies on a unique citext, only the plan that compares text
// can prove it: while a value changes its case, the operators may have both spellings. The statement then keeps the
// rules of citext, and gets a last step that groups its rows by the key of the sink. See sql.Options.UniqueBy.

// compileFallback compiles a statement that n refuses. fallback is the result of fallbackFor.
func (n Names) compileFallback(
	ctx context.Context, draft spec.Draft, fallback Names,
) (*Plan, spec.Warnings, spec.Problems) {
	p, warnings, problems := fallback.compileDraft(ctx, draft)
	if p == nil || n.Records06 || sqltable.PlanningOf(fallback.SQLTables).Planner != rules.Textual {
		return p, warnings, problems
	}
	planning := sqltable.PlanningOf(n.SQLTables)
	if planning.UniqueBy = p.uniqueSinkMembers(); planning.UniqueBy == nil {
		return p, warnings, nil
	}
	n.SQLTables = planning.Over(n.SQLTables)
	if regrouped, warnings, _ := n.compileDraft(ctx, draft); regrouped != nil {
		return regrouped, warnings, nil
	}
	return p, warnings, nil
}

// withVerifiedKey returns the tables of n, without Planning.UniqueBy if those columns are no longer unique. Grouping by
// them would then merge rows.
func (n Names) withVerifiedKey(ctx context.Context, draft spec.Draft) sqltable.Resolver {
	tables := n.SQLTables
	planning := sqltable.PlanningOf(tables)
	if _, isStored := tables.(*sqltable.Pins); isStored || planning.UniqueBy == nil {
		return tables
	}
	n.SQLTables = sqltable.ForPlanner(tables, rules.Textual)
	p, _, _ := n.compileDraft(ctx, draft)
	isOther := func(c relation.Column) bool { return !slices.Contains(planning.UniqueBy, c.Name) }
	if p != nil && (slices.Equal(p.uniqueSinkMembers(), planning.UniqueBy) ||
		p.query.Rows.OverTables() && !slices.ContainsFunc(p.query.Rows.Key, isOther)) {
		return tables
	}
	return sqltable.ForPlanner(tables, planning.Planner)
}

// uniqueSinkMembers returns the members in the key of the sink, in the order of the key of the rows. It returns nil if
// two rows may agree in them.
func (p *Plan) uniqueSinkMembers() (members []string) {
	rows := p.query.Rows
	isOptional := func(c relation.Column) bool { return c.IsPresent() || strings.Contains(c.Name, relation.UnionEntry) }
	if !rows.OverTables() || rows.Windowed || slices.ContainsFunc(rows.Key, isOptional) {
		return nil
	}
	for i := range p.Sinks {
		for _, part := range p.Sinks[i].Key {
			if p.Sinks[i].Log == output.Results {
				members = append(members, part.Members...)
			}
		}
	}
	position := func(name string) int {
		return slices.IndexFunc(rows.Key, func(c relation.Column) bool { return c.Name == name })
	}
	slices.Sort(members)
	slices.SortStableFunc(members, func(a, b string) int { return position(a) - position(b) })
	return slices.Compact(members)
}
