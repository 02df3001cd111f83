package aggregates

import (
	"math"

	"leat/codecs"
)

// typedSum returns the sum of numbers that all count as decimals, or all as floats, whatever their kinds are.
func typedSum(kind codecs.Kind) Function {
	plain := sums{signed: true}
	return Function{
		Numbers: true, InAnyOrder: true,
		Type: func(Argument) *codecs.Type {
			return codecs.ScalarType(codecs.Kinds(codecs.Null, codecs.Int, codecs.Float, kind))
		},
		words: typedSums{plain, kind}, ofTables: typedSums{tableSums{plain}, kind},
	}
}

// typedSums has the words of the sum of the finite values, and then counts the others:
//
//	NaN, positive infinities, negative infinities
type typedSums struct {
	finite words
	kind   codecs.Kind
}

func nonFinite(w []uint64) []uint64 { return w[len(w)-nonFiniteWords:] }

func (s typedSums) layout() (n int, places []int) {
	n, places = s.finite.layout()
	return n + nonFiniteWords, places
}

// admit converts a finite operand to the kind of the sum. For any other, it adds n to its counter and returns false.
func (s typedSums) admit(w []uint64, in *operand, n uint64) (finite bool) {
	switch v := in.v; {
	case v.Kind != codecs.Float && s.kind == codecs.Float:
		in.v = codecs.FloatValue(v.AsFloat())
	case v.Kind == codecs.Float && s.kind == codecs.Decimal && v.IsFinite():
		digits, _ := v.Digits()
		in.v = codecs.DecimalValue(digits)
	case !v.IsFinite():
		nonFinite(w)[nonFiniteIndex(v)] += n
	}
	return in.v.IsFinite()
}

func (s typedSums) add(p *Groups, w []uint64, in *operand) {
	if s.admit(w, in, 1) {
		s.finite.add(p, w, in)
	}
}

func (s typedSums) retract(p *Groups, w []uint64, in *operand) {
	if s.admit(w, in, math.MaxUint64) { // -1
		s.finite.(reversible).retract(p, w, in)
	}
}

func (s typedSums) join(p *Groups, w []uint64, from *Groups, other []uint64) {
	s.finite.join(p, w, from, other)
	addCounters(nonFinite(w), nonFinite(other))
}

func (s typedSums) result(a *accumulator, parts []Partial) (codecs.Value, error) {
	var n [nonFiniteWords]uint64
	for _, part := range parts {
		addCounters(n[:], nonFinite(part.words(a)))
	}
	if v, has := nonFiniteSum(n); has {
		return v, nil
	}
	return s.finite.result(a, parts)
}

func (s typedSums) append(dst []byte, p *Groups, w []uint64) []byte {
	return appendCounters(s.finite.append(dst, p, w), nonFinite(w))
}

func (s typedSums) restore(r *reader, p *Groups, w []uint64) {
	s.finite.restore(r, p, w)
	r.counters(nonFinite(w))
}
