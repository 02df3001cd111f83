package protocodec

import "leat/codecs/internal/jsontext"

// maxNumberText limits the JSON text of a number and its punctuation, for each byte of its encoding.
const maxNumberText = 16

// textBound limits the JSON text of a valid record. The defaults in it take at most fills times what they are charged
// with in machine.fill. Everything else takes at most rate bytes for each byte of the record.
type textBound struct {
	fills, rate float64
	uncharged   float64 // the largest fill of the value of a map, which an entry without a value is not charged with
	unpacks     bool    // the content of an Any has a limit of its own, so there is no bound
}

// SafeBytes implements codecs.SafeDecoder.
func (d *Decoder) SafeBytes() int {
	b := textBound{fills: 1, rate: maxNumberText}
	seen := map[*message]bool{d.root: true}
	for queue := []*message{d.root}; len(queue) > 0; queue = queue[1:] {
		b.unpacks = b.unpacks || queue[0].unpacks()
		for i := range queue[0].fields {
			f := &queue[0].fields[i]
			b.add(f, d.details)
			if f.msg != nil && !seen[f.msg] {
				seen[f.msg] = true
				queue = append(queue, f.msg)
			}
		}
	}
	room := textPerRecord - b.fills*float64(fillPerRecord+d.root.fill)
	if b.unpacks || room < 0 {
		return 0
	}
	return int(room / (b.rate + b.fills*(fillPerByte+b.uncharged/2) - textPerByte))
}

// add raises the bound so that it holds for a field.
func (b *textBound) add(f *field, details bool) {
	rate := maxNumberText + len(f.key)/2 // a field has at least two bytes
	if f.enum != nil {
		rate += f.enum.longestName()
	}
	if f.isMap {
		if _, value := f.msg.entry(); f.msg.fields[value].msg != nil {
			b.uncharged = max(b.uncharged, float64(f.msg.fields[value].msg.fill))
		}
	}
	if details {
		rate += jsontext.MaxDetailBytes
		if f.text != nil {
			plain := len(f.key) + len(f.text)
			marked := plain + len(",") + len(jsontext.AppendDetail(nil, uint64(f.unset)))
			b.fills = max(b.fills, float64(marked)/float64(plain+fillPerField))
		}
	}
	b.rate = max(b.rate, float64(rate))
}

func (e *enum) longestName() (bytes int) {
	for _, name := range e.listed {
		bytes = max(bytes, len(name))
	}
	return bytes
}
