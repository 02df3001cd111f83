package protocodec

import (
	"slices"

	"google.golang.org/protobuf/reflect/protoreflect"

	"leat/codecs"
)

// Takes returns the reason why rows of a type do not match the message type, or nil if they match. Reasons are a member
// without a field, a required field without a member, or values of a kind that their field never accepts. With every,
// the field must accept all kinds that a value can have, and if the value can be null, the field must be one that can
// be unset. Without every, it is enough if the field accepts one of the kinds except null. Takes checks ranges only
// for codecs.Type.Outgrown. It ignores the names of enum values, and all parts of the rows whose type is unknown.
func (m *Message) Takes(row *codecs.Type, every bool) *codecs.MemberError {
	f := fit{every: every, seen: map[fitPair]bool{}}
	return f.message(m.root, row)
}

// fit compares the types of rows with the message types of a schema.
type fit struct {
	every bool
	typed bool             // see TakesTyped
	seen  map[fitPair]bool // pairs whose comparison has started
}

type fitPair struct {
	message *message
	fields  *codecs.TypeField
}

// field compares the type of a member with its field.
func (f *fit) field(to *field, t *codecs.Type) *codecs.MemberError {
	switch {
	case t.Anything():
		return nil
	case t.Kinds.Nullable() && to.required && (f.every || t.Kinds.Values() == 0),
		t.Kinds.Nullable() && f.every && !to.explicit && !to.list && !to.isMap && !to.takesNull():
		return wrong("it may be null, and the schema has %s without presence there", to.describe())
	case to.list:
		return f.items(to, t)
	case to.isMap:
		return f.entries(to, t)
	}
	return f.one(to, t)
}

func (f *fit) items(to *field, t *codecs.Type) *codecs.MemberError {
	if err := f.kinds(t, codecs.Kinds(codecs.Array), "a list"); err != nil || t.Items == nil {
		return err
	}
	if err := f.element(to, t.Items); err != nil {
		return err.Within(codecs.Step{IsIndex: true})
	}
	return nil
}

// element compares the type of the values in a list or map.
func (f *fit) element(to *field, t *codecs.Type) *codecs.MemberError {
	if !t.Anything() && f.every && t.Kinds.Nullable() && !to.takesNull() {
		return wrong("it may be null, which Protobuf does not allow in lists and maps")
	}
	return f.one(to, t)
}

func (f *fit) entries(to *field, t *codecs.Type) *codecs.MemberError {
	if err := f.kinds(t, codecs.Kinds(codecs.Object), "a map"); err != nil {
		return err
	}
	key, value := to.msg.entry()
	if t.Values != nil {
		if f.every && to.msg.fields[key].kind != protoreflect.StringKind && t.Name != to.mapName() {
			return wrong("an object with arbitrary fields where the schema has a map with keys of type %s",
				to.msg.fields[key].describe())
		}
		return f.element(&to.msg.fields[value], t.Values)
	}
	for _, m := range t.Fields {
		if err := f.element(&to.msg.fields[value], m.Type.Without(codecs.Kinds(codecs.Missing))); err != nil {
			return err.Within(codecs.Step{Member: m.Name})
		}
	}
	return nil
}

// one compares the type of a single value of a field.
func (f *fit) one(to *field, t *codecs.Type) *codecs.MemberError {
	if to.msg != nil {
		return f.message(to.msg, t)
	}
	if f.typed && to.enum != nil {
		if more := t.Enum.Beyond(to.enum.listed); len(more) > 0 {
			return wrong("%q is not a value of %s", more[0], to.enum.name)
		}
	}
	if t.Outgrown && (!to.isLong() || t.Kinds.Has(codecs.Uint) && !to.kinds().Has(codecs.Uint)) {
		return wrong("it may be out of the range of %s", to.describe())
	}
	return f.kinds(t, to.holds(f.every), to.describe())
}

