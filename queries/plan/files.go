package plan

import (
	"fmt"
	"slices"

	"leat/codecs"
	"leat/queries/expr"
	"leat/queries/sink"
	"leat/queries/spec"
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
	return is && column >= len(b.keys) && fixedColumn(column, len(b.keys), len(b.aggregates), b.Spec.Window)
}

// noticeNeeds warns about members that a sink names and whole records do not have. sample decodes the last records of
// a source. If the members of the output are known, checkNeeds has refused such names.
func (b *bound) noticeNeeds(source int, sample func(paths []codecs.Path) *codecs.Columns) (warnings spec.Warnings) {
	for i := range b.sinks {
		if b.sinks[i].Members != nil || source > 0 { // whole records are those of the first source
			continue
		}
		for _, n := range b.sinks[i].Needs {
			if members, lacks := b.lacks(n.Value.Str, sample); lacks {
				path := memberPath(n.Value.Str)
				text := fmt.Sprintf("%q of the sink names %s, which the records of topic %q that were looked at do not have",
					needing(n), expr.FieldText(path), b.sources[0].topic.Name)
				if meant := meantBy(path, members); meant != "" {
					text += "; did you mean " + meant + "?"
				}
				warnings = append(warnings, text)
			}
		}
	}
	return warnings
}

// lacks reports whether the whole records of the output seem to lack a member, and returns those that they have.
func (b *bound) lacks(name string, sample func(paths []codecs.Path) *codecs.Columns) (members []string, lacks bool) {
	if slices.ContainsFunc(b.Spec.Added, func(m spec.Field) bool { return m.Text == name }) {
		return nil, false
	}
	for _, f := range b.row.Fields {
		members = append(members, expr.FieldText(memberPath(f.Name)))
	}
	if members == nil && !b.sources[0].debezium {
		members = membersOf(sample([]codecs.Path{codecs.NewPath()}), 0)
	}
	return members, members != nil && !slices.Contains(members, expr.FieldText(memberPath(name)))
}

// needing returns the name of the member of "sink" that contains a node.
func needing(n *spec.Node) string {
	for n.Parent.Parent.Parent != nil {
		n = n.Parent
	}
	return n.Name
}
