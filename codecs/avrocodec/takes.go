package avrocodec

import (
	"slices"

	"leat/codecs"
)

// Takes returns nil if rows of a type fit the schema, else the reason why not: a member has no field, a required field
// has no member, or a value is of a kind that its field cannot represent. If every is true, each kind that a value can
// have needs a place in the schema, including null. Otherwise it is enough if one of them besides null has one. Takes
// ignores symbols and unknown parts of the row type, and ranges except for codecs.Type.Outgrown.
func (s *Schema) Takes(row *codecs.Type, every bool) *codecs.MemberError {
	f := fit{every: every, seen: map[fitPair]bool{}}
	return f.value(s.root, row)
}

// fit compares the types of rows with those of a schema.
type fit struct {
	every bool
	typed bool             // see TakesTyped
	seen  map[fitPair]bool // pairs that have been or are being compared
	// failed has the errors of the pairs in seen. It may be nil.
	failed map[fitPair]codecs.MemberError
}

type fitPair struct {
	node   *node
	fields *codecs.TypeField
}

func (f *fit) value(n *node, t *codecs.Type) *codecs.MemberError {
	if t.Anything() {
		return nil
	}
	branches := []*node{n}
	if n.kind == union {
		branches = n.branches
	}
	values := t.Kinds.Values()
	if t.Kinds.Nullable() && (f.every || values == 0) && !n.takesNull() {
		return wrong("it may be null, and the schema has %s there", describeAll(n))
	}
	var first *codecs.MemberError
	placed := false
	for k := codecs.Bool; k <= codecs.Decimal; k++ {
		if !values.Has(k) {
			continue
		}
		switch err := f.anyBranch(branches, k, t); {
		case err == nil:
			placed = true
		case first == nil:
			first = err
		}
	}
	if first == nil || placed && !f.every || f.eachBranch(n, t) {
		return nil
	}
	if first.Reason == "" {
		first.Reason = values.String() + " where the schema has " + describeAll(n)
	}
	return first
}

// eachBranch reports whether t is a union whose branches all fit n. They have logical types that t itself has lost.
func (f *fit) eachBranch(n *node, t *codecs.Type) bool {
	var kinds codecs.KindSet
	for _, b := range t.Branches {
		if b.Kinds.Values() != 0 && f.value(n, b) != nil {
			return false
		}
		kinds |= b.Kinds
	}
	return t.Kinds.Values()&^kinds == 0
}

func describeAll(n *node) string {
	if n.kind == union {
		return "the union " + unionName(n)
	}
	return n.describe()
}

// anyBranch returns nil if one of the branches can represent the values of t that are of kind k. If no branch has a
// suitable type, the error has no reason.
func (f *fit) anyBranch(branches []*node, k codecs.Kind, t *codecs.Type) *codecs.MemberError {
	err := &codecs.MemberError{}
	for _, b := range branches {
		isOwnText := k == codecs.String && t.Logical != codecs.NoLogical && t.Logical == b.logicalType()
		isDuration := k == codecs.Int && t.WellKnown == codecs.ProtoDuration && b.isProtoDuration()
		if !isOwnText && !isDuration && !b.holds(k, f.every) {
			continue
		}
		if t.Outgrown && b.isNarrowerThan(t, k) {
			continue
		}
		inside := f.inside(b, k, t)
		if inside == nil {
			return nil
		}
		err = inside
	}
	return err
}

// isNarrowerThan reports whether n lacks a part of the range of the numbers of t that are of kind k.
func (n *node) isNarrowerThan(t *codecs.Type, k codecs.Kind) bool {
	return n.kind == intType || n.kind == long && k == codecs.Uint || n.logical == decimal && n.digits < t.Precision
}

// holds reports whether values of a kind can be encoded as n: normally if always is true, at least in some cases
// otherwise.
func (n *node) holds(k codecs.Kind, always bool) bool {
	switch k {
	case codecs.Bool:
		return n.kind == boolean
	case codecs.Int, codecs.Uint:
		return n.kind >= intType && n.kind <= double || n.logical == decimal
	case codecs.Float:
		return n.kind == float || n.kind == double || !always && (n.kind == intType || n.kind == long || n.logical == decimal)
	case codecs.Decimal:
		return n.kind == float || n.kind == double || n.logical == decimal || !always && (n.kind == intType || n.kind == long)
	case codecs.String:
		return n.kind == stringType || n.kind == enum || !always &&
			(n.kind == bytesType || n.kind == fixed || n.logical.isInstant() || n.logical.isTimeOfDay())
	case codecs.Bytes:
		return (n.kind == bytesType || n.kind == fixed) && n.logical == none || !always && n.kind == stringType // in base64
	case codecs.Object:
		return n.kind == record || n.kind == mapType || n.logical == duration
	case codecs.Array:
		return n.kind == array
	}
	return false
}

// inside compares the contents of an object or array.
func (f *fit) inside(n *node, k codecs.Kind, t *codecs.Type) *codecs.MemberError {
	switch {
	case n.kind == enum && f.typed:
		if more := t.Branch(k).Enum.Beyond(n.symbols); len(more) > 0 {
			return wrong("%q is not a symbol of %s", more[0], n.name)
		}
	case k == codecs.Array && t.Items != nil:
		if err := f.value(n.items, t.Items); err != nil {
			return err.Within(codecs.Step{IsIndex: true})
		}
	case k != codecs.Object || n.kind == fixed:
	case n.kind == mapType && t.Values != nil:
		return f.value(n.items, t.Values)
	case n.kind == mapType:
		for _, m := range t.Fields {
			if err := f.value(n.items, m.Type.Without(codecs.Kinds(codecs.Missing))); err != nil {
				return err.Within(codecs.Step{Member: m.Name})
			}
		}
	case t.Fields != nil:
		return f.record(n, t.Fields)
	case t.Values != nil && f.every:
		return wrong("an object with arbitrary fields where the schema has %s", n.name)
	}
	return nil
}

func (f *fit) record(n *node, members []codecs.TypeField) *codecs.MemberError {
	if len(members) == 0 {
		return f.members(n, nil)
	}
	pair := fitPair{n, &members[0]}
	if err, has := f.failed[pair]; has {
		return &err
	}
	if f.seen[pair] {
		return nil
	}
	f.seen[pair] = true
	err := f.members(n, members)
	if err != nil {
		if f.failed == nil {
			f.failed = map[fitPair]codecs.MemberError{}
		}
		f.failed[pair] = *err
	}
	return err
}

func (f *fit) members(n *node, members []codecs.TypeField) *codecs.MemberError {
	for _, m := range members {
		field := n.child(m.Name)
		if field == nil {
			return n.unknown(m.Name)
		}
		t := m.Type
		if field.hasDefault {
			t = t.Without(codecs.Kinds(codecs.Missing))
		}
		if err := f.value(field.node, t); err != nil {
			return err.Within(codecs.Step{Member: m.Name})
		}
	}
	for i := range n.fields {
		field := &n.fields[i]
		has := slices.ContainsFunc(members, func(m codecs.TypeField) bool { return m.Name == field.name })
		if !has && !field.hasDefault && !field.node.takesNull() {
			if field.unfit != nil {
				return wrong("the rows lack the field %q of the schema %s, and %s", field.name, n.name, field.withoutDefault())
			}
			return wrong("the schema %s has the field %q without a default, and the rows lack it", n.name, field.name)
		}
	}
	return nil
}
