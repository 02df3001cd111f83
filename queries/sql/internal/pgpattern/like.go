// Package pgpattern matches texts with the patterns of Postgres: LIKE, SIMILAR TO and regular expressions. It counts
// the work in the batch, so that a search ends within the limit of a row.
package pgpattern

import (
	"strings"
	"unicode"
	"unicode/utf8"

	"leat/dataflow"
	"leat/queries/sql/sqlstate"
)

var (
	errLastEscape = sqlstate.Errorf(sqlstate.InvalidEscapeSequence, "LIKE pattern must not end with escape character")
	errLongEscape = sqlstate.Errorf(sqlstate.InvalidEscapeSequence, "invalid escape string").
			WithHint("Escape string must be empty or one character.")
)

// Like reports whether a text matches a pattern of LIKE, or of ILIKE if fold is set.
func Like(b *dataflow.Batch, text, pattern string, fold bool) (bool, error) {
	const characterWork = 8
	var retryText, retryPattern string // what follows the last %
	for text != "" {
		want, size := utf8.DecodeRuneInString(pattern)
		wildcard := want == '_'
		switch pattern = pattern[size:]; {
		case want == '%' && pattern == "":
			return true, nil
		case want == '%':
			retryText, retryPattern = text, pattern
			continue
		case want == '\\' && pattern == "":
			return false, errLastEscape
		case want == '\\':
			want, size = utf8.DecodeRuneInString(pattern)
			pattern = pattern[size:]
		}
		got, width := utf8.DecodeRuneInString(text)
		text = text[width:]
		if size > 0 && (wildcard || got == want || fold && unicode.ToLower(got) == unicode.ToLower(want)) {
			continue
		}
		if retryPattern == "" {
			return false, nil
		}
		if err := b.Spend(characterWork * (len(retryText) - len(text))); err != nil {
			return false, err
		}
		_, width = utf8.DecodeRuneInString(retryText)
		retryText = retryText[width:]
		text, pattern = retryText, retryPattern
	}
	return strings.TrimLeft(pattern, "%") == "", nil
}

// PlainLike returns a faster test for a pattern of LIKE whose only special character is %, and nil for other patterns.
func PlainLike(pattern string) func(text string) bool {
	if strings.ContainsAny(pattern, `_\`) {
		return nil
	}
	parts := strings.Split(pattern, "%")
	if len(parts) == 1 {
		return func(text string) bool { return text == pattern }
	}
	return func(text string) bool {
		text, found := strings.CutPrefix(text, parts[0])
		for i := 1; found && i < len(parts)-1; i++ {
			_, text, found = strings.Cut(text, parts[i])
		}
		return found && strings.HasSuffix(text, parts[len(parts)-1])
	}
}

// WithBackslash rewrites a pattern of LIKE that has another escape character, or none if escape is empty.
func WithBackslash(pattern, escape string) (string, error) {
	if utf8.RuneCountInString(escape) > 1 {
		return "", errLongEscape
	}
	var out strings.Builder
	escaped := false
	for _, r := range pattern {
		begins := !escaped && string(r) == escape
		if begins || !escaped && r == '\\' {
			out.WriteByte('\\')
		}
		escaped = begins
		if !begins {
			out.WriteRune(r)
		}
	}
	return out.String(), nil
}

// FromSimilar returns the regular expression for a pattern of SIMILAR TO. The part between two escaped quotation marks
// is its only group, and what comes before that is as short as possible.
func FromSimilar(pattern, escape string) (string, error) {
	if utf8.RuneCountInString(escape) > 1 {
		return "", errLongEscape
	}
	var out strings.Builder
	marks, escaped := []string{"){1,1}?(", "){1,1}(?:"}, false
	depth, opened := 0, 0 // of brackets, and where the content of the outer ones begins
	for at, r := range pattern {
		text := string(r)
		switch {
		case escaped && r == '"' && depth == 0:
			if len(marks) == 0 {
				return "", sqlstate.Errorf(sqlstate.InvalidUseOfEscapeCharacter,
					"SQL regular expression may not contain more than two escape-double-quote separators")
			}
			text, marks = marks[0], marks[1:]
		case !escaped && text == escape:
			text = ""
		case escaped, r == '\\', depth == 0 && strings.ContainsRune(".^$", r):
			text = `\` + text
		case r == '[':
			if depth++; depth == 1 {
				opened = at + 1
			}
		case depth > 0:
			if r == ']' && strings.TrimPrefix(pattern[opened:at], "^") != "" {
				depth--
			}
		case r == '%':
			text = ".*"
		case r == '_':
			text = "."
		case r == '(':
			text = "(?:"
		}
		out.WriteString(text)
		escaped = text == ""
	}
	return "^(?:" + out.String() + ")$", nil
}
