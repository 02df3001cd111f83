package expr

import (
	"fmt"
	"slices"
	"strings"
	"unicode"

	"leat/codecs"
	"leat/queries/expr/functions"
)

// Users write SQL syntax, and names as they are in their records. Unambiguous spellings are rewritten here for the
// parser. For others, the error says what to write instead. All expressions that the parser accepts keep their meaning,
// except that null is not a field.

// token is a token of an expression. The rules are laxer than those of the parser.
type token struct {
	kind     tokenKind
	text     string
	from, to int // in characters
}

type tokenKind uint8

const (
	tokenEnd  tokenKind = iota
	tokenWord           // a name or a keyword, optionally preceded by @
	tokenNumber
	tokenText   // a string with its quotes
	tokenSymbol // an operator or a bracket
)

// rewriter rewrites one expression.
type rewriter struct {
	source  []rune
	tokens  []token // ends with tokenEnd
	at      int     // index into tokens
	text    strings.Builder
	origin  []int // for each character of text, its position in the source
	closing []int // tokens before which an added bracket has to be closed
	failure *parseError
}

// rewrite rewrites an expression for the parser. origin has, for each character of the result,
// its position in the text.
func rewrite(text string) (rewritten string, origin []int, failure *parseError) {
	s := &rewriter{source: []rune(text)}
	s.tokens = tokenize(s.source)
	if s.tokens[0].is("let") { // the only place of a single =
		return text, identity(len(s.source)), nil
	}
	copied := 0
	for s.at < len(s.tokens)-1 && s.failure == nil {
		s.closeBrackets()
		t := s.tokens[s.at]
		s.copy(copied, t.from)
		s.rewriteToken()
		copied = s.tokens[s.at-1].to
	}
	s.closeBrackets()
	s.copy(copied, len(s.source))
	return s.text.String(), append(s.origin, len(s.source)), s.failure
}

// closeBrackets writes the closing brackets that belong before the current token.
func (s *rewriter) closeBrackets() {
	for len(s.closing) > 0 && s.at >= s.closing[len(s.closing)-1] {
		s.closing = s.closing[:len(s.closing)-1]
		s.replace(")", 0)
	}
}

// identity returns the origin of a text that was not rewritten.
func identity(n int) []int {
	origin := make([]int, n+1)
	for i := range origin {
		origin[i] = i
	}
	return origin
}

// copy copies characters of the source.
func (s *rewriter) copy(from, to int) {
	for i := from; i < to; i++ {
		s.text.WriteRune(s.source[i])
		s.origin = append(s.origin, i)
	}
}

// replace writes text in place of the next tokens.
func (s *rewriter) replace(text string, tokens int) {
	for _, r := range text {
		s.text.WriteRune(r)
		s.origin = append(s.origin, s.tokens[s.at].from)
	}
	s.at += tokens
}

func (s *rewriter) fail(t token, format string, args ...any) {
	if s.failure == nil {
		s.failure = &parseError{at: t.from, message: fmt.Sprintf(format, args...)}
	}
	s.at = len(s.tokens) - 1
}

// peek returns a token relative to the current one; the zero token if there is none.
func (s *rewriter) peek(by int) token {
	if i := s.at + by; i >= 0 && i < len(s.tokens) {
		return s.tokens[i]
	}
	return token{}
}

func (t token) is(texts ...string) bool {
	return (t.kind == tokenWord || t.kind == tokenSymbol) && slices.Contains(texts, strings.ToLower(t.text))
}

// isOperator reports whether the parser takes the word as an operator.
func (t token) isOperator() bool {
	if t.kind != tokenWord {
		return false
	}
	switch t.text {
	case "and", "or", "not", "in", "matches", "contains", "startsWith", "endsWith", "let", "if", "else":
		return true
	}
	return false
}

// endsOperand reports whether an operand may end with t.
func (t token) endsOperand() bool {
	return t.kind == tokenWord && !t.isOperator() || t.kind == tokenNumber || t.kind == tokenText || t.is(")", "]", "}")
}

func (t token) startsOperand() bool {
	return t.kind == tokenWord && (!t.isOperator() || t.text == "not") || t.kind == tokenNumber ||
		t.kind == tokenText || t.is("(", "[", "-", "!")
}

