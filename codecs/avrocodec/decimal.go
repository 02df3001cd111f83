package avrocodec

import (
	"bytes"
	"slices"
	"strconv"

	decimals "leat/codecs/decimal"
)

// appendDecimal appends the text of a decimal. unscaled is its unscaled value in big-endian two's complement, and scale
// the number of digits after the decimal point.
func appendDecimal(dst, unscaled []byte, scale int) []byte {
	start := len(dst)
	if len(unscaled) <= 8 {
		v := int64(0)
		if len(unscaled) > 0 && unscaled[0] >= 0x80 {
			v = -1
		}
		for _, c := range unscaled {
			v = v<<8 | int64(c)
		}
		dst = strconv.AppendInt(dst, v, 10)
	} else {
		dst = decimals.TwosComplement(unscaled).Append(dst, 10)
	}
	if scale == 0 {
		return dst
	}
	if dst[start] == '-' {
		start++
	}
	if missing := scale + 1 - (len(dst) - start); missing > 0 { // at least one digit before the point
		dst = slices.Insert(dst, start, zeros[:missing]...)
	}
	return slices.Insert(dst, len(dst)-scale, '.')
}

// zeros has as many zeros as may have to be inserted into a decimal.
var zeros = bytes.Repeat([]byte{'0'}, maxPrecision+1)
