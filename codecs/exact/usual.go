package exact

import (
	"math"
	"math/bits"
)

// isUsual is a quick test for the long numbers of ordinary JSON: integers, and floats with their shortest digits. If it
// is true, the number equals what a decoder makes of it. run has digits and points, and no exponent follows it.
func isUsual(run []byte) bool {
	const mostDigits, mostPower = 1e17, 1e19
	var digits, power uint64 // the number is digits / power; power is 0 before the point
	for _, c := range run {
		switch {
		case c == '.':
			power = 1
		case digits >= mostDigits/10 || power == mostPower:
			return false
		default:
			digits, power = digits*10+uint64(c-'0'), power*10
		}
	}
	return power == 0 || digits < 1e15 || isShortestFraction(digits, power)
}

// isShortestFraction returns true only if digits / power is the shortest notation of its float64: no other number with
// as many digits is nearer to the float, and none with fewer is rounded to it. It returns false in close cases.
func isShortestFraction(digits, power uint64) bool {
	const margin = 1e-6
	// With this shift, the float is the integer that is nearest to digits * 2^shift / power.
	shift := 53 + bits.Len64(power) - bits.Len64(digits)
	if digits<<bits.LeadingZeros64(digits) >= power<<bits.LeadingZeros64(power) {
		shift--
	}
	if shift < 1 || shift > 63 {
		return false
	}
	below, rest := bits.Div64(digits>>(64-shift), digits<<shift, power)
	// These distances are in steps between neighboring floats.
	above, lastDigit := float64(rest)/float64(power), float64(uint64(1)<<shift)/float64(power)
	if above > 0.5 {
		above--
	}
	last := float64(digits % 10)
	return below+1 < 1<<53 && math.Abs(above) < min(0.5, lastDigit/2)-margin &&
		math.Abs(above-last*lastDigit) > 0.5+margin && math.Abs(above+(10-last)*lastDigit) > 0.5+margin
}
