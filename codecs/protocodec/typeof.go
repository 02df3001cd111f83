package protocodec

import (
	"google.golang.org/protobuf/reflect/protoreflect"

	"leat/codecs"
)

// Type returns the type of the message as a row. A field may be Missing if it has presence, no default value, and is
// not required.
func (m *Message) Type() *codecs.Type {
	m.built.mu.Lock()
	defer m.built.mu.Unlock()
	return m.built.types.message(m.root)
}

// types has the row types of messages. Missing ones are added when they are needed.
type types map[*message]*codecs.Type

func (all types) message(m *message) *codecs.Type {
	if t := all[m]; t != nil {
		return t
	}
	t := &codecs.Type{Kinds: codecs.Kinds(codecs.Object), NullIsAbsent: true}
	t.WellKnown = m.wellKnown()
	all[m] = t
	switch m.special {
	case timestamp:
		t.Kinds, t.Text, t.Logical = codecs.Kinds(codecs.Int), codecs.TextIsInstant, codecs.LogicalTimestamp
		t.TimeDigits = 9
	case duration:
		t.Kinds, t.Text = codecs.Kinds(codecs.Int), codecs.TextIsDuration
	case wrapper:
		*t = *all.one(&m.fields[0])
	case list:
		t.Kinds = codecs.Kinds(codecs.Array)
	case anyValue:
		t.Kinds, t.NullIsAbsent = codecs.AnyKind, false
		t.CellKinds = codecs.Kinds(codecs.Null, codecs.Bool, codecs.Float, codecs.String, codecs.Object, codecs.Array)
	case general:
		if m.any != nil && m.any.built.expansion == Extended {
			t.Name = codecs.PackedAny
		}
		if m.unpacks() {
			all.unpacked(t, m)
			break
		}
		t.Fields = make([]codecs.TypeField, len(m.fields))
		for i := range m.fields {
			f := &m.fields[i]
			t.Fields[i] = codecs.TypeField{Name: f.name, Type: all.field(f), Default: string(f.text)}
			if f.extension {
				t.Fields[i].Type = t.Fields[i].Type.With(codecs.Kinds(codecs.Missing))
			}
		}
		for name, place := range m.byJSONName {
			_, isField := m.byName[name]
			if f := &t.Fields[place]; !isField && (f.Also == "" || name < f.Also) {
				f.Also = name
			}
		}
	}
	return t
}

// field returns the type of f, which may be a list or a map.
func (all types) field(f *field) *codecs.Type {
	switch {
	case f.isMap:
		_, value := f.msg.entry()
		return &codecs.Type{Kinds: codecs.Kinds(codecs.Object), Values: all.one(&f.msg.fields[value]), NullIsAbsent: true,
			Name: f.mapName()}
	case f.list:
		return &codecs.Type{Kinds: codecs.Kinds(codecs.Array), Items: all.one(f), NullIsAbsent: true}
	case f.absent.Kind == codecs.Missing && !f.required:
		return all.one(f).With(codecs.Kinds(codecs.Missing))
	}
	return all.one(f)
}

// mapName returns a name for the type of a map, which tells the type of its keys.
func (f *field) mapName() string {
	key, _ := f.msg.entry()
	return "map by " + f.msg.fields[key].kind.String()
}

// one returns the type of a single value of f.
func (all types) one(f *field) *codecs.Type {
	if f.msg != nil {
		return all.message(f.msg)
	}
	t := &codecs.Type{Kinds: f.kinds(), NullIsAbsent: true, Single: f.kind == protoreflect.FloatKind}
	switch {
	case t.Kinds == codecs.Kinds(codecs.Float):
		t.Text = codecs.TextIsDecimal
	case t.Kinds&^codecs.AnyInt == 0:
		t.Text = codecs.TextIsInteger
	}
	if f.enum != nil && !f.enum.isNull { // numbers without a name are rare, so only CellKinds has them
		t.Kinds, t.CellKinds = codecs.Kinds(codecs.String), t.Kinds
		t.Enum = &f.enum.cells
	}
	return t
}

// kinds returns the kinds that a single value of f can have. f must not be a message field.
func (f *field) kinds() codecs.KindSet {
	switch f.kind {
	case protoreflect.BoolKind:
		return codecs.Kinds(codecs.Bool)
	case protoreflect.EnumKind:
		if f.enum.isNull {
			return codecs.Kinds(codecs.Null)
		}
		return codecs.Kinds(codecs.String, codecs.Int)
	case protoreflect.FloatKind, protoreflect.DoubleKind:
		return codecs.Kinds(codecs.Float)
	case protoreflect.StringKind:
		return codecs.Kinds(codecs.String)
	case protoreflect.BytesKind:
		return codecs.Kinds(codecs.Bytes)
	case protoreflect.Uint64Kind, protoreflect.Fixed64Kind:
		return codecs.AnyInt
	}
	return codecs.Kinds(codecs.Int)
}
