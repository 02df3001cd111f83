package postgres

import (
	"cmp"
	"slices"

	"github.com/jackc/pglogrepl"

	"leat/connectors/sources/postgres/introspect"
)

// The stream contains the columns that the spec excludes, unless the user's publication has a column list. They are
// removed from each Relation message and each change before anything else reads those.
//
// A Relation message has only the names of the columns, and a migration can give the name of a stored column to an
// excluded one. So a message is accepted only if its names are in an order that has been observed in the catalogs.

// maxOrders limits omission.orders. If the stream is more column changes behind the catalogs, the table is copied.
const maxOrders = 16

// omission is the state with which a table removes its excluded columns.
type omission struct {
	orders [][]sentColumn // the column lists observed since the copy began, oldest first
	hidden []bool         // by column of the stream: it is excluded; nil if the spec excludes none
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

// reviewOmitted stores the omitted columns of the last observation, after the rest of it has been reviewed. Adding,
// renaming or dropping such a column needs no copy.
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

// hideOmitted removes the excluded columns of t from rel, and reports whether the changes of rel may be stored. They
// may not while t is waiting for a copy, because they can then be from any earlier time.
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

// orderOf returns the remembered order that matches the most columns of sent, or nil if none matches. Either list may
// have further columns at its end, which is where Postgres adds them. The result is also nil if the same name at the
// same position has belonged to both an omitted and a stored column.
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
