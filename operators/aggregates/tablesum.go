package aggregates

import (
	"encoding/binary"
	"math"
	"math/big"

	"leat/codecs"
	"leat/codecs/decimal"
)

// tableSums are sums from which values can be retracted. The kind of a result depends on the kinds of all values, and
// its digits on the largest scale of the decimals. So after the words of sums there are
//
//	floats, negative, scales
//
// the number of floats, that of the floats -0, and the place of the numbers of decimals by scale, as uvarints.
type tableSums struct{ sums }

const (
	sumFloats   = sumWords
	sumNegative = sumWords + 1
	sumScales   = sumWords + 2 // a place
)

func (tableSums) layout() (n int, places []int) {
	return sumWords + 3, []int{sumDigits, sumWide, sumScales}
}

func (s tableSums) add(p *Groups, w []uint64, in *operand) {
	s.sums.add(p, w, in)
	p.countKind(w, in.v, 1)
}

// countKind adds n, 1 or -1, to the counts of values like v.
func (p *Groups) countKind(w []uint64, v codecs.Value, n int) {
	switch v.Kind {
	case codecs.Float:
		w[sumFloats] += uint64(n)
		if v.Num == signBit {
			w[sumNegative] += uint64(n)
		}
	case codecs.Decimal:
		scale, counts := scaleOf(v.Str), appendScales(make([]uint64, 0, 16), p.textAt(w[sumScales]))
		for len(counts) <= scale {
			counts = append(counts, 0)
		}
		counts[scale] += uint64(n)
		p.storeScales(w, counts)
	}
}

func scaleOf(digits string) int {
	if n, small := decimal.ParseSmall(digits); small {
		return n.Scale
	}
	n, _ := decimal.Parse(digits)
	return n.Scale()
}

func scalesOf(text string) []uint64 { return appendScales(nil, text) }

func appendScales(counts []uint64, text string) []uint64 {
	for b := []byte(text); len(b) > 0; {
		n, size := binary.Uvarint(b)
		counts, b = append(counts, n), b[max(1, size):]
	}
	return counts
}

// storeScales stores the numbers of decimals without the zeros at the end.
func (p *Groups) storeScales(w []uint64, counts []uint64) {
	for len(counts) > 0 && counts[len(counts)-1] == 0 {
		counts = counts[:len(counts)-1]
	}
	p.scratch = p.scratch[:0]
	for _, n := range counts {
		p.scratch = binary.AppendUvarint(p.scratch, n)
	}
	w[sumScales] = p.store(w[sumScales], view(p.scratch))
}

func (tableSums) retract(p *Groups, w []uint64, in *operand) {
	switch v := in.v; v.Kind {
	case codecs.Float:
		if !v.IsFinite() {
			p.countNonFinite(w, nonFiniteIndex(v), math.MaxUint64) // -1
		} else if v.Num<<1 != 0 {
			p.addFloat(w, v.Num^signBit)
		}
	case codecs.Int:
		high, low := negate128(uint64(int64(v.Num)>>63), v.Num)
		p.addInteger(w, high, low)
	case codecs.Uint:
		high, low := negate128(0, v.Num)
		p.addInteger(w, high, low)
	default:
		n, _ := decimal.Parse(v.Str)
		p.addDecimal(w, n.Neg().String())
	}
	w[0]--
	p.countKind(w, in.v, -1)
	if in.v.Kind == codecs.Decimal {
		p.rescale(w)
	}
	p.settleUnit(w)
}

// rescale gives the sum of the decimals the largest scale of those that are left, but only drops zeros.
//
// The counts by scale are wrong after a column has got more decimal places, because a value that was added as 1.50 is
// then retracted as 1.5000.
func (p *Groups) rescale(w []uint64) {
	counts := scalesOf(p.textAt(w[sumScales]))
	total, _ := decimal.Parse(p.textAt(w[sumDigits]))
	if len(counts) == 0 && total.Sign() == 0 {
		w[sumDigits] = p.store(w[sumDigits], "")
		return
	}
	rounded := total.Round(max(0, len(counts)-1))
	if rounded.Scale() >= total.Scale() || rounded.Cmp(total) == 0 {
		w[sumDigits] = p.store(w[sumDigits], rounded.String())
	}
}

// settleUnit makes the sum of integers and floats what it would be if only the values that are left had been added.
func (p *Groups) settleUnit(w []uint64) {
	switch {
	case w[sumFloats] == 0 && w[3] != noFloat:
		exact := p.exactSum(w)
		exact.Rsh(exact, -minExponent)
		w[1], w[2] = words128(exact)
		w[3] = noFloat
		w[sumWide] = p.store(w[sumWide], "")
	case w[sumFloats] > 0 && w[sumNegative] == w[0]:
		w[1], w[2], w[3] = 0, 0, negativeZero
		w[sumWide] = p.store(w[sumWide], "")
	}
}

// words128 returns the two's complement of a number with at most 127 bits.
func words128(n *big.Int) (high, low uint64) {
	size := new(big.Int).Abs(n)
	high = new(big.Int).Rsh(size, 64).Uint64()
	low = size.Sub(size, new(big.Int).Lsh(unsigned(high), 64)).Uint64()
	if n.Sign() < 0 {
		return negate128(high, low)
	}
	return high, low
}

func (s tableSums) join(p *Groups, w []uint64, from *Groups, other []uint64) {
	s.sums.join(p, w, from, other)
	w[sumFloats] += other[sumFloats]
	w[sumNegative] += other[sumNegative]
	counts, more := scalesOf(p.textAt(w[sumScales])), scalesOf(from.textAt(other[sumScales]))
	for scale, n := range more {
		if scale == len(counts) {
			counts = append(counts, 0)
		}
		counts[scale] += n
	}
	p.storeScales(w, counts)
}

// Stored are the parts of sums, floats, negative, and the length and bytes of scales.
func (s tableSums) append(dst []byte, p *Groups, w []uint64) []byte {
	dst = binary.AppendUvarint(binary.AppendUvarint(s.sums.append(dst, p, w), w[sumFloats]), w[sumNegative])
	scales := p.textAt(w[sumScales])
	return append(binary.AppendUvarint(dst, uint64(len(scales))), scales...)
}

func (s tableSums) restore(r *reader, p *Groups, w []uint64) {
	s.sums.restore(r, p, w)
	w[sumFloats], w[sumNegative] = r.Uvarint(), r.Uvarint()
	scales := scalesOf(view(r.Take(int(r.Uvarint()))))
	r.Bad = r.Bad || len(scales) > decimal.MaxDigits+1
	p.storeScales(w, scales)
}
