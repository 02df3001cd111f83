package expr

import (
	"slices"

	"leat/codecs"
	"leat/codecs/temporal"
)

// These methods find operations in an expression, so that an upgrade can tell whether a fix affects stored values.

func (e *Expr) hasPart(is func(part *Expr) bool) (has bool) {
	e.visit(func(part *Expr) { has = has || is(part) })
	return has
}

// Calls reports whether e calls a function. Unless format is nil, it has to accept the second argument, a literal text.
func (e *Expr) Calls(function string, format func(string) bool) bool {
	return e.hasPart(func(part *Expr) bool {
		return part.call != nil && part.call.Name == function && (format == nil || format(part.args[1].value.Str))
	})
}

// DividesDecimals reports whether e has a quotient that may be a decimal by the types of its operands.
func (e *Expr) DividesDecimals() bool {
	isDecimal := func(a *Expr) bool { return a.kinds&KindDecimal != 0 && (a.changes != nil || a.Type().HasDecimals()) }
	return e.hasPart(func(part *Expr) bool { return part.op == opDiv && slices.ContainsFunc(part.args, isDecimal) })
}

// ComputesWithTimes reports whether e has other values than if its times were plain texts. Dates and timestamps compare
// like their texts, unless e is their key or their rank.
func (e *Expr) ComputesWithTimes() bool {
	return e.hasPart(func(part *Expr) bool {
		if part.op != opConvert {
			return part.apply != nil && !part.asOperand().subtractsTimes() || part.op == opEach && part.of != nil
		}
		x := part.args[0].asOperand()
		widensDate := x.logical == codecs.LogicalDate && part.of != nil && part.of.Logical != codecs.LogicalDate
		return temporal.Is(x.logical) && !x.isFine() && (part == e || !x.hasDate() || widensDate)
	})
}

// ConvertsChanges reports whether e converts a value from an envelope for an operation.
func (e *Expr) ConvertsChanges() bool {
	return e.hasPart(func(part *Expr) bool { return part.op == opAs })
}

// RestoresBytes reports whether e decodes the bytes within an array or an object, which hold them as base64. ofFields
// says whether a field may have such bytes, as an unnested element does.
func (e *Expr) RestoresBytes(ofFields bool) bool {
	return e.hasPart(func(part *Expr) bool {
		if part.op != opConvert || !part.args[0].hasBytes() {
			return part.op == opWithin && part.convert != nil && part.args[0].op == opConvert
		}
		x := part.args[0]
		return ofFields || x.op != opField || slices.Contains(x.path.Steps(), elementStep)
	})
}
