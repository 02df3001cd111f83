package sql

import (
	"slices"

	"leat/queries/sql/internal/astext"
	"leat/queries/sql/logical"
	"leat/queries/sql/scalar"
	"leat/queries/sql/sqltype"
)

// A cast to text and COLLATE "C" leave no trace in a plan, and must not, because stored queries keep their plans. So a
// statement is bound a second time for package astext, with labels in these places.

// label marks a text for package astext, if the tree is meant for that.
func (b *binder) label(name string, e *scalar.Expr) *scalar.Expr {
	switch {
	case !b.labels:
		return e
	case name == astext.CollateC: // it also counts on a literal, as in x < 'a' COLLATE "C"
		return scalar.Labeled(name, typed(e))
	case e.Op != scalar.OpConstant && e.Type.Element().IsText():
		return scalar.Labeled(name, e)
	}
	return e
}

// warnAboutTexts adds the warnings about the columns that Postgres would not treat as plain text.
func (q *Query) warnAboutTexts() {
	if q.options.Describe != nil || !slices.ContainsFunc(q.Uses, func(u Use) bool { return len(u.Table.Origins) > 0 }) {
		return
	}
	found := q.analyzeTexts(func(t *Table) map[string]sqltype.Origin { return t.Origins })
	q.Warnings, q.Momentary = append(q.Warnings, found.Warnings...), q.Momentary || found.Momentary
}

// TextWarnings returns those warnings for a stored query, given Table.Origins of the tables that it reads.
func (q *Query) TextWarnings(of func(*Table) map[string]sqltype.Origin) []string {
	return q.analyzeTexts(of).Warnings
}

// Origins returns Table.Origins for the results of a continuous query, given those of the tables that it reads.
func (q *Query) Origins(of func(*Table) map[string]sqltype.Origin) map[string]sqltype.Origin {
	origins := map[string]sqltype.Origin{}
	for i, origin := range q.analyzeTexts(of).Origins {
		if origin != (sqltype.Origin{}) {
			origins[q.Columns[i].Member] = origin
		}
	}
	return origins
}

func (q *Query) analyzeTexts(origins func(*Table) map[string]sqltype.Origin) astext.Findings {
	s, err := q.bindAgain(true)
	if err != nil { // with labels, x is no longer a key of GROUP BY x::text
		s, err = q.bindAgain(false)
	}
	if err != nil { // cannot happen, because Bind has done the same
		return astext.Findings{}
	}
	return astext.Analyze(s, origins)
}

// bindAgain leaves q unchanged. The catalog has resolved all names already.
func (q *Query) bindAgain(labels bool) (s astext.Statement, err error) {
	defer logical.Recover(&err)
	b := (&Query{statement: q.statement, options: q.options}).newBinder()
	b.labels = labels
	r := b.query(q.statement, nil)
	s.Rows, s.Outputs = r.rows, valuesOf(r.fields)
	if b.Once {
		s.Order = r.order
	}
	return s, nil
}
