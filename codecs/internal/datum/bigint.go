package datum

import "math/big"

// SignedSize returns the minimum size in bytes of v in two's complement.
func SignedSize(v *big.Int) int {
	if v.Sign() < 0 {
		v = new(big.Int).Not(v)
	}
	return v.BitLen()/8 + 1
}

// TwosComplement returns v in big-endian two's complement with size bytes.
func TwosComplement(v *big.Int, size int) []byte {
	raw := make([]byte, size)
	if v.Sign() >= 0 {
		return v.FillBytes(raw)
	}
	new(big.Int).Not(v).FillBytes(raw)
	for i := range raw {
		raw[i] = ^raw[i]
	}
	return raw
}
