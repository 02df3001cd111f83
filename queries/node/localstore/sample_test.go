package localstore

import "testing"

// TestEveryChangeIsEquallyLikely: the first keys of a write are not typical, because they are sorted.
func TestEveryChangeIsEquallyLikely(t *testing.T) {
	const trials, changes = 20_000, 5
	var chosen [changes]int
	for range trials {
		var s sample
		for key := range byte(changes) {
			s.add([]byte{key}, nil)
		}
		chosen[s[0].key[0]]++
	}
	for _, n := range chosen {
		if want := trials / changes; n < want*85/100 || n > want*115/100 { // ten standard deviations
			t.Fatalf("the keys were chosen %v times", chosen)
		}
	}
}
