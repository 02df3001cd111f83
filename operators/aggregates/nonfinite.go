package aggregates

import (
	"cmp"
	"encoding/binary"
	"math"

	"leat/codecs"
)

// A sum counts NaN, the positive and the negative infinities, so that they can be retracted. The three counters follow
// its wide number, and only once there has been such a value. So other sums need no room for them.

const (
	nonFiniteWords    = 3
	countingWideBytes = wideBytes + 8*nonFiniteWords
	// exponentBits are all set in NaN and the infinities.
	exponentBits = 0x7FF << 52
	// notAMean replaces the mean of stddev and corr after a value that is not finite. It is a NaN that no overflow gives.
	notAMean = 0x7FF8000000000001
)

// nonFiniteIndex returns the counter of a float that is not finite.
func nonFiniteIndex(v codecs.Value) int {
	if math.IsNaN(v.Float()) {
		return 0
	}
	return 1 + int(v.Num>>63)
}

// nonFiniteSum returns the sum of the counted values. has is false if there are none.
func nonFiniteSum(n [nonFiniteWords]uint64) (_ codecs.Value, has bool) {
	switch {
	case n[0] > 0 || n[1] > 0 && n[2] > 0:
		return codecs.FloatValue(math.NaN()), true
	case n[1] > 0:
		return codecs.FloatValue(math.Inf(1)), true
	}
	return codecs.FloatValue(math.Inf(-1)), n[2] > 0
}

// nonFiniteCounts returns the counters after a wide number.
func nonFiniteCounts(wide string) (n [nonFiniteWords]uint64) {
	for i := 0; i < len(n) && len(wide) == countingWideBytes; i++ {
		n[i] = binary.LittleEndian.Uint64([]byte(wide[wideBytes+8*i:][:8]))
	}
	return n
}

// countNonFinite adds n to a counter of a sum, and marks the sum as one with floats.
func (p *Groups) countNonFinite(w []uint64, counter int, n uint64) {
	if n == 0 {
		return
	}
	p.addFloat(w, 0)
	if wide := p.textAt(w[sumWide]); len(wide) < countingWideBytes {
		w[sumWide] = p.store(w[sumWide], cmp.Or(wide, zeroWide)+zeroWide[:8*nonFiniteWords])
	}
	word := p.text.at(w[sumWide]>>textLengthBits, countingWideBytes)[wideBytes+8*counter:]
	binary.LittleEndian.PutUint64(word, binary.LittleEndian.Uint64(word)+n)
}
