package aggregates

import (
	"encoding/binary"
	"math"
	"math/big"
	"math/bits"
	"slices"

	"leat/codecs"
	"leat/codecs/decimal"
)

var sum = Function{
	Name: "sum", Doc: "the total",
	Numbers: true, Intervals: true, InAnyOrder: true, Type: likeThem, words: sums{}, ofTables: tableSums{},
}

var average = Function{
	Name: "avg", Doc: "the mean",
	Numbers: true, Intervals: true, InAnyOrder: true,
	words: sums{average: true}, ofTables: tableSums{sums{average: true}},
	Type: func(x Argument) *codecs.Type {
		kinds := codecs.Kinds(codecs.Null)
		if x.Type.Kinds.Has(codecs.Decimal) {
			kinds |= codecs.Kinds(codecs.Decimal)
		}
		if !x.Type.Kinds.Has(codecs.Decimal) || x.Type.Kinds&(codecs.AnyInt|codecs.Kinds(codecs.Float)) != 0 {
			kinds |= codecs.Kinds(codecs.Float)
		}
		return codecs.ScalarType(kinds)
	},
}

// sum and avg have the words
//
//	n, high, low, unit, digits, wide
//
// n counts the values. Integers and floats are summed exactly in units of a power of two, in the 128-bit two's
// complement number high:low. When that overflows, its value moves to the larger number at wide, see widen. Decimals
// are summed in the text at digits, which is empty if there are none. unit is noFloat as long as no value is a float.
//
// A sum of integers is exact, and a decimal if it does not fit in 64 bits. If there is a decimal among the values, the
// sum is a decimal with the largest scale of the values, and the average is a quotient of decimals. If there is a float
// among them, both are floats: the exact result, rounded once. So the order in which values and partials are added
// never changes a result. NaN and the infinities are counted, see nonfinite.go.

type sums struct {
	average bool
	signed  bool // a sum of integers is never a Uint
}

const (
	sumWords  = 6
	sumDigits = 4 // a place
	sumWide   = 5 // a place
)

func (sums) layout() (n int, places []int) { return sumWords, []int{sumDigits, sumWide} }

func (sums) add(p *Groups, w []uint64, in *operand) {
	switch v := in.v; v.Kind {
	case codecs.Float:
		if v.IsFinite() {
			p.addFloat(w, v.Num)
		} else {
			p.countNonFinite(w, nonFiniteIndex(v), 1)
		}
	case codecs.Int:
		p.addInteger(w, uint64(int64(v.Num)>>63), v.Num)
	case codecs.Uint:
		p.addInteger(w, 0, v.Num)
	default:
		p.addDecimal(w, v.Str)
	}
	w[0]++
}

// addInteger adds a 128-bit integer.
func (p *Groups) addInteger(w []uint64, high, low uint64) {
	if w[3] == noFloat {
		w[1], w[2] = add128(w[1], w[2], high, low)
		return
	}
	p.addScaled(w, high, low, 0)
}

// addDecimal adds the digits of a decimal.
func (p *Groups) addDecimal(w []uint64, digits string) {
	if old := p.textAt(w[sumDigits]); old != "" {
		p.scratch = appendTotal(p.scratch[:0], old, digits)
		digits = view(p.scratch)
	}
	w[sumDigits] = p.store(w[sumDigits], digits)
}

// appendTotal appends the sum of two decimals.
func appendTotal(dst []byte, a, b string) []byte {
	x, smallX := decimal.ParseSmall(a)
	y, smallY := decimal.ParseSmall(b)
	if total, small := x.Add(y); small && smallX && smallY {
		return append(dst, total.String()...)
	}
	m, _ := decimal.Parse(a)
	n, _ := decimal.Parse(b)
	return m.Add(n).Append(dst)
}

func add128(high1, low1, high2, low2 uint64) (high, low uint64) {
	low, carry := bits.Add64(low1, low2, 0)
	high, _ = bits.Add64(high1, high2, carry)
	return high, low
}

