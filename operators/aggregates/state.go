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

// Append encodes the partial results of a slot.
func (l *List) Append(dst []byte, p *Groups, slot uint32) []byte {
	if l.distinct {
		l.separateUniques(p, slot)
	}
	for i := range l.all {
		if a := &l.all[i]; a.bag != nil {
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
	for i := range l.all {
		if a := &l.all[i]; a.bag != nil {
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
