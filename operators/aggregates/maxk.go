package aggregates

import (
	"bytes"
	"encoding/binary"
	"slices"

	"leat/codecs"
)

var greatestK = Function{
	Name: "max_k", Second: &howMany, Doc: "an array of the k greatest values, at most 1000, the greatest first",
	InAnyOrder: true, Sorts: true, Type: anArray, bag: ranked{order: 1}, counted: countedRanks(true, fewOfThem),
}

var leastK = Function{
	Name: "min_k", Second: &howMany, Doc: "an array of the k smallest values, at most 1000, the smallest first",
	InAnyOrder: true, Sorts: true, Type: anArray, bag: ranked{order: -1}, counted: countedRanks(false, fewOfThem),
}

// ranked has up to k values in bag.list, as the length and the canonical key of each. The first one is the next to
// leave. order is 1 if values leave in ascending order, and -1 if in descending order.
type ranked struct{ order int }

func (r ranked) add(a *accumulator, p *Groups, b *bag, in *operand) {
	p.scratch = codecs.AppendKey(p.scratch[:0], in.v)
	r.insert(b, p.scratch, a.param)
}

func (r ranked) insert(b *bag, key []byte, k int64) {
	at, second := 0, 0 // where the key goes, and where the second value begins
	for at < len(b.list) {
		other, size := keyAt(b.list[at:])
		if r.order*bytes.Compare(key, other) <= 0 {
			break
		}
		at += size
		if second == 0 {
			second = at
		}
	}
	if int64(b.items) < k {
		b.items++
	} else if at == 0 {
		return
	} else {
		b.list = slices.Delete(b.list, 0, second)
		at -= second
	}
	var length [binary.MaxVarintLen64]byte
	b.list = slices.Insert(b.list, at, key...)
	b.list = slices.Insert(b.list, at, length[:binary.PutUvarint(length[:], uint64(len(key)))]...)
}

// keyAt returns the first key of a list, and its size there.
func keyAt(list []byte) (key []byte, size int) {
	n, from := binary.Uvarint(list)
	size = from + int(n)
	return list[from:size], size
}

// join merges the two lists, and drops the first values if there are more than k.
func (r ranked) join(a *accumulator, b, from *bag) {
	if from.items == 0 {
		return
	}
	x, y := b.list, from.list
	merged, excess := make([]byte, 0, max(len(x), len(y))), max(0, b.items+from.items-int(a.param))
	b.items += from.items - excess
	for ; len(x) > 0 || len(y) > 0; excess-- {
		if len(x) == 0 || len(y) > 0 && r.leavesBefore(y, x) {
			x, y = y, x
		}
		_, size := keyAt(x)
		if excess <= 0 {
			merged = append(merged, x[:size]...)
		}
		x = x[size:]
	}
	b.list = merged
}

// leavesBefore compares the first values of two lists.
func (r ranked) leavesBefore(x, y []byte) bool {
	first, _ := keyAt(x)
	second, _ := keyAt(y)
	return r.order*bytes.Compare(first, second) < 0
}

func (r ranked) result(a *accumulator, parts []Partial) codecs.Value {
	total := parts[0].bag(a)
	if len(parts) > 1 {
		total = &bag{}
		for _, part := range parts {
			r.join(a, total, part.bag(a))
		}
	}
	var values []codecs.Value
	for list := total.list; len(list) > 0; {
		key, size := keyAt(list)
		values = append(values, a.keyValue(key))
		list = list[size:]
	}
	slices.Reverse(values)
	return arrayValue(len(values), func(i int) codecs.Value { return values[i] })
}

// Stored are the number of values, and the length and the key of each.
func (ranked) append(dst []byte, b *bag) []byte {
	return append(binary.AppendUvarint(dst, uint64(b.items)), b.list...)
}

func (r ranked) restore(a *accumulator, from *reader, b *bag) {
	var before []byte
	for n := from.Uvarint(); n > 0 && !from.Bad; n-- {
		key := from.Sized()
		from.Bad = from.Bad || !a.isValue(key) || int64(b.items) == a.param ||
			before != nil && r.order*bytes.Compare(key, before) < 0
		b.list, b.items, before = appendSized(b.list, key), b.items+1, key
	}
}
