package expr

import (
	"cmp"
	"slices"

	"leat/codecs"
	"leat/queries/expr/functions"
)

// A field gets its type from its Scope when it is parsed, and the type of an expression follows from those of its
// fields. Operations on times are chosen by it, and sinks derive their schemas from it.
//
// The kinds of an expression are a separate and coarser estimate, by which it is refused and its filters are pushed
// down. They must not become more precise: with the exact types, such as those of the elements of arrays, valid stored
// specs would be refused.

// Type returns the type of the expression's value as far as it is known.
func (e *Expr) Type() *codecs.Type { return e.infer(ownType).of }

// declaredType is like Type, and uses only the types of fields that are declared, see Expr.declared.
func (e *Expr) declaredType() *codecs.Type {
	return e.infer(func(field *Expr) *codecs.Type {
		if field.declared {
			return field.of
		}
		return codecs.UnknownType()
	}).of
}

// fieldTypes returns the type that is assumed for a field.
type fieldTypes func(field *Expr) *codecs.Type

func ownType(field *Expr) *codecs.Type { return cmp.Or(field.of, codecs.UnknownType()) }

// inferred is what is known of the values of an expression.
type inferred struct {
	of *codecs.Type
	// decimal means that all numbers are decimals. Unlike the kinds, this includes what is known of the elements of
	// arrays.
	decimal bool
	scale   int // how many digits numbers have at most after the decimal point; -1 if unknown
}

// kinds returns the kinds that the values can have.
func (i inferred) kinds() Kinds { return KindsOf(i.of.Kinds | i.of.Cells()) }

// ofType returns what follows from a type.
func ofType(t *codecs.Type) inferred {
	known := inferred{of: t, decimal: t.Cells().Values() == codecs.Kinds(codecs.Decimal), scale: -1}
	switch values := t.Cells().Values(); {
	case t.Precision > 0 && !t.Kinds.Has(codecs.Float):
		known.scale = t.Scale
	case values&codecs.AnyInt != 0 && !values.Has(codecs.Float) && !values.Has(codecs.Decimal):
		known.scale = 0
	}
	return known
}

// infer looks at each part of the expression once. Otherwise the time would double with each array in another one.
func (e *Expr) infer(fields fieldTypes) inferred {
	if e.op == opAs {
		known := e.args[0].infer(fields)
		known.of = e.typeAs(known.of)
		return known
	}
	if e.of != nil && e.op != opField {
		return ofType(e.of)
	}
	if e.op == opConvert { // a rank, whose type does not matter
		return e.args[0].infer(fields)
	}
	args, body := make([]inferred, len(e.args)), inferred{}
	for i, a := range e.args {
		args[i] = a.infer(fields)
	}
	switch {
	case e.op == opEach && e.call.Name == "reduce":
		return ofType(e.reducedType(args).With((args[0].kinds() & KindNull).Set()))
	case e.op == opEach:
		body = e.body.infer(e.elementTypes(args))
	}
	kinds := e.kindsFor(args, body)
	if t := e.knownType(fields, args, body, kinds); t != nil {
		known := ofType(t)
		known.decimal = known.decimal || e.kinds&^KindNull == KindDecimal
		if e.op == opField && e.kinds&^KindNull == KindInt {
			known.scale = 0
		}
		return known
	}
	known := inferred{decimal: e.isDecimal(kinds, args, body), scale: e.scale(args, body)}
	if e.op == opCall && kinds&KindNumber != 0 {
		kinds &^= KindText // min and max of values about which nothing is known
	}
	if kinds&KindDecimal != 0 && known.decimal {
		kinds &= KindNull | KindDecimal
	}
	known.of = withScale(scalarType(kinds), known.scale)
	return known
}

// kindsFor returns the kinds of the expression for the types of its operands.
func (e *Expr) kindsFor(args []inferred, body inferred) Kinds {
	converted := func(a inferred) bool { return a.of.Logical != codecs.NoLogical }
	if len(args) == 0 || e.changes != nil && e.op == opAdd && slices.ContainsFunc(args, converted) {
		return e.kinds // + takes a converted time as a number or as a text
	}
	typed := *e
	typed.args = make([]*Expr, len(args))
	for i, a := range args {
		typed.args[i] = &Expr{op: opField, kinds: a.kinds()}
	}
	kinds, err := checkKinds(&typed)
	switch {
	case err != nil:
		return e.kinds // the operation fails for all values of these types
	case e.op == opEach && e.call.Name == "sum":
		return kinds & (KindNull | KindInt | body.kinds())
	case e.op == opCall && e.call.Result == KindNumber: // abs and the like keep the kind of a number
		return kinds & (KindNull | args[0].kinds())
	case e.op == opAdd, e.op == opSub, e.op == opMul, e.op == opMod, e.op == opNeg:
		if !slices.ContainsFunc(args, func(a inferred) bool { return a.kinds()&KindFloat != 0 }) {
			return kinds &^ KindFloat
		}
	}
	return kinds
}

