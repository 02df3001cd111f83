package sinkbind

import (
	"slices"

	"leat/codecs"
	"leat/queries/expr"
	"leat/queries/relation"
	"leat/queries/sink"
)

// rowIdentity returns the output fields that uniquely identify a row. In a query whose rows change, a consumer needs
// them to tell which row an update or a deletion refers to.
func (b *binder) rowIdentity() *sink.Identity {
	id, members := &sink.Identity{}, b.query.Rows.Members
	whole := members == nil || b.query.Rows.WholePairs()
	find := func(is func(name string) bool) {
		if at := slices.IndexFunc(members, is); at >= 0 {
			id.Paths = append(id.Paths, codecs.MemberPath(members[at]))
		} else {
			id.Partial = true
		}
	}
	if b.query.Rows.Windowed {
		find(b.isWindowBound)
	}
	for _, part := range b.requiredKeyColumns() {
		switch c := b.query.Identity()[part]; {
		case !whole:
			find(func(name string) bool { return b.covers(fieldNamed(name), part) })
		case c.Hidden || expr.IsMeta(c.Path) || !b.preserves(c):
			id.Partial = true
		default:
			id.Paths = append(id.Paths, c.Path)
		}
	}
	if !whole {
		id.InDeletions = []string{}
		for i, fixed := range b.query.Rows.FixedMembers() {
			if fixed {
				id.InDeletions = append(id.InDeletions, members[i])
			}
		}
	}
	return id
}

// isWindowBound reports whether the named output field is the start of the window, or the end of a tumbling or
// hopping window. Those bounds never change, so they can identify a row.
func (b *binder) isWindowBound(name string) bool {
	groups, _ := relation.Find[relation.Aggregate](b.query.Rows)
	e, _ := b.query.Rows.Value(codecs.MemberPath(name)) // looking up an output field cannot fail
	return e.Yields(groups.Start) || e.Yields(groups.End) && groups.Window.Fixed()
}