// holds returns the kinds that the encoder accepts for f. If always is true, it excludes kinds of which only some
// values are accepted.
func (f *field) holds(always bool) codecs.KindSet {
	sometimes := func(kinds codecs.KindSet) codecs.KindSet {
		if always {
			return 0
		}
		return kinds
	}
	switch f.kind {
	case protoreflect.BoolKind:
		return codecs.Kinds(codecs.Bool)
	case protoreflect.EnumKind:
		if f.enum.isNull {
			return codecs.Kinds(codecs.Null)
		}
		return codecs.Kinds(codecs.String) | sometimes(codecs.Kinds(codecs.Int))
	case protoreflect.FloatKind, protoreflect.DoubleKind:
		return codecs.AnyInt | codecs.Kinds(codecs.Float, codecs.Decimal) | sometimes(codecs.Kinds(codecs.String))
	case protoreflect.StringKind:
		return codecs.Kinds(codecs.String) | sometimes(codecs.Kinds(codecs.Bytes)) // in base64
	case protoreflect.BytesKind:
		return codecs.Kinds(codecs.Bytes) | sometimes(codecs.Kinds(codecs.String))
	}
	if f.isLong() {
		return codecs.AnyInt | sometimes(codecs.Kinds(codecs.Float, codecs.Decimal, codecs.String))
	}
	return codecs.AnyInt | sometimes(codecs.Kinds(codecs.Float, codecs.Decimal))
}

// kinds compares the kinds of t, except null, with those that are accepted.
func (f *fit) kinds(t *codecs.Type, held codecs.KindSet, what string) *codecs.MemberError {
	values := t.Kinds.Values()
	if t.Anything() || values == 0 || values&held != 0 && (!f.every || values&^held == 0) {
		return nil
	}
	return wrong("%s where the schema has %s", values, what)
}

func (f *fit) message(to *message, t *codecs.Type) *codecs.MemberError {
	if known := to.wellKnown(); known != "" && known == WellKnownFor(t) {
		return nil
	}
	held := codecs.Kinds(codecs.Object)
	switch to.special {
	case anyValue:
		return nil
	case wrapper:
		return f.one(&to.fields[0], t.Without(codecs.Kinds(codecs.Null, codecs.Missing)))
	case timestamp, duration:
		held = codecs.AnyInt
		if !f.every || to.special == timestamp && t.Logical == codecs.LogicalTimestamp {
			held |= codecs.Kinds(codecs.Float, codecs.Decimal, codecs.String)
		}
	case list:
		held = codecs.Kinds(codecs.Array)
	}
	err := f.kinds(t, held, to.name)
	switch {
	case err != nil || to.special != general:
		return err
	case to.any != nil && t.Leads(codecs.MemberPath("@type")):
		return nil // the other members depend on the value of this one
	case t.Fields != nil:
		return f.members(to, t.Fields)
	case t.Values != nil && f.every:
		return wrong("an object with arbitrary fields where the schema has %s", to.name)
	}
	return nil
}

func (f *fit) members(to *message, members []codecs.TypeField) *codecs.MemberError {
	if len(members) > 0 {
		pair := fitPair{to, &members[0]}
		if f.seen[pair] {
			return nil
		}
		f.seen[pair] = true
	}
	for _, m := range members {
		field := to.named(m.Name)
		if field == nil {
			return to.unknown(m.Name)
		}
		if err := f.field(field, m.Type); err != nil {
			return err.Within(codecs.Step{Member: m.Name})
		}
	}
	for i := range to.fields {
		field := &to.fields[i]
		if field.required && !slices.ContainsFunc(members,
			func(m codecs.TypeField) bool { return to.named(m.Name) == field }) {
			return wrong("the schema %s requires the field %q, and the rows lack it", to.name, field.name)
		}
	}
	return nil
}

// named returns the field for a member, or nil if there is none.
func (t *message) named(name string) *field {
	place, known := t.byName[name]
	if !known {
		if place, known = t.byJSONName[name]; !known {
			return nil
		}
	}
	return &t.fields[place]
}
