// Package sqltext examines the text of SQL without parsing it. It splits scripts into statements, refuses statements
// that would take the parser too long, and recognizes the syntax of other dialects.
package sqltext

import (
	"iter"
	"strings"
)

// Token is a word, a quoted string or name with its quotes, a run of digits, or any other single byte.
type Token struct {
	Text   string
	Offset int // of its first byte
}

// End returns the offset after the token.
func (t Token) End() int { return t.Offset + len(t.Text) }

// Is reports whether the token is one of the words, in any case.
func (t Token) Is(words ...string) bool {
	for _, word := range words {
		if len(word) == len(t.Text) && strings.EqualFold(word, t.Text) {
			return true
		}
	}
	return false
}

// Tokens returns the tokens of text, starting at offset and skipping comments. Strings and comments end where they do
// in Postgres. An unterminated string or comment is one token up to the end of text, so that the parser reports it.
func Tokens(text string, offset int) iter.Seq[Token] {
	return func(yield func(Token) bool) {
		for at := skipSpace(text, offset); at < len(text); {
			end := at + tokenLength(text[at:])
			if !yield(Token{text[at:end], at}) {
				return
			}
			at = skipSpace(text, end)
		}
	}
}

// MayHaveLostLines reports whether a text is a single line that has -- after its last token. If its lines have been
// joined, as curl -d does with a file, that comment hides the rest of the statement.
func MayHaveLostLines(text string) bool {
	if !strings.Contains(text, "--") || strings.ContainsAny(text, "\r\n") {
		return false
	}
	end := 0
	for t := range Tokens(text, 0) {
		end = t.End()
	}
	return end > 0 && strings.Contains(text[end:], "--")
}

func isDigit(c byte) bool  { return '0' <= c && c <= '9' }
func isLetter(c byte) bool { return 'a' <= c|0x20 && c|0x20 <= 'z' || c == '_' || c >= 0x80 }

// skipSpace returns the first offset at or after at that is not in white space or a comment.
func skipSpace(text string, at int) int {
	for at < len(text) {
		switch rest := text[at:]; {
		case rest[0] == ' ' || '\t' <= rest[0] && rest[0] <= '\r':
			at++
		case strings.HasPrefix(rest, "--"):
			at += span(rest, 2, func(c byte) bool { return c != '\n' && c != '\r' })
		case strings.HasPrefix(rest, "/*"):
			length, closed := commentLength(rest)
			if !closed {
				return at
			}
			at += length
		default:
			return at
		}
	}
	return at
}

// commentLength returns the length of the block comment at the start of text. Block comments can be nested.
func commentLength(text string) (length int, closed bool) {
	for depth := 0; length+1 < len(text); length++ {
		switch text[length : length+2] {
		case "/*":
			depth++
			length++
		case "*/":
			if depth--; depth == 0 {
				return length + 2, true
			}
			length++
		}
	}
	return 0, false
}

func span(text string, at int, belongs func(byte) bool) int {
	for at < len(text) && belongs(text[at]) {
		at++
	}
	return at
}

func tokenLength(text string) int {
	switch c := text[0]; {
	case c == '\'' || c == '"':
		return quotedLength(text, false)
	case c|0x20 == 'e' && strings.HasPrefix(text[1:], "'"):
		return 1 + quotedLength(text[1:], true)
	case isLetter(c):
		return span(text, 1, func(c byte) bool { return isLetter(c) || isDigit(c) || c == '$' })
	case isDigit(c) || c == '$' && len(text) > 1 && isDigit(text[1]):
		return span(text, 1, isDigit)
	case c == '$':
		tag := span(text, 1, func(c byte) bool { return isLetter(c) || isDigit(c) }) + 1
		if tag > len(text) || text[tag-1] != '$' {
			return 1
		}
		if body := strings.Index(text[tag:], text[:tag]); body >= 0 {
			return body + 2*tag
		}
		return len(text)
	case strings.HasPrefix(text, "/*"):
		return len(text)
	}
	return 1
}

// quotedLength returns the length of the quoted string or name at the start of text. If escapes is true, backslashes
// are escapes, and a string that directly follows continues this one, with the same escapes.
func quotedLength(text string, escapes bool) int {
	quote := text[0]
	for at := 1; at < len(text); at++ {
		if escapes && text[at] == '\\' {
			at++
		} else if text[at] == quote {
			next := at + 1
			if escapes {
				next = skipSpace(text, next)
			}
			if next == len(text) || text[next] != quote {
				return at + 1
			}
			at = next
		}
	}
	return len(text)
}