// from may be p itself.
func (sums) join(p *Groups, w []uint64, from *Groups, w2 []uint64) {
	if w2[0] == 0 {
		return
	}
	switch unit := w2[3]; {
	case unit == noFloat:
		p.addInteger(w, w2[1], w2[2])
	case unit == negativeZero:
		p.addFloat(w, signBit)
	default:
		p.addScaled(w, w2[1], w2[2], exponentOf(unit))
	}
	w[0] += w2[0]
	if wide := from.textAt(w2[sumWide]); wide != "" {
		counts := nonFiniteCounts(wide)
		p.mergeWide(w, wide)
		for i, n := range counts {
			p.countNonFinite(w, i, n)
		}
	}
	if digits := from.textAt(w2[sumDigits]); digits != "" {
		p.addDecimal(w, digits)
	}
}

func (s sums) result(a *accumulator, parts []Partial) (codecs.Value, error) {
	if len(parts) == 1 {
		return s.of(a, parts[0].Groups, parts[0].words(a))
	}
	if a.total == nil {
		a.total = &Groups{words: make([]uint64, sumWords)}
	}
	total := a.total
	clear(total.words)
	total.text.reset()
	for _, part := range parts {
		s.join(total, total.words, part.Groups, part.words(a))
	}
	return s.of(a, total, total.words)
}

// of returns the result of a group.
func (s sums) of(a *accumulator, p *Groups, w []uint64) (codecs.Value, error) {
	digits := p.textAt(w[sumDigits])
	switch {
	case w[0] == 0:
		return codecs.NullValue(), nil
	case w[3] != noFloat || digits == "" && s.average:
		if v, has := nonFiniteSum(nonFiniteCounts(p.textAt(w[sumWide]))); has {
			return v, nil
		}
		total := p.nearestSum(w)
		if s.average {
			total /= float64(w[0])
		}
		if math.IsInf(total, 0) {
			return codecs.NullValue(), a.overflow("float")
		}
		return codecs.FloatValue(total), nil
	case digits != "":
		return s.ofDecimals(a, w, digits)
	case int64(w[1]) == int64(w[2])>>63:
		return codecs.IntValue(int64(w[2])), nil
	case w[1] == 0 && !s.signed:
		return codecs.UintValue(w[2]), nil
	}
	return s.ofDecimals(a, w, "0")
}

func (s sums) ofDecimals(a *accumulator, w []uint64, digits string) (codecs.Value, error) {
	total, _ := decimal.Parse(digits)
	total = total.Add(decimal.FromBig(signed128(w[1], w[2])))
	if s.average {
		total = total.Quo(decimal.FromUint(w[0]))
	}
	if !total.Fits() {
		return codecs.DecimalValue(total), a.overflow("decimal")
	}
	return codecs.DecimalValue(total), nil
}

// nearestSum returns the float64 nearest to a sum, or an infinity if the sum is out of range.
func (p *Groups) nearestSum(w []uint64) float64 {
	wide, digits := p.textAt(w[sumWide]), p.textAt(w[sumDigits])
	switch {
	case w[3] == negativeZero && digits == "":
		return math.Copysign(0, -1)
	case wide == "" && digits == "":
		return math.Ldexp(float128(w[1], w[2]), exponentOf(w[3]))
	}
	exact := p.exactSum(w)
	if digits == "" {
		total := new(big.Float).SetInt(exact)
		f, _ := total.SetMantExp(total, minExponent).Float64()
		return f
	}
	total, _ := new(big.Rat).SetString(digits)
	total.Add(total, new(big.Rat).SetFrac(exact, new(big.Int).Lsh(big.NewInt(1), -minExponent)))
	f, _ := total.Float64()
	return f
}

// exactSum returns the sum of the integers and floats in units of 2^minExponent.
func (p *Groups) exactSum(w []uint64) *big.Int {
	exact := signed128(w[1], w[2])
	return exact.Lsh(exact, uint(exponentOf(w[3])-minExponent)).Add(exact, wideInteger(p.textAt(w[sumWide])))
}

// float128 returns the float64 nearest to the two's complement number high:low.
func float128(high, low uint64) float64 {
	negative := int64(high) < 0
	if negative {
		high, low = negate128(high, low)
	}
	f := float64(low)
	if high != 0 {
		shift := bits.Len64(high)
		top := high<<(64-shift) | low>>shift
		if low<<(64-shift) != 0 {
			top |= 1 // sticky bit: a lower bit was set, so this is not a tie
		}
		f = math.Ldexp(float64(top), shift)
	}
	if negative {
		return -f
	}
	return f
}

func negate128(high, low uint64) (uint64, uint64) {
	low, borrow := bits.Sub64(0, low, 0)
	high, _ = bits.Sub64(0, high, borrow)
	return high, low
}

