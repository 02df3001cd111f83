package scalar

import (
	"slices"
	"strings"

	"leat/codecs"
	"leat/queries/sql/sqltype"
)

// An enum or a citext is a text with the modifier sqltype.Type.User, from which its keys and ranks follow. As in
// Postgres, functions of texts and casts drop the modifier, and a literal or a parameter takes it from the operands
// that it meets. Operands that disagree are all plain text. For citext, Postgres does the same. For an enum it refuses
// the statement, which has to stay valid here.

// Untyped returns the value of a parameter as an operand that can become an enum or a citext, as a literal can. Clients
// are told that such a parameter is a text, so its type says nothing about what they mean.
func Untyped(e *Expr) *Expr {
	if base := e.Type.Base; base != sqltype.Text && base != sqltype.Varchar {
		return e
	}
	own := *e
	own.untyped = true
	return &own
}

func (e *Expr) isUntyped() bool { return e.untyped || e.Type.Is(sqltype.Unknown) }

// sharedUserType returns the user type in which some operands meet, or nil. converted has the same operands after their
// conversion to texts or arrays of texts.
func sharedUserType(operands, converted []*Expr) (shared *sqltype.UserType) {
	for _, e := range operands {
		switch u := e.Type.User; {
		case e.isUntyped():
		case u == nil, shared != nil && u != shared:
			return nil
		default:
			shared = u
		}
	}
	isForeign := func(text string) bool { return !shared.Accepts(text) }
	if shared == nil || slices.ContainsFunc(converted, func(e *Expr) bool {
		return slices.ContainsFunc(e.ConstantTexts(), isForeign)
	}) {
		return nil
	}
	return shared
}

// ConstantTexts returns the value of a constant text, or the elements of a constant array of texts, without nulls.
func (e *Expr) ConstantTexts() (texts []string) {
	if e.Op != OpConstant || e.isNull() || !e.Type.Element().IsText() {
		return nil
	}
	if !e.Type.Array {
		return []string{e.Value.Str}
	}
	for _, v := range e.Type.Unpack(e.Value).Elements {
		if !v.IsNull() {
			texts = append(texts, v.Str)
		}
	}
	return texts
}

// retyped returns a text or an array of texts as a value of a user type, or as plain text if that is nil.
func retyped(e *Expr, u *sqltype.UserType) *Expr {
	if u == nil {
		return relabeled(e, e.Type.As(nil))
	}
	return relabeled(e, sqltype.Type{Base: sqltype.Text, Array: e.Type.Array, User: u})
}

// WithUserType returns e with another user type, or with none if u is nil.
func WithUserType(e *Expr, u *sqltype.UserType) *Expr { return retyped(e, u) }

// shareUserType gives the same user type, or none, to the arguments of a resolved call that are compared or have to be
// of one type. written has the arguments before their conversion.
func (s *signature) shareUserType(call *Expr, written []*Expr) {
	if !slices.ContainsFunc(written, func(e *Expr) bool { return e.Type.User != nil }) {
		return
	}
	isEquality := call.Name == "=" || call.Name == "<>"
	if isEquality && !written[0].Type.User.IsCitext() && !written[1].Type.User.IsCitext() {
		return // two labels are equal if their texts are
	}
	var at []int
	var operands, converted []*Expr
	for i := range written {
		if call.isComparison() || s.param(i).isShared() {
			at, operands, converted = append(at, i), append(operands, written[i]), append(converted, call.Args[i])
		}
	}
	u := sharedUserType(operands, converted)
	for _, i := range at {
		call.Args[i] = retyped(call.Args[i], u)
	}
	if s.result.isShared() {
		call.Type.User = u
	}
}

func (p parameter) isShared() bool { return p.pseudo == "anyelement" || p.pseudo == "anyarray" }

// caselessOperator returns the operator that ignores case in place of one that matches a citext with a pattern. A
// literal or a parameter is a citext if the pattern is. It returns other names themselves.
func caselessOperator(name string, args []*Expr) string {
	if len(args) != 2 || !slices.Contains([]string{"~~", "!~~", "~", "!~"}, name) {
		return name
	}
	if args[0].Type.User.IsCitext() || args[0].isUntyped() && args[1].Type.User.IsCitext() {
		return name + "*"
	}
	return name
}

// withoutCase returns the expression that an equality compares in place of e. For a citext this is not left to Compile,
// because the optimizer would take email = 'a' for a condition that only the value 'a' fulfils.
func withoutCase(e *Expr) *Expr {
	switch {
	case !e.Type.User.IsCitext():
		return e
	case e.Type.Array:
		return Key(e)
	}
	f := lowerFunction
	f.caseless = true
	return newCall(f, e.Type.Plain(), e)
}

// Citext returns the citext that an operand of an equality stands for, or nil.
func (e *Expr) Citext() *Expr {
	switch {
	case e.Type.User.IsCitext():
		return e
	case e.Op == OpCall && e.fn.caseless:
		return e.Args[0]
	}
	return nil
}

// userRank is rankOf for a user type that is not an array.
func userRank(u *sqltype.UserType) unary {
	if u.IsCitext() {
		return lowered
	}
	return func(v codecs.Value) (codecs.Value, error) { return codecs.StringValue(u.Rank(v.Str)), nil }
}

// UserType returns the user type that e has, or that it had before an implicit conversion to plain text.
func (e *Expr) UserType() *sqltype.UserType {
	for e.Type.User == nil && e.Op == OpCast && e.IsHidden() && !e.fn.written {
		e = e.Args[0]
	}
	return e.Type.User
}

// ComparedUserTypes returns the user types that the outermost operation of e may treat otherwise than text. That
// includes an enum that is ordered as text because of a literal, which may become a label.
func (e *Expr) ComparedUserTypes() (types []*sqltype.UserType) {
	operator, _, _ := strings.Cut(e.Name, " ") // without ANY and ALL
	orders := e.IsRank() || slices.Contains([]string{"<", "<=", ">", ">=", "greatest", "least"}, operator)
	takesText := e.Op == OpCast || e.Op == OpCall && (e.Name == "lower" || e.Name == "upper") && !e.fn.caseless
	for _, a := range e.Args {
		if u := a.UserType(); u.IsCitext() && !takesText || u.IsEnum() && orders {
			types = append(types, u)
		}
	}
	return types
}
