package view

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"leat/codecs"
	"leat/dataflow"
	"leat/queries/expr"
	"leat/queries/plan"
	"leat/queries/plan/sinkbind"
)

// condition is a compiled condition on the output rows of a query.
type condition struct {
	Filter   dataflow.Expr
	Paths    []codecs.Path // the columns of the batches over which it is evaluated
	Warnings []string      // about parts that may be meant differently
	Bounds   []windowBound
}

// compileCondition compiles a condition on the output rows of a query. With the plan of the query, values mean what
// they do in a query that reads this one, and a time in milliseconds may also be compared with a written time. If p is
// nil, they are plain JSON.
func compileCondition(q *plan.Query, p *plan.Plan, text string) (c condition, err error) {
	var types *codecs.Type
	fields := expr.Fields{Settings: expr.Settings{Rules: q.Zones}}
	row := &filterScope{OutputScope: sinkbind.OutputScope{Fields: fields, Members: q.Rows.Members}}
	if topics := q.Topics(); len(topics) == 1 {
		row.Zone = topics[0].Instants.Zone
	}
	if p != nil {
		w := p.AsWriter()
		types = p.Row
		if w.Zone == time.UTC.String() {
			row.Zone = time.UTC
		} else if w.Zone != "" { // all sources name this zone
			row.Zone = p.Sources[0].Instants.Zone
		}
		if w.Evolves {
			row.Envelope = &expr.Changes{OfTables: w.OfTables, Milliseconds: w.OfTables, Zone: cmp.Or(row.Zone, time.UTC)}
		}
		if w.OfTables {
			row.types = p.Row
		}
	}
	e, err := expr.Parse(text, row)
	if err != nil {
		return c, err
	}
	if e.Kinds().Excludes(expr.KindBool) {
		return c, fmt.Errorf("a filter must be a condition, not %s", e.Kinds())
	}
	if mistakes := e.AdaptToRows(types, row.Zone); mistakes != nil {
		return c, errors.New(mistakes[0])
	}
	c.Filter, c.Paths, c.Warnings = e.Filter(), row.Paths, e.Warnings()
	if q.Rows.Windowed && row.Envelope == nil { // values from envelopes are compared across kinds
		c.Bounds = windowBounds(e, row.Paths)
	}
	return c, nil
}

// filterScope also finds members that are named after a path, as a group by "user.city" is.
type filterScope struct {
	sinkbind.OutputScope
	types *codecs.Type // of rows from the tables of sources, whose texts must not be taken for times; otherwise nil
}

// stored returns the path at which the JSON of a row has a field.
func (s *filterScope) stored(path codecs.Path) codecs.Path {
	steps := path.Steps()
	for n := len(steps); n > 1; n-- {
		if name := expr.FieldText(codecs.NewPath(steps[:n]...)); slices.Contains(s.Members, name) {
			return codecs.NewPath(append([]codecs.Step{{Member: name}}, steps[n:]...)...)
		}
	}
	return path
}

// Type implements expr.Scope.
func (s *filterScope) Type(path codecs.Path) expr.Type {
	t := s.Fields.Type(path)
	if s.types != nil {
		if of, err := s.types.At(s.stored(path)); err == nil { // whole rows also have the columns that were added later
			t.Of, t.Kinds = of, s.Envelope.FieldKinds(of)|expr.KindNull
		}
	}
	return t
}

// Field implements expr.Scope.
func (s *filterScope) Field(path codecs.Path) (col int, t expr.Type, err error) {
	col, _, err = s.OutputScope.Field(s.stored(path))
	return col, s.Type(path), err
}
