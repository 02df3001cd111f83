package avrocodec

import "leat/codecs/internal/asked"

// pack emits the step that reads an array as a packed array.
func (c *compiler) pack(pr *program, s scope, p *plan, t *asked.Tree) {
	x := &detail{min: p.items.min, idle: p.items.itemIdle(), body: &program{}, builder: t.Packed.Builder}
	width := c.width
	c.width = len(x.builder.Cols)
	c.value(x.body, s.items(), p.items, t.Packed.Element)
	c.width = width
	pr.emit(s, step{op: opPack, col: t.Column, n: s.level + 1, x: x})
}

// pack executes an opPack.
func (m *machine) pack(st *step, b []byte, i, depth int) int {
	if depth > maxDepth {
		return m.tooDeep(i)
	}
	cols, row, builder := m.cols, m.row, st.x.builder
	builder.Begin()
	m.cols, m.row = builder.Cols, 0
	i = m.packItems(st.x, b, i, depth)
	m.cols, m.row = cols, row
	if i >= 0 {
		m.set(st.col, builder.Finish(&m.arena))
	}
	return i
}

func (m *machine) packItems(x *detail, b []byte, i, depth int) int {
	mark := len(m.arena)
	for {
		count, from, end := m.block(b, i, x.min, x.idle)
		if from < 0 {
			return -1
		}
		i = from
		for range count {
			if x.builder.Size() > m.longest {
				return m.tooLong(i)
			}
			if i = m.run(x.body, b, i, depth); i < 0 {
				return -1
			}
			x.builder.AddBinary()
			m.arena = m.arena[:mark]
		}
		if i = m.closeBlock(i, end); i < 0 || count == 0 {
			return i
		}
	}
}
