package plan

import (
	"slices"

	"leat/operators/tables"
	"leat/operators/timed"
)

// Timed reports whether the query uses now().
func (p *Plan) Timed() bool {
	return slices.ContainsFunc(p.stages, func(s *stage) bool { return s.rows.Facts().Timed })
}

// timedFilter is the step of a filter with now().
type timedFilter struct {
	filter
	source int  // whose filter it is, or ofStage
	stream bool // its input is a stream, whose rows it numbers
}

func (f *timedFilter) build(b *building) error {
	c, p := timed.Config{Period: b.layout.expr(f.condition).Period()}, b.stage
	if f.source == ofStage && p.join != nil {
		c.Names = p.ungroupedColumns()
		for column, of := range p.join.columns {
			sets := func(l *lookup) bool { return slices.Contains(l.columns, column) }
			if of.side != added || slices.ContainsFunc(p.lookups, sets) {
				c.Kept = append(c.Kept, b.layout.at(column)) // later steps fill the others
			}
		}
		slices.Sort(c.Kept)
	} else {
		f.keepSource(p, &c)
		if t := f.tableBefore(b); t != nil && b.plan.ExactKeys { // release 0.4 would misread references to its rows
			c.Table = t
		}
	}
	b.add("filter", f.condition.String(), timed.New(c))
	b.Endless = append(b.Endless, b.last)
	return nil
}

// tableBefore returns the table of the filter's source, or nil if there is none or if a step between them does more
// than to filter its rows.
func (f *timedFilter) tableBefore(b *building) *tables.Table {
	number := max(0, f.source)
	for _, s := range slices.Concat(b.stage.sources[number].steps, b.stage.steps) {
		if s == step(f) {
			return b.tables[number]
		}
		switch s.(type) {
		case *filter, *source:
		default:
			return nil
		}
	}
	return nil
}

// keepSource sets the columns for the rows of a source.
func (f *timedFilter) keepSource(p *stage, c *timed.Config) {
	source := max(0, f.source)
	from := p.sources[source]
	c.Names = p.Sources[source].columnTexts(len(from.fields.Paths) + len(from.fields.Meta) + len(from.added))
	for column := range c.Names {
		c.Kept = append(c.Kept, column)
	}
	if c.Stream = f.stream; c.Stream {
		c.Number = from.layout.at(from.key[0])
	}
}
