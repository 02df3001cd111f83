package lower

import (
	"leat/codecs"
	"leat/queries/expr"
	"leat/queries/plan/relation"
	"leat/queries/spec"
)

// unnestKind makes a row of each element of an array. The event time may be a field of the element.
var unnestKind = kind{
	Step: spec.Step{
		Member:   spec.Member{Name: "unnest", About: "makes a row of each element of an [array](input.md#arrays)"},
		Read:     func(r *spec.Reader, _ *spec.Query, n *spec.Node) any { return readUnnest(r, n) },
		OfSource: true,
	},
	lower: func(b *binder, read any) {
		if m, _ := read.(*unnestMember); m != nil && m.as != "" && m.path.At != nil {
			b.unnest(m)
		}
	},
}

// maxUnnested is how often the index of an element fits in dataflow.Batch.Order beside the offset of its record.
const maxUnnested = 2

// unnestMember is the member "unnest".
type unnestMember struct {
	path      spec.Field // of the array
	as        string     // the member that rows gain
	index     string     // the member with the position of the element; "" = none
	keepEmpty bool       // return a row for a record without elements, too
	at        *spec.Node
}

// readUnnest reads {"path", "as", "index", "keep_empty"}.
func readUnnest(r *spec.Reader, n *spec.Node) *unnestMember {
	u := &unnestMember{at: n}
	const form = `"unnest" is an object like {"path": "items", "as": "item"}`
	if !r.Object(n, form, "path", "as", "index", "keep_empty") {
		return u
	}
	path, as := n.Member("path"), n.Member("as")
	if path == nil || as == nil {
		r.Invalid(n, `%s: "path" is the array, and "as" the name of its elements`, form)
		return u
	}
	u.path, _ = r.Field(path)
	if u.as, _ = r.Text(as); u.as == "" && as.Kind == codecs.String {
		r.Invalid(as, `"as" is the name of the member that rows gain: it is empty`)
	}
	if index := n.Member("index"); index != nil {
		if u.index, _ = r.Text(index); index.Kind == codecs.String && (u.index == "" || u.index == u.as) {
			r.Invalid(index, `"index" is the name of a further member, with the position of the element: like "position"`)
		}
	}
	u.keepEmpty = r.Flag(n.Member("keep_empty"))
	return u
}

// unnest lowers the member of the source that is being lowered.
func (b *binder) unnest(m *unnestMember) {
	source := len(b.stage.Inputs) - 1
	in := b.stage.Inputs[source]
	var index *relation.Column
	if m.index != "" {
		b.newField(m.at.Member("index"), source, m.index)
		index = new(relation.NewColumn(m.index))
	} else if b.rows.OverTables() && b.stage.Window == nil { // groups need no key of their rows
		index = new(relation.NewHidden(relation.ElementIndex))
	}
	if in.unnested++; in.unnested > maxUnnested {
		b.Invalid(m.at, `the rows of a record are unnested at most %d times: make one array of the inner ones first, as `+
			`"select": {"parts": "flatten(map(items, .parts))"}`, maxUnnested)
	}
	array := b.read(b.rows, m.path.At, m.path.Path)
	if e := array.Tree; e != nil && e.Kinds().Excludes(expr.KindOther) {
		b.Invalid(m.path.At, `"unnest" takes an array, and %q is %s`, m.path.Text, e.Kinds())
	}
	b.newField(m.at.Member("as"), source, m.as)
	b.apply(relation.Unnest{
		Array: array, Path: m.path.Path, As: relation.NewColumn(m.as), Index: index, KeepEmpty: m.keepEmpty,
		Checked: in.fields != nil && in.fields.Format != nil, Plain: in.fields == nil && b.Settings.As04(),
	})
}
