package scalar

import (
	"slices"
	"strconv"
	"strings"

	"leat/queries/sql/sqltype"
)

// spellings has the keywords for which the parser gives operators.
var spellings = map[string]string{"~~": "LIKE", "!~~": "NOT LIKE", "~~*": "ILIKE", "!~~*": "NOT ILIKE"}

func isOperator(name string) bool {
	return name != "" && strings.ContainsAny(name[:1], "+-*/<>=~!@#%^&|`?")
}

// String returns the expression as SQL. It omits the conversions that change no value.
func (e *Expr) String() string {
	var b strings.Builder
	e.write(&b, 0)
	return b.String()
}

// The precedences, from the loosest.
const (
	precOr = iota
	precAnd
	precNot
	precComparison
	precOperator
	precSum
	precProduct
	precAtom
)

// precedence returns how tightly the text of e binds, and how tightly its first and its other operands have to.
func (e *Expr) precedence() (own, first, others int) {
	switch {
	case e.Op == OpOr:
		return precOr, precAnd, precAnd
	case e.Op == OpAnd:
		return precAnd, precNot, precNot
	case e.Op == OpNot:
		return precNot, precAtom, precAtom
	case e.Op == OpIsNull, e.Op == OpNotDistinct, e.Op == OpIn, e.isComparison():
		return precComparison, precOperator, precOperator
	case e.Op == OpCast, e.Name == "[]", e.Name == "[:]":
		return precAtom, precAtom, precOr
	case e.Op == OpConstant && e.Value.IsNumber() && e.Value.AsFloat() < 0:
		return precProduct, 0, 0
	case e.Op != OpCall || !isOperator(e.Name):
		return precAtom, precOr, precOr
	case len(e.Args) == 2 && (e.Name == "+" || e.Name == "-"):
		return precSum, precSum, precProduct
	case e.Name == "*", e.Name == "/", e.Name == "%":
		return precProduct, precProduct, precAtom
	}
	return precOperator, precAtom, precAtom
}

// write writes the expression, in parentheses if it binds less tightly than its place requires.
func (e *Expr) write(b *strings.Builder, place int) {
	for e.fn != nil && e.fn.hidden {
		e = e.Args[0]
	}
	own, inner, others := e.precedence()
	if own < place {
		b.WriteByte('(')
		defer b.WriteByte(')')
	}
	around := e.punctuation()
	for i, a := range e.Args {
		b.WriteString(around[i])
		a.write(b, inner)
		inner = others
	}
	b.WriteString(around[len(e.Args)])
}

// punctuation returns the texts before, between and after the operands.
func (e *Expr) punctuation() []string {
	n := len(e.Args)
	switch e.Op {
	case OpColumn:
		return []string{e.Name}
	case OpConstant:
		return []string{e.literal()}
	case OpAnd, OpOr, OpNotDistinct:
		return separated("", " "+e.Name+" ", "", n)
	case OpNot:
		return []string{"NOT ", ""}
	case OpIsNull:
		return []string{"", " IS NULL"}
	case OpCast:
		return []string{"", "::" + shortName(e.Type)}
	case OpIn:
		return append([]string{""}, separated(" IN (", ", ", ")", n-1)...)
	case OpCase:
		return slices.Concat([]string{"CASE WHEN ", " THEN "}, slices.Repeat([]string{" WHEN ", " THEN "}, n/2-1),
			[]string{" ELSE ", " END"})
	}
	return callPunctuation(e.Name, n)
}

func callPunctuation(name string, n int) []string {
	switch {
	case name == "array[]":
		return separated("ARRAY[", ", ", "]", n)
	case n > 1 && name == "[]":
		return append([]string{""}, separated("[", "][", "]", n-1)...)
	case n > 1 && name == "[:]":
		return append([]string{""}, separated("[", ":", "]", n-1)...)
	case name == "extract" && n == 2:
		return separated("extract(", " FROM ", ")", n)
	case name == "position": // the keyword takes its arguments in the other order
		return separated("pg_catalog.position(", ", ", ")", n)
	case !isOperator(name):
		return separated(name+"(", ", ", ")", n)
	case n == 1:
		return []string{name + " ", ""}
	case strings.Contains(name, " "): // with ANY or ALL
		return separated("", " "+name+" (", ")", n)
	case spellings[name] != "":
		name = spellings[name]
	}
	return separated("", " "+name+" ", "", n)
}

func separated(before, between, after string, n int) []string {
	if n == 0 {
		return []string{before + after}
	}
	texts := slices.Repeat([]string{between}, n+1)
	texts[0], texts[n] = before, after
	return texts
}

// callText writes a call with the given texts as its arguments.
func callText(name string, args []string) string {
	around := callPunctuation(name, len(args))
	for i, a := range args {
		around[i] += a
	}
	return strings.Join(around, "")
}

func (e *Expr) literal() string {
	switch t, v := e.Type, e.Value; {
	case v.IsNull():
		return "NULL"
	case t.Is(sqltype.Bool):
		return strconv.FormatBool(v.Bool())
	case t.IsNumber() && v.IsNumber() && v.IsFinite():
		return t.Format(v)
	}
	text := "'" + strings.ReplaceAll(e.Type.Format(e.Value), "'", "''") + "'"
	if e.Type.IsText() || e.Type.Is(sqltype.Unknown) {
		return text
	}
	return text + "::" + shortName(e.Type)
}
