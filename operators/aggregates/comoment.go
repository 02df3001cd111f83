package aggregates

import (
	"math"
	"math/big"

	"leat/codecs"
)

// comoment is the sum of the products of the distances of two floats from their means. Variances, covariances and
// regressions follow from it.
var comoment = Function{
	Second: correlation.Second, Numbers: true, InAnyOrder: true, Type: aFloat, words: comoments{}, ofTables: comoments{},
}

// comoments has the words of three sums, those of x, y and x*y, and then the counters
//
//	rows in the sums, rows with NaN or an infinity, rows whose product overflows
//
// A product is added as two floats: the rounded one, and its rounding error. So the sums are exact unless a product
// underflows, a row is retracted by adding its opposite, and the result is rounded once.
type comoments struct{}

const (
	comomentSums = 3
	comomentRows = comomentSums * sumWords // the first counter
)

func (comoments) layout() (n int, places []int) {
	for i := range comomentSums {
		places = append(places, i*sumWords+sumWide)
	}
	return comomentRows + 3, places
}

func (c comoments) add(p *Groups, w []uint64, in *operand) { c.change(p, w, in, 1) }

func (c comoments) retract(p *Groups, w []uint64, in *operand) { c.change(p, w, in, -1) }

func (comoments) change(p *Groups, w []uint64, in *operand, sign int) {
	x, y := in.v.AsFloat(), in.by.AsFloat()
	switch product := float64(x * y); {
	case !in.v.IsFinite() || !in.by.IsFinite():
		w[comomentRows+1] += uint64(sign)
	case math.IsInf(product, 0):
		w[comomentRows+2] += uint64(sign)
	default:
		w[comomentRows] += uint64(sign)
		for i, term := range [...]float64{x, y, product, math.FMA(x, y, -product)} {
			sum := w[min(i, comomentSums-1)*sumWords:]
			sum[0] = 1 // sums.join skips a sum that counts no values
			p.addFloat(sum, math.Float64bits(float64(sign)*term))
		}
	}
}

func (comoments) join(p *Groups, w []uint64, from *Groups, other []uint64) {
	for i := range comomentSums {
		sums{}.join(p, w[i*sumWords:], from, other[i*sumWords:])
	}
	addCounters(w[comomentRows:], other[comomentRows:])
}

func (c comoments) result(a *accumulator, parts []Partial) (codecs.Value, error) {
	p, w := &Groups{}, make([]uint64, a.size)
	for _, part := range parts {
		c.join(p, w, part.Groups, part.words(a))
	}
	switch {
	case w[comomentRows+1] > 0:
		return codecs.FloatValue(math.NaN()), nil
	case w[comomentRows+2] > 0:
		return codecs.NullValue(), a.overflow("float")
	case w[comomentRows] == 0:
		return codecs.NullValue(), nil
	}
	// The result is (n * products - x * y) / n. The numerator is in units of 2^(2*minExponent).
	n, x, y, products := unsigned(w[comomentRows]), p.exactSum(w), p.exactSum(w[sumWords:]), p.exactSum(w[2*sumWords:])
	products.Mul(products, n).Lsh(products, -minExponent).Sub(products, x.Mul(x, y))
	quotient := new(big.Float).SetPrec(53).Quo(new(big.Float).SetInt(products), new(big.Float).SetInt(n))
	f, _ := quotient.SetMantExp(quotient, 2*minExponent).Float64()
	if math.IsInf(f, 0) {
		return codecs.NullValue(), a.overflow("float")
	}
	return codecs.FloatValue(f), nil
}

func (comoments) append(dst []byte, p *Groups, w []uint64) []byte {
	for i := range comomentSums {
		dst = sums{}.append(dst, p, w[i*sumWords:])
	}
	return appendCounters(dst, w[comomentRows:])
}

func (comoments) restore(r *reader, p *Groups, w []uint64) {
	for i := range comomentSums {
		sums{}.restore(r, p, w[i*sumWords:])
		r.Bad = r.Bad || w[i*sumWords+sumDigits]&textLengthMask != 0
	}
	r.counters(w[comomentRows:])
}
