package codecs

import (
	"bytes"
	"cmp"
	"math"
	"strings"
)

// Compare orders values as AppendKey does: null < false < true < numbers < strings < bytes < arrays < objects, with
// Missing equal to Null. Numbers of different kinds are compared by their exact values. If one of them is a Decimal, a
// Float with a fraction stands for its shortest decimal digits: the Float 0.1 equals the Decimal 0.10. -0 equals 0, and
// NaN equals itself and is above every other number. Strings and bytes are compared bytewise. Arrays are compared
// element by element, and objects as the lists of their members sorted by name. White space, the order of members,
// escapes and the notation of numbers make no difference. The result is 0 if and only if the keys are equal.
//
// Compare only allocates memory to compare two arrays or two objects.
func Compare(a, b Value) int {
	if ra, rb := rank(a.Kind), rank(b.Kind); ra != rb {
		return cmp.Compare(ra, rb)
	}
	if a.Kind >= Uint || b.Kind >= Uint {
		return compareExact(a, b)
	}
	switch a.Kind {
	case Bool:
		return cmp.Compare(a.Num, b.Num)
	case Int:
		if b.Kind == Int {
			return cmp.Compare(int64(a.Num), int64(b.Num))
		}
		return compareIntFloat(int64(a.Num), b.Float())
	case Float:
		if b.Kind == Int {
			return -compareIntFloat(int64(b.Num), a.Float())
		}
		return CompareFloats(a.Float(), b.Float())
	case String, Bytes:
		return strings.Compare(a.Str, b.Str)
	case Object, Array:
		return bytes.Compare(AppendKey(nil, a), AppendKey(nil, b))
	}
	return 0
}

// rank returns the position of a kind in the order. Values of kinds with the same rank are compared by value.
func rank(k Kind) int {
	switch k {
	case Missing, Null:
		return 0
	case Bool:
		return 1
	case Int, Float, Uint, Decimal:
		return 2
	case String:
		return 3
	case Bytes:
		return 4
	}
	return 5
}

// CompareFloats compares x and y, with NaN above all other numbers. cmp.Compare puts it below them.
func CompareFloats(x, y float64) int { return cmp.Compare(-y, -x) }

const twoTo63 = 1 << 63 // can be represented exactly as a float64

func compareIntFloat(i int64, f float64) int {
	switch {
	case math.IsNaN(f) || f >= twoTo63:
		return -1
	case f < -twoTo63:
		return 1
	}
	whole := math.Trunc(f)
	if c := cmp.Compare(i, int64(whole)); c != 0 {
		return c
	}
	return cmp.Compare(whole, f)
}
