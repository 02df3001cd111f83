package protocodec

import (
	"bytes"
	"fmt"
)

// messageText appends a message as JSON text. pieces is the first piece of the message.
func (m *machine) messageText(t *message, pieces int32) {
	switch {
	case t.special == anyValue:
		m.valueText(t, pieces)
		return
	case t.special.isScalar():
		m.appendScalar(m.scalarMessage(t, pieces))
		return
	}
	mark := len(m.occurrences)
	base := m.scan(t, pieces)
	if t.special != general {
		m.manyText(&t.fields[0], m.heads[base])
		m.close(base, mark)
		return
	}
	m.arena = append(m.arena, '{')
	open := len(m.arena)
	for place := 0; place < len(t.fields) && !m.full(); place++ {
		f := &t.fields[place]
		h := m.heads[base+place]
		if h.first < 0 && (f.text == nil || f.sparse) {
			continue
		}
		member := len(m.arena)
		if member > open {
			m.arena = append(m.arena, ',')
		}
		m.arena = append(m.arena, f.key...)
		value := len(m.arena)
		m.fieldText(f, h)
		if f.sparse && bytes.Equal(m.arena[value:], f.text) {
			m.arena = m.arena[:member]
		}
	}
	if len(m.arena) > open {
		m.arena = append(m.arena, t.lacked...)
	} else if t.lacked != nil {
		m.arena = append(m.arena, t.lacked[len(","):]...)
	}
	if t.unpacks() && !m.full() {
		m.contentText(t, base)
	}
	m.arena = append(m.arena, '}')
	m.close(base, mark)
}

func (m *machine) fieldText(f *field, h head) {
	switch {
	case h.first < 0 && (m.details || !f.absent.IsFinite()):
		m.appendScalar(m.absent(f))
	case h.first < 0:
		m.arena = append(m.arena, f.text...)
	case f.list || f.isMap:
		m.manyText(f, h)
	default:
		m.oneText(f, m.occurrences[h.first], h.first)
	}
}

// oneText appends one value of f as JSON text. If it is a message, pieces is its first piece.
func (m *machine) oneText(f *field, o occurrence, pieces int32) {
	switch {
	case f.msg != nil:
		m.messageText(f.msg, pieces)
	default:
		m.appendScalar(m.scalarCell(f, o))
	}
}

// manyText appends a list or map as JSON text.
func (m *machine) manyText(f *field, h head) {
	if f.isMap {
		m.mapText(f.msg, h)
		return
	}
	m.arena = append(m.arena, '[')
	open := len(m.arena)
	for c := m.values(f, h); !m.full() && c.next(); {
		if len(m.arena) > open {
			m.arena = append(m.arena, ',')
		}
		if f.msg == nil {
			m.oneText(f, c.value, -1)
			continue
		}
		mark := len(m.occurrences)
		m.messageText(f.msg, m.piece(c.value.from, c.value.to))
		m.occurrences = m.occurrences[:mark]
	}
	m.arena = append(m.arena, ']')
}

// mapText appends a map as JSON text, with the entries in the order of the record. Keys may occur several times. The
// last one counts, as in all JSON text of these packages.
func (m *machine) mapText(t *message, h head) {
	key, value := t.entry()
	f := &t.fields[value]
	m.arena = append(m.arena, '{')
	for o := h.first; o >= 0 && !m.full(); o = m.occurrences[o].next {
		if o != h.first {
			m.arena = append(m.arena, ',')
		}
		mark := len(m.occurrences)
		base := m.scan(t, m.piece(m.occurrences[o].from, m.occurrences[o].to))
		m.appendKeyText(&t.fields[key], m.heads[base+key])
		v := m.heads[base+value]
		switch {
		case f.msg != nil:
			m.messageText(f.msg, v.first)
		default:
			m.fieldText(f, v)
		}
		m.close(base, mark)
	}
	m.arena = append(m.arena, '}')
}

// valueText appends a google.protobuf.Value as JSON text.
func (m *machine) valueText(t *message, pieces int32) {
	mark := len(m.occurrences)
	base := m.scan(t, pieces)
	set := -1
	for place := range t.fields {
		if m.heads[base+place].first >= 0 {
			set = place
		}
	}
	if set < 0 {
		m.arena = append(m.arena, "null"...)
	} else {
		m.fieldText(&t.fields[set], m.heads[base+set])
	}
	m.close(base, mark)
}

// completes reports whether complete has to check f.
func (f *field) completes() bool { return f.required || f.oneof >= 0 || f.msg != nil && f.msg.needs }

// complete reports whether a message and all messages inside it have their required fields. pieces is the first piece
// of the message. The messages in lists and maps are checked during the scan, which does not note them.
func (m *machine) complete(t *message, pieces int32) bool {
	mark := len(m.occurrences)
	base := m.scan(t, pieces)
	ok := !m.lacking
	for place := 0; ok && place < len(t.fields); place++ {
		f := &t.fields[place]
		switch h := m.heads[base+place]; {
		case f.required && h.first < 0:
			m.fault.at(len(m.record), fmt.Sprintf("%s has no field %q, which is required", t.name, f.name))
			ok = false
		case f.msg != nil && f.msg.needs && h.first >= 0:
			ok = m.complete(f.msg, h.first)
			if !ok && f.extension {
				for o := h.first; o >= 0; o = m.occurrences[o].next {
					m.ignore(m.occurrences[o].from)
				}
				ok = true
			}
		}
	}
	m.close(base, mark)
	return ok
}

// completeOne is like complete, for a message in a list or an entry of a map.
func (m *machine) completeOne(f *field, o occurrence) bool {
	mark := len(m.occurrences)
	piece := m.piece(o.from, o.to)
	ok := true
	if f.isMap {
		_, value := f.msg.entry()
		base := m.scan(f.msg, piece)
		ok = !m.lacking && m.complete(f.msg.fields[value].msg, m.heads[base+value].first)
		m.close(base, mark)
	} else {
		ok = m.complete(f.msg, piece)
	}
	m.occurrences = m.occurrences[:mark]
	return ok
}
