package codecs

import (
	"bytes"
	"math"
	"testing"
)

// TestIntKeys: the shortcut for integers writes the same keys as the code for all numbers.
func TestIntKeys(t *testing.T) {
	t.Parallel()
	for bit := range 64 {
		power := int64(1) << bit
		for _, i := range []int64{power - 1, power, power + 1, 1 - power, -power, -1 - power} {
			want := appendKeyInt(nil, i)
			if got := AppendKey(nil, IntValue(i)); !bytes.Equal(got, want) {
				t.Errorf("%d: %x, want %x", i, got, want)
			}
			var key [IntKeyBytes]byte
			PutIntKey(&key, uint64(i))
			if has := HasIntKey(Int, uint64(i)); has != bytes.Equal(key[:], want) {
				t.Errorf("%d: HasIntKey is %v with %x, and the key is %x", i, has, key, want)
			}
		}
	}
	if HasIntKey(Uint, math.MaxUint64) || HasIntKey(Null, 0) {
		t.Error("HasIntKey is true for another kind")
	}
}
