package jsontext

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"leat/internal/testenv"
)

// randomValue appends a valid value with up to depth levels. It has no white space but spaces.
func randomValue(b []byte, r *rand.Rand, depth int) []byte {
	pick := func(list ...string) string { return list[r.IntN(len(list))] }
	space := func() string { return pick("", "", "", "", " ", strings.Repeat(" ", r.IntN(70)*r.IntN(2))) }
	text := func() string {
		var s strings.Builder
		for range r.IntN(5) {
			s.WriteString(pick("a", "word", `\"`, `\\`, `\n`, `\u00e9`, `\ud83d\ude00`, "é", "{[", "]}", ":", ", ", "1",
				strings.Repeat("x", r.IntN(140)), strings.Repeat("語", r.IntN(50))))
		}
		return `"` + s.String() + `"`
	}
	if depth == 0 {
		return append(b, pick(text(), text(), "0", "-12.5", "1e9", "true", "false", "null", strings.Repeat("7", 70))...)
	}
	brackets := pick("[]", "{}")
	b = append(b, brackets[:1]+space()...)
	for k := range r.IntN(4) {
		if k > 0 {
			b = append(b, ","+space()...)
		}
		if brackets == "{}" {
			b = append(b, text()+space()+":"+space()...)
		}
		b = append(randomValue(b, r, r.IntN(depth)), space()...)
	}
	return append(b, brackets[1])
}

// checkMasks fails if the masks accept a text that skipParts does not, or find another end.
func checkMasks(t *testing.T, b []byte) (accepted bool) {
	t.Helper()
	if len(b) == 0 || b[0] != '[' && b[0] != '{' {
		return false
	}
	got := skipByMasks(b, 0)
	if want := skipParts(b, 1, 1, new(Fault)); got >= 0 && got != want {
		t.Fatalf("%q ends at %d, and at %d by masks", b, want, got)
	}
	return got >= 0
}

func needMasks(t testing.TB) {
	if !hasMasks() {
		t.Skip("the processor lacks AVX2, so only skipParts is used")
	}
}

func TestMasksAgreeWithTheScanner(t *testing.T) {
	t.Parallel()
	needMasks(t)
	const hostile = "\"\\{}[]:, 0-e.tx\x01\n\xc3\xa9"
	r := testenv.Rand(t)
	for range 3000 {
		b := randomValue(nil, r, 1+r.IntN(5))
		if !checkMasks(t, b) || !checkMasks(t, append(bytes.Clone(b), `]},"x":1]`...)) {
			t.Fatalf("the masks do not accept %q", b)
		}
		for range 30 {
			at, other := r.IntN(len(b)), []byte{hostile[r.IntN(len(hostile))]}
			checkMasks(t, bytes.Join([][]byte{b[:at], other[:r.IntN(2)], b[at+r.IntN(2):]}, nil))
			checkMasks(t, b[:at])
		}
	}
}

// All short sequences of tokens, with the border of a block before each of their bytes.
func TestMasksKnowTheGrammar(t *testing.T) {
	t.Parallel()
	needMasks(t)
	tokens := []string{"{", "}", "[", "]", ":", ",", `""`, "1", " "}
	count := 0
	var extend func(text string, left int)
	extend = func(text string, left int) {
		count++
		for _, start := range []string{"[", "{"} {
			b := []byte(start + strings.Repeat(" ", blockBytes-1-count%(len(text)+1)) + text)
			if checkMasks(t, b) != (skipParts(b, 1, 1, new(Fault)) >= 0) {
				t.Fatalf("the masks do not accept %q", b)
			}
		}
		for _, token := range tokens[:min(left, 1)*len(tokens)] {
			extend(text+token, left-1)
		}
	}
	extend("", testenv.Count(5, 6))
}

func TestSkipLimitsTheDepth(t *testing.T) {
	t.Parallel()
	for _, levels := range []int{1, maskedDepth, maskedDepth + 1, 64, 65, 130} {
		b := []byte(strings.Repeat(`{"":`, levels) + "1" + strings.Repeat("}", levels) + strings.Repeat(" ", blockBytes))
		end := len(b) - blockBytes
		for around, want := range map[int]int{0: end, MaxDepth - levels: end, MaxDepth - levels + 1: -1} {
			if got := Skip(b, 0, around, new(Fault)); got != want {
				t.Errorf("%d levels within %d: got %d, want %d", levels, around, got, want)
			}
		}
	}
}

func FuzzMasks(f *testing.F) {
	needMasks(f)
	r := rand.New(rand.NewPCG(1, 2))
	for range 20 {
		f.Add(randomValue(nil, r, 4))
	}
	f.Fuzz(func(t *testing.T, b []byte) { checkMasks(t, b) })
}

func BenchmarkSkip(b *testing.B) {
	const item = `{"sku":"a81f3c09d2","name":"blue cotton shirt","quantity":2,"price":19.99,"tags":["large","winter"]}`
	for _, value := range []string{
		`[]`, `[1,2]`, `{"id":17,"ok":true}`, `{"lat":48.13743,"lon":11.57549,"city":"Berlin"}`, item,
		"[" + strings.Repeat(item+",", 9) + item + "]", `{"vector":[` + strings.Repeat("0.125,", 99) + "1]}",
	} {
		text, f := []byte(value+`,"next":"`+strings.Repeat("x", blockBytes)+`"}`), new(Fault)
		b.Run(fmt.Sprint(len(value), "/chosen"), func(b *testing.B) {
			for b.Loop() {
				Skip(text, 0, 1, f)
			}
		})
		b.Run(fmt.Sprint(len(value), "/portable"), func(b *testing.B) {
			for b.Loop() {
				skipParts(text, 1, 2, f)
			}
		})
	}
}
