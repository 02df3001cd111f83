package usertext

import (
	"errors"
	"fmt"
	"math/big"
	"strings"
)

// sizeUnits are the bytes of each unit, by its name in lower case.
var sizeUnits = map[string]int64{
	"": 1, "b": 1,
	"kib": 1 << 10, "mib": 1 << 20, "gib": 1 << 30, "tib": 1 << 40,
	"kb": 1e3, "mb": 1e6, "gb": 1e9, "tb": 1e12,
}

// ErrSize says how a size is written.
var ErrSize = errors.New(`a size has to be like "256MiB", "1.5GiB" or "100MB", or an integer of bytes`)

// ParseSize returns the bytes of a size such as 256MiB, 1.5 GB or 4096. A part of a byte is dropped. Units like M are
// refused, because some programs take them for powers of 1000 and others for powers of 1024.
func ParseSize(text string) (int64, error) {
	const longest = 64 // bounds the arithmetic
	text = strings.TrimSpace(text)
	name := strings.TrimLeft(text, "0123456789.")
	number := text[:len(text)-len(name)]
	unit, known := sizeUnits[strings.ToLower(strings.TrimSpace(name))]
	if !known || len(text) > longest || unit == 1 && strings.Contains(number, ".") {
		return 0, ErrSize
	}
	size, ok := new(big.Rat).SetString(number)
	if !ok {
		return 0, ErrSize
	}
	size.Mul(size, big.NewRat(unit, 1))
	bytes := new(big.Int).Quo(size.Num(), size.Denom())
	if !bytes.IsInt64() {
		return 0, fmt.Errorf("%s is more than 2^63 bytes", text)
	}
	return bytes.Int64(), nil
}

// Size formats bytes in kB, MB or GB.
func Size(n int64) string {
	switch {
	case n < 1000:
		return fmt.Sprintf("%d B", n)
	case n < 1_000_000:
		return fmt.Sprintf("%.0f kB", float64(n)/1e3)
	case n < 1_000_000_000:
		return fmt.Sprintf("%.1f MB", float64(n)/1e6)
	}
	return fmt.Sprintf("%.1f GB", float64(n)/1e9)
}
