package expr

import (
	"slices"

	"leat/codecs"
	"leat/queries/expr/functions"
)

// ColumnTypes returns the type of a column as far as it is known. path is the field in the column, or the zero Path for
// a column of grouped rows.
type ColumnTypes func(column int, path codecs.Path) *codecs.Type

// Type returns the type of the expression's value as far as it is known.
func (e *Expr) Type(columns ColumnTypes) *codecs.Type { return e.infer(columns).of }

// inferred is what is known of the values of an expression.
type inferred struct {
	of *codecs.Type
	// decimal means that all numbers are decimals. Unlike the kinds, this includes what is known of the elements of
	// arrays.
	decimal bool
	scale   int // how many digits numbers have at most after the decimal point; -1 if unknown
}

// infer looks at each part of the expression once. Otherwise the time would double with each array in another one.
func (e *Expr) infer(columns ColumnTypes) inferred {
	if e.op == opAs {
		known := e.args[0].infer(columns)
		known.of = e.typeAs(known.of)
		return known
	}
	args, body := make([]inferred, len(e.args)), inferred{}
	for i, a := range e.args {
		args[i] = a.infer(columns)
	}
	if e.op == opEach {
		body = e.body.infer(e.eachColumns(args))
	}
	known := inferred{of: e.knownType(columns, args, body)}
	known.decimal, known.scale = e.isDecimal(known.of, args, body), e.scale(known.of, args, body)
	if known.of == nil {
		kinds := e.kinds
		if e.op == opCall && kinds&KindNumber != 0 {
			kinds &^= KindText // min and max of values about which nothing is known
		}
		if kinds&KindDecimal != 0 && known.decimal {
			kinds &= KindNull | KindDecimal
		}
		known.of = withScale(scalarType(kinds), known.scale)
	}
	return known
}

// knownType returns the type if more is known of it than the kinds of the expression, otherwise nil. body is the
// expression for the elements of an array.
func (e *Expr) knownType(columns ColumnTypes, args []inferred, body inferred) *codecs.Type {
	switch {
	case e.op == opField:
		return columns(e.col, e.path)
	case e.op == opIf:
		return args[1].of.Or(args[2].of)
	case e.op == opCall && e.changes != nil && (e.call.Name == "min" || e.call.Name == "max"): // possibly of times
		all := args[0].of
		for _, a := range args[1:] {
			all = all.Or(a.of)
		}
		return all
	case e.op == opTry:
		return args[0].of.Or(args[1].of)
	case e.op == opCall && e.call == functions.Object:
		return e.objectType(args)
	case e.op == opCoalesce:
		first := args[0].of
		if !first.Kinds.Nullable() {
			return first
		}
		return first.Without(codecs.Kinds(codecs.Null, codecs.Missing)).Or(args[1].of)
	case e.isElement():
		return body.of.With(codecs.Kinds(codecs.Null))
	case e.op == opPart:
		if t, err := args[0].of.At(e.elements[0]); err == nil {
			return t.With(codecs.Kinds(codecs.Null))
		}
		return codecs.UnknownType()
	case e.op == opCall && e.call == functions.Slice && e.kinds&KindText != 0:
		// An array is rare where the kind is unknown.
		return scalarType(e.kinds &^ KindOther)
	case e.call != nil && e.call.Type != nil:
		var types []*codecs.Type
		for _, a := range args {
			types = append(types, a.of)
		}
		if e.op == opEach {
			types = []*codecs.Type{args[0].of, body.of}
		}
		return e.call.Type(types).With(scalarType(e.kinds & KindNull).Kinds)
	}
	return nil
}

// objectType returns the type of {name: x}, whose members are known if all names are literals.
func (e *Expr) objectType(args []inferred) *codecs.Type {
	t := &codecs.Type{Kinds: codecs.Kinds(codecs.Object), Fields: []codecs.TypeField{}}
	for i := 0; i < len(e.args); i += 2 {
		name := e.args[i]
		known := slices.ContainsFunc(t.Fields, func(f codecs.TypeField) bool { return f.Name == name.value.Str })
		if name.op != opLiteral || known {
			return &codecs.Type{Kinds: t.Kinds}
		}
		t.Fields = append(t.Fields, codecs.TypeField{Name: name.value.Str, Type: args[i+1].of})
	}
	return t
}

// isDecimal returns inferred.decimal.
func (e *Expr) isDecimal(known *codecs.Type, args []inferred, body inferred) bool {
	switch {
	case e.kinds&^KindNull == KindDecimal:
		return true
	case e.op == opField, e.op == opPart, e.isElement():
		return known.Cells().Values() == codecs.Kinds(codecs.Decimal)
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

// scale returns inferred.scale.
func (e *Expr) scale(known *codecs.Type, args []inferred, body inferred) int {
	unknown := slices.ContainsFunc(args, func(a inferred) bool { return a.scale < 0 })
	switch {
	case e.op == opLiteral && e.value.IsNumber():
		if n, ok := e.value.Digits(); ok {
			return n.Scale()
		}
	case e.op == opField && e.kinds&^KindNull == KindInt:
		return 0
	case e.op == opField:
		if known.Precision > 0 && !known.Kinds.Has(codecs.Float) {
			return known.Scale
		}
		if values := known.Cells().Values(); values != 0 && values&^codecs.AnyInt == 0 {
			return 0
		}
	case e.op == opEach && e.call.Name == "sum":
		return body.scale
	case e.op == opCall && e.call.Name == "round" && len(args) == 2:
		return max(0, int(e.args[1].value.Int()))
	case unknown:
	case e.op == opAdd, e.op == opSub:
		return max(args[0].scale, args[1].scale)
	case e.op == opNeg:
		return args[0].scale
	case e.op == opMul:
		return args[0].scale + args[1].scale
	}
	return -1
}

// scalarType returns the type of values of the given kinds. For objects, arrays and bytes, it has no further details.
func scalarType(kinds Kinds) *codecs.Type {
	if kinds&KindOther != 0 {
		return codecs.UnknownType()
	}
	return codecs.ScalarType(kinds.Set())
}