// rewriteToken rewrites the construct that begins with the current token.
func (s *rewriter) rewriteToken() {
	t := s.peek(0)
	if t.kind == tokenSymbol || t.kind == tokenWord {
		if message := s.foreign(t); message != "" {
			s.fail(t, "%s", message)
			return
		}
	}
	switch {
	case t.kind == tokenSymbol:
		s.symbol(t)
	case t.kind == tokenWord && !s.peek(-1).is(".", "?."):
		if !s.keyword(t) {
			s.name()
		}
	case t.kind == tokenText && s.continuesString(1):
		s.doubledQuotes()
	default:
		s.copyTokens(1)
	}
}

// continuesString reports whether a token continues the string before it: SQL doubles a single
// quote inside a string.
func (s *rewriter) continuesString(by int) bool {
	t, before := s.peek(by), s.peek(by-1)
	return t.kind == tokenText && t.from == before.to && t.text[0] == '\'' && before.text[0] == '\''
}

// doubledQuotes rewrites a string with doubled quotes as one string.
func (s *rewriter) doubledQuotes() {
	text, n := strings.TrimSuffix(s.peek(0).text, "'"), 1
	for ; s.continuesString(n); n++ {
		next := s.peek(n).text
		text += `\'` + next[1:len(next)-1]
	}
	s.replace(text+"'", n)
}

// copyTokens copies the next tokens unchanged.
func (s *rewriter) copyTokens(tokens int) {
	s.copy(s.tokens[s.at].from, s.tokens[s.at+tokens-1].to)
	s.at += tokens
}

func (s *rewriter) symbol(t token) {
	switch {
	case t.text == "=" || t.text == "===":
		s.replace("==", 1)
	case t.text == "<>" || t.text == "!==":
		s.replace("!=", 1)
	case t.text == ";" && s.peek(1).kind == tokenEnd:
		s.replace(" ", 1)
	case t.text == "." && (s.peek(1).text != "" && s.peek(1).text[0] == '@' || s.nameTokens(1) > 1):
		n := max(1, s.nameTokens(1))
		s.replace(s.quotedName(1, n), 1+n)
	case t.text == "{" && s.peek(2).is(":") && s.peek(-1).is(",") && s.isInCall(takesElements):
		// Without parentheses, it would be a block around the expression for the elements.
		s.closing = append(s.closing, s.afterBrace())
		s.replace("(", 0)
		s.copyTokens(1)
	case t.text == "*" && s.peek(-1).is("(") && s.peek(1).is(")") && s.peek(-2).is("count"):
		s.replace(" ", 1)
	default:
		s.copyTokens(1)
	}
}

// afterBrace returns the index of the token after the object that begins with the current one.
func (s *rewriter) afterBrace() int {
	depth := 0
	for i := s.at; i < len(s.tokens)-1; i++ {
		if s.tokens[i].is("{") {
			depth++
		} else if s.tokens[i].is("}") {
			depth--
		}
		if depth == 0 {
			return i + 1
		}
	}
	return len(s.tokens)
}

// quotedName returns the name that consists of some tokens, counted from the current one, as a
// quoted name in brackets.
func (s *rewriter) quotedName(from, tokens int) string {
	name := string(s.source[s.peek(from).from:s.peek(from+tokens-1).to])
	return "[" + string(codecs.AppendJSONString(nil, name)) + "]"
}

// name copies a name, or quotes it if the parser would not accept it.
func (s *rewriter) name() {
	if n := s.nameTokens(0); n > 1 || s.peek(0).text[0] == '@' {
		n = max(n, 1)
		name := s.quotedName(0, n)
		if s.peek(-1).is("{", ",") && s.peek(n).is(":") { // of a member
			name = name[1 : len(name)-1]
		}
		s.replace(name, n)
		return
	}
	s.copyTokens(1)
}

// nameTokens counts the tokens of a name with spaces in it, like Date Time: words with nothing
// between them, followed by something that may follow a field.
func (s *rewriter) nameTokens(from int) (n int) {
	for {
		t := s.peek(from + n)
		if t.kind != tokenWord || t.isOperator() || s.sqlWord(from+n) && (n > 0 || !capitalized(t.text)) {
			break
		}
		n++
	}
	next := s.peek(from + n)
	word := next.kind == tokenWord && !next.isOperator()
	if n > 1 && (word || next.kind == tokenNumber || next.kind == tokenText || next.is("(")) {
		return 0
	}
	return n
}

