package plan

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"leat/codecs"
	"leat/codecs/temporal"
	"leat/queries/expr"
	"leat/queries/spec"
)

// Operators compare keys by their bytes. Where equal times may be written differently, they get a computed column with
// one notation for each value, see expr.Expr.Key.

// key is like field, for a field or an expression by which rows are grouped.
func (b *binder) key(f *spec.Field, list *[]computed) (col int, e *expr.Expr) {
	col, e = b.field(f, b.rows, b.added, list)
	if key := e.Key(); key != e {
		return convertColumn(col, key, f, b.added, list), key
	}
	return col, e
}

// noticeIntervalKey warns if the output has the keys of intervals in place of their values. A key may be an interval
// that no row has, and that gives another result when it is added to a date. e may be nil.
func (b *binder) noticeIntervalKey(e *expr.Expr) {
	if e.Key() != e && e.Type().Logical == codecs.LogicalInterval {
		b.noticeOnce(fmt.Sprintf(`equal intervals in %s count as one, and are written in one notation, such as "P1M" for `+
			`30 days: to keep them as they are, use string(%[1]s)`, e))
	}
}

// convertColumn returns a column with the values of e, which converts those of a column that binder.field has just
// returned. If that one is computed, it gets the conversion itself.
func convertColumn(col int, e *expr.Expr, f *spec.Field, to *addedColumns, list *[]computed) int {
	if last := len(*list) - 1; last >= 0 && (*list)[last].column == col {
		(*list)[last].expr = e
		return col
	}
	col = to.next(memberPath(f.Text), "key of "+e.String())
	*list = append(*list, computed{col, e})
	return col
}

// types returns the type of a field of a union. If the entries have different types of times there, such as a date and
// a timestamp, it is their common type. casts then has that type for each entry whose texts have to be converted.
func (s *stageScope) types(path codecs.Path) (t *codecs.Type, casts []*temporal.Type) {
	own, common := make([]*codecs.Type, len(s.entries)), codecs.NoLogical
	for k, r := range s.entries {
		if own[k] = codecs.ScalarType(codecs.Kinds(codecs.Missing)); len(s.entries) == 1 || !r.lacks(path) {
			own[k] = r.typeOf(path)
		}
		switch {
		case own[k].Kinds.Values() == 0:
		case t == nil || t.Kinds.Values() == 0:
			common = own[k].Logical
		default:
			common = temporal.Common(common, own[k].Logical)
		}
		t = cmp.Or(t, own[k]).Merged(own[k])
	}
	if s.As04() || common == t.Logical || !temporal.Is(common) {
		return t, nil
	}
	var zone *time.Location
	casts = make([]*temporal.Type, len(s.entries))
	for _, r := range s.entries {
		if c := r.converted(path); c != nil && !c.OfTables {
			return t, nil
		} else if c != nil {
			zone = cmp.Or(zone, c.Zone, time.UTC)
		}
	}
	if zone == nil { // no entry reads a table
		return t, nil
	}
	for k := range own {
		if own[k].Logical != common && own[k].Kinds.Has(codecs.String) {
			casts[k] = &temporal.Type{Logical: common, Zone: zone}
		}
	}
	return &codecs.Type{Kinds: t.Kinds, Logical: common}, casts
}

// cast is like field, for a field that exists and is converted to another type of times.
func (r *stageRows) cast(path codecs.Path, to temporal.Type) (column int, kinds expr.Kinds) {
	e, _ := r.value(path)
	e = e.Cast(to)
	name := pathText(path) + " as " + to.Logical.String()
	return r.pass(r.compute(name, derived{name: name, value: e})), e.Kinds()
}

// DiffersFrom04 reports whether the query may have other results with the arithmetic of release 0.4. It does if it
// divides decimals, or reads a time from the table of a source.
func (p *Plan) DiffersFrom04() bool {
	for _, s := range p.stages {
		if s.bound.divides {
			return true
		}
		for i, from := range s.bound.sources {
			q := &s.bound.Spec.Sources[i]
			isTime := func(path codecs.Path) bool {
				t := expr.TypeAt(from.format, path)
				return temporal.Is(cmp.Or(t.Items, t).Logical)
			}
			if (q.Described != nil || q.Writer != nil && q.Writer.OfTables) && slices.ContainsFunc(from.paths, isTime) {
				return true
			}
		}
	}
	return false
}
