package protocodec

import (
	"maps"

	"google.golang.org/protobuf/reflect/protoreflect"

	"leat/codecs"
)

// maxRenamed is the maximum number of message types that Renamed compares.
const maxRenamed = 1 << 14

// Renamed returns the type m with the names that its fields have in another version of the type, where fields are the
// same if they have the same number. A field is left out if its name belongs to another field there. Other fields keep
// their names. The same holds for the values of enums. Fields keep their types, except that version decides between an
// enum and its number. The result also knows the extensions and the contents of Any that only version has.
func (m *Message) Renamed(version *Message) *Message {
	r := renamer{made: map[[2]*message]*message{}, enums: map[[2]*enum]*enum{}}
	root := r.message(m.root, version.root)
	if !r.changed || len(r.made) >= maxRenamed {
		return m
	}
	return &Message{descriptor: m.descriptor, root: root, built: newBuilder()}
}

type renamer struct {
	made    map[[2]*message]*message // by the type and its other version
	enums   map[[2]*enum]*enum       // likewise
	changed bool
}

func (r *renamer) message(m, version *message) *message {
	pair := [2]*message{m, version}
	if known := r.made[pair]; known != nil {
		return known
	}
	if m.any != nil && version.unpacks() && m != version {
		r.changed = true
		return version
	}
	if m.special != general || version.special != general || len(r.made) >= maxRenamed {
		return m
	}
	renamed := *m
	r.made[pair] = &renamed
	renamed.fields, renamed.byJSONName = make([]field, 0, len(m.fields)), nil
	for _, f := range m.fields {
		if place := version.find(f.number); place >= 0 {
			other := &version.fields[place]
			r.changed = r.changed || f.name != other.name
			f.name, f.key = other.name, other.key
			if f.msg != nil && other.msg != nil {
				f.msg = r.message(f.msg, other.msg)
			}
			renamed.fill -= len(f.text)
			r.values(&f, other)
			renamed.fill += len(f.text)
		} else if place, taken := version.byName[f.name]; taken && m.find(version.fields[place].number) >= 0 {
			r.changed = true
			continue
		}
		renamed.fields = append(renamed.fields, f)
	}
	renamed.index()
	for _, f := range version.fields {
		if _, taken := renamed.byName[f.name]; f.extension && !taken && m.find(f.number) < 0 {
			r.changed = true
			renamed.fields = append(renamed.fields, f)
			renamed.fill += 8
		}
	}
	renamed.index()
	return &renamed
}

// values gives the enum values of f, including its default, the names or numbers that they have in version.
func (r *renamer) values(f, version *field) {
	written := f.enum
	switch {
	case f.hasNames() && version.hasNames():
		f.enum = r.enum(f.enum, version.enum)
	case f.hasNames() && (version.kind == protoreflect.Int32Kind || version.kind == protoreflect.Int64Kind ||
		version.kind == protoreflect.Uint32Kind || version.kind == protoreflect.Uint64Kind):
		f.kind, f.enum = protoreflect.Int32Kind, nil
	case f.kind == protoreflect.Int32Kind && version.hasNames():
		f.kind, f.enum = protoreflect.EnumKind, version.enum
	}
	if f.enum == written {
		return
	}
	r.changed = true
	switch f.absent.Kind {
	case codecs.String:
		f.absent = f.cell(uint64(written.numbers[f.absent.Str]))
	case codecs.Int:
		f.absent = f.cell(f.absent.Num)
	default:
		return
	}
	f.text = codecs.AppendJSON(nil, f.absent)
}

func (f *field) hasNames() bool { return f.enum != nil && !f.enum.isNull }

// enum returns e with the names of version, or e itself if they are the same. A value loses its name if version has
// that for another value of e.
func (r *renamer) enum(e, version *enum) *enum {
	pair := [2]*enum{e, version}
	if known := r.enums[pair]; known != nil {
		return known
	}
	renamed := &enum{name: e.name, names: map[int32]string{}, numbers: map[string]int32{}, closed: e.closed}
	for _, number := range e.cells.Numbers {
		name, known := version.names[number]
		if !known {
			name = e.names[number]
			if other, taken := version.numbers[name]; taken && e.names[other] != "" {
				continue
			}
		}
		renamed.add(name, number)
	}
	if maps.Equal(renamed.names, e.names) {
		renamed = e
	}
	r.enums[pair] = renamed
	return renamed
}
