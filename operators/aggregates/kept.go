package aggregates

import (
	"leat/codecs"
	"leat/dataflow"
	"leat/operators/internal/entry"
)

var first = Function{
	Name: "first", Doc: "the first value by event time", Type: oneOfThem, Instead: firstOfTable,
	words: kept{prefers: func(next, old operand) bool { return next.t < old.t }},
}

var last = Function{
	Name: "last", Doc: "the last value by event time", Type: oneOfThem, Instead: lastOfTable,
	words: kept{prefers: func(next, old operand) bool { return next.t >= old.t }},
}

var leastBy = Function{
	Name: "min_by", Second: &chosenBy, Doc: "x of the row with the smallest y; of equal rows the first", Type: oneOfThem,
	counted: countedBy(false),
	words: kept{by: true, prefers: func(next, old operand) bool {
		c := codecs.Compare(next.by, old.by)
		return c < 0 || c == 0 && next.t < old.t
	}},
}

var greatestBy = Function{
	Name: "max_by", Second: &chosenBy, Doc: "x of the row with the greatest y; of equal rows the first", Type: oneOfThem,
	counted: countedBy(true),
	words: kept{by: true, prefers: func(next, old operand) bool {
		c := codecs.Compare(next.by, old.by)
		return c > 0 || c == 0 && next.t < old.t
	}},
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
	by bool
	// prefers reports whether next, which came after old, replaces it. Pointers would move the operands to the heap.
	prefers func(next, old operand) bool
}

const keptWords = 1 + extremeWords

func (k kept) layout() (n int, places []int) {
	if k.by {
		return keptWords + extremeWords, []int{3, keptWords + 2}
	}
	return keptWords, []int{3}
}

func (k kept) add(p *Groups, w []uint64, in *operand) {
	if w[1] != uint64(codecs.Missing) && !k.prefers(*in, k.row(p, w)) {
		return
	}
	w[0] = uint64(in.t)
	p.setExtreme(w[1:], orNull(in.v)) // Missing stands for no row
	if k.by {
		p.setExtreme(w[keptWords:], in.by)
	}
}

// row returns the kept row. Its kind is Missing if there is none.
func (k kept) row(p *Groups, w []uint64) operand {
	row := operand{v: p.extremeValue(w[1:]), t: dataflow.Time(w[0])}
	if k.by {
		row.by = p.extremeValue(w[keptWords:])
	}
	return row
}

func (k kept) join(p *Groups, w []uint64, from *Groups, other []uint64) {
	if in := k.row(from, other); in.v.Kind != codecs.Missing {
		k.add(p, w, &in)
	}
}

func (k kept) result(a *accumulator, parts []Partial) (codecs.Value, error) {
	var best operand
	for _, part := range parts {
		next := k.row(part.Groups, part.words(a))
		if next.v.Kind != codecs.Missing && (best.v.Kind == codecs.Missing || k.prefers(next, best)) {
			best = next
		}
	}
	return orNull(best.v), nil
}

// Stored is the value; if there is one, the word time, and the second argument follow.
func (k kept) append(dst []byte, p *Groups, w []uint64) []byte {
	row := k.row(p, w)
	if dst = entry.AppendValue(dst, row.v); row.v.Kind == codecs.Missing {
		return dst
	}
	if dst = appendUint64s(dst, w[:1]); k.by {
		dst = entry.AppendValue(dst, row.by)
	}
	return dst
}

func (k kept) restore(r *reader, p *Groups, w []uint64) {
	p.setExtreme(w[1:], r.value())
	if w[1] == uint64(codecs.Missing) {
		return
	}
	if w[0] = r.Word(); k.by {
		p.setExtreme(w[keptWords:], r.value())
		r.Bad = r.Bad || w[keptWords] == uint64(codecs.Missing)
	}
}
