package protocodec

import "slices"

// Uniform returns the type m, which has the names of another version, such that whole messages have the same members
// whichever version has written them. They get the defaults of the fields that only version has, and lose those of the
// fields that it lacks. A path to a field is not affected.
func (m *Message) Uniform(version *Message) *Message {
	known, none, changed := map[[2]*message]*message{}, &message{}, false
	var uniform func(m, version *message) *message
	uniform = func(m, version *message) *message {
		pair := [2]*message{m, version}
		if made := known[pair]; made != nil {
			return made
		}
		if m == version || m.special != general || version.special != general || m.any != nil || len(known) >= maxRenamed {
			return m
		}
		made := *m
		known[pair], made.fields = &made, slices.Clone(m.fields)
		for i := range made.fields {
			f, inside := &made.fields[i], none
			if place, has := version.byName[f.name]; !has {
				f.sparse = f.text != nil
			} else if other := version.fields[place].msg; other != nil {
				inside = other
			}
			if f.msg != nil {
				f.msg = uniform(f.msg, inside)
			}
			changed = changed || f.sparse
		}
		for _, f := range version.fields {
			if _, has := m.byName[f.name]; !has && f.text != nil {
				made.lacked, changed = slices.Concat(made.lacked, []byte(","), f.key, f.text), true
			}
		}
		made.fill += len(made.lacked)
		return &made
	}
	root := uniform(m.root, version.root)
	if changed {
		return &Message{descriptor: m.descriptor, root: root, built: newBuilder()}
	}
	return m
}
