package view

import (
	"bytes"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"leat/codecs"
	"leat/internal/fault"
)

// FuzzViewKeys: in quotes a text is that string and nothing else; without them it also
// is, unless it is a string in quotes.
func FuzzViewKeys(f *testing.F) {
	for _, seed := range []string{"", "JFK", "5", "-0.0", "1e400", "null", `"a"`, `{"a":[1]}`, " true ", "\xff", `"\ud800"`} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		keys, err := groupKeys([]string{text})
		if err != nil || len(keys) < 1 || len(keys) > 2 {
			t.Fatalf("%q: %d keys, %v", text, len(keys), err)
		}
		for _, key := range keys {
			if _, rest, err := codecs.DecodeKey(key); err != nil || len(rest) != 0 {
				t.Fatalf("%q: key %x: %v", text, key, err)
			}
		}
		quoted := codecs.AppendJSONString(nil, text)
		if !utf8.ValidString(text) {
			return
		}
		exact, err := groupKeys([]string{string(quoted)})
		if want := codecs.AppendKey(nil, codecs.StringValue(text)); err != nil || len(exact) != 1 || !bytes.Equal(exact[0], want) {
			t.Fatalf("%q in quotes: %x, %v", text, exact, err)
		} else if !bytes.Equal(keys[len(keys)-1], want) && !strings.Contains(text, `"`) {
			t.Fatalf("%q is not found as a string", text)
		}
	})
}

func TestTooManyAmbiguousKeys(t *testing.T) {
	t.Parallel()
	if _, err := groupKeys(slices.Repeat([]string{"1"}, maxAmbiguousKeys+1)); fault.KindOf(err) != fault.Invalid {
		t.Errorf("got %v", err)
	}
}
