package sqltext

import (
	"iter"
	"strings"
)

// Same reports whether two valid statements differ only in comments, white space, semicolons at the end, and the case
// of words without quotes.
func Same(a, b string) bool {
	if a == b {
		return true
	}
	next, stop := iter.Pull(Tokens(b, 0))
	defer stop()
	var beforeA, beforeB Token
	for x := range Tokens(a, 0) {
		if x.Text == ";" {
			break
		}
		y, _ := next()
		if x.Text != y.Text && (!isWord(x) || foldASCII(x.Text) != foldASCII(y.Text)) {
			return false
		}
		if mayJoin(beforeA, x) && (beforeA.End() == x.Offset) != (beforeB.End() == y.Offset) {
			return false
		}
		beforeA, beforeB = x, y
	}
	rest, more := next()
	return !more || rest.Text == ";"
}

func isWord(t Token) bool { return isLetter(t.Text[0]) && !strings.HasSuffix(t.Text, "'") }

// foldASCII folds a name as Postgres does.
func foldASCII(word string) string {
	return strings.Map(func(r rune) rune {
		if 'A' <= r && r <= 'Z' {
			return r - 'A' + 'a'
		}
		return r
	}, word)
}

// mayJoin reports whether Postgres may read first and second as one token if they are adjacent, as in <=, 1.5 and
// x'1F'.
func mayJoin(first, second Token) bool {
	const punctuation, operators = "(),[]", "+-*/<>=~!@#%^|?:"
	if first.Text == "" || strings.Contains(punctuation, first.Text) || strings.Contains(punctuation, second.Text) {
		return false
	}
	isOperator := func(t Token) bool { return len(t.Text) == 1 && strings.Contains(operators, t.Text) }
	switch {
	case first.Text == "&" || second.Text == "&": // U&'…'
		return true
	case isOperator(first) && isOperator(second): // a sign never ends an operator of comparison or arithmetic
		return !second.Is("+", "-") || !first.Is("=", "<", ">", "*", "/", "+", "-")
	case isOperator(first) || isOperator(second):
		return false
	case isWord(first) && len(first.Text) > 1: // only single letters are prefixes of strings
		return false
	}
	return true
}

// Mentions returns the words of statement that may be names, in lower case and without their quotes.
func Mentions(statement string) iter.Seq[string] {
	return func(yield func(string) bool) {
		for t := range Tokens(statement, 0) {
			if (isWord(t) || t.Text[0] == '"') && !yield(strings.ToLower(strings.Trim(t.Text, `"`))) {
				return
			}
		}
	}
}

// LastWord returns the part of a name after its last dot, in lower case. A statement can only name a table if one of
// its Mentions has the same LastWord, as orders, shop.orders and "shop.orders" do.
func LastWord(name string) string { return strings.ToLower(name[strings.LastIndexByte(name, '.')+1:]) }

// Bare removes the comments and semicolons around a statement or an expression, so that other text can follow it.
func Bare(text string) string {
	for piece := range Split(text) {
		return piece.Text
	}
	return ""
}