// sqlWord reports whether a word between other words is a keyword of SQL. Keywords are written in
// small or in capital letters, so Order Date and Case Number are names.
func (s *rewriter) sqlWord(at int) bool {
	t := s.peek(at)
	switch {
	case t.is("group", "order"):
		return s.peek(at + 1).is("by")
	case t.is("case", "as", "distinct", "select", "where", "from", "having", "exists"), textOperator(t) != "":
		return !capitalized(t.text)
	}
	return t.is("and", "or", "not", "in", "is", "null", "like", "ilike", "rlike", "regexp", "between")
}

// textOperator returns the operator on texts whose name differs from t only in case, "" if there is none.
func textOperator(t token) string {
	for _, name := range []string{"contains", "startsWith", "endsWith", "matches"} {
		if t.kind == tokenWord && strings.EqualFold(t.text, name) {
			return name
		}
	}
	return ""
}

// capitalized reports whether only the first letter is a capital.
func capitalized(word string) bool {
	return len(word) > 1 && word[0] >= 'A' && word[0] <= 'Z' && word[1:] == strings.ToLower(word[1:])
}

// keyword rewrites a keyword of SQL, or fails with an error that says what to write instead. It returns false if the
// word is not a keyword.
func (s *rewriter) keyword(t token) bool {
	before, next := s.peek(-1), s.peek(1)
	between := before.endsOperand() && next.startsOperand()
	switch {
	case next.is("(") && functionIgnoringCase(t.text) != t.text:
		s.replace(functionIgnoringCase(t.text), 1)
	case t.is("null") && !next.is("(", "[", ".", "?."):
		s.replace("nil", 1)
	case t.is("true", "false") && t.text != strings.ToLower(t.text) && !next.is("(", "[", ".", "?."):
		s.replace(strings.ToLower(t.text), 1)
	case t.is("in") && before.endsOperand() || t.is("in") && before.is("not"):
		return s.in()
	case t.is("not") && (!before.endsOperand() || before.is("and", "or")) && next.startsOperand() && s.negated(t) > 0:
		s.closing = append(s.closing, s.at+s.negated(t))
		s.replace("not (", 1)
	case t.is("and", "or") && between, t.is("not") && next.startsOperand():
		s.replace(strings.ToLower(t.text), 1)
	case textOperator(t) != "" && between:
		s.replace(textOperator(t), 1)
	case t.is("is") && before.endsOperand() && next.is("not") && s.peek(2).is("true", "false"): // also true of null
		s.replace("not in ["+strings.ToLower(s.peek(2).text)+"]", 3)
	case t.is("is") && before.endsOperand() && next.is("not"):
		s.replace("!=", 2)
	case t.is("is") && between:
		s.replace("==", 1)
	case t.is("like", "ilike", "rlike", "regexp") && (before.endsOperand() || before.is("not")) && next.startsOperand():
		s.fail(t, "%s is not available in expressions; write %s", strings.ToLower(t.text),
			s.patternInstead(t, next))
	case t.is("between") && (before.endsOperand() || before.is("not")) && next.startsOperand():
		low, high := next.text, s.peek(3).text
		if next.kind != tokenNumber && next.kind != tokenText || !s.peek(2).is("and") || high == "" {
			low, high = "1", "5"
		}
		s.fail(t, "between is not available in expressions; write %[1]s >= %[2]s and %[1]s <= %[3]s",
			s.operand(), low, high)
	case t.is("case") && next.kind == tokenWord && !capitalized(t.text):
		s.fail(t, "case is not available in expressions; write condition ? a : b")
	case t.is("if", "iif") && next.is("("):
		s.fail(t, "if is not available; write condition ? a : b")
	case t.is("distinct") && before.is("(") && next.startsOperand() && !next.is("("):
		s.fail(t, "distinct is not available in expressions; the aggregate is written count_distinct(x)")
	case t.is("as") && between:
		s.fail(t, `as is not available in expressions; to name a value, write {"total": "sum(x)"}; to convert it, write `+
			`int(x), float(x) or string(x)`)
	case t.is("where", "having", "select", "filter") && !capitalized(t.text) && before.kind == tokenEnd &&
		next.startsOperand() && !next.is("(", "[", "-"):
		s.fail(t, "an expression cannot begin with %s: remove that word", strings.ToLower(t.text))
	default:
		return false
	}
	return true
}

// functionIgnoringCase returns the function or aggregate whose name differs only in case, or else
// name.
func functionIgnoringCase(name string) string {
	known := append(functions.Names(), aggregateNames...)
	at := slices.IndexFunc(known, func(k string) bool { return strings.EqualFold(k, name) })
	if at < 0 || slices.Contains(known, name) {
		return name
	}
	return known[at]
}

