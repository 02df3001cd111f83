package aggregates

import (
	"leat/codecs"
	"leat/dataflow"
	"leat/operators/internal/entry"
)

var first = Function{
	Name: "first", Doc: "the first value by event time", Type: oneOfThem, Instead: firstOfTable,
	words: kept{},
}

var last = Function{
	Name: "last", Doc: "the last value by event time", Type: oneOfThem, Instead: lastOfTable,
	words: kept{last: true},
}

var leastBy = Function{
	Name: "min_by", Second: &chosenBy,
	Doc:     "x of the row with the smallest y; the first such row if several tie",
	Type:    oneOfThem,
	counted: countedBy(false),
	words:   kept{by: true},
}

var greatestBy = Function{
	Name: "max_by", Second: &chosenBy,
	Doc:     "x of the row with the greatest y; the first such row if several tie",
	Type:    oneOfThem,
	counted: countedBy(true),
	words:   kept{by: true, last: true},
}

const (
	firstOfTable = "min_by(x, created), with a time in the row"
	lastOfTable  = "max_by(x, created), with a time in the row"
)

var chosenBy = Second{Name: "by", Meaning: "what %s chooses the row by"}

// first, last, min_by and max_by keep the value of one row, in the words
//
//	time, kind, number, place
//
// and, for min_by and max_by, kind, number and place of the second argument. The order of rows is that of (event time,
// partition, offset). Of several rows with the smallest or largest second argument, the first one is kept.
//
// Rows of a partition arrive in the order of their offsets, and partials are merged in the order of the
// partitions. So of rows with the same event time, the first to arrive is the first in this order.
type kept struct {
	by   bool
	last bool // it keeps the last row or, with by, the one with the greatest second argument
}

const keptWords = 1 + extremeWords

func (k kept) layout() (n int, places []int) {
	if k.by {
		return keptWords + extremeWords, []int{3, keptWords + 2}
	}
	return keptWords, []int{3}
}

// prefers reports whether a row replaces the earlier one in w. t is its time, and by its second argument.
func (k kept) prefers(t dataflow.Time, by *codecs.Value, p *Groups, w []uint64) bool {
	if w[1] == uint64(codecs.Missing) { // there is no row
		return true
	}
	if !k.by {
		return t >= dataflow.Time(w[0]) == k.last
	}
	if c := p.compareWith(by, w[keptWords:]); c != 0 {
		return c > 0 == k.last
	}
	return t < dataflow.Time(w[0])
}

func (k kept) add(p *Groups, w []uint64, in *operand) {
	if !k.prefers(in.t, &in.by, p, w) {
		return
	}
	w[0] = uint64(in.t)
	p.setExtreme(w[1:], orNull(in.v))
	if k.by {
		p.setExtreme(w[keptWords:], in.by)
	}
}

// second returns the second argument of the kept row, if the function has one.
func (k kept) second(p *Groups, w []uint64) codecs.Value {
	if !k.by {
		return codecs.Value{}
	}
	return p.extremeValue(w[keptWords:])
}

func (k kept) join(p *Groups, w []uint64, from *Groups, other []uint64) {
	if other[1] != uint64(codecs.Missing) {
		k.add(p, w, &operand{v: from.extremeValue(other[1:]), by: k.second(from, other), t: dataflow.Time(other[0])})
	}
}

func (k kept) result(a *accumulator, parts []Partial) (codecs.Value, error) {
	var in *Groups
	var best []uint64
	for _, part := range parts {
		w := part.words(a)
		if w[1] == uint64(codecs.Missing) {
			continue
		}
		if by := k.second(part.Groups, w); best == nil || k.prefers(dataflow.Time(w[0]), &by, in, best) {
			in, best = part.Groups, w
		}
	}
	if best == nil {
		return codecs.NullValue(), nil
	}
	return in.extremeValue(best[1:]), nil
}

// Stored is the value; if there is one, the word time, and the second argument follow.
func (k kept) append(dst []byte, p *Groups, w []uint64) []byte {
	dst = entry.AppendValue(dst, p.extremeValue(w[1:]))
	if w[1] == uint64(codecs.Missing) {
		return dst
	}
	dst = appendUint64s(dst, w[:1])
	if k.by {
		dst = entry.AppendValue(dst, k.second(p, w))
	}
	return dst
}

func (k kept) restore(r *reader, p *Groups, w []uint64) {
	p.setExtreme(w[1:], r.value())
	if w[1] == uint64(codecs.Missing) {
		return
	}
	w[0] = r.Word()
	if k.by {
		p.setExtreme(w[keptWords:], r.value())
		r.Bad = r.Bad || w[keptWords] == uint64(codecs.Missing)
	}
}
