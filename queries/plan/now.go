package plan

import (
	"slices"

	"leat/codecs"
	"leat/operators/timed"
	"leat/queries/expr"
	"leat/queries/relation"
	"leat/queries/spec"
)

// Timed reports whether the query uses now().
func (p *Plan) Timed() bool { return p.last().bound.Spec.Timed() }

// ofStage is the source of a filter that belongs to none.
const ofStage = -1

// filterStep returns the step of a filter of the stage or of a source; nil for an empty list and after a problem.
func (b *binder) filterStep(f *spec.Filter, source int) step {
	names, changes := b.rows, b.spec.Rows.OverTables()
	if source != ofStage {
		names, changes = &b.sources[source], b.spec.inputs[source].rows.OverTables()
	}
	if !f.Timing().Timed() {
		if e := b.condition(f, names, "a filter"); e != nil {
			return &filter{condition: e}
		}
		return nil
	}
	e, err := expr.ParseTimed(f.Expr, names)
	switch {
	case err != nil:
		b.Invalid(f.At, "%v", err)
	case changes:
		b.examineCondition(f, e, names)
		return &timedFilter{condition: e, source: source}
	case !b.spec.Flawed:
		b.Invalid(f.At, `now() cannot filter the table that a stream is joined to, whose rows count by their event times: `+
			`limit their age with its "ttl", or move this condition to the "filter" of the query`)
	}
	return nil
}

// rowNumber returns the columns of the entries for relation.RowNumber, if the source numbers their rows, and otherwise
// nil. The filter of the source sets the values.
func (s *stageScope) rowNumber(path codecs.Path) (columns []int) {
	if !s.numbered || !path.Equal(memberPath(relation.RowNumber)) {
		return nil
	}
	for _, r := range s.entries {
		columns = append(columns, r.pass(r.compute("row number", derived{name: relation.RowNumber})))
	}
	return columns
}

// numbered reports whether the output rows are those of a stream that are told apart by relation.RowNumber alone. They
// never change, so a withdrawal has all of their members.
func (b *bound) numbered() bool {
	identity := b.Spec.Identity()
	return len(identity) == 1 && identity[0].Hidden && identity[0].Name == relation.RowNumber
}

// timedFilter is the step of a filter with now().
type timedFilter struct {
	condition *expr.Expr
	source    int // whose filter it is, or ofStage
}

func (f *timedFilter) build(b *building) error {
	c, p := timed.Config{Period: b.layout.expr(f.condition).Period()}, b.stage
	if f.source == ofStage && p.bound.join != nil {
		c.Names = p.bound.ungroupedColumns()
		for column, of := range p.bound.join.columns {
			sets := func(l *Lookup) bool { return slices.Contains(l.columns, column) }
			if of.side != added || slices.ContainsFunc(p.bound.lookups, sets) {
				c.Kept = append(c.Kept, b.layout.at(column)) // later steps fill the others
			}
		}
		slices.Sort(c.Kept)
	} else {
		f.keepSource(p, &c)
	}
	b.add("filter", f.condition.String(), timed.New(c))
	b.Endless = append(b.Endless, b.last)
	return nil
}

// keepSource sets the columns for the rows of a source.
func (f *timedFilter) keepSource(p *stage, c *timed.Config) {
	source := max(0, f.source)
	from := &p.bound.sources[source]
	c.Names = p.Sources[source].columnTexts(len(from.paths) + len(from.meta) + len(from.added.names))
	for column := range c.Names {
		c.Kept = append(c.Kept, column)
	}
	if c.Stream = f.source != ofStage && p.bound.Spec.Sources[source].Rolling; c.Stream {
		c.Number = from.layout.at(from.key[0])
	}
}

func (f *timedFilter) nodes(*stage) []planNode {
	return []planNode{{ID: "filter", Kind: "filter", Text: f.condition.String()}}
}

func (f *timedFilter) text(*stage) []string { return []string{"filter " + f.condition.String()} }
