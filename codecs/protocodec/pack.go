package protocodec

import "leat/codecs/internal/asked"

// pack sets the cell of a list to a packed array.
func (m *machine) pack(w *asked.Tree, f *field, h head) {
	cols, row, builder := m.cols, m.row, w.Packed.Builder
	text, occurrences := m.begin(), len(m.occurrences)
	room := m.room
	builder.Begin()
	m.cols, m.row = builder.Cols, 0
	for c := m.values(f, h); text+builder.Size() <= room && m.fault.reason == "" && c.next(); {
		m.evaluateOne(w.Packed.Element, f, m.piece(c.value.from, c.value.to))
		builder.AddBinary()
		m.arena, m.occurrences = m.arena[:text], m.occurrences[:occurrences]
	}
	m.cols, m.row, m.room = cols, row, room
	array := builder.Finish(&m.arena)
	if !m.full() {
		m.set(w.Column, array)
	}
}