// Stored are n; 0; words high and low if n is not 0. If some values are decimals, n+1 and the length and text of their
// sum follow n. If some are floats, instead of 0: n+2, unit, words high and low, length and bytes of the wide number.
// The old form of sums with floats is: n; how many are floats; words high and low if not all are; a word, the
// sum of the floats.
func (sums) append(dst []byte, p *Groups, w []uint64) []byte {
	dst = binary.AppendUvarint(dst, w[0])
	if digits := p.textAt(w[sumDigits]); digits != "" {
		dst = binary.AppendUvarint(dst, w[0]+1)
		dst = binary.AppendUvarint(dst, uint64(len(digits)))
		dst = append(dst, digits...)
	}
	if w[3] == noFloat {
		dst = append(dst, 0)
		if w[0] > 0 {
			dst = appendUint64s(dst, w[1:3])
		}
		return dst
	}
	dst = binary.AppendUvarint(dst, w[0]+2)
	dst = binary.AppendUvarint(dst, w[3])
	dst = appendUint64s(dst, w[1:3])
	wide := p.textAt(w[sumWide])
	dst = binary.AppendUvarint(dst, uint64(len(wide)))
	return append(dst, wide...)
}

func (sums) restore(r *reader, p *Groups, w []uint64) {
	n, next, digits, wide := r.Uvarint(), r.Uvarint(), "", ""
	w[1], w[2], w[3] = 0, 0, noFloat
	if next == n+1 {
		digits, next = r.Digits(), r.Uvarint()
	}
	switch {
	case next == n+2:
		w[3], w[1], w[2] = r.Uvarint(), r.Word(), r.Word()
		wide = view(r.Take(int(r.Uvarint())))
		r.Bad = r.Bad || w[3] == noFloat || exponentOf(w[3]) < minExponent || exponentOf(w[3]) > maxExponent ||
			size128(w[1], w[2]) > sumBits || len(wide) != 0 && len(wide) != wideBytes && len(wide) != countingWideBytes
	case next > n:
		r.Bad = true
	case n > next:
		w[1], w[2] = r.Word(), r.Word()
	}
	w[sumDigits], w[sumWide] = p.store(w[sumDigits], digits), p.store(w[sumWide], wide)
	w[0] = n - next
	if next > 0 && next <= n { // an infinite sum must stay out of range
		p.addFloat(w, r.Word())
	}
	w[0] = n
}

// An exact sum of integers and floats is high:low * 2^exponent. The exponent decreases when numbers with lower bits are
// added. If the sum and the next number do not fit in 128 bits, the sum is moved to a wide number, which can hold every
// sum of floats, and high:low starts again at zero.

// The word unit of a sum is one of these, or unitBias + exponent.
const (
	noFloat      = 0
	negativeZero = 1 // every number has been the float -0
	unitBias     = 2048
)

const (
	minExponent = -1074   // of the lowest bit of a float64
	maxExponent = 972     // exponent of the lowest bit of the largest float64, and of an infinity
	signBit     = 1 << 63 // of a float64
	wideBytes   = 34 * 8  // 2098 bits for the sum of two floats, the rest for sums of many floats
	sumBits     = 126     // size of a sum in 128 bits that leaves room for one more number
	finerBits   = 12      // how much lower than necessary a new exponent is chosen
)

// exponentOf returns the exponent of a unit.
func exponentOf(unit uint64) int {
	if unit <= negativeZero {
		return 0
	}
	return int(unit) - unitBias
}

// addFloat adds the finite float with the given bits. w[0] must not count it yet.
func (p *Groups) addFloat(w []uint64, float uint64) {
	if float<<1 == 0 {
		switch {
		case float == signBit && w[0] == 0:
			w[3] = negativeZero
		case float == 0 && w[3] == negativeZero, w[3] == noFloat:
			w[3] = unitBias
		}
		return
	}
	exponent, low := int(float>>52&0x7FF), float&(1<<52-1)
	if exponent == 0 {
		exponent = 1
	} else {
		low |= 1 << 52
	}
	high := uint64(0)
	if float&signBit != 0 {
		high, low = ^high, -low
	}
	exponent += minExponent - 1
	shift := uint(exponent + unitBias - int(w[3]))
	if shift >= 64 { // also if the sum has no unit yet
		p.addScaled(w, high, low, exponent)
		return
	}
	w[1], w[2] = add128(w[1], w[2], high<<shift|low>>1>>(63-shift), low<<shift)
	if (w[1]^uint64(int64(w[1])>>63))>>(sumBits-64) != 0 {
		p.widen(w)
	}
}

