package exact

import (
	"math"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"

	"leat/codecs"
)

// TestNumbers has each number alone, and in an array at each distance from the bytes that are sampled.
func TestNumbers(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{ // "" = the number stays a Float or an Int
		"0.33333333333333333334":    "0.33333333333333333334",
		"-0.10000000000000001":      "-0.10000000000000001",
		"9007199254740993.0":        "9007199254740993.0",
		"9.000000000000001":         "9.000000000000001",
		"9000000000000001e-15":      "9.000000000000001",
		"1.2345678901234567891E+3":  "1234.5678901234567891",
		"1.234567890123456789e-900": "",
		"0.30000000000000004":       "",
		"1.2345678901234568e-05":    "",
		"0.50000000000000000000":    "",
		"1234567890123456789":       "",
		"1.10":                      "",
	} {
		v, _ := codecs.ParseNumber(text)
		element := "\r" + want
		if got := Numbers(v); want == "" && got != v || want != "" && got != (codecs.Value{Kind: codecs.Decimal, Str: want}) {
			t.Errorf("%s becomes %+v", text, got)
		}
		if want == "" {
			element = text
		}
		for blanks := range longRun {
			array := func(number string) codecs.Value {
				return codecs.ArrayValue("[" + strings.Repeat(" ", blanks) + number + `,"\"` + text + `\\",1,` + number + "]")
			}
			if got := Numbers(array(text)); got != array(element) || Numbers(got) != got {
				t.Errorf("%q becomes %q", array(text).Str, got.Str)
			}
		}
	}
}

// TestUsualNumbersAreNotRounded has floats with their shortest digits, and the numbers around these.
func TestUsualNumbersAreNotRounded(t *testing.T) {
	t.Parallel()
	const floats = 5000
	random, usual := rand.New(rand.NewPCG(1, 2)), 0
	for i := range floats {
		f := math.Ldexp(1+random.Float64(), random.IntN(62)-8)
		if i%10 == 0 { // the steps between floats change at a power of two
			f = math.Ldexp(1+float64(random.IntN(5)-2)/(1<<53), random.IntN(62)-8)
		}
		shortest := strconv.FormatFloat(f, 'f', -1, 64)
		if isUsual([]byte(shortest)) {
			usual++
		}
		digit := strconv.Itoa(random.IntN(10))
		for _, text := range []string{shortest, shortest + digit, shortest[:len(shortest)-1] + digit} {
			v, _ := codecs.ParseNumber(text)
			if _, rounded := number(v); rounded && isUsual([]byte(text)) {
				t.Errorf("%s counts as usual", text)
			}
		}
	}
	if usual < floats*9/10 {
		t.Errorf("only %d of %d floats count as usual", usual, floats)
	}
}

func BenchmarkNumbers(b *testing.B) {
	for name, price := range map[string]string{"short": "19.99", "float": "3.141592653589793"} {
		v := codecs.ObjectValue(`{"id":1234567,"name":"Ada Lovelace","at":"2026-03-05T09:30:00.123Z","price":` + price +
			`,"tags":["new","sale"],"address":{"city":"London","zip":"12345"}}`)
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			b.SetBytes(int64(len(v.Str)))
			for b.Loop() {
				Numbers(v)
			}
		})
	}
}
