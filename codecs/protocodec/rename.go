package protocodec

// maxRenamed is the maximum number of message types that Renamed compares.
const maxRenamed = 1 << 14

// Renamed returns the type m with the names that its fields have in another version of the type, where fields are the
// same if they have the same number. A field is left out if its name belongs to another field there. Other fields keep
// their names, and all keep their types. The result also knows the extensions and the contents of Any that only
// version has.
func (m *Message) Renamed(version *Message) *Message {
	r := renamer{made: map[[2]*message]*message{}}
	root := r.message(m.root, version.root)
	if !r.changed || len(r.made) >= maxRenamed {
		return m
	}
	return &Message{descriptor: m.descriptor, root: root, built: newBuilder()}
}

type renamer struct {
	made    map[[2]*message]*message // by the type and its other version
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
