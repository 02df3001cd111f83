package aggregates

import (
	"encoding/binary"
	"math"
	"math/big"
	"strings"

	"leat/codecs"
)

// exactTotals is how stddev and corr follow tables. They have exact totals of the values and their products, from which
// the products of a row can be subtracted again. The words are
//
//	n, totals
//
// with the texts of the totals, separated by spaces, at the place totals: those of x and x*x and, for corr, of y, y*y
// and x*y. A last total counts the rows with NaN or an infinity, and is left out while it is 0. Decimals are converted
// to floats. A result is rounded once, and then its root.
type exactTotals struct{ by bool }

// totalBits is enough for any total: squares of floats are multiples of 2^-2148 and less than 2^2048.
const totalBits = 2148 + 2048 + 64

func newTotal() *big.Float { return new(big.Float).SetPrec(totalBits) }

// exactly returns a number as it is, but for decimals.
func exactly(v codecs.Value) *big.Float {
	switch v.Kind {
	case codecs.Int:
		return newTotal().SetInt64(int64(v.Num))
	case codecs.Uint:
		return newTotal().SetUint64(v.Num)
	}
	return newTotal().SetFloat64(v.AsFloat())
}

func (exactTotals) layout() (n int, places []int) { return 2, []int{1} }

// totals reads the totals of a group. ok is false if they are damaged.
func (e exactTotals) totals(text string) (totals []*big.Float, ok bool) {
	n := 2
	if e.by {
		n = 5
	}
	words := strings.Fields(text)
	ok = len(words) == 0 || len(words) == n || len(words) == n+1
	for i := range n + 1 {
		total := newTotal()
		if i < len(words) {
			_, parsed := total.SetString(words[i])
			ok = ok && parsed && !total.IsInf() && total.MantExp(nil) > -totalBits && total.MantExp(nil) < totalBits
		}
		totals = append(totals, total)
	}
	return totals, ok
}

func (e exactTotals) put(p *Groups, w []uint64, n uint64, totals []*big.Float) {
	w[0], p.scratch = n, p.scratch[:0]
	if last := len(totals) - 1; totals[last].Sign() == 0 {
		totals = totals[:last]
	}
	for i := 0; i < len(totals) && n > 0; i++ {
		p.scratch = append(totals[i].Append(p.scratch, 'p', -1), ' ')
	}
	w[1] = p.store(w[1], view(p.scratch))
}

func (e exactTotals) change(p *Groups, w []uint64, in *operand, apply func(z, x, y *big.Float) *big.Float, n uint64) {
	totals, _ := e.totals(p.textAt(w[1]))
	last := totals[len(totals)-1]
	if !in.v.IsFinite() || e.by && !in.by.IsFinite() {
		apply(last, last, big.NewFloat(1))
		e.put(p, w, w[0]+n, totals)
		return
	}
	x := exactly(in.v)
	row := []*big.Float{x, newTotal().Mul(x, x)}
	if e.by {
		y := exactly(in.by)
		row = append(row, y, newTotal().Mul(y, y), newTotal().Mul(x, y))
	}
	for i, value := range row {
		apply(totals[i], totals[i], value)
	}
	e.put(p, w, w[0]+n, totals)
}

func (e exactTotals) add(p *Groups, w []uint64, in *operand) { e.change(p, w, in, (*big.Float).Add, 1) }

func (e exactTotals) retract(p *Groups, w []uint64, in *operand) {
	e.change(p, w, in, (*big.Float).Sub, math.MaxUint64) // -1
}

func (e exactTotals) join(p *Groups, w []uint64, from *Groups, other []uint64) {
	totals, _ := e.totals(p.textAt(w[1]))
	more, _ := e.totals(from.textAt(other[1]))
	for i, total := range totals {
		total.Add(total, more[i])
	}
	e.put(p, w, w[0]+other[0], totals)
}

func (e exactTotals) result(a *accumulator, parts []Partial) (codecs.Value, error) {
	n := uint64(0)
	sums, _ := e.totals("")
	for _, part := range parts {
		w := part.words(a)
		more, _ := e.totals(part.Groups.textAt(w[1]))
		for i, total := range sums {
			total.Add(total, more[i])
		}
		n += w[0]
	}
	if n < 2 {
		return codecs.NullValue(), nil
	}
	if sums[len(sums)-1].Sign() != 0 {
		return codecs.FloatValue(math.NaN()), nil
	}
	number := new(big.Rat).SetUint64(n)
	// spread returns n times the sum of the products of the distances from the means of two arguments.
	spread := func(products, x, y *big.Float) *big.Rat {
		total, _ := products.Rat(nil)
		left, _ := x.Rat(nil)
		right, _ := y.Rat(nil)
		return total.Sub(total.Mul(total, number), left.Mul(left, right))
	}
	square, sign := spread(sums[1], sums[0], sums[0]), 1
	if !e.by {
		square.Quo(square, number.Mul(number, new(big.Rat).SetUint64(n-1)))
	} else {
		both := spread(sums[4], sums[0], sums[2])
		square.Mul(square, spread(sums[3], sums[2], sums[2]))
		if square.Sign() == 0 {
			return codecs.NullValue(), nil
		}
		sign = both.Sign()
		square.Quo(both.Mul(both, both), square)
	}
	f, _ := square.Float64()
	if math.IsInf(f, 0) {
		return codecs.NullValue(), a.overflow("float")
	}
	return codecs.FloatValue(float64(sign) * math.Sqrt(f)), nil
}

// Stored are n, and the length and the text of the totals.
func (exactTotals) append(dst []byte, p *Groups, w []uint64) []byte {
	text := p.textAt(w[1])
	return append(binary.AppendUvarint(binary.AppendUvarint(dst, w[0]), uint64(len(text))), text...)
}

func (e exactTotals) restore(r *reader, p *Groups, w []uint64) {
	n := r.Uvarint()
	text := view(r.Take(int(r.Uvarint())))
	totals, ok := e.totals(text)
	if r.Bad = r.Bad || !ok || (n == 0) != (text == ""); !r.Bad {
		e.put(p, w, n, totals)
	}
}
