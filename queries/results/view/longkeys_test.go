package view

import (
	"testing"

	"leat/codecs"
)

// TestLongNumbersInKeys: the key of a group has all digits in SQL, and is rounded in a spec.
func TestLongNumbersInKeys(t *testing.T) {
	t.Parallel()
	for _, number := range []string{"0.33333333333333333334", "0.10000000000000001"} {
		for text, marked := range map[string]codecs.Value{
			number:             {Kind: codecs.Decimal, Str: number},
			"[" + number + "]": codecs.ArrayValue("[\r" + number + "]"),
		} {
			values := keyValues(text)
			if len(values) != 3 || codecs.Compare(values[0], marked) != 0 || codecs.Compare(values[1], marked) == 0 {
				t.Errorf("%s is read as %+v", text, values)
			}
		}
	}
}
