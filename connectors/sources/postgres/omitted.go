package postgres

import (
	"cmp"
	"slices"

	"github.com/jackc/pglogrepl"

	"leat/connectors/sources/postgres/introspect"
)

// The stream has the columns that the spec leaves out, unless the user's publication has a column list. They are
// removed from each description and each change before anything else looks at it.
//
// A description has only the names of the columns, and a migration can give the name of a stored column to one that is
// left out. So a description counts only if it has the names in an order that the catalogs have shown.

// maxOrders limits omission.orders. A stream that is further behind the catalogs causes a copy.
const maxOrders = 16

// omission is the part of a table that leaves columns out.
type omission struct {
	orders [][]sentColumn // that the table has had since its copy began, the oldest first
	hidden []bool         // for each column of the stream's changes; nil if none is left out
}

// sentColumn is a column that the stream has.
type sentColumn struct {
	name    string
	number  int16
	omitted bool
}

func (t *table) selectsColumns() bool { return len(t.Columns)+len(t.Exclude) > 0 }

// selection returns the columns and rows that the spec selects, with what the stored shape says about them.
func (t *table) selection() introspect.Selection {
	s := t.detail.Shape
	return introspect.Selection{
		Columns: t.Columns, Exclude: t.Exclude, InsertOnly: t.InsertOnly,
		Table: s.OID, Omitted: s.Omitted, Restriction: s.Restriction,
	}
}

func (o *omission) remember(s shape) {
	var order []sentColumn
	for _, c := range s.Columns {
		order = append(order, sentColumn{c.Name, c.Number, false})
	}
	for _, c := range s.Omitted {
		if c.Sent {
			order = append(order, sentColumn{c.Name, c.Number, true})
		}
	}
	slices.SortFunc(order, func(a, b sentColumn) int { return cmp.Compare(a.number, b.number) })
	if n := len(o.orders); order != nil && (n == 0 || !slices.Equal(o.orders[n-1], order)) {
		o.orders = append(o.orders[max(0, n+1-maxOrders):], order)
	}
}

// reviewOmitted takes note of the omitted columns in an observation that has been reviewed otherwise. Adding, renaming
// or dropping such a column needs no copy.
func (t *table) reviewOmitted() {
	if !t.selectsColumns() || t.seen.OID == 0 {
		return
	}
	if !t.storesAll() {
		t.omission.orders = nil
	} else if s := &t.detail.Shape; !slices.Equal(s.Omitted, t.seen.Omitted) {
		s.Omitted = t.seen.Omitted
		t.describe(nil)
	}
	t.omission.remember(shapeOf(t.seen))
}

// hideOmitted removes the columns that a table leaves out from a relation, and reports whether the changes of the
// relation may be stored. Those of a table that waits for a copy may not, because they can be from any earlier time.
func (ma *matcher) hideOmitted(rel *relation, t *table) bool {
	if rel.sent == nil {
		rel.sent = rel.Columns
	}
	rel.Columns, t.omission.hidden = rel.sent, nil
	if !t.selectsColumns() {
		return true
	}
	order, spec := t.omission.orderOf(rel.sent), introspect.Selection{Columns: t.Columns, Exclude: t.Exclude}
	isUnknown := func(c *pglogrepl.RelationMessageColumn) bool { return !spec.Omits(c.Name) }
	if order == nil || !t.storesAll() || slices.ContainsFunc(rel.sent[len(order):], isUnknown) {
		ma.tables.dropChange(t, columnsChanged)
		return false
	}
	rel.Columns, t.omission.hidden = nil, make([]bool, len(rel.sent))
	for i, c := range rel.sent {
		if t.omission.hidden[i] = i >= len(order) || order[i].omitted; !t.omission.hidden[i] {
			rel.Columns = append(rel.Columns, c)
		}
	}
	return true
}

// orderOf returns the order that explains most of the columns of a description, or nil if all contradict it. Either may
// have further columns at its end, which is where Postgres adds them. The result is also nil if a name has been that of
// an omitted column and of a stored one in the same place.
func (o *omission) orderOf(sent []*pglogrepl.RelationMessageColumn) (best []sentColumn) {
	same := func(a sentColumn, b *pglogrepl.RelationMessageColumn) bool { return a.name == b.Name }
	agree := func(a, b sentColumn) bool { return a.omitted == b.omitted }
	for _, order := range o.orders {
		n := min(len(order), len(sent))
		if !slices.EqualFunc(order[:n], sent[:n], same) {
			continue
		}
		if both := min(n, len(best)); !slices.EqualFunc(order[:both], best[:both], agree) {
			return nil
		}
		if n > len(best) {
			best = order[:n]
		}
	}
	return best
}

// reviewRestriction stores the column list and the row filter that the publication has last had for a table.
func (t *table) reviewRestriction() {
	if s := &t.detail.Shape; t.seen.OID != 0 && !s.Restriction.Equal(t.seen.Restriction) {
		s.Restriction = t.seen.Restriction
		t.describe(nil)
	}
}
