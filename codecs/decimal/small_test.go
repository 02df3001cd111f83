package decimal

import "testing"

func TestSmallAgreesWithNumber(t *testing.T) {
	texts := []string{"0", "0.00", "1", "-0.05", "12.50", "999999999999999999", "-99999999999999999",
		"0.0000000000000001", "4294967296", "1000000000", "9223372036854775808"}
	computed := 0
	for _, a := range texts {
		for _, b := range texts {
			x, smallX := ParseSmall(a)
			y, smallY := ParseSmall(b)
			m, _ := Parse(a)
			n, _ := Parse(b)
			want := []Number{m.Add(n), m.Sub(n), m.Mul(n)}
			for i, compute := range []func(Small) (Small, bool){x.Add, x.Sub, x.Mul} {
				if z, ok := compute(y); ok && smallX && smallY {
					computed++
					if z.String() != want[i].String() {
						t.Errorf("%s %c %s: got %s, want %s", a, "+-*"[i], b, z, want[i])
					}
				}
			}
		}
	}
	if computed < 200 {
		t.Errorf("only %d results are small", computed)
	}
}
