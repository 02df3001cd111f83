package plan

import (
	"context"
	"slices"
	"strings"

	"leat/queries/output"
	"leat/queries/plan/sample"
	"leat/queries/relation"
	"leat/queries/spec"
	"leat/queries/spec/lower"
	"leat/queries/spec/sqltable"
	"leat/queries/sql"
	"leat/queries/sql/rules"
)

// CompileSQL returns the plan of a statement that has been bound to the tables of a catalog. Errors are faults, or have
// a SQLSTATE.
func (n Names) CompileSQL(ctx context.Context, tables *sqltable.Catalog, bound *sql.Query) (*Plan, error) {
	q, problems := n.parse(spec.OfStatement(), func(*spec.Statement) *lower.Statement {
		return &lower.Statement{Query: bound, Tables: tables}
	})
	p, _, problems := n.compileParsed(ctx, q, problems)
	if len(problems) == 0 {
		p.Notices = append(p.Notices, n.guidNotices(ctx, p)...)
		return p, nil
	}
	if fallback := bound.Fallback(); fallback != nil {
		return n.CompileSQL(ctx, tables, fallback)
	}
	return nil, sqltable.ErrorOf(problems.Fault())
}

// fallbackFor returns the Names with which to plan a refused statement again, see sqltable.Fallback. ok is false if
// there is nothing else to try. q may be nil.
func (n Names) fallbackFor(q *Query) (_ Names, ok bool) {
	n.SQLTables = sqltable.Fallback(n.SQLTables)
	return n, q != nil && q.SQL != nil && n.SQLTables != nil
}

// SQLPins returns the tables that "sql" names, or nil if the spec has no "sql". Passing them as Names.SQLTables
// reproduces the plan.
func (p *Plan) SQLPins() *sqltable.Pins { return p.query.SQLPins() }

// guidNotices returns sample.NoticeGUIDs for the tables of a statement that have a schema.
func (n Names) guidNotices(ctx context.Context, p *Plan) (notices []string) {
	for i := range p.Sources {
		s := &p.Sources[i]
		if d := s.SQLTable; n.History != nil && d != nil && d.HasSchema {
			notices = append(notices, sample.NoticeGUIDs(s.Topic, n.History.Outer(ctx, s.Topic))...)
		}
	}
	return notices
}

// A sink's key must be unique among the rows. If uniqueness rests on a citext column, only a plan that compares it as
// plain text can prove that, because operators may hold both spellings while a value changes its case. Such a statement
// still keeps the rules of citext, and gets a final step that groups its rows by the sink's key. See
// sql.Options.UniqueBy.

// compileFallback compiles a statement that n refuses. fallback is the result of fallbackFor.
func (n Names) compileFallback(
	ctx context.Context, draft spec.Draft, fallback Names,
) (*Plan, spec.Warnings, spec.Problems) {
	p, warnings, problems := fallback.compileDraft(ctx, draft)
	if p == nil || n.TextualSinkKeys || sqltable.PlanningOf(fallback.SQLTables).Planner != rules.Textual {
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

// withVerifiedKey returns n.SQLTables, but drops Planning.UniqueBy if those columns are no longer unique. Grouping by
// them would then merge different rows.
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

// uniqueSinkMembers returns the fields of the sink's key, ordered like the key of the rows. It returns nil if two rows
// could have the same values in them.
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
