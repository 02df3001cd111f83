package aggregates

import (
	"encoding/binary"

	"leat/codecs"
	"leat/operators/internal/entry"
)

// Exported groups are sent to another node and never stored. They are the number of groups, and for each one its key,
// its accumulators as Append encodes them, and the names and values that Values gives, up to an empty name. Keys, names
// and values are preceded by their length. Numbers are uvarints.

// Export appends all groups of p, which must not be written to a state log afterwards.
func (l *List) Export(dst []byte, p *Groups) []byte {
	l.forms.lists = true
	dst = binary.AppendUvarint(dst, uint64(p.Len()))
	put := func(name, value []byte) { dst = appendSized(appendSized(dst, name), value) }
	for slot := range uint32(p.Len()) {
		dst = l.Append(appendSized(dst, p.Key(slot)), p, slot)
		l.Values(p, slot, true, put)
		dst = appendSized(dst, nil)
	}
	return dst
}

func appendSized(dst, text []byte) []byte {
	return append(binary.AppendUvarint(dst, uint64(len(text))), text...)
}

// Import replaces the groups of p by the exported ones at the beginning of src, and returns the rest of src. They can
// be joined to other groups, but not be found by their keys.
func (l *List) Import(src []byte, p *Groups) (rest []byte, err error) {
	p.Recycle()
	r := readerOf(src)
	sized := func() []byte { return r.Take(int(r.Uvarint())) }
	for left := r.Uvarint(); left > 0 && !r.Bad; left-- {
		key := sized()
		slot := p.AddSlot(codecs.KeyHash(key))
		p.setKey(key)
		l.restore(&r, p, slot)
		for name := sized(); len(name) > 0; name = sized() {
			if err := l.RestoreValue(name, sized(), p, slot); err != nil {
				return nil, err
			}
		}
	}
	if r.Bad {
		return nil, entry.ErrDamaged
	}
	return r.Src, nil
}
