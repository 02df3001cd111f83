package aggregates

import (
	"cmp"
	"encoding/binary"
	"slices"

	"leat/codecs"
	"leat/dataflow"
	"leat/internal/headroom"
	"leat/operators/internal/entry"
)

var collect = Function{
	Name:  "collect",
	Doc:   "an array of all values, ordered by event time; over a table, ordered by value",
	Type:  anArray,
	Sorts: true, bag: items{}, counted: countedRanks(false, allValues),
}

// A bag of collect has the values in the order of the log, as items
//
//	+--------------------+-------+
//	| event time         | value |
//	| u64, little endian |       |
//	+--------------------+-------+
//
// with the value as state.go says. The result has them in the order of (event time, partition, offset). In a set, a
// member has consecutive items that were stored together, and is named by the number of the first in 8 bytes.
type items struct{}

// memberItemBytes is the size of the items at which a member of a set ends.
const memberItemBytes = 2 << 10

// collected is a decoded item.
type collected struct {
	t dataflow.Time
	v codecs.Value
}

func (items) add(_ *accumulator, _ *Groups, b *bag, in *operand) {
	const head = 48 // bytes of an item besides its text, at most
	if len(b.list) > maxWholeBytes {
		b.list = headroom.Grow(b.list, head+len(in.v.Str))
	}
	b.list = entry.AppendValue(binary.LittleEndian.AppendUint64(b.list, uint64(in.t)), in.v)
	b.items++
}

func (items) join(_ *accumulator, b, from *bag) {
	b.list, b.items = append(headroom.Grow(b.list, len(from.list)), from.list...), b.items+from.items
}

func (items) result(a *accumulator, parts []Partial) codecs.Value {
	n := 0
	for _, part := range parts {
		n += part.bag(a).items
		if part.bag(a).set != nil {
			n += int(part.bag(a).set.members)
		}
	}
	type ranked struct {
		t     dataflow.Time
		value int // in values
	}
	values, order := headroom.Make[codecs.Value](n), headroom.Make[ranked](n)
	var read headroom.Meter
	decode := func(list []byte) {
		for r := readerOf(list); len(r.Src) > 0 && !r.Bad; {
			item := r.item()
			order, values = append(order, ranked{item.t, len(values)}), append(values, item.v)
		}
	}
	for _, part := range parts {
		b := part.bag(a)
		if b.set != nil {
			for _, list := range a.sets.members.Scan(a.sets.key(b.set, 0), nil) {
				read.Add(len(list))
				decode(list)
			}
		}
		decode(b.list)
	}
	slices.SortFunc(order, func(x, y ranked) int {
		if x.t != y.t {
			return cmp.Compare(x.t, y.t)
		}
		return x.value - y.value
	})
	return a.listed(len(order), func(i int) codecs.Value { return values[order[i].value] })
}

// arrayValue returns an array of n elements.
func arrayValue(n int, element func(i int) codecs.Value) codecs.Value {
	size := len("[]")
	for i := range n { // the array may be as large as the whole state, so it is not grown and copied step by step
		size += len(element(i).Str) + len(`"",`)
	}
	// Numbers and escapes make the text longer than size. A large one must not be grown by append.
	const large, longestElement = 1 << 20, len(`\u0000`)*MaxTextBytes + 64
	if size > large {
		size += longestElement
	}
	text := append(headroom.Make[byte](size), '[')
	for i := range n {
		if len(text) > large {
			text = headroom.Grow(text, longestElement)
		}
		if i > 0 {
			text = append(text, ',')
		}
		text = codecs.AppendElement(text, element(i))
	}
	return codecs.ArrayValue(view(append(text, ']')))
}

// Stored are the number of items, the length of the list, and the list.
func (items) append(dst []byte, b *bag) []byte {
	dst = binary.AppendUvarint(dst, uint64(b.items))
	dst = binary.AppendUvarint(dst, uint64(len(b.list)))
	return append(dst, b.list...)
}

func (items) restore(_ *accumulator, r *reader, b *bag) {
	number, n := r.Uvarint(), r.Uvarint()
	if number > maxWholeValues || n > maxWholeBytes {
		r.Bad = true
		return
	}
	b.items, b.list = int(number), append([]byte(nil), r.Take(int(n))...)
	for list := readerOf(b.list); number > 0 || len(list.Src) > 0; number-- {
		if item := list.item(); number == 0 || list.Bad || item.v.Kind == codecs.Missing {
			r.Bad = true
			return
		}
	}
}

func (r *reader) item() collected { return collected{dataflow.Time(r.Word()), r.value()} }

func (l items) write(p *Groups, b *bag, all bool, name []byte, put func(name, value []byte)) {
	if all {
		b.saved = place{}
	}
	l.rewrite(p, b, &b.saved, name, func(name, value []byte) bool {
		put(name, value)
		return true
	})
}

func (items) rewrite(_ *Groups, b *bag, at *place, name []byte, put func(name, value []byte) bool) (done bool) {
	for r := readerOf(b.list[at.bytes:]); len(r.Src) > 0; {
		r.item()
		end := len(b.list) - len(r.Src)
		if !put(binary.BigEndian.AppendUint64(name, uint64(at.items)), b.list[at.bytes:end]) {
			return false
		}
		*at = place{at.items + 1, end}
	}
	return true
}

func (items) restoreValue(_ *accumulator, key, value []byte, b *bag) (ok bool) {
	r := readerOf(value)
	if item := r.item(); r.Bad || len(r.Src) > 0 || item.v.Kind == codecs.Missing || len(key) != 8 {
		return false
	}
	// The state log may repeat an earlier item. If it begins with a rewrite, it may also have later ones too early, and
	// has them again when the rewrite gets there.
	if binary.BigEndian.Uint64(key) == uint64(b.items) {
		b.list = append(headroom.Grow(b.list, len(value)), value...)
		b.items++
		b.saved = place{b.items, len(b.list)}
	}
	return true
}

func (items) store(a *accumulator, s *set, b *bag) {
	in := a.sets
	var stored headroom.Meter
	for r := readerOf(b.list); len(r.Src) > 0; {
		in.member = binary.BigEndian.AppendUint64(in.member[:0], s.members)
		before := r.Src
		for ; len(r.Src) > 0 && len(before)-len(r.Src) < memberItemBytes; s.members++ {
			r.item()
		}
		stored.Add(len(before) - len(r.Src))
		in.members.Insert(in.key(s, 0), in.member, before[:len(before)-len(r.Src)])
	}
	s.bytes += uint64(len(b.list))
}

func (items) load(a *accumulator, s *set, b *bag) {
	for _, list := range a.sets.members.Scan(a.sets.key(s, 0), nil) {
		b.list = append(headroom.Grow(b.list, len(list)), list...)
	}
	b.items += int(s.members)
}

func (l items) resultOfSets(a *accumulator, parts []Partial) (codecs.Value, error) {
	var bytes uint64
	for _, part := range parts {
		b := part.bag(a)
		bytes += uint64(len(b.list))
		if b.set != nil {
			bytes += b.set.bytes
		}
	}
	if err := a.checkListed(bytes); err != nil {
		return codecs.NullValue(), err
	}
	return l.result(a, parts), nil
}
