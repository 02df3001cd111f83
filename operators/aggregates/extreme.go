package aggregates

import (
	"cmp"

	"leat/codecs"
	"leat/operators/internal/entry"
)

var least = Function{
	Name: "min", Doc: "the smallest value", Sorts: true, Type: oneOfThem,
	words: extremes{}, counted: countedExtreme(false),
}

var greatest = Function{
	Name: "max", Doc: "the greatest value", Sorts: true, Type: oneOfThem,
	words: extremes{greatest: true}, counted: countedExtreme(true),
}

// min and max have the words
//
//	kind, number, place
//
// of the minimum or maximum; kind is Missing before the first value. Of equal values, the first one is kept. The text
// of a value is in Groups.text, and place is position<<24 | length.
type extremes struct{ greatest bool }

const extremeWords = 3

func (extremes) layout() (n int, places []int) { return extremeWords, []int{2} }

func (e extremes) add(p *Groups, w []uint64, in *operand) {
	if w[0] != uint64(codecs.Missing) {
		if c := p.compareWith(&in.v, w); c == 0 || c > 0 != e.greatest {
			return
		}
	}
	p.setExtreme(w, in.v)
}

// compareWith compares a value with that in the words kind, number and place.
func (p *Groups) compareWith(v *codecs.Value, w []uint64) int {
	if v.Kind == codecs.Int && w[0] == uint64(codecs.Int) { // the most common case
		return cmp.Compare(int64(v.Num), int64(w[1]))
	}
	return codecs.Compare(*v, p.extremeValue(w))
}

// prefers reports whether next, which came after old, replaces it.
func (e extremes) prefers(next, old codecs.Value) bool {
	if old.Kind == codecs.Missing {
		return true
	}
	c := codecs.Compare(next, old)
	return c != 0 && (c > 0) == e.greatest
}

func (e extremes) join(p *Groups, w []uint64, from *Groups, other []uint64) {
	if v := from.extremeValue(other); v.Kind != codecs.Missing && e.prefers(v, p.extremeValue(w)) {
		p.setExtreme(w, v)
	}
}

func (e extremes) result(a *accumulator, parts []Partial) (codecs.Value, error) {
	var best codecs.Value
	for _, part := range parts {
		if v := part.Groups.extremeValue(part.words(a)); v.Kind != codecs.Missing && e.prefers(v, best) {
			best = v
		}
	}
	return orNull(best.WithoutDetail()), nil // the comparisons have ignored the details
}

func (extremes) append(dst []byte, p *Groups, w []uint64) []byte {
	return entry.AppendValue(dst, p.extremeValue(w))
}

func (extremes) restore(r *reader, p *Groups, w []uint64) { p.setExtreme(w, r.value()) }

// extremeValue is the value in the words kind, number and place, a view into text.
func (p *Groups) extremeValue(w []uint64) codecs.Value {
	return codecs.Value{Kind: codecs.Kind(w[0]), Num: w[1], Str: p.textAt(w[2])}
}

func (p *Groups) setExtreme(w []uint64, v codecs.Value) {
	w[0], w[1] = uint64(v.Kind), v.Num
	if v.Str != "" || w[2] != 0 {
		w[2] = p.store(w[2], v.Str)
	}
}

// orNull returns null for Missing.
func orNull(v codecs.Value) codecs.Value {
	if v.Kind == codecs.Missing {
		return codecs.NullValue()
	}
	return v
}
