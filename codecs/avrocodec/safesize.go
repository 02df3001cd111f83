package avrocodec

import (
	"math"

	"leat/codecs"
	"leat/codecs/internal/jsontext"
)

// maxScalarText limits the JSON text of a number or a UUID, and the quotation marks of other scalars.
const maxScalarText = 40

// textBound limits the JSON text of a value to base bytes, plus rate for each byte of its encoding. base is infinite if
// the reader's schema may refuse a value that is valid for the writer's.
type textBound struct{ base, rate float64 }

func (b textBound) or(other textBound) textBound {
	return textBound{max(b.base, other.base), max(b.rate, other.rate)}
}

// SafeBytes implements codecs.SafeDecoder.
func (d *Decoder) SafeBytes() int {
	if d.root.height > maxDepth {
		return 0
	}
	switch b := d.textBound(); {
	case b.base > textPerRecord:
		return 0
	case b.rate <= textPerByte:
		return math.MaxInt
	default:
		return int(min(beyond-1, (textPerRecord-b.base)/(b.rate-textPerByte)))
	}
}

// textBound returns the bound for the whole record, whose plan must not be recursive.
func (d *Decoder) textBound() textBound {
	bounds := textBounds{known: map[*plan]textBound{}, fitting: d.fitting}
	if d.details {
		bounds.mark = float64(jsontext.MaxDetailBytes)
	}
	return bounds.of(d.root)
}

// textBounds computes the bounds of plans that are not recursive.
type textBounds struct {
	known   map[*plan]textBound
	fitting bool    // see Decoder.fitting
	mark    float64 // bytes that a codecs.Detail may add to a value
}

func (t *textBounds) of(p *plan) textBound {
	b, known := t.known[p]
	if known {
		return b
	}
	switch {
	case p.wire == wireRefuse, p.as == toText, p.refusesSymbol(), t.fitting && p.wire == wireBytes && p.as == toDecimal:
		b.base = math.Inf(1)
	case p.wire == wireRecord:
		b = t.record(p)
	case p.wire == wireArray, p.wire == wireMap:
		b = t.items(p.items, p.wire == wireMap)
		for _, part := range p.parts {
			b = b.or(t.items(part, p.wire == wireMap))
		}
	case p.wire == wireUnion:
		for _, branch := range p.branches {
			b = b.or(t.of(branch))
		}
	default:
		b = textBound{maxScalarText + float64(p.scale), jsontext.MaxEscapeBytes}
		for _, s := range p.symbols {
			b.base = max(b.base, float64(len(codecs.AppendJSONString(nil, s.text))))
		}
	}
	b.base += t.mark
	t.known[p] = b
	return b
}

func (t *textBounds) record(p *plan) textBound {
	b := textBound{base: float64(len("{}"))}
	for i := range p.fields {
		f := &p.fields[i]
		value := textBound{base: float64(len(f.text))}
		if !f.absent {
			value = t.of(f.p)
		}
		b = textBound{b.base + float64(len(f.key)+len(",")) + value.base, max(b.rate, value.rate)}
	}
	return b
}

// items returns the bound for an array or a map of p.
func (t *textBounds) items(p *plan, isMap bool) textBound {
	item, fewest := t.of(p), p.min
	if isMap {
		item.base += float64(len(`"":`))
		item.rate = max(item.rate, jsontext.MaxEscapeBytes)
		fewest++
	}
	if fewest == 0 || p.idle > idlePerByte*fewest || math.IsInf(item.base, 1) {
		return textBound{base: math.Inf(1)}
	}
	return textBound{float64(len("[]")), item.rate + (item.base+float64(len(",")))/float64(fewest)}
}
