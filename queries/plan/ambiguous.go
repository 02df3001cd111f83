package plan

import (
	"slices"

	"leat/codecs"
	"leat/queries/expr"
	"leat/queries/spec"
)

// noteAmbiguities records the ambiguities of an expression over the rows of a source.
func (b *binder) noteAmbiguities(found []expr.Ambiguity, names expr.Scope) {
	if _, grouped := names.(*groupedScope); grouped || len(b.bound.ambiguous) == 0 {
		return
	}
	for _, d := range found {
		side, within := b.sourceOfPath(d.Field, names)
		if b.isAdded(d.Field, side, within) {
			continue
		}
		if b.spec.Join != nil {
			if side < 0 || len(within.Steps()) == 0 {
				continue
			}
			d.Field = inSide(b.spec.Sides()[side], within)
		}
		if len(b.bound.ambiguous[side]) < maxAmbiguous {
			b.bound.ambiguous[side] = append(b.bound.ambiguous[side], d)
		}
	}
}

// isAdded reports whether a field is a member that a step adds to the rows, so that records tell nothing about it. side
// and within are the results of sourceOfPath.
func (b *binder) isAdded(field codecs.Path, side int, within codecs.Path) bool {
	if side >= 0 {
		if u, _ := b.spec.Sources[side].Steps["unnest"].(*unnestMember); u != nil && beginsWith(within, u.as) {
			return true
		}
	}
	return slices.ContainsFunc(b.spec.Added, func(m spec.Field) bool { return beginsWith(field, m.Text) })
}

// maxAmbiguous limits the number of ambiguities per source that are checked in its records.
const maxAmbiguous = 50

// inRecord is a path within the records of a source. In a join, paths in expressions start with the side.
func (b *bound) inRecord(path codecs.Path) codecs.Path {
	if b.Spec.Join == nil {
		return path
	}
	return codecs.NewPath(path.Steps()[1:]...)
}
