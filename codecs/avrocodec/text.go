package avrocodec

import (
	"slices"

	"leat/codecs"
	"leat/codecs/internal/jsontext"
)

// textOf returns a valid record of p as the text of a codecs.Value, and its nesting depth.
func textOf(p *plan, record []byte) (text []byte, depth int) {
	m := machine{idle: beyond, room: beyond}
	if m.text(p, record, 0, 0) < 0 {
		return []byte("null"), 0
	}
	return m.arena, m.deepest
}

// text appends the value of p at b[i] to the arena as JSON, and returns the index after
// it, or -1. It accepts the same bytes as the programs do.
func (m *machine) text(p *plan, b []byte, i, depth int) int {
	switch p.wire {
	case wireRecord:
		return m.recordText(p, b, i, depth+1)
	case wireArray, wireMap:
		return m.loopText(p, b, i, depth+1)
	case wireUnion:
		index, next := m.index(b, i, len(p.branches))
		if next < 0 {
			return -1
		}
		if m.details {
			m.arena = jsontext.AppendDetail(m.arena, uint64(p.branchDetails[index]))
		}
		return m.text(p.branches[index], b, next, depth)
	case wireString:
		if from, end := findText(b, i); end >= 0 && p.as == plain {
			m.arena = codecs.AppendJSONString(m.arena, view(b[from:end]))
			return end
		}
	}
	from := len(m.arena)
	v, end := m.scalar(p, b, i, true)
	switch {
	case end < 0:
	case p.as == toUUID: // scalar has appended its text to the arena
		m.arena = append(slices.Insert(m.arena, from, '"'), '"')
	case v.Kind == codecs.Decimal: // likewise
		m.arena = slices.Insert(m.arena, from, jsontext.DecimalMark)
	case v.Kind == codecs.Float && m.exact:
		m.arena = appendExactFloat(m.arena, v.Float(), p.wire == wireFloat)
	case m.details:
		m.arena = codecs.AppendDetailed(m.arena[:from], v)
	case !v.IsFinite(): // see codecs.Value.WithFloatNames
		m.arena = codecs.AppendDetailed(m.arena[:from], v.WithFloatDetail())
	default:
		m.arena = codecs.AppendJSON(m.arena[:from], v)
	}
	return end
}

func (m *machine) recordText(p *plan, b []byte, i, depth int) int {
	m.deepest = max(m.deepest, depth)
	if depth+p.filled > maxDepth {
		return m.tooDeep(i)
	}
	if p.recursive && !m.spend(i, p.idle) {
		return -1
	}
	open := len(m.arena)
	m.arena = append(m.arena, '{')
	for k := range p.fields {
		f := &p.fields[k]
		if len(m.arena) > m.room {
			return m.tooLong(i)
		}
		if f.unread {
			from := len(m.arena)
			i = m.text(f.p, b, i, depth)
			m.arena = m.arena[:from]
		} else {
			if len(m.arena) > open+1 {
				m.arena = append(m.arena, ',')
			}
			m.arena = append(m.arena, f.key...)
			if f.absent {
				m.arena = append(m.arena, f.text...)
				continue
			}
			i = m.text(f.p, b, i, depth)
		}
		if i < 0 {
			return -1
		}
	}
	m.arena = append(m.arena, '}')
	return i
}

func (m *machine) loopText(p *plan, b []byte, i, depth int) int {
	m.deepest = max(m.deepest, depth)
	if depth > maxDepth {
		return m.tooDeep(i)
	}
	isMap := p.wire == wireMap
	fewest, brackets := p.items.min, "[]"
	if isMap {
		fewest, brackets = p.items.min+1, "{}"
	}
	open := len(m.arena)
	m.arena = append(m.arena, brackets[0])
	for {
		count, from, end := m.block(b, i, fewest, p.items.itemIdle())
		if from < 0 {
			return -1
		}
		i = from
		for range count {
			if len(m.arena) > m.room {
				return m.tooLong(i)
			}
			if len(m.arena) > open+1 {
				m.arena = append(m.arena, ',')
			}
			if isMap {
				var key string
				if key, i = m.key(b, i); i < 0 {
					return -1
				}
				m.arena = append(codecs.AppendJSONString(m.arena, key), ':')
			}
			if i = m.text(p.items, b, i, depth); i < 0 {
				return -1
			}
		}
		if i = m.closeBlock(i, end); i < 0 {
			return -1
		}
		if count == 0 {
			m.arena = append(m.arena, brackets[1])
			return i
		}
	}
}
