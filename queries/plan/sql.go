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
	"leat/queries/sql/sqltype"
)

// CompileSQL returns the plan of a statement that has been bound to the tables of a catalog. Errors are faults, or have
// a SQLSTATE.
func (n Names) CompileSQL(ctx context.Context, tables *sqltable.Catalog, bound *sql.Query) (*Plan, error) {
	q, problems := n.parse(spec.OfStatement(), func(*spec.Statement) *lower.Statement {
		return &lower.Statement{Query: bound, Tables: tables}
	})
	p, _, problems := n.compileParsed(ctx, q, problems)
	if len(problems) == 0 && n.History != nil {
		newest := func(topic string) [][]byte { return n.History.Newest(ctx, topic) }
		l := n.linter(p)
		l.IsSelect = true
		problems = p.query.ProblemsOf(l.Mistakes(ctx, newest))
	}
	if len(problems) == 0 {
		p.Notices = append(p.Notices, n.guidNotices(ctx, p)...)
		return p, nil
	}
	return nil, sqltable.ErrorOf(problems.Fault())
}

// SQLPins returns the tables that "sql" names, or nil if the spec has no "sql". Passing them as Names.SQLTables
// reproduces the plan.
func (p *Plan) SQLPins() *sqltable.Pins { return p.query.SQLPins() }

// MayLeaveOut reports whether the spec says what happens to a valid row that the query cannot process. table is the SQL
// table whose record it is, or "".
func (p *Plan) MayLeaveOut(table string) bool {
	skips := func(s Source) bool { return table != "" && s.TableName() == table && s.SQLTable.SkipsBadRecords() }
	return p.query != nil && p.query.OnError != nil || slices.ContainsFunc(p.Sources, skips)
}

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

// mayRegroup reports whether compileRegrouped applies to a query that n refuses. q may be nil.
func (n Names) mayRegroup(q *Query) bool {
	_, isStored := n.SQLTables.(*sqltable.Pins)
	return !isStored && q != nil && q.Statement != nil && sqltable.PlanningOf(n.SQLTables).UniqueBy == nil &&
		slices.ContainsFunc(q.Statement.Compared, (*sqltype.UserType).IsCitext)
}

// compileRegrouped compiles a statement with that final step. refusal has the problems of the statement without it.
func (n Names) compileRegrouped(
	ctx context.Context, draft spec.Draft, refusal spec.Problems,
) (*Plan, spec.Warnings, spec.Problems) {
	textual := n.compileAsText(ctx, draft)
	if textual == nil {
		return nil, nil, refusal
	}
	planning := sqltable.PlanningOf(n.SQLTables)
	if planning.UniqueBy = textual.uniqueSinkMembers(); planning.UniqueBy != nil {
		n.SQLTables = planning.Over(n.SQLTables)
		if p, warnings, _ := n.compileDraft(ctx, draft); p != nil {
			return p, warnings, nil
		}
	}
	refusal[0].Message += "; the cause is a citext: group its table by lower() of the column first, or cast the " +
		"column to text if its case should count"
	return nil, nil, refusal
}

// compileAsText returns the plan that a statement would have if its enums and citext were plain text, or nil. Such a
// plan gives other rows, so it serves only to find unique keys.
func (n Names) compileAsText(ctx context.Context, draft spec.Draft) *Plan {
	n.SQLTables = sqltable.AsText(n.SQLTables)
	p, _, _ := n.compileDraft(ctx, draft)
	return p
}

// withVerifiedKey returns n.SQLTables, but drops Planning.UniqueBy if those columns are no longer unique. Grouping by
// them would then merge different rows.
func (n Names) withVerifiedKey(ctx context.Context, draft spec.Draft) sqltable.Resolver {
	tables := n.SQLTables
	planning := sqltable.PlanningOf(tables)
	if _, isStored := tables.(*sqltable.Pins); isStored || planning.UniqueBy == nil {
		return tables
	}
	p := n.compileAsText(ctx, draft)
	isOther := func(c relation.Column) bool { return !slices.Contains(planning.UniqueBy, c.Name) }
	if p != nil && (slices.Equal(p.uniqueSinkMembers(), planning.UniqueBy) ||
		p.query.Rows.OverTables() && !slices.ContainsFunc(p.query.Rows.Key, isOther)) {
		return tables
	}
	planning.UniqueBy = nil
	return planning.Over(tables)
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
