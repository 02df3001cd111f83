package expr

import (
	"fmt"
	"slices"
	"strings"
	"unicode"

	"leat/codecs"
)

// syntaxError says what is wrong with an expression that the parser refuses, and what to write instead. at is the place
// that the parser names, and said is its message.
func syntaxError(text string, at int, said string) *parseError {
	s := &rewriter{source: []rune(text)}
	s.tokens = tokenize(s.source)
	ends := strings.Contains(said, "EOF") // whose place is that of the character before
	for s.at < len(s.tokens)-1 && (ends || s.peek(0).to <= at) {
		s.at++
	}
	t := s.peek(0)
	failure := &parseError{at: t.from}
	switch {
	case strings.HasPrefix(said, "unexpected"), strings.HasPrefix(said, "expected name"):
		failure.at, failure.message = s.unexpected(t)
	case strings.HasPrefix(said, "expected"):
		failure.message = "an argument is missing before " + t.text
	case strings.HasPrefix(said, "literal not terminated"):
		failure.at, failure.message = s.openText()
	case strings.HasPrefix(said, "unclosed comment"):
		failure.at, failure.message = s.unread(), "the comment is not closed; write */ at its end"
	case strings.HasPrefix(said, "unrecognized character"):
		failure.message = t.text + " is not part of the language; a text is written in quotes"
	case strings.HasPrefix(said, "bad number syntax"), strings.HasPrefix(said, "invalid") && t.kind == tokenNumber:
		failure.message = notANumber(t.text)
	case strings.HasPrefix(said, "invalid char escape"):
		failure.message = `write a \ in a text as \\, or put the text between backquotes`
	case strings.HasPrefix(said, "compilation failed"):
		failure.message = fmt.Sprintf("the expression has more than %d parts", maxNodes)
	case strings.Contains(said, "cannot be mixed"):
		failure.message = "?? needs parentheses next to other operators: (a ?? 0) + 1"
	default:
		failure.message = said
	}
	return failure
}

// openText finds the text that has no end.
func (s *rewriter) openText() (at int, message string) {
	for _, t := range s.tokens {
		if t.kind == tokenText && t.text[0] != '`' && strings.Contains(t.text, "\n") {
			return t.from, `the text continues on another line; write \n for a line break, or put the text between backquotes`
		}
	}
	at = s.unread()
	if at == len(s.source)-1 {
		return at, fmt.Sprintf("the text has no opening quote; write %c at its beginning", s.source[at])
	}
	return at, fmt.Sprintf("the text is not closed; write %c at its end", s.source[at])
}

// unread is where the text or comment begins that tokenize could not read.
func (s *rewriter) unread() int {
	from := 0
	if len(s.tokens) > 1 {
		from = s.tokens[len(s.tokens)-2].to
	}
	for from < len(s.source)-1 && unicode.IsSpace(s.source[from]) {
		from++
	}
	return from
}

// unexpected explains why a token cannot stand where it does, and finds the place of the mistake.
func (s *rewriter) unexpected(t token) (at int, message string) {
	before, open := s.peek(-1), s.openBracket()
	closes := t.is(")", "]", "}")
	ends := t.kind == tokenEnd || closes || t.is(",")
	switch {
	case closes && open.text == "":
		return t.from, fmt.Sprintf("%s has no %s before it", t.text, opening[t.text])
	case t.is(",") && before.is(",", "(", "["), closes && before.is(","):
		return t.from, "a value is missing next to the comma; write it, or remove the comma"
	case closes && before.text == open.text:
		return t.from, fmt.Sprintf("a value is missing between %s and %s", open.text, t.text)
	case t.is(".", "?."), before.is(".", "?."):
		return t.from, "a name is missing after the dot"
	case before.is("if"):
		return before.from, "if is not available; write condition ? a : b"
	case before.is("-", "!", "not") && t.kind == tokenEnd:
		return t.from, "a value is missing after " + before.text
	case before.is("not") && t.startsOperand():
		return before.from, "not must come before a condition: not (a > 5)"
	case before.joinsOperands() && !s.peek(-2).endsOperand() && !s.peek(-2).is("#"):
		return before.from, "a value is missing before " + before.text
	case before.joinsOperands() && (ends || t.joinsOperands()):
		return t.from, "a value is missing after " + before.text
	case t.joinsOperands() && !before.endsOperand():
		return t.from, "a value is missing before " + t.text
	case t.joinsOperands() && s.peek(1).kind == tokenEnd:
		return t.from, "a value is missing after " + t.text
	case open.text != "" && !s.comes(closing[open.text]):
		return open.from, fmt.Sprintf("%s is not closed; write %s", open.text, closing[open.text])
	case t.kind == tokenEnd && slices.ContainsFunc(s.tokens, func(t token) bool { return t.is("?") }):
		return t.from, "? needs two values: condition ? a : b"
	case t.is(",") && open.text == "":
		return t.from, "a comma separates only arguments and the values of a list; join conditions with and"
	case t.is("#"):
		return t.from, "# does not begin a comment; write /* … */"
	case before.kind == tokenText && before.to == t.from && t.kind == tokenWord && before.text[0] == '\'':
		return t.from, "the text ends before " + t.text + "; a ' within a text is written twice"
	case before.endsOperand() && t.startsOperand():
		return t.from, fmt.Sprintf("an operator is missing between %s and %s, like ==, + or and", before.text, t.text)
	case t.kind == tokenEnd:
		return t.from, "the expression ends too early"
	case t.kind == tokenNumber:
		return t.from, notANumber(t.text)
	}
	return t.from, t.text + " is not allowed here"
}

var (
	opening = map[string]string{")": "(", "]": "[", "}": "{"}
	closing = map[string]string{"(": ")", "[": "]", "{": "}"}
)

// openBracket returns the innermost bracket that is open at the present token, the zero token if none is.
func (s *rewriter) openBracket() token {
	depth := 0
	for by := -1; s.at+by >= 0; by-- {
		switch t := s.peek(by); {
		case t.is(")", "]", "}"):
			depth++
		case t.is("(", "[", "{"):
			if depth == 0 {
				return t
			}
			depth--
		}
	}
	return token{}
}

// comes reports whether the present token or a later one is a symbol.
func (s *rewriter) comes(symbol string) bool {
	return slices.ContainsFunc(s.tokens[s.at:], func(t token) bool { return t.is(symbol) })
}

// joinsOperands reports whether t stands between two operands.
func (t token) joinsOperands() bool {
	return t.is("and", "or", "not", "is", "in", "contains", "startswith", "endswith", "matches", "=", "==", "===", "<>",
		"!=", "!==", "<", "<=", ">", ">=", "&&", "||", "+", "-", "*", "/", "%", "**", "^", "??", "?", ":", "|", "..")
}

// notANumber returns the message for a word that begins with a digit.
func notANumber(text string) string {
	if _, err := codecs.ParseDuration(text); err == nil {
		return fmt.Sprintf("%s is not a number; a duration is written duration(%[1]q)", text)
	}
	return text + " is not a number"
}
