package view

import (
	"bytes"
	"errors"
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
	for _, seed := range []string{"", "JFK", "5", "-0.0", "1e400", "0.10000000000000000001",
		"null", `"a"`, `{"a":[1]}`, " true ", "\xff", `"\ud800"`} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		keys, err := groupKeys([]string{text}, nil)
		if err == nil && len(keys) == 3 && keyValues(text)[0].Kind == codecs.Decimal { // the rest is as for a float
			keys = keys[1:]
		}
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
		exact, err := groupKeys([]string{string(quoted)}, nil)
		if want := codecs.AppendKey(nil, codecs.StringValue(text)); err != nil || len(exact) != 1 || !bytes.Equal(exact[0], want) {
			t.Fatalf("%q in quotes: %x, %v", text, exact, err)
		} else if !bytes.Equal(keys[len(keys)-1], want) && !strings.Contains(text, `"`) {
			t.Fatalf("%q is not found as a string", text)
		}
	})
}

func TestTooManyAmbiguousKeys(t *testing.T) {
	t.Parallel()
	if _, err := groupKeys(slices.Repeat([]string{"1"}, maxAmbiguousKeys+1), nil); fault.KindOf(err) != fault.Invalid {
		t.Errorf("got %v", err)
	}
}

// TestKeysOfFullJoin: a request may leave out the part of the key that only tells apart two rows with null keys.
func TestKeysOfFullJoin(t *testing.T) {
	t.Parallel()
	r := withRows(t, `{"name":"q","with":{"s":{"source":{"topic":"in","table":true},"group_by":["a"]}},`+
		`"join":{"type":"full","on":[["a","a"]],"left":{"query":"s"},"right":{"query":"s"}}}`,
		`5;5;1 "pair"`, `6;null;null "left"`, `null;null;null "null left"`, `null;null;1 "null right"`)
	for keys, want := range map[string]string{
		"5 5": `"pair"`, "5 5 1": `"pair"`, "6 null": `"left"`, "null null null": `"null left"`, "null null 1": `"null right"`,
		"5 5 null": "", "5": "",
	} {
		if row, err := r.View(t.Context(), "q", strings.Fields(keys), nil); string(row) != want || (err == nil) != (want != "") {
			t.Errorf("keys %s: row %s, want %s, error %v", keys, row, want, err)
		}
	}
}

// TestNoKeyWithWindows: the caller lists all groups after ErrNoKey, whether or not the query has windows.
func TestNoKeyWithWindows(t *testing.T) {
	t.Parallel()
	r := withRows(t, `{"name":"q","source":{"topic":"in"},"group_by":["a"],"window":{"tumbling":10}}`, `1;0 "row"`)
	if _, err := r.View(t.Context(), "q", nil, nil); !errors.Is(err, ErrNoKey) {
		t.Errorf("got %v", err)
	}
}
