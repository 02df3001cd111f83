package aggregates

import (
	"encoding/binary"
	"math"
	"math/big"
	"math/bits"
	"slices"

	"leat/codecs"
)

var deviation = Function{
	Name: "stddev", Doc: "the standard deviation of a sample; null for fewer than two values",
	Numbers: true, rounds: true, Type: aFloat, words: spreads{}, ofTables: exactTotals{},
}

// stddev is the standard deviation of a sample: the root of the sum of the squared
// distances from the mean, divided by one less than the number of values. Its words:
//
//	integers, high, low, square2, square1, square0, floats, mean, squares
//
// high:low is the sum of the integers in 128 bits, square2:square1:square0 that of their squares in 192. If all values
// are integers, the variance is exact and rounded once:
//
//	(n * sum of squares - sum * sum) / (n * (n-1))
//
// Floats x, and decimals converted to floats, are added one by one in log order (B. P. Welford, Technometrics 4, 1962):
//
//	n += 1; d = x - mean; mean += d / n; squares += d * (x - mean)
//
// Partials are merged one after the other (T. F. Chan, G. H. Golub, R. J. LeVeque,
// STAN-CS-79-773, 1979), all integers together as the first one, with their exact mean
// and sum of squared distances, each rounded once, then the floats in the order of the
// partitions:
//
//	n = n1 + n2; d = mean2 - mean1
//	squares = squares1 + squares2 + d*d * n1*n2/n; mean = mean1 + d * n2/n
//
// Products are rounded before they are added, so that no processor fuses the two.

type spreads struct{}

func (spreads) layout() (n int, places []int) { return 9, nil }

func (spreads) add(_ *Groups, w []uint64, in *operand) {
	v := in.v
	if v.Kind == codecs.Int || v.Kind == codecs.Uint {
		w[0]++
		size, sign := v.Num, uint64(0)
		if v.Kind == codecs.Int && int64(size) < 0 {
			size, sign = -size, math.MaxUint64
		}
		w[1], w[2] = add128(w[1], w[2], sign, v.Num)
		high, low := bits.Mul64(size, size)
		addSquares(w[3:6], 0, high, low)
		return
	}
	m, isNaN := momentsOf(w), w[7] == notAMean || !v.IsFinite()
	m.add(v.AsFloat())
	w[6]++
	w[7], w[8] = math.Float64bits(m.mean), math.Float64bits(m.squares)
	if isNaN {
		w[7] = notAMean
	}
}

func (spreads) join(_ *Groups, x []uint64, _ *Groups, y []uint64) {
	x[0] += y[0]
	x[1], x[2] = add128(x[1], x[2], y[1], y[2])
	addSquares(x[3:6], y[3], y[4], y[5])
	total, isNaN := momentsOf(x).merge(momentsOf(y)), x[7] == notAMean || y[7] == notAMean
	x[6] += y[6]
	x[7], x[8] = math.Float64bits(total.mean), math.Float64bits(total.squares)
	if isNaN {
		x[7] = notAMean
	}
}

func addSquares(w []uint64, high, middle, low uint64) {
	var carry uint64
	w[2], carry = bits.Add64(w[2], low, 0)
	w[1], carry = bits.Add64(w[1], middle, carry)
	w[0], _ = bits.Add64(w[0], high, carry)
}

// moments are the count, the mean, and the sum of squared distances from the mean of some values.
type moments struct{ n, mean, squares float64 }

// momentsOf returns the moments of the floats.
func momentsOf(w []uint64) moments {
	return moments{float64(w[6]), math.Float64frombits(w[7]), math.Float64frombits(w[8])}
}

func (m *moments) add(x float64) {
	m.n++
	d := x - m.mean
	m.mean += d / m.n
	m.squares += float64(d * (x - m.mean))
}

func (m moments) merge(o moments) moments {
	switch {
	case m.n == 0:
		return o
	case o.n == 0:
		return m
	}
	n := m.n + o.n
	d := o.mean - m.mean
	return moments{
		n:       n,
		mean:    m.mean + float64(d*float64(o.n/n)),
		squares: m.squares + o.squares + float64(float64(d*d)*float64(float64(m.n*o.n)/n)),
	}
}

func (spreads) result(a *accumulator, parts []Partial) (codecs.Value, error) {
	var integers [6]uint64
	floats := uint64(0)
	for _, part := range parts {
		w := part.words(a)
		integers[0] += w[0]
		integers[1], integers[2] = add128(integers[1], integers[2], w[1], w[2])
		addSquares(integers[3:], w[3], w[4], w[5])
		floats += w[6]
	}
	n := integers[0]
	if n+floats < 2 {
		return codecs.NullValue(), nil
	}
	if slices.ContainsFunc(parts, func(p Partial) bool { return p.words(a)[7] == notAMean }) {
		return codecs.FloatValue(math.NaN()), nil
	}
	var variance float64
	if floats == 0 {
		variance = nearest(scaledDistances(integers), new(big.Int).Mul(unsigned(n), unsigned(n-1)))
	} else {
		var total moments
		if n > 0 {
			total = moments{float64(n), nearest(signed128(integers[1], integers[2]), unsigned(n)),
				nearest(scaledDistances(integers), unsigned(n))}
		}
		for _, part := range parts {
			total = total.merge(momentsOf(part.words(a)))
		}
		variance = total.squares / (total.n - 1)
	}
	if math.IsInf(variance, 0) || math.IsNaN(variance) {
		return codecs.NullValue(), a.overflow("float")
	}
	return codecs.FloatValue(math.Sqrt(variance)), nil
}

// scaledDistances returns n times the sum of the squared distances of n integers from their mean.
func scaledDistances(w [6]uint64) *big.Int {
	squares := new(big.Int)
	for _, word := range w[3:] {
		squares.Or(squares.Lsh(squares, 64), unsigned(word))
	}
	sum := signed128(w[1], w[2])
	return squares.Sub(squares.Mul(squares, unsigned(w[0])), sum.Mul(sum, sum))
}

func unsigned(w uint64) *big.Int { return new(big.Int).SetUint64(w) }

func signed128(high, low uint64) *big.Int {
	n := big.NewInt(int64(high))
	return n.Add(n.Lsh(n, 64), unsigned(low))
}

// nearest returns the float64 nearest to a/b.
func nearest(a, b *big.Int) float64 {
	f, _ := new(big.Rat).SetFrac(a, b).Float64()
	return f
}

// Stored are integers, floats; if there are integers, words high and low of their sum and three of the sum of their
// squares; if there are floats, words mean and squares.
func (spreads) append(dst []byte, _ *Groups, w []uint64) []byte {
	dst = binary.AppendUvarint(dst, w[0])
	dst = binary.AppendUvarint(dst, w[6])
	if w[0] > 0 {
		dst = appendUint64s(dst, w[1:6])
	}
	if w[6] > 0 {
		dst = appendUint64s(dst, w[7:])
	}
	return dst
}

func (spreads) restore(r *reader, _ *Groups, w []uint64) {
	clear(w)
	w[0], w[6] = r.Uvarint(), r.Uvarint()
	if w[0] > 0 {
		for i := 1; i < 6; i++ {
			w[i] = r.Word()
		}
	}
	if w[6] > 0 {
		w[7], w[8] = r.Word(), r.Word()
	}
}
