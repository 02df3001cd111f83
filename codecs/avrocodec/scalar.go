package avrocodec

import (
	"encoding/binary"
	"fmt"
	"math"
	stduuid "uuid"

	"leat/codecs"
	"leat/codecs/internal/jsontext"
	"leat/codecs/internal/utf8text"
)

// scalar reads a value of p without nested values. It returns the value and the index after it, or -1 with the fault
// set. Text that is not in the record itself, such as that of a UUID, is appended to the arena. If wanted is false, v
// is undefined.
func (m *machine) scalar(p *plan, b []byte, i int, wanted bool) (v codecs.Value, end int) {
	switch p.wire {
	case wireNull:
		return codecs.NullValue(), i
	case wireInt, wireLong:
		return m.integer(p, b, i)
	case wireString, wireBytes, wireFixed:
		return m.bytes(p, b, i, wanted)
	case wireEnum:
		index, end := m.index(b, i, len(p.symbols))
		if end >= 0 && !p.symbols[index].ok {
			return v, m.fault.at(i, fmt.Sprintf("symbol %d of %s, which the reader's schema does not have", index, p.name))
		}
		return codecs.StringValue(p.symbols[index].text), end
	case wireRefuse:
		return v, m.fault.at(i, p.reason)
	}
	if len(b)-i < p.min {
		return v, m.fault.short(b, i, p.min)
	}
	switch p.wire {
	case wireBool:
		if b[i] > 1 {
			return v, m.fault.at(i, fmt.Sprintf("a boolean of %d", b[i]))
		}
		v = codecs.BoolValue(b[i] == 1)
	case wireUint32:
		v = codecs.IntValue(int64(binary.LittleEndian.Uint32(b[i:])))
	case wireFloat:
		v = codecs.FloatValue(float64(math.Float32frombits(binary.LittleEndian.Uint32(b[i:]))))
	default:
		v = codecs.FloatValue(math.Float64frombits(binary.LittleEndian.Uint64(b[i:])))
	}
	if m.details {
		v = v.WithFloatDetail()
	}
	return v, i + p.min
}

func (m *machine) integer(p *plan, b []byte, i int) (codecs.Value, int) {
	v, end := readLong(b, i)
	switch {
	case p.wire == wireInt && (end < 0 || !isInt(v, end-i)):
		return codecs.Value{}, m.fault.number(b, i, maxIntBytes)
	case end < 0:
		return codecs.Value{}, m.fault.number(b, i, maxLongBytes)
	}
	return m.converted(p.as, v), end
}

// bytes reads a string, bytes or fixed value and converts it according to its plan.
func (m *machine) bytes(p *plan, b []byte, i int, wanted bool) (v codecs.Value, end int) {
	from, end := i, i+p.size
	if p.wire != wireFixed {
		if from, end = m.span(b, i); end < 0 {
			return v, -1
		}
	} else if end > len(b) {
		return v, m.fault.short(b, i, p.size)
	}
	text := len(m.arena)
	switch {
	case p.as == toDecimal && p.wire == wireBytes && end-from > maxDecimalBytes:
		return v, m.fault.at(i, fmt.Sprintf("a decimal of %d bytes, more than %d", end-from, maxDecimalBytes))
	case p.as == toDecimal && wanted:
		m.arena = appendDecimal(m.arena, b[from:end], p.scale)
		v = codecs.Value{Kind: codecs.Decimal, Str: view(m.arena[text:])}
		if p.scale == 0 { // use an integer kind if the value fits
			var never jsontext.Fault
			_, form, bits := jsontext.Number(m.arena[text:], 0, &never)
			v = codecs.NumberValue(form, bits, v.Str)
		}
		return v, end
	case p.as == toUUID && wanted:
		m.arena, _ = stduuid.UUID(b[from:end]).AppendText(m.arena) // it never fails
		return codecs.StringValue(view(m.arena[text:])), end
	case p.wire != wireString && p.as != toText:
		return codecs.BytesValue(view(b[from:end])), end
	case utf8text.Valid(b, from, end):
		v = codecs.StringValue(view(b[from:end]))
		if p.as == toBytes {
			v.Kind = codecs.Bytes
		}
		return v, end
	case p.wire == wireBytes:
		return v, m.fault.at(from, "bytes that are not UTF-8, read as a string")
	}
	return v, m.fault.at(from, "a string that is not UTF-8")
}