// addScaled adds high:low * 2^exponent, and marks the sum as one with floats.
func (p *Groups) addScaled(w []uint64, high, low uint64, exponent int) {
	if w[3] <= negativeZero {
		w[3] = unitBias
	}
	shift := exponent - exponentOf(w[3])
	if shift < 0 || shift+size128(high, low) > sumBits {
		if high|low == 0 {
			return
		}
		shift = p.makeRoom(w, size128(high, low), exponent)
	}
	high, low = shift128(high, low, uint(shift))
	w[1], w[2] = add128(w[1], w[2], high, low)
	if size128(w[1], w[2]) > sumBits {
		p.widen(w)
	}
}

// makeRoom adjusts the exponent of a sum so that a number with size bits can be added. It returns the number of bits by
// which that has to be shifted to the left.
func (p *Groups) makeRoom(w []uint64, size, exponent int) (shift int) {
	shift = min(finerBits, sumBits-size, exponent-minExponent)
	finer := exponentOf(w[3]) - (exponent - shift)
	if finer < 0 || finer+size128(w[1], w[2]) > sumBits {
		p.widen(w)
	}
	w[1], w[2] = shift128(w[1], w[2], uint(max(finer, 0)))
	w[3] = uint64(exponent - shift + unitBias)
	return shift
}

// size128 returns the number of bits of a two's complement number without its sign.
func size128(high, low uint64) int {
	sign := uint64(int64(high) >> 63)
	if high ^= sign; high != 0 {
		return 64 + bits.Len64(high)
	}
	return bits.Len64(low ^ sign)
}

func shift128(high, low uint64, by uint) (uint64, uint64) {
	if by >= 64 {
		return low << (by - 64), 0
	}
	return high<<by | low>>(64-by), low << by
}

// widen moves high:low to the wide number.
func (p *Groups) widen(w []uint64) {
	if w[1]|w[2] == 0 {
		return
	}
	wide, at := p.wide(w), exponentOf(w[3])-minExponent
	high, low, sign := w[1], w[2], uint64(int64(w[1])>>63)
	w[1], w[2] = 0, 0
	by, carry := uint(at%64), uint64(0)
	for i, limb := range [3]uint64{low << by, high<<by | low>>(64-by), sign<<by | high>>(64-by)} {
		carry = addLimb(wide, at/64+i, limb, carry)
	}
	for i := at/64 + 3; i < wideBytes/8; i++ {
		carry = addLimb(wide, i, sign, carry)
	}
}

// addLimb adds to limb i of a wide number, which consists of 64-bit limbs. It does nothing if there is no such limb.
func addLimb(wide []byte, i int, limb, carry uint64) uint64 {
	if i >= wideBytes/8 {
		return 0
	}
	sum, carry := bits.Add64(binary.LittleEndian.Uint64(wide[8*i:]), limb, carry)
	binary.LittleEndian.PutUint64(wide[8*i:], sum)
	return carry
}

var zeroWide = string(make([]byte, wideBytes))

// wide returns the wide number of a sum, in two's complement, little endian and in units of 2^minExponent.
func (p *Groups) wide(w []uint64) []byte {
	if w[sumWide]&textLengthMask == 0 {
		w[sumWide] = p.store(w[sumWide], zeroWide)
	}
	return p.text.at(w[sumWide]>>textLengthBits, wideBytes)
}

// mergeWide adds a wide number.
func (p *Groups) mergeWide(w []uint64, other string) {
	wide, carry := p.wide(w), uint64(0)
	for i := range wideBytes / 8 {
		carry = addLimb(wide, i, binary.LittleEndian.Uint64([]byte(other[8*i:8*i+8])), carry)
	}
}

// wideInteger converts a wide number to an integer in units of 2^minExponent; "" is 0.
func wideInteger(wide string) *big.Int {
	text := []byte(wide[:min(len(wide), wideBytes)])
	slices.Reverse(text)
	n := new(big.Int).SetBytes(text)
	if len(text) > 0 && text[0]&0x80 != 0 {
		n.Sub(n, new(big.Int).Lsh(big.NewInt(1), 8*wideBytes))
	}
	return n
}
