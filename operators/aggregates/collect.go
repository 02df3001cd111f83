package aggregates

import (
	"cmp"
	"encoding/binary"
	"slices"

	"leat/codecs"
	"leat/dataflow"
	"leat/operators/internal/entry"
)

var collect = Function{
	Name: "collect", Doc: "an array of all values, by event time; of a table in ascending order", Type: anArray,
	bag: items{}, counted: countedRanks(false),
}

// A bag of collect has the values in the order of the log, as items
//
//	+--------------------+-------+
//	| event time         | value |
//	| u64, little endian |       |
//	+--------------------+-------+
//
// with the value as state.go says. The result has them in the order of (event time, partition, offset).
type items struct{}

// collected is a decoded item.
type collected struct {
	t dataflow.Time
	v codecs.Value
}

func (items) add(_ *accumulator, _ *Groups, b *bag, in *operand) {
	b.list = entry.AppendValue(binary.LittleEndian.AppendUint64(b.list, uint64(in.t)), in.v)
	b.items++
}

func (items) join(_ *accumulator, b, from *bag) {
	b.list, b.items = append(b.list, from.list...), b.items+from.items
}

func (items) result(a *accumulator, parts []Partial) codecs.Value {
	var all []collected
	for _, part := range parts {
		for r := readerOf(part.bag(a).list); len(r.Src) > 0; {
			all = append(all, r.item())
		}
	}
	slices.SortStableFunc(all, func(x, y collected) int { return cmp.Compare(x.t, y.t) })
	return arrayValue(len(all), func(i int) codecs.Value { return all[i].v })
}

// arrayValue returns an array of n elements.
func arrayValue(n int, element func(i int) codecs.Value) codecs.Value {
	size := len("[]")
	for i := range n { // the array may be as large as the whole state, so it is not grown and copied step by step
		size += len(element(i).Str) + len(`"",`)
	}
	text := append(make([]byte, 0, size), '[')
	for i := range n {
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

func (items) write(_ *Groups, b *bag, all bool, name []byte, put func(name, value []byte)) {
	if all {
		b.saved = place{}
	}
	for r := readerOf(b.list[b.saved.bytes:]); len(r.Src) > 0; b.saved.items++ {
		before := r.Src
		r.item()
		put(binary.BigEndian.AppendUint64(name, uint64(b.saved.items)), before[:len(before)-len(r.Src)])
	}
	b.saved.bytes = len(b.list)
}

func (items) restoreValue(_ *accumulator, key, value []byte, b *bag) (ok bool) {
	r := readerOf(value)
	if item := r.item(); r.Bad || len(r.Src) > 0 || item.v.Kind == codecs.Missing || len(key) != 8 {
		return false
	}
	number := binary.BigEndian.Uint64(key)
	if number == uint64(b.items) { // the state log may repeat an earlier one
		b.list = append(b.list, value...)
		b.items++
		b.saved = place{b.items, len(b.list)}
	}
	return number < uint64(b.items)
}
