package plan

import (
	"cmp"
	"slices"

	"leat/codecs"
	"leat/codecs/temporal"
	"leat/queries/expr"
)

// DiffersFrom04 reports whether the query may have other results with the arithmetic of release 0.4. It does if it
// divides decimals, or reads a time from the table of a source.
func (p *Plan) DiffersFrom04() bool {
	if slices.ContainsFunc(p.query.All, func(q *Query) bool { return q.Divides }) {
		return true
	}
	return slices.ContainsFunc(p.Sources, func(s Source) bool {
		isTime := func(path codecs.Path) bool {
			t := expr.TypeAt(s.Format, path)
			return temporal.Is(cmp.Or(t.Items, t).Logical)
		}
		return (s.described != nil || s.Writer != nil && s.Writer.OfTables) && slices.ContainsFunc(s.Paths, isTime)
	})
}
