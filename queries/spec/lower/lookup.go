package lower

import (
	"slices"

	"leat/codecs"
	"leat/internal/fault"
	"leat/queries/expr"
	"leat/queries/relation"
	"leat/queries/spec"
)

// lookupKind adds values of key-value namespaces to the rows. The key of each lookup is an expression over the rows
// before it. Later expressions read the rows after it.
var lookupKind = kind{
	Step: spec.Step{
		Member: spec.Member{
			Name: "lookup", About: "adds [values of the key-value store](joins.md#lookups) to each row",
			Value: `{ "kv": "${}", "key": "${}", "as": "${}" }`, Item: `{ "kv": "${}", "key": "${}", "as": "${}" }`,
			Inside: []spec.Member{
				{Name: "kv", About: "the namespace", Value: `"${}"`, Offers: []string{"@namespaces"}},
				{Name: "key", About: "of the value: a field or expression", Value: `"${}"`, Offers: []string{"@expression"}},
				{Name: "as", About: "field that the row gets", Value: `"${}"`},
				{Name: "type", About: "whether rows without a value stay", Value: `"${left}"`, Offers: []string{"inner", "left"}},
			},
		},
		Read: func(r *spec.Reader, q *spec.Query, n *spec.Node) any { return readLookups(r, q, n) },
	},
	lower: func(b *binder, read any) {
		list, _ := read.([]lookup)
		for i := range list {
			l := &list[i]
			if slices.ContainsFunc(list[:i], func(before lookup) bool { return l.as != "" && before.as == l.as }) {
				b.Invalid(l.at.Member("as"), `two lookups add the field %q: change one "as"`, l.as)
				continue
			}
			b.lookup(l)
		}
	},
}

// lookup is the field "lookup", or an element of its list.
type lookup struct {
	kv   string // the namespace
	key  string // an expression over the rows before it
	as   string // the member that rows gain
	left bool   // keep rows without a value
	at   *spec.Node
}

const maxLookups = 16

func readLookups(r *spec.Reader, q *spec.Query, n *spec.Node) (list []lookup) {
	elements := []*spec.Node{n}
	if n.Kind == codecs.Array {
		elements = n.Children
	}
	if len(elements) > maxLookups {
		r.Invalid(n, `"lookup" has %d elements, more than %d`, len(elements), maxLookups)
		return nil
	}
	for _, element := range elements {
		if l, ok := readLookup(r, element); ok {
			list = append(list, l)
			if l.kv != "" {
				q.Namespaces = append(q.Namespaces, l.kv)
			}
			if l.as != "" {
				q.Added = append(q.Added, l.as)
			}
		}
	}
	return list
}

// readLookup reads {"kv", "key", "as", "type"}; ok is false if it is no object.
func readLookup(r *spec.Reader, n *spec.Node) (l lookup, ok bool) {
	const form = `like {"kv": "airports", "key": "origin", "as": "airport"}`
	if !r.Object(n, `"lookup" must be an object `+form+` or a list of these`, "kv", "key", "as", "type") {
		return l, false
	}
	l.at = n
	for _, m := range []struct {
		name string
		into *string
	}{{"kv", &l.kv}, {"key", &l.key}, {"as", &l.as}} {
		at := n.Member(m.name)
		if at == nil {
			r.Invalid(n, `field "%s" is missing in "lookup", which is %s`, m.name, form)
			continue
		}
		*m.into, _ = r.Text(at)
	}
	if at := n.Member("kv"); at != nil && at.Kind == codecs.String {
		r.NameOf(at, "namespace", spec.MaxTopicName)
	}
	if as := n.Member("as"); as != nil && as.Kind == codecs.String && l.as == "" {
		r.Invalid(as, `"as" is empty: give the name of the field to add`)
	}
	if at := n.Member("type"); at != nil {
		if text, ok := r.Text(at); ok && text != "inner" && text != "left" {
			r.Invalid(at, `"type" of a lookup must be "inner" or "left", not %q`, text)
		} else {
			l.left = text == "left"
		}
	}
	return l, true
}

func (b *binder) lookup(l *lookup) {
	op, key := relation.Lookup{KV: l.kv, Left: l.left}, l.at.Member("key")
	if l.key != "" {
		op.Key = b.expr(b.rows, key, l.key)
	} else if key != nil && key.Kind == codecs.String {
		b.Invalid(key, `"key" is empty: give a field or an expression`)
	}
	if t := op.Key.Tree; t != nil && t.Kinds().Excludes(expr.KindText|expr.KindNumber|expr.KindBool) {
		b.Invalid(key, "a lookup key must be a string, a number or a bool, not %s", t.Kinds())
	}
	if l.as != "" {
		op.As = b.newMember(l.at.Member("as"), l.as)
		b.apply(op)
	}
}

// newMember returns the column for a member that a step adds. It reports a problem at n if the rows already have one of
// that name.
func (b *binder) newMember(n *spec.Node, name string) relation.Column {
	switch q := b.stage; {
	case len(q.Sources) == 0:
	case q.Join == nil, q.FiltersLeft() && name != "left":
		b.newField(n, 0, name)
	case slices.Contains(append(q.VisibleSides(), relation.WindowStart, relation.WindowEnd), name):
		b.Add(n, fault.Unprocessable, spec.CodeInvalid, "the joined row already has a field %q: choose another name", name)
	}
	return relation.NewColumn(name)
}

// newField reports a problem at n if the schema of a source has a field of that name.
func (b *binder) newField(n *spec.Node, source int, name string) {
	fields := b.stage.Inputs[source].fields
	if fields == nil || fields.Format == nil {
		return
	}
	if t, err := fields.Format.TypeAt(codecs.MemberPath(name)); err == nil && t.Possible() != codecs.AnyKind {
		b.Add(n, fault.Unprocessable, spec.CodeInvalid,
			"the records of topic %q already have a field %q: choose another name", b.stage.Sources[source].Topic, name)
	}
}