// knownType returns the type if more is known of it than its kinds, otherwise nil. body is the expression for the
// elements of an array.
func (e *Expr) knownType(fields fieldTypes, args []inferred, body inferred, kinds Kinds) *codecs.Type {
	null := codecs.Kinds(codecs.Null)
	switch {
	case e.op == opField:
		return fields(e)
	case e.op == opLiteral && e.value.Kind == codecs.Uint:
		return codecs.ScalarType(codecs.AnyInt)
	case e.op == opIf:
		return args[1].of.Merged(args[2].of)
	case e.op == opTry:
		return args[0].of.Merged(args[1].of)
	case e.op == opCoalesce:
		first := args[0].of
		if !first.Kinds.Nullable() {
			return first
		}
		return first.Without(codecs.Kinds(codecs.Null, codecs.Missing)).Merged(args[1].of)
	case e.isElement():
		return body.of.With(null)
	case e.op == opPart:
		if t, err := args[0].of.At(e.elements[0]); err == nil {
			return t.With(null)
		}
		return codecs.UnknownType()
	case e.call == nil || e.call.Type == nil:
		return nil
	}
	operands := make([]functions.Operand, len(args))
	for i, a := range args {
		operands[i].Type = a.of
		if e.args[i].op == opLiteral {
			operands[i].Literal = e.args[i].value
		}
	}
	if e.op == opEach {
		operands = []functions.Operand{operands[0], {Type: body.of}}
	}
	switch t := e.call.Type(operands); {
	case t != nil:
		return t.With((kinds & KindNull).Set())
	case e.changes != nil: // min and max, possibly of times
		return codecs.UnknownType()
	}
	return nil
}

// reducedType returns the type of reduce(list, x, start) for a list that is not null. It widens the type of #acc until
// it includes that of x.
func (e *Expr) reducedType(args []inferred) *codecs.Type {
	const rounds, mostNested = 5, 2 // the work is rounds to the power of the nesting
	nested := 0
	e.body.visit(func(part *Expr) {
		if part.op == opEach && part.call.Name == "reduce" {
			nested++
		}
	})
	acc, empty := cmp.Or(args[0].of.Items, codecs.UnknownType()), codecs.Kinds(codecs.Null)
	if e.more > 0 && args[1].of.Kinds.Has(codecs.Missing) { // a missing start is none
		acc = acc.Merged(args[1].of)
	} else if e.more > 0 {
		acc, empty = args[1].of, 0
	}
	column := slices.IndexFunc(e.args, func(a *Expr) bool { return a.op == opLiteral && a.path.Equal(accumulated) })
	for round := 0; round < rounds && nested <= mostNested; round++ {
		if column >= 0 {
			args[column] = ofType(acc)
		}
		wider := acc.Merged(e.body.infer(e.elementTypes(args)).of)
		if (typePairs{}).same(wider, acc) {
			return acc.With(empty).WithDeclared("")
		}
		if acc = wider; round > 1 && acc.Precision > 0 { // a product gains digits with each element
			acc = &codecs.Type{Kinds: acc.Kinds}
		}
	}
	return codecs.UnknownType()
}

// typePairs has the pairs of types that have been compared, because types may share their parts or be recursive.
type typePairs map[[2]*codecs.Type]bool

// same reports whether two types, which may be nil, describe the same values.
func (seen typePairs) same(a, b *codecs.Type) bool {
	pair := [2]*codecs.Type{a, b}
	if a == b || a == nil || b == nil || seen[pair] {
		return a == b || seen[pair]
	}
	seen[pair] = true
	return a.Kinds == b.Kinds && a.Logical == b.Logical && a.Precision == b.Precision && a.Scale == b.Scale &&
		seen.same(a.Items, b.Items) && seen.same(a.Second, b.Second) && seen.same(a.Values, b.Values) &&
		slices.EqualFunc(a.Fields, b.Fields, func(f, g codecs.TypeField) bool {
			return f.Name == g.Name && seen.same(f.Type, g.Type)
		})
}

// isDecimal returns inferred.decimal for an expression without a knownType.
func (e *Expr) isDecimal(kinds Kinds, args []inferred, body inferred) bool {
	switch {
	case kinds&^KindNull == KindDecimal:
		return true
	case e.op == opEach && e.call.Name == "sum":
		return body.decimal
	case e.op == opNeg, e.op >= opAdd && e.op <= opMod:
		return slices.ContainsFunc(args, func(a inferred) bool { return a.decimal })
	}
	return false
}

// withScale returns the type with the scale of its decimals, -1 if that is unknown.
func withScale(t *codecs.Type, scale int) *codecs.Type {
	const precision = 38
	if t.Kinds.Has(codecs.Decimal) && scale >= 0 && scale <= precision/2 {
		t.Precision, t.Scale = precision, scale
	}
	return t
}

// scale returns inferred.scale for an expression without a knownType.
func (e *Expr) scale(args []inferred, body inferred) int {
	name := ""
	if e.call != nil {
		name = e.call.Name
	}
	switch {
	case e.op == opLiteral && e.value.IsNumber():
		if n, ok := e.value.Digits(); ok {
			return n.Scale()
		}
	case name == "sum":
		return body.scale
	case name == "round" && len(args) == 2:
		return max(0, int(e.args[1].value.Int()))
	case name == "round", name == "ceil", name == "floor", e.kinds&^KindNull == KindInt:
		return 0
	case slices.ContainsFunc(args, func(a inferred) bool { return a.scale < 0 }):
	case e.op == opAdd, e.op == opSub, e.op == opMod:
		return max(args[0].scale, args[1].scale)
	case e.op == opNeg, name == "abs":
		return args[0].scale
	case e.op == opMul:
		return args[0].scale + args[1].scale
	}
	return -1
}

// scalarType returns the type of values of the given kinds. With objects or arrays, it is unknown.
func scalarType(kinds Kinds) *codecs.Type {
	if kinds&(functions.KindObject|functions.KindArray) != 0 {
		return codecs.UnknownType()
	}
	return codecs.ScalarType(kinds.Set())
}
