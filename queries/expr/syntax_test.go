package expr

import (
	"fmt"
	"strings"
	"testing"
)

// TestSyntaxErrors has frequent mistakes. The message names the place and what to write instead.
func TestSyntaxErrors(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"> 5":                "1: a value is missing before >",
		"a >":                "4: a value is missing after >",
		"a > > 5":            "5: a value is missing after >",
		"a <> ":              "6: a value is missing after <>",
		"a = = 5":            "5: a value is missing after =",
		"a > 5 AND":          "7: a value is missing after AND",
		"AND a > 5":          "1: a value is missing before AND",
		"a > 5 and or b":     "11: a value is missing after and",
		"not":                "4: a value is missing after not",
		"a > ()":             "6: a value is missing between ( and )",
		"all(a, # > )":       "12: a value is missing after >",
		"any(a)":             "6: an argument is missing before )",
		"a.":                 "2: a name is missing after the dot",
		`status == "ok`:      `11: the text is not closed; write " at its end`,
		`status = 'ok and b`: "10: the text is not closed; write ' at its end",
		`status == ok"`:      `13: the text has no opening quote; write " at its beginning`,
		"a == 'b\nc'":        `6: the text continues on another line; write \n for a line break, or put the text between backquotes`,
		"a == 'it's'":        "10: the text ends before s; a ' within a text is written twice",
		`a matches '\d+'`:    `11: write a \ in a text as \\, or put the text between backquotes`,
		"a > 5,":             "6: a comma separates only arguments and the values of a list; join conditions with and",
		"a > 5, b < 3":       "6: a comma separates only arguments and the values of a list; join conditions with and",
		"round(a,,2)":        "9: a value is missing next to the comma; write it, or remove the comma",
		"a in [,1]":          "7: a value is missing next to the comma; write it, or remove the comma",
		"a in (1,2":          "6: ( is not closed; write )",
		"(a > 5":             "1: ( is not closed; write )",
		"(a > 5]":            "1: ( is not closed; write )",
		"a > 5)":             "6: ) has no ( before it",
		"status 'ok'":        "8: an operator is missing between status and 'ok', like ==, + or and",
		"a > 5 b < 3":        "7: an operator is missing between 5 and b, like ==, + or and",
		"a not b":            "3: not must come before a condition: not (a > 5)",
		"a ? 1":              "6: ? needs two values: condition ? a : b",
		"a > 5 -- large":     "7: -- does not begin a comment here; write /* … */",
		"if a > 5 then 1":    "1: if is not available; write condition ? a : b",
		"a > 5 # large":      "7: # does not begin a comment; write /* … */",
		"a > 5 /* large":     "7: the comment is not closed; write */ at its end",
		"a = €5":             "5: € is not part of the language; a text is written in quotes",
		"a > 15m":            `5: 15m is not a number; a duration is written duration("15m")`,
		"a == 0x":            "6: 0x is not a number",
		"a == 1.2.3":         "6: 1.2.3 is not a number",
		"a ?? b + 1":         "8: ?? needs parentheses next to other operators: (a ?? 0) + 1",
	} {
		_, err := compileText(text)
		column, message, _ := strings.Cut(want, ": ")
		want = fmt.Sprintf("%s (column %s of the expression)", message, column)
		if got := fmt.Sprint(err); !strings.HasPrefix(got, message) || !strings.HasSuffix(got, want[len(message):]) {
			t.Errorf("%s\n got %s\nwant %s", text, got, want)
		}
	}
}

// FuzzSyntaxErrors: no text makes the search for a mistake panic, or names a place outside the text.
func FuzzSyntaxErrors(f *testing.F) {
	for _, text := range []string{"a >", "'", "/*", "a == 'x", ")", "", "é >", "a\x00b", "let x = ", "a ? (", "\\"} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		_, _, failure := newWalker(text, nil)
		if failure != nil && (failure.message == "" || failure.at > len([]rune(text))) {
			t.Errorf("%q: %+v", text, failure)
		}
	})
}
