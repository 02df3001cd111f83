package plan

import (
	"slices"

	"leat/queries/expr"
	"leat/queries/sink"
)

// rowIdentity returns how a reader of the output rows can tell them apart. The rows change.
func (b *binder) rowIdentity() *sink.Identity {
	id, members := &sink.Identity{}, b.spec.Rows.Members
	whole := members == nil || b.bound.wholePairs()
	find := func(is func(name string) bool) {
		if at := slices.IndexFunc(members, is); at >= 0 {
			id.Paths = append(id.Paths, memberPath(members[at]))
		} else {
			id.Partial = true
		}
	}
	if b.spec.Rows.Windowed {
		find(b.bound.isWindowBound)
	}
	for _, part := range b.neededParts() {
		switch c := b.spec.Identity()[part]; {
		case !whole:
			find(func(name string) bool { return b.bound.names(memberField(name), part) })
		case c.Hidden || expr.IsMeta(c.Path) || !b.spec.passesOn(c):
			id.Partial = true
		default:
			id.Paths = append(id.Paths, c.Path)
		}
	}
	if !whole {
		id.InDeletions = []string{}
		for i, fixed := range b.bound.fixedMembers() {
			if fixed {
				id.InDeletions = append(id.InDeletions, members[i])
			}
		}
	}
	return id
}

// isWindowBound reports whether a member of the output row is a bound of the window that does not change.
func (b *bound) isWindowBound(name string) bool {
	e := b.outputMember(name)
	if e == nil {
		return false
	}
	column, is := e.IsField()
	return is && column >= len(b.keys) && slices.Contains(b.fixedColumns(), column)
}
