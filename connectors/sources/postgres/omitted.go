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

// maxOrders is the number of column lists in omission.orders. If the replication stream lags behind the catalogs by
// more column changes than that, the table is copied again.
const maxOrders = 16

// omission holds what is needed to remove a table's excluded columns from its changes.
type omission struct {
	orders [][]sentColumn // the column lists observed since the copy began, oldest first
	hidden []bool         // whether each streamed column is excluded; nil if the spec excludes none
}

// sentColumn is a column that Postgres sends in the replication stream.
type sentColumn struct {
	name    string
	number  int16
	omitted bool
}

func (t *table) selectsColumns() bool { return len(t.Columns)+len(t.Exclude) > 0 }

// selection returns which columns and rows of t are replicated, according to the spec and the stored definition.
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

// reviewOmitted stores which columns of t are excluded, as last read from the catalogs. It must be called after
// reviewTable. Adding, renaming or dropping an excluded column needs no copy.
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

// hideOmitted removes the excluded columns of t from rel, and reports whether the changes of rel may be stored. If t
// excludes columns and is waiting for a copy, they may not, because they can predate every remembered column list.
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

// orderOf returns the remembered column list that matches the longest prefix of sent, or nil if none matches. Either
// list may be longer than the other, because Postgres adds columns at the end. The result is also nil if matching lists
// disagree on whether a column is excluded.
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

// reviewRestriction stores the publication's column list and row filter for t, as last read from the catalogs.
func (t *table) reviewRestriction() {
	if s := &t.detail.Shape; t.seen.OID != 0 && !s.Restriction.Equal(t.seen.Restriction) {
		s.Restriction = t.seen.Restriction
		t.describe(nil)
	}
}
