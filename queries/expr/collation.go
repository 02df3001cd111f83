package expr

import (
	"regexp"
	"slices"
	"strings"

	"leat/codecs"
)

// Some texts in the table of a source are equal although their bytes differ: citext ignores case, and char(n) the
// spaces at its end. Operations compare the one spelling that all equal values have.

// collation says which differences between texts do not count.
type collation struct{ caseless, padded bool }

// collationOf returns the collation by which some operands are compared. The result of string() makes it that of bytes.
func collationOf(operands ...*Expr) (c collation) {
	for _, e := range operands {
		switch {
		case e == nil || e.sql != nil || e.op == opConvert || e.kinds&KindText == 0:
			return collation{}
		case e.op == opCall && e.call.Name == "string":
			return collation{}
		case e.hasPart(func(part *Expr) bool { return part.changes != nil && part.changes.OfTables }):
			t := e.Type()
			c.caseless, c.padded = c.caseless || t.Caseless, c.padded || t.Width > 0
		}
	}
	return c
}

func (c collation) key(v codecs.Value) codecs.Value {
	if v.Kind == codecs.String && c.padded {
		v.Str = strings.TrimRight(v.Str, " ")
	}
	if v.Kind == codecs.String && c.caseless {
		v.Str = strings.ToLower(v.Str)
	}
	return v
}

// CaselessKey returns the one spelling of all values of citext that are equal to v.
func CaselessKey(v codecs.Value) codecs.Value { return collation{caseless: true}.key(v) }

// IsCaseless reports whether e, which may be nil, is a citext.
func (e *Expr) IsCaseless() bool { return collationOf(e).caseless }

// bindCollation makes a new comparison ignore what the collation of its operands ignores.
func (e *Expr) bindCollation() {
	isComparison := e.op >= opEq && e.op <= opGe || e.op == opIn
	if !isComparison && e.op != opContains && e.op != opStartsWith && e.op != opEndsWith {
		return
	}
	c := collationOf(e.args...)
	c.padded = c.padded && isComparison
	if c == (collation{}) || slices.ContainsFunc(e.args, (*Expr).isNullLiteral) {
		return
	}
	for i, a := range e.args {
		e.args[i] = a.converted(c.key, a.kinds)
	}
	if e.op == opIn {
		e.convert = c.key
	}
}

// CollatedKeys returns the expressions that a join compares in place of a and b, which may be nil.
func CollatedKeys(a, b *Expr) (x, y *Expr) {
	c := collationOf(a, b)
	if !c.caseless && (!c.padded || a.Type().Width == b.Type().Width) {
		return a, b
	}
	return a.converted(c.key, a.kinds), b.converted(c.key, b.kinds)
}

// caselessMark ends the key of a citext in an aggregate. Postgres has no text with that byte.
const caselessMark = "\x00"

// markCaseless ends the result of CaselessKey.
func markCaseless(key codecs.Value) codecs.Value {
	if key.Kind == codecs.String {
		key.Str += caselessMark
	}
	return key
}

// sortableCaseless puts the marked key of a citext before it.
func sortableCaseless(v codecs.Value) codecs.Value {
	if v.Kind == codecs.String {
		v.Str = strings.ToLower(v.Str) + caselessMark + v.Str
	}
	return v
}

var quotedCaselessKey = regexp.MustCompile(`"(?:[^"\\]|\\.)*?\\u0000`)

// restoreCaseless reverses sortableCaseless, also for the values in an array and in its elements.
func restoreCaseless(v codecs.Value) (codecs.Value, error) {
	if _, text, found := strings.Cut(v.Str, caselessMark); found && v.Kind == codecs.String {
		v.Str = text
	} else if v.Kind == codecs.Array {
		v.Str = quotedCaselessKey.ReplaceAllLiteralString(v.Str, `"`)
	}
	return v, nil
}