// in rewrites the list of an in from parentheses, as in SQL, to brackets.
func (s *rewriter) in() bool {
	if !s.peek(1).is("(") {
		s.replace("in", 1)
		return true
	}
	end, literals := 2, 0
	for ; ; end++ {
		t := s.peek(end)
		if t.kind != tokenText && t.kind != tokenNumber && !t.is(",", "-", "true", "false", "null", "nil") {
			break
		}
		if !t.is(",", "-") {
			literals++
		}
	}
	if !s.peek(end).is(")") || literals == 0 {
		s.replace("in", 1)
		return true
	}
	s.replace("in", 1)
	s.replace(" [", 1)
	for i := 2; i < end; i++ {
		if s.peek(0).is("null") {
			s.replace("nil", 1)
			continue
		}
		s.copyTokens(1)
	}
	s.replace("]", 1)
	return true
}

// operand returns the field before the current token; "x" if that is not a field.
func (s *rewriter) operand() string {
	by := -1
	for s.peek(by).kind == tokenWord && s.peek(by-1).is(".") {
		by -= 2
	}
	if s.peek(by).kind != tokenWord || s.peek(by).isOperator() {
		return "x"
	}
	return string(s.source[s.peek(by).from:s.peek(-1).to])
}

// likeInstead returns what to write for a pattern of LIKE.
func likeInstead(pattern token) string {
	const general = `x contains "a", x startsWith "a", x endsWith "a" or x matches "^a.*b$"`
	if pattern.kind != tokenText || len(pattern.text) < 3 {
		return general
	}
	p := pattern.text[1 : len(pattern.text)-1]
	core := strings.Trim(p, "%")
	quoted := string(codecs.AppendJSONString(nil, core))
	switch {
	case core == "" || strings.ContainsAny(core, `%_\`):
		return general
	case p == "%"+core+"%":
		return "x contains " + quoted
	case p == core+"%":
		return "x startsWith " + quoted
	case p == "%"+core:
		return "x endsWith " + quoted
	case p == core:
		return "x == " + quoted
	}
	return general
}

// tokenize splits an expression into tokens. It stops at a character that it cannot read; the parser then reports it.
func tokenize(source []rune) (list []token) {
	for i := 0; i < len(source); {
		from, r := i, source[i]
		kind := tokenSymbol
		switch {
		case unicode.IsSpace(r):
			i++
			continue
		case r == '"' || r == '\'' || r == '`':
			kind = tokenText
			for i++; i < len(source) && source[i] != r; i++ {
				if source[i] == '\\' && r != '`' {
					i++
				}
			}
			if i++; i > len(source) {
				return append(list, token{from: len(source), to: len(source)})
			}
		case r == '/' && i+1 < len(source) && (source[i+1] == '/' || source[i+1] == '*'):
			i = skipComment(source, i)
			continue
		case r >= '0' && r <= '9':
			kind = tokenNumber
			for i++; i < len(source) && (nameRune(source[i]) || source[i] == '.' && digitAt(source, i+1)); i++ {
			}
		case nameRune(r) || r == '@' && i+1 < len(source) && nameRune(source[i+1]):
			kind = tokenWord
			for i++; i < len(source) && nameRune(source[i]); i++ {
			}
		default:
			i += symbolLength(source[i:])
		}
		list = append(list, token{kind: kind, text: string(source[from:i]), from: from, to: i})
	}
	return append(list, token{from: len(source), to: len(source)})
}

func skipComment(source []rune, i int) int {
	line := source[i+1] == '/'
	for i += 2; i < len(source); i++ {
		if line && source[i] == '\n' || !line && source[i] == '/' && source[i-1] == '*' {
			return i + 1
		}
	}
	return len(source)
}

func digitAt(source []rune, i int) bool {
	return i < len(source) && source[i] >= '0' && source[i] <= '9'
}

func nameRune(r rune) bool {
	return r == '_' || r == '$' || unicode.IsLetter(r) || unicode.IsDigit(r)
}

func symbolLength(source []rune) int {
	for _, s := range []string{"===", "!==", "==", "!=", "<=", ">=", "<>", "&&", "||", "**", "??", "?.", ".."} {
		if strings.HasPrefix(string(source[:min(3, len(source))]), s) {
			return len(s)
		}
	}
	return 1
}
