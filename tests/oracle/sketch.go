package oracle

import (
	"encoding/binary"
	"math"
	"math/big"
	"strings"

	"github.com/cespare/xxhash/v2"
)

// estimate returns the HyperLogLog estimate of the number of distinct values. The first 14 bits of a hash select one of
// 16384 registers. A register holds the length of the longest run of zeros after these bits, plus one. The result is
// the improved raw estimate of O. Ertl (arXiv:1702.01284), computed directly from the paper's formulas.
func estimate(all []cell) int64 {
	longest := map[uint64]int{} // by register; 0 = no value
	for _, c := range all {
		h := xxhash.Sum64(c.v.canonical(nil))
		run := 1
		for bit := 49; bit >= 0 && h>>bit&1 == 0; bit-- {
			run++
		}
		longest[h>>50] = max(longest[h>>50], run)
	}
	const m = 1 << 14
	count := [52]float64{m - float64(len(longest))}
	for _, run := range longest {
		count[run]++
	}
	if count[0] == m {
		return 0
	}
	sigma, x := count[0]/m, count[0]/m
	for k := 1; k < 60; k++ {
		sigma += math.Pow(x, math.Pow(2, float64(k))) * math.Pow(2, float64(k-1))
	}
	tau, y := count[51]/m, 1-count[51]/m
	for k := 1; k < 60; k++ {
		d := 1 - math.Pow(y, math.Pow(2, -float64(k)))
		tau -= d * d * math.Pow(2, -float64(k))
	}
	z := m*sigma + m*tau/3*math.Pow(2, -50)
	for run := 1; run <= 50; run++ {
		z += count[run] * math.Pow(2, -float64(run))
	}
	return int64(math.Round(m * m / (2 * math.Ln2) / z))
}

// canonical appends the encoding of a value in group keys, which is the same for all equal values.
func (v value) canonical(b []byte) []byte {
	text := func(s string) []byte {
		return append(append([]byte{5}, strings.ReplaceAll(s, "\x00", "\x00\xFF")...), 0, 1)
	}
	switch {
	case v.none():
		return append(b, 1)
	case v.kind == boolean && !v.b:
		return append(b, 2)
	case v.kind == boolean:
		return append(b, 3)
	case v.number():
		return v.canonicalNumber(append(b, 4))
	case v.kind == array:
		b = append(b, 7)
		for _, e := range v.in.list {
			b = e.canonical(b)
		}
		return append(b, 0)
	case v.kind == object:
		b = append(b, 8)
		for i, name := range v.in.names {
			b = v.in.list[i].canonical(append(b, text(name)...))
		}
		return append(b, 0)
	}
	return append(b, text(v.s)...)
}

// canonicalNumber appends the nearest float and, if the number may differ from it, the difference.
func (v value) canonicalNumber(b []byte) []byte {
	f := v.float() + 0 // -0 becomes 0
	if f == 0 {
		f = 0
	}
	r := v.exact()
	isInt := r.IsInt() && r.Num().IsInt64()
	if below := new(big.Int).Div(r.Num(), r.Denom()); !isInt && below.IsInt64() && math.Abs(f) >= 1<<53 {
		return more(ofInt(below.Int64()).canonicalNumber(b), r, new(big.Rat).SetInt(below))
	}
	if !isInt && ofFloat(f).exact().Cmp(r) > 0 {
		f = math.Nextafter(f, math.Inf(-1))
	}
	if !isInt && ofFloat(f).exact().Cmp(r) != 0 {
		return more(ofFloat(f).canonicalNumber(b), r, ofFloat(f).exact())
	}
	u := math.Float64bits(f)
	if f < 0 {
		u = ^u
	} else {
		u |= 1 << 63
	}
	b = binary.BigEndian.AppendUint64(b, u)
	if abs := math.Abs(f); abs < 1<<53 || abs > 1<<63 {
		return b
	}
	off := r.Sub(r, new(big.Rat).SetFloat64(f))
	return binary.BigEndian.AppendUint16(b, uint16(int16(off.Num().Int64()))^0x8000)
}

// more appends the difference between r and below, the smaller number that b ends with.
func more(b []byte, r, below *big.Rat) []byte {
	text := strings.TrimRight(new(big.Rat).Sub(r, below).FloatString(500), "0")
	whole, behind, _ := strings.Cut(text, ".")
	exponent := len(whole)
	if whole == "0" {
		whole, exponent = "", len(strings.TrimLeft(behind, "0"))-len(behind)
	}
	digits := strings.TrimRight(strings.TrimLeft(whole+behind, "0"), "0")
	b = binary.BigEndian.AppendUint16(append(b, 16), uint16(int16(exponent))^0x8000)
	return append(append(b, digits...), 0)
}
