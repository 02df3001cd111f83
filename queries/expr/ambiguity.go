package expr

import (
	"slices"
	"strings"

	"leat/codecs"
	"leat/queries/expr/functions"
)

// Ambiguity is a part of an expression that is not a field, but may have been meant as one.
type Ambiguity struct {
	Field   codecs.Path
	Text    string // the part as written
	Meaning string // what it is: "a string"
	// Arithmetic means that Text is a difference or a quotient without spaces.
	Arithmetic bool
	// Certain means that Text is a string that is compared with another literal.
	Certain bool
	// Hidden means that Text is a name that the query defines, so no expression in its place can read the field.
	Hidden bool
	// Constant means that Text is a field, but that a string without quotes may be meant.
	Constant bool
	// Milliseconds means that Text is a field whose numbers are read as milliseconds since 1970.
	Milliseconds bool
	// Time is a time in text with which the field is compared as a string; "" = none. Equal means that the comparison
	// is for equality.
	Time  string
	Equal bool
	// ByTime means that the comparison takes strings in ISO 8601 as times.
	ByTime bool
	// Compared are the kinds of the values that the field is compared with; 0 = none.
	Compared Kinds
	// Adapts means that the comparison takes a converted time as a time, and a document as its text; see Changes.
	Adapts bool
}

// Ambiguities finds the parts of an expression that may have been meant differently. text is the source of the
// expression, "" for a list of conditions.
func Ambiguities(text string, parsed *Expr) []Ambiguity {
	found := append(ambiguousNames(text), parsed.uses()...)
	return slices.DeleteFunc(found, func(a Ambiguity) bool { return IsMeta(a.Field) })
}

// ambiguousNames finds names with hyphens and slashes, like host-name, which is a difference, and quoted
// names where a field is more likely than a string.
func ambiguousNames(text string) (found []Ambiguity) {
	source := []rune(text)
	tokens := tokenize(source)
	for i := 0; i < len(tokens)-1; i++ {
		switch t := tokens[i]; {
		case t.kind == tokenWord && !t.isOperator():
			end := i
			for end+2 < len(tokens) && tokens[end+1].is("-", "/") && tokens[end].to == tokens[end+1].from &&
				tokens[end+1].to == tokens[end+2].from &&
				(tokens[end+2].kind == tokenWord || tokens[end+2].kind == tokenNumber) {
				end += 2
			}
			if end == i {
				ends := tokens[i+1].kind == tokenEnd || tokens[i+1].is("and", "or", "&&", "||", ")")
				if ends && i > 0 && tokens[i-1].is("==", "!=", "=", "<>") && !t.is("true", "false", "null", "nil") {
					field := codecs.MemberPath(t.text)
					found = append(found, Ambiguity{Field: field, Text: t.text, Constant: true})
				}
				continue
			}
			var steps []codecs.Step
			first := i
			for first >= 2 && tokens[first-1].text == "." && tokens[first-2].kind == tokenWord {
				first -= 2
				steps = append([]codecs.Step{{Member: tokens[first].text}}, steps...)
			}
			name, meaning := string(source[t.from:tokens[end].to]), "a difference"
			if strings.Contains(name, "/") {
				meaning = "a quotient"
			}
			found = append(found, Ambiguity{
				Field: codecs.NewPath(append(steps, codecs.Step{Member: name})...),
				Text:  string(source[tokens[first].from:tokens[end].to]), Meaning: meaning, Arithmetic: true,
			})
			i = end
		case t.kind == tokenText:
			next := tokens[i+1]
			left := (i == 0 || tokens[i-1].is("(", "and", "or", "not", "&&", "||")) &&
				next.is("==", "!=", "=", "<>", "<", "<=", ">", ">=", "is", "like", "in", "contains", "matches")
			if t.text[0] != '`' && !left {
				continue
			}
			certain := left && !next.is("is", "in") && i+3 < len(tokens) &&
				(tokens[i+2].kind == tokenText || tokens[i+2].kind == tokenNumber) &&
				(tokens[i+3].kind == tokenEnd || tokens[i+3].is("and", "or", "&&", "||", ")", "?"))
			name := strings.Trim(t.text, t.text[:1])
			if path, err := codecs.ParsePath(name); err == nil {
				found = append(found, Ambiguity{Field: path, Text: t.text, Meaning: "a string", Certain: certain})
			} else if name != "" && len(name) < codecs.MaxPathBytes {
				found = append(found, Ambiguity{Field: codecs.MemberPath(name), Text: t.text,
					Meaning: "a string", Certain: certain})
			}
		}
	}
	return found
}

// uses finds the fields whose numbers are read as milliseconds, and those that are compared with literals.
func (e *Expr) uses() (found []Ambiguity) {
	switch {
	case e == nil:
		return nil
	case e.op == opCall:
		for i, a := range e.args {
			if a = a.plain(); a.op == opField && e.call.Arg(i).IsTime {
				found = append(found, Ambiguity{Field: a.path, Text: e.String(), Milliseconds: true})
			}
		}
	case e.op == opBound:
		if a := e.onlyField(); a != nil {
			found = append(found, Ambiguity{Field: a.path, Text: e.String(), Milliseconds: true})
		}
	case e.op >= opEq && e.op <= opGe:
		for i, a := range e.args {
			other := e.args[1-i]
			if a.op == opField && other.isInstant() && !a.isInstant() {
				found = append(found, Ambiguity{Field: a.path, Text: e.String(), Milliseconds: true})
			}
			switch {
			case a.op != opField || other.op != opLiteral:
			case functions.IsTimeText(other.value):
				found = append(found, Ambiguity{Field: a.path, Text: e.String(), Time: other.value.Str,
					Equal: e.op == opEq || e.op == opNe, ByTime: e.byTime, Adapts: e.changes != nil})
			default:
				found = append(found, Ambiguity{Field: a.path, Text: e.String(), Compared: functions.KindOf(other.value.Kind),
					Adapts: e.changes != nil})
			}
		}
	case e.op == opIn && e.args[0].op == opField && len(e.list) > 0:
		found = append(found, Ambiguity{Field: e.args[0].path, Text: e.String(), Compared: e.listKinds(),
			Adapts: e.changes != nil})
	}
	for _, a := range e.args {
		found = append(found, a.uses()...)
	}
	return found
}

// isInstant reports whether e is known to be a number of milliseconds since 1970.
func (e *Expr) isInstant() bool {
	switch e.op {
	case opLiteral:
		return e.instant
	case opAdd, opSub:
		return e.args[0].isInstant() && e.args[1].op == opLiteral && !e.args[1].instant
	case opCall, opField:
		t := e.Type()
		return e.op == opCall && e.call.Name == "epoch_ms" || t.Logical == codecs.LogicalTimestamp && t.Kinds.Has(codecs.Int)
	}
	return false
}
