package lower

import (
	"fmt"
	"slices"

	"leat/codecs"
	"leat/queries/expr"
	"leat/queries/relation"
	"leat/queries/spec"
)

// unnestKind makes a row of each element of an array. The event time may be a field of the element.
var unnestKind = kind{
	Step: spec.Step{
		Member:   spec.Member{Name: "unnest", About: "makes a row of each element of an [array](input.md#arrays)"},
		Read:     func(r *spec.Reader, _ *spec.Query, n *spec.Node) any { return readUnnests(r, n) },
		OfSource: true,
	},
	lower: func(b *binder, read any) {
		list, _ := read.([]*unnestMember)
		for level, m := range list {
			if m.as != "" && m.path.At != nil {
				b.unnest(m, level)
			}
		}
	},
}

const (
	// maxShifted is how often the index of an element fits in dataflow.Batch.Order beside the offset of its record.
	maxShifted = 2
	// maxUnnests bounds the list in one source.
	maxUnnests = 32
)

// unnestMember is the field "unnest", or an element of its list.
type unnestMember struct {
	path      spec.Field   // of the array
	as        string       // the member that rows gain
	index     string       // the member with the position of the element; "" = none
	keepEmpty bool         // return a row for a record without elements, too
	filter    *spec.Filter // of the resulting rows; nil = none
	at        *spec.Node
}

// readUnnests reads one unnest or a list of them.
func readUnnests(r *spec.Reader, n *spec.Node) (list []*unnestMember) {
	if n.Kind != codecs.Array {
		return []*unnestMember{readUnnest(r, n)}
	}
	if len(n.Children) == 0 || len(n.Children) > maxUnnests {
		r.Invalid(n, `a list in "unnest" must have 1 to %d elements, the outermost array first`, maxUnnests)
		return nil
	}
	var taken []string
	for _, element := range n.Children {
		u := readUnnest(r, element)
		for _, name := range []string{u.as, u.index} {
			if name != "" && slices.Contains(taken, name) {
				r.Invalid(element, `two elements of "unnest" add a field %q`, name)
			}
		}
		list, taken = append(list, u), append(taken, u.as, u.index)
	}
	return list
}

// readUnnest reads {"path", "as", "index", "keep_empty", "filter"}.
func readUnnest(r *spec.Reader, n *spec.Node) *unnestMember {
	u := &unnestMember{at: n}
	const form = `"unnest" must be an object like {"path": "items", "as": "item"}`
	if !r.Object(n, form, "path", "as", "index", "keep_empty", "filter") {
		return u
	}
	path, as := n.Member("path"), n.Member("as")
	if path == nil || as == nil {
		r.Invalid(n, `%s: "path" is the array, and "as" names the field for each element`, form)
		return u
	}
	u.path, _ = r.Field(path)
	if u.as, _ = r.Text(as); u.as == "" && as.Kind == codecs.String {
		r.Invalid(as, `"as" is empty: give the name of the field to add`)
	}
	if index := n.Member("index"); index != nil {
		if u.index, _ = r.Text(index); index.Kind == codecs.String && (u.index == "" || u.index == u.as) {
			r.Invalid(index, `"index" must be a new field name for the position of the element, like "position"`)
		}
	}
	u.keepEmpty = r.Flag(n.Member("keep_empty"))
	u.filter = r.Filter(n.Member("filter"))
	return u
}

// unnest lowers the member of the source that is being lowered. level is its index in the list.
func (b *binder) unnest(m *unnestMember, level int) {
	source := len(b.stage.Inputs) - 1
	in := b.stage.Inputs[source]
	var index *relation.Column
	if m.index != "" {
		b.newField(m.at.Member("index"), source, m.index)
		index = new(relation.NewColumn(m.index))
	} else if b.rows.OverTables() && b.stage.Window == nil { // groups need no key of their rows
		name := relation.ElementIndex
		if level > 0 {
			name = fmt.Sprintf("(index %d)", level+1)
		}
		index = new(relation.NewHidden(name))
	}
	in.unnested++
	array := b.read(b.rows, m.path.At, m.path.Path)
	if e := array.Tree; e != nil && e.Kinds().Excludes(expr.KindOther) {
		b.Invalid(m.path.At, `"unnest" needs an array, but %q is %s`, m.path.Text, e.Kinds())
	}
	b.newField(m.at.Member("as"), source, m.as)
	op := relation.Unnest{
		Array: array, Path: m.path.Path, As: relation.NewColumn(m.as), Index: index, KeepEmpty: m.keepEmpty,
		Checked:  in.fields != nil && in.fields.Format != nil,
		Renumber: in.unnested > maxShifted || m.at.Parent.Kind == codecs.Array,
	}
	if m.filter != nil {
		op.Condition = b.condition(relation.New(op, b.rows), m.filter, "a filter")
	}
	b.apply(op)
}
