package expr

import (
	"strings"
	"unicode"

	"leat/codecs"
	"leat/codecs/debezium"
	"leat/queries/expr/functions"
)

// symbol is the text of an operation, with its precedence on the scale of expr-lang's parser.
type symbol struct {
	text       string
	precedence int
}

// Precedences of expressions other than infix operations.
const (
	precTernary = 0
	precOr      = 10
	precAnd     = 15
	precCompare = 20
	precNot     = 50
	precSum     = 30
	precProduct = 60
	precNeg     = 90
	precPow     = 100
	precAtom    = 1000
)

var symbols = [...]symbol{
	opNot: {"not", precNot}, opAnd: {"and", precAnd}, opOr: {"or", precOr},
	opEq: {"==", precCompare}, opNe: {"!=", precCompare}, opLt: {"<", precCompare},
	opLe: {"<=", precCompare}, opGt: {">", precCompare}, opGe: {">=", precCompare},
	opIsNull: {"==", precCompare}, opNotNull: {"!=", precCompare}, opIn: {"in", precCompare},
	opContains: {"contains", precCompare}, opStartsWith: {"startsWith", precCompare},
	opEndsWith: {"endsWith", precCompare}, opMatches: {"matches", precCompare},
	opAdd: {"+", precSum}, opSub: {"-", precSum}, opMul: {"*", precProduct}, opDiv: {"/", precProduct},
	opMod: {"%", precProduct}, opPow: {"**", precPow}, opNeg: {"-", precNeg},
	opIf: {"?:", precTernary}, opCoalesce: {"??", precTernary}, opCall: {"()", precAtom},
	opWithin: {"in", precCompare}, opEach: {"()", precAtom},
}

// String returns the expression in a normal form. It is the same for texts that differ only in
// spacing, redundant parentheses or the form of a filter, and parses to the same expression.
func (e *Expr) String() string {
	var b strings.Builder
	e.write(&b, precTernary)
	return b.String()
}

func (e *Expr) precedence() int {
	switch e.op {
	case opLiteral:
		if e.value.IsNumber() && e.value.AsFloat() < 0 {
			return precNeg
		}
		return precAtom
	case opField, opHas, opPart, opHasPart, opTry, opTyped:
		return precAtom
	case opBound:
		return precCompare
	}
	return symbols[e.op].precedence
}

// write writes the expression, in parentheses if it binds less tightly than its place requires.
func (e *Expr) write(b *strings.Builder, place int) {
	if e = e.plain(); e.precedence() < place {
		b.WriteByte('(')
		defer b.WriteByte(')')
	}
	if e.sql != nil {
		b.WriteString(e.sql.Text.String())
		return
	}
	s := symbol{}
	if int(e.op) < len(symbols) {
		s = symbols[e.op]
	}
	switch e.op {
	case opLiteral:
		b.WriteString(literalText(e.value))
	case opField:
		b.WriteString(e.name)
	case opHas:
		b.WriteString("has(" + e.name + ")")
	case opPart:
		e.args[0].write(b, precAtom)
		b.WriteString(e.name)
	case opHasPart:
		b.WriteString("has(" + e.args[0].String() + e.name + ")")
	case opTry:
		b.WriteString("try(" + e.args[0].String() + ", " + e.args[1].String() + ")")
	case opNot:
		b.WriteString("not ")
		e.args[0].write(b, precNot+1)
	case opNeg:
		b.WriteByte('-')
		e.args[0].write(b, precNeg+1)
	case opIsNull, opNotNull:
		e.args[0].write(b, precCompare+1)
		b.WriteString(" " + s.text + " nil")
	case opIn:
		e.args[0].write(b, precCompare+1)
		b.WriteString(" in [")
		for i, v := range e.list {
			b.WriteString(separator(i, ", ") + literalText(v))
		}
		b.WriteByte(']')
	case opMatches:
		e.args[0].write(b, precCompare+1)
		b.WriteString(" matches " + literalText(codecs.StringValue(e.re.String())))
	case opIf:
		e.args[0].write(b, precTernary+1)
		b.WriteString(" ? ")
		e.args[1].write(b, precTernary+1)
		b.WriteString(" : ")
		e.args[2].write(b, precTernary+1)
	case opCall:
		e.writeCall(b)
	case opEach:
		e.writeEach(b)
	case opBound:
		e.writeBound(b)
	default:
		e.writeInfix(b, s)
	}
}

func (e *Expr) writeEach(b *strings.Builder) {
	if e.isElement() {
		e.args[0].write(b, precAtom)
		b.WriteString("[" + literalText(e.value) + "]" + strings.TrimPrefix(e.body.name, "#"))
		return
	}
	b.WriteString(e.call.Name + "(")
	e.args[0].write(b, precTernary)
	if e.rest() == 2 && (!e.call.Args[1].Optional || e.body.plain().name != "#") {
		b.WriteString(", ")
		e.body.write(b, precTernary)
	}
	for _, a := range e.args[1 : 1+e.more] {
		b.WriteString(", ")
		a.write(b, precTernary)
	}
	b.WriteByte(')')
}

