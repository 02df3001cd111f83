package avrocodec

import (
	"encoding/binary"
	"fmt"
	"time"

	"leat/codecs"
	"leat/codecs/internal/utf8text"
)

// run executes a program on b, beginning at index i. It returns the index after the value, or -1 with the fault set.
// depth is the number of enclosing records, arrays and maps.
func (m *machine) run(pr *program, b []byte, i, depth int) int {
	row := m.row
	steps := pr.steps
	for pc := 0; pc < len(steps); pc++ {
		st := &steps[pc]
		at := i
		switch st.op {
		case opSkip:
			if i += st.n; i > len(b) {
				i = m.fault.short(b, at, st.n)
			}
		case opLong:
			var v int64
			if v, i = readLong(b, i); i < 0 {
				i = m.fault.number(b, at, maxLongBytes)
			} else if st.col >= 0 {
				c := &m.cols[st.col]
				c.Kinds[row], c.Nums[row] = codecs.Int, uint64(v)
				if st.as != plain {
					c.Set(row, m.converted(st.as, v))
				}
			}
		case opInt:
			var v int64
			if v, i = readLong(b, i); i < 0 || !isInt(v, i-at) {
				i = m.fault.number(b, at, maxIntBytes)
			} else if st.col >= 0 {
				c := &m.cols[st.col]
				c.Kinds[row], c.Nums[row] = codecs.Int, uint64(v)
				if st.as != plain {
					c.Set(row, m.converted(st.as, v))
				}
			}
		case opString:
			var from int
			if from, i = findText(b, i); i < 0 {
				i = m.fault.text(b, at)
			} else if st.col >= 0 {
				c := &m.cols[st.col]
				c.Kinds[row], c.Strs[row] = codecs.String, view(b[from:i])
				if st.as == toBytes {
					c.Kinds[row] = codecs.Bytes
				}
			}
		case opDouble:
			if len(b)-i < 8 {
				i = m.fault.short(b, at, 8)
				break
			}
			if st.col >= 0 {
				m.setDouble(&m.cols[st.col], binary.LittleEndian.Uint64(b[i:]))
			}
			i += 8
		case opTexts:
			if i = m.texts(st.x.texts, b, i); i < 0 {
				i = m.run(st.x.body, b, at, depth)
			}
		case opNullable:
			var index int
			if i < len(b) && b[i] <= 2 && b[i] != 1 {
				index = int(b[i] >> 1)
				i++
			} else {
				index, i = m.index(b, i, 2)
			}
			if i >= 0 && index == int(st.null) {
				m.set(st.col, codecs.NullValue())
				pc += st.n
			}
		default:
			i = m.rare(st, b, i, depth)
		}
		if i < 0 {
			if m.fault.field == "" {
				m.fault.field = pr.where[min(pc, len(pr.where)-1)]
			}
			return -1
		}
	}
	return i
}

func (m *machine) setDouble(c *codecs.Column, bits uint64) {
	c.Kinds[m.row], c.Nums[m.row] = codecs.Float, bits
	if m.details {
		c.Set(m.row, codecs.Value{Kind: codecs.Float, Num: bits}.WithFloatDetail())
	}
}

// texts reads strings that follow each other, and returns the index after them or -1 if one of them is wrong. Those
// with up to 63 bytes are checked together with the lengths between them, which are ASCII.
func (m *machine) texts(texts []text, b []byte, i int) int {
	checked := i
	for k := range texts {
		if uint(i) >= uint(len(b)) {
			return -1
		}
		from, n := i+1, int64(b[i]>>1)
		if b[i]&0x81 != 0 {
			if n, from = readLong(b, i); from < 0 || !utf8text.Valid(b, checked, i) {
				return -1
			}
			checked = from
		}
		if uint64(n) > uint64(len(b)-from) {
			return -1
		}
		i = from + int(n)
		if t := &texts[k]; t.col >= 0 {
			c := &m.cols[t.col]
			c.Kinds[m.row], c.Strs[m.row] = t.kind, view(b[from:i])
		}
	}
	if !utf8text.Valid(b, checked, i) {
		return -1
	}
	return i
}

// cell converts an integer to a cell.
func (as conversion) cell(v int64) codecs.Value {
	switch as {
	case toFloat:
		return codecs.FloatValue(float64(v))
	case toSingle:
		return codecs.FloatValue(float64(float32(v)))
	}
	return codecs.IntValue(as.milliseconds(v))
}

// milliseconds converts a time to milliseconds, rounded down.
func (as conversion) milliseconds(v int64) int64 {
	switch as {
	case days:
		return v * 86_400_000
	case micros:
		return time.UnixMicro(v).UnixMilli()
	case nanos:
		return time.Unix(0, v).UnixMilli()
	}
	return v
}

// rare executes the less frequent steps.
func (m *machine) rare(st *step, b []byte, i, depth int) int {
	switch st.op {
	case opUnread:
		return st.x.validator.skip(b, m.mask, i)
	case opScalar:
		v, end := m.scalar(st.x.plan, b, i, st.col >= 0)
		if end >= 0 {
			m.set(st.col, v)
		}
		return end
	case opUnion:
		index, end := m.index(b, i, len(st.x.branches))
		if end < 0 {
			return -1
		}
		i = m.run(st.x.branches[index], b, end, depth+st.n)
		m.markBranch(st, index)
	case opLoop:
		return m.loop(st, b, i, depth+st.n)
	case opPack:
		return m.pack(st, b, i, depth+st.n)
	case opEnter:
		if depth+st.n > maxDepth {
			return m.tooDeep(i)
		}
		if !m.spend(i, st.x.idle) {
			return -1
		}
	case opCall:
		return m.run(st.x.body, b, i, depth+st.n)
	case opText:
		from := len(m.arena)
		m.room = from + m.longest
		end := m.text(st.x.plan, b, i, depth+st.n)
		if end >= 0 {
			v := codecs.ObjectValue(view(m.arena[from:]))
			if st.x.plan.wire == wireArray {
				v.Kind = codecs.Array
			}
			m.set(st.col, v)
		}
		return end
	case opPeek:
		idle := m.idle
		end := m.run(st.x.body, b, i, depth+st.n)
		m.idle = idle
		if end < 0 {
			return -1
		}
	case opConst:
		for k := range st.x.consts {
			m.cols[st.x.consts[k].col].Set(m.row, st.x.consts[k].value)
		}
	}
	return i
}

func (m *machine) tooLong(i int) int {
	return m.fault.at(i, fmt.Sprintf("more than %d bytes as JSON text", m.longest))
}

func (m *machine) tooDeep(i int) int {
	return m.fault.at(i, fmt.Sprintf("values nested more than %d deep", maxDepth))
}

// index reads the index of a branch or symbol, which has to be less than of.
func (m *machine) index(b []byte, i, of int) (index, next int) {
	n, next := readLong(b, i)
	switch {
	case next < 0 || !isInt(n, next-i):
		return 0, m.fault.number(b, i, maxIntBytes)
	case n < 0 || n >= int64(of):
		return 0, m.fault.at(i, fmt.Sprintf("index %d is out of range for %d choices", n, of))
	}
	return int(n), next
}

// span reads the length prefix of a byte string and returns where its bytes begin and end.
func (m *machine) span(b []byte, i int) (from, end int) {
	n, from := readLong(b, i)
	if from < 0 || uint64(n) > uint64(len(b)-from) {
		return 0, m.fault.length(b, i)
	}
	return from, from + int(n)
}
