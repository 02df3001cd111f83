package aggregates

import (
	"encoding/binary"
	"errors"

	"leat/codecs"
	"leat/operators/internal/entry"
)

// The accumulators of a slot are stored aggregate by aggregate. The append method of each type of words and contents
// says how. Data directories contain them, so what was written once is read forever.
//
// Numbers are uvarints unless stated otherwise. Words are 8 bytes, little endian. A value is the byte of its kind, then
// a word for Bool, Int, Uint and Float, or length and text for the others; kind Missing stands alone. An Int or Float
// that keeps its notation has the byte 11 in front, length and text behind.
//
// The accumulators that an edit has added follow a byte, which is 1 if the slot had rows before that edit, and
// otherwise 0. An entry that was written before the edit ends where that byte would be. See places.go.

// Append encodes the partial results of a slot.
func (l *List) Append(dst []byte, p *Groups, slot uint32) []byte {
	if l.distinct {
		l.separateUniques(p, slot)
	}
	for i := range l.all {
		a := &l.all[i]
		if a.opensEdit {
			dst = append(dst, 0)
			if l.hasMissed(p.Partial(slot, 0), a.edit) {
				dst[len(dst)-1] = 1
			}
		}
		if a.bag != nil {
			dst = a.appendBag(dst, p.bag(slot, a.bagAt))
		} else {
			dst = a.words.append(dst, p, a.of(p, slot))
		}
	}
	return dst
}

func appendUint64s(dst []byte, words []uint64) []byte {
	for _, w := range words {
		dst = binary.LittleEndian.AppendUint64(dst, w)
	}
	return dst
}

// reader decodes accumulators from an entry.
type reader struct{ entry.Reader }

func readerOf(src []byte) reader { return reader{entry.Reader{Src: src}} }

// Restore sets the partial results of a slot from the result of Append.
func (l *List) Restore(src []byte, p *Groups, slot uint32) error {
	r := readerOf(src)
	l.restore(&r, p, slot)
	if r.Bad || len(r.Src) > 0 {
		return errors.New("damaged accumulators")
	}
	return nil
}

func (l *List) restore(r *reader, p *Groups, slot uint32) {
	if l.marksMissed {
		*l.missed(p, slot) = 0
	}
	for i := range l.all {
		a := &l.all[i]
		if a.opensEdit && len(r.Src) == 0 {
			l.noteMissed(p, slot, uint64(a.edit))
			return
		}
		if a.opensEdit && r.Byte() != 0 {
			l.noteMissed(p, slot, uint64(a.edit))
		}
		if a.bag != nil {
			a.restoreBag(r, p, slot)
		} else {
			a.words.restore(r, p, a.of(p, slot))
		}
	}
}

// value decodes a value that entry.AppendValue has encoded. Its text is a view.
func (r *reader) value() codecs.Value {
	v := r.Value()
	if r.Bad = r.Bad || len(v.Str) > MaxTextBytes; r.Bad {
		return codecs.Value{}
	}
	return v
}
