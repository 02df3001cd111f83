package records

import (
	"bytes"
	"encoding/json"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"unicode/utf8"

	"leat/internal/fault"
	"leat/log"
)

func TestLines(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		in   string
		want []string
	}{
		{"", nil}, {"\n\r\n\n", nil}, {"a", []string{"a"}}, {"a\r\nb\n", []string{"a", "b"}},
		{"a\rb\r\r\n", []string{"a\rb\r"}}, {" \n", []string{" "}},
		{`"x"`, []string{"x"}}, {` "x" `, []string{"x"}}, {`"\u00e9\ud83d\ude00\/"`, []string{"é😀/"}},
		{`"\ud800"`, []string{`"\ud800"`}}, {`"\ude00\ud83d"`, []string{`"\ude00\ud83d"`}}, {`"a" "b"`, []string{`"a" "b"`}},
		{`"a`, []string{`"a`}}, {"\"\xff\"", []string{"\"\xff\""}}, {"\"\t\"", []string{"\"\t\""}}, {`""`, []string{""}},
		{`"\x"`, []string{`"\x"`}}, {`"\u12"`, []string{`"\u12"`}}, {"not json {", []string{"not json {"}},
	} {
		var block log.Block
		if err := (&Common{Limit: 100}).Lines(&block, []byte(c.in)); err != nil {
			t.Errorf("%q: %v", c.in, err)
		}
		if got := values(t, block); fmt.Sprintf("%q", got) != fmt.Sprintf("%q", c.want) {
			t.Errorf("%q: got %q, want %q", c.in, got, c.want)
		}
	}
	var block log.Block
	err := (&Common{Key: []byte("kk"), Limit: 5}).Lines(&block, []byte("12\n\n1234\n"))
	if fault.KindOf(err) != fault.TooLarge || fault.As(err).Detail["line"] != 3 {
		t.Errorf("got %v, want that line 3 is too long", err)
	}
}

func values(t testing.TB, block log.Block) (out []string) {
	t.Helper()
	if err := block.Check(); err != nil {
		t.Fatal(err)
	}
	cursor := block.Records(0, 0)
	for r, ok := cursor.Next(); ok; r, ok = cursor.Next() {
		out = append(out, string(r.Value))
	}
	return out
}

func FuzzLines(f *testing.F) {
	for _, seed := range []string{"", "a\r\n\n\"b\"", "\"\\ud83d\\ude00\"\n", "\xff\n \"x\" \r", "\"\\ud800\""} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, body []byte) {
		var block log.Block
		if err := (&Common{Limit: 1 << 20}).Lines(&block, bytes.Clone(body)); err != nil {
			t.Fatal(err)
		}
		var want []string
		for _, l := range strings.Split(string(body), "\n") {
			if l = strings.TrimSuffix(l, "\r"); l == "" {
				continue
			}
			want = append(want, jsonText(l))
		}
		if got := values(t, block); fmt.Sprintf("%q", got) != fmt.Sprintf("%q", want) {
			t.Fatalf("%q: got %q, want %q", body, got, want)
		}
	})
}

// jsonText is unquote by other means: encoding/json, and a scan for the escapes of
// lone surrogates, which it replaces silently.
func jsonText(line string) string {
	var text string
	trimmed := strings.Trim(line, " \t\r\n")
	if !utf8.ValidString(line) || !strings.HasPrefix(trimmed, `"`) || json.Unmarshal([]byte(line), &text) != nil {
		return line
	}
	escapes := regexp.MustCompile(`\\(u[0-9a-fA-F]{4}|.)`)
	high := -1 // where the last high surrogate ends
	for _, at := range escapes.FindAllStringIndex(trimmed, -1) {
		escape := trimmed[at[0]:at[1]]
		code := uint64(0)
		if len(escape) == 6 {
			code, _ = strconv.ParseUint(escape[2:], 16, 32)
		}
		low := code >= 0xDC00 && code <= 0xDFFF
		if low != (high == at[0]) || high >= 0 && high != at[0] {
			return line
		}
		high = -1
		if code >= 0xD800 && code <= 0xDBFF {
			high = at[1]
		}
	}
	if high >= 0 {
		return line
	}
	return text
}
