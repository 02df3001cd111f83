package decimal

import (
	"math/big"
	"strings"
	"testing"

	"leat/internal/testenv"
)

func parse(t *testing.T, text string) Number {
	t.Helper()
	n, ok := Parse(text)
	if !ok {
		t.Fatalf("%q is no number", text)
	}
	return n
}

// TestSmallQuotients: a quotient has at least six significant digits, as far as a decimal can have them.
func TestSmallQuotients(t *testing.T) {
	for _, c := range [][3]string{
		{"1", "3", "0.333333"}, {"1", "30", "0.0333333"}, {"1.00", "30", "0.03333333"}, {"-2", "3e6", "-0.000000666667"},
		{"1", "4e9", "0.00000000025"}, {"0.0", "7", "0.0"}, {"1", "10.000001", "0.09999999"},
		{"1e-100", "3e299", "0." + strings.Repeat("0", 399) + "3"},
	} {
		a, _ := Parse(c[0])
		b, _ := Parse(c[1])
		if got := a.Quo(b).String(); got != c[2] {
			t.Errorf("%s / %s is %s, want %s", c[0], c[1], got, c[2])
		}
	}
}

func TestParse(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"0": "0", "-0.00": "0.00", "1.10": "1.10", "007.50": "7.50", "+1": "1", ".50": "0.50", "-5.": "-5", "1e3": "1000", "1.5E-3": "0.0015", "-12.34e1": "-123.4",
		"123456789012345678901234567890.12": "123456789012345678901234567890.12", "0.000000000000000000001": "0.000000000000000000001",
		strings.Repeat("9", MaxWhole): strings.Repeat("9", MaxWhole),
	} {
		if got := parse(t, text).String(); got != want {
			t.Errorf("%s is %s, want %s", text, got, want)
		}
	}
	for _, text := range []string{"", "-", ".", "-.", "1,5", "1e", "NaN", "Infinity", "0x1", "1 ", "--1", "1e999", strings.Repeat("9", MaxWhole+1), "1e-401"} {
		if n, ok := Parse(text); ok {
			t.Errorf("%q is %s", text, n)
		}
	}
}

// TestArithmetic compares with fractions.
func TestArithmetic(t *testing.T) {
	t.Parallel()
	r := testenv.Rand(t)
	number := func() (Number, *big.Rat) {
		n := FromInt(int64(r.Uint64()) >> r.IntN(64))
		n.scale = r.IntN(25)
		exact, _ := new(big.Rat).SetString(n.String())
		return n, exact
	}
	for range 20_000 {
		a, x := number()
		b, y := number()
		scale := max(a.Scale(), b.Scale())
		check := func(what string, got Number, want *big.Rat, scale int) {
			if text := want.FloatString(scale); strings.TrimPrefix(text, "-") != strings.TrimPrefix(got.String(), "-") || got.Sign() != 0 && got.String() != text {
				t.Fatalf("%s of %s and %s is %s, want %s", what, a, b, got, text)
			}
		}
		check("sum", a.Add(b), new(big.Rat).Add(x, y), scale)
		check("difference", a.Sub(b), new(big.Rat).Sub(x, y), scale)
		check("product", a.Mul(b), new(big.Rat).Mul(x, y), a.Scale()+b.Scale())
		places := r.IntN(10)
		check("rounding", a.Round(places), x, places)
		if a.Cmp(b) != x.Cmp(y) {
			t.Fatalf("%s against %s: %d", a, b, a.Cmp(b))
		}
		if y.Sign() != 0 {
			q := a.Quo(b)
			places := max(q.Scale(), scale+moreDigits)
			check("quotient", q.Round(places), new(big.Rat).Quo(x, y), places)
			isSmall := q.Cmp(FromInt(1)) < 0 && q.Cmp(FromInt(-1)) > 0
			if q.Scale() < scale || q.Scale() > scale+moreDigits && !isSmall {
				t.Fatalf("%s / %s is %s", a, b, q)
			}
		}
		if f := a.Floor(); f.Cmp(a) > 0 || f.Add(FromInt(1)).Cmp(a) <= 0 {
			t.Fatalf("the floor of %s is %s", a, f)
		}
	}
}