func (e *Expr) writeCall(b *strings.Builder) {
	args := e.args
	switch e.call {
	case functions.Slice:
		args[0].write(b, precAtom)
		b.WriteByte('[')
		if from := args[1]; from.op != opLiteral || from.value != sliceStart {
			from.write(b, precTernary+1)
		}
		b.WriteByte(':')
		if to := args[2]; to.op != opLiteral || to.value != sliceEnd {
			to.write(b, precTernary+1)
		}
		b.WriteByte(']')
		return
	case functions.SplitPart:
		defer func() { b.WriteString("[" + literalText(e.args[2].value) + "]") }()
		args = args[:2]
	case functions.Object:
		e.writeObject(b)
		return
	case functions.Array:
		if len(args) != 1 || args[0].op != opLiteral || args[0].value.Kind != codecs.String {
			b.WriteByte('[')
			defer b.WriteByte(']')
			writeList(b, args)
			return
		}
	}
	b.WriteString(e.call.Name + "(")
	writeList(b, args)
	b.WriteByte(')')
}

func writeList(b *strings.Builder, args []*Expr) {
	for i, a := range args {
		b.WriteString(separator(i, ", "))
		a.write(b, precTernary)
	}
}

func (e *Expr) writeObject(b *strings.Builder) {
	b.WriteByte('{')
	for i := 0; i < len(e.args); i += 2 {
		b.WriteString(separator(i, ", "))
		if name := e.args[i]; name.op == opLiteral {
			name.write(b, precTernary)
		} else {
			b.WriteString("(" + name.String() + ")")
		}
		b.WriteString(": ")
		e.args[i+1].write(b, precTernary)
	}
	b.WriteByte('}')
}

func (e *Expr) writeInfix(b *strings.Builder, s symbol) {
	left, right := s.precedence, s.precedence+1
	switch {
	case e.op == opCoalesce: // expr-lang requires parentheses between ?? and any other operator
		left, right = precAtom, precAtom
	case e.op == opPow:
		left, right = right, left
	case s.precedence == precCompare: // a < b < c means a < b and b < c
		left = right
	}
	for i, a := range e.args {
		b.WriteString(separator(i, " "+s.text+" "))
		if i == 0 {
			a.write(b, left)
		} else {
			a.write(b, right)
		}
	}
}

// FieldText returns a path as it is written in expressions, where names need quotes less often
// than in Path.String.
func FieldText(path codecs.Path) string {
	var b strings.Builder
	for i, step := range path.Steps() {
		if i > 0 && path.Steps()[i-1] == headerStep {
			b.WriteString(`header(` + literalText(codecs.StringValue(step.Member)) + `)`)
			continue
		}
		if a := attributeAt(step); a != nil {
			b.WriteString(separator(i, ".") + a.name + "()")
			continue
		}
		if name := changeFunctionAt(step); name != "" {
			b.WriteString(separator(i, ".") + name + "()")
			continue
		}
		if isRecordType(step) {
			b.WriteString(separator(i, ".") + recordType + "()")
			continue
		}
		if step == debezium.AsSent {
			continue
		}
		if step == headerStep {
			b.WriteString(separator(i, "."))
			continue
		}
		if i == 0 && (token{kind: tokenWord, text: step.Member}).isOperator() {
			b.WriteString(`["` + step.Member + `"]`)
			continue
		}
		if step.IsIndex || !bareName(step.Member) {
			b.WriteString(codecs.NewPath(step).String())
			continue
		}
		if i > 0 {
			b.WriteByte('.')
		}
		b.WriteString(step.Member)
	}
	return b.String()
}

// bareName reports whether expr-lang's lexer reads name as an identifier.
func bareName(name string) bool {
	for i, r := range name {
		if i == 0 && (r == '$' || r >= '0' && r <= '9') ||
			r != '_' && r != '$' && !unicode.IsLetter(r) && !unicode.IsDigit(r) {
			return false
		}
	}
	return name != ""
}

func separator(i int, text string) string {
	if i == 0 {
		return ""
	}
	return text
}

// literalText writes v so that it is read back as the same kind.
func literalText(v codecs.Value) string {
	if v.IsNull() {
		return "nil"
	}
	text := string(codecs.AppendJSON(nil, v.Plain()))
	if whole, _ := codecs.ParseNumber(text); v.Kind == codecs.Decimal && whole.Kind != codecs.Decimal {
		return `decimal("` + text + `")`
	}
	if v.Kind == codecs.Float && !strings.ContainsAny(text, ".e") {
		text += ".0"
	}
	return text
}
