package astext

import (
	"net/netip"
	"slices"
	"strings"

	"leat/queries/sql/logical"
	"leat/queries/sql/scalar"
	"leat/queries/sql/sqltype"
)

func (a *analysis) exprs(list []*scalar.Expr) []value {
	values := make([]value, len(list))
	for i, e := range list {
		values[i] = a.expr(e)
	}
	return values
}

// expr returns what is known about an expression, which may be nil.
func (a *analysis) expr(e *scalar.Expr) value {
	if e == nil {
		return value{}
	}
	v := a.derive(e)
	// The rank of an enum or a citext is a plain text, but it is ordered as the value is.
	standsIn := e.Op == scalar.OpCall && e.IsHidden() && e.Args[0].Type.User != nil
	v.typed = e.Type.User != nil || standsIn
	return v
}

// derive is expr without value.typed.
func (a *analysis) derive(e *scalar.Expr) value {
	if e.Op == scalar.OpColumn {
		return a.columns[e.Column]
	}
	if keys, carried, ok := e.TupleParts(); ok {
		v := oneOf(a.exprs(carried)...)
		for _, key := range a.exprs(keys) {
			v.differences = v.differences.with(key.in(sqltype.Ordering))
		}
		return v
	}
	args := a.exprs(e.Args)
	v := oneOf(args...)
	if v.origin != (sqltype.Origin{}) {
		operations := a.operationsOf(e, args)
		for _, arg := range args {
			collated := oneOf(arg, value{collatedC: v.collatedC})
			collated.typed = arg.typed
			v.differences = v.differences.with(collated.in(operations))
		}
		if operations&(sqltype.Ordering|sqltype.Equality) != 0 {
			v.differences = v.differences.with(a.unknownLabels(e.Args, args))
		}
	}
	switch {
	case !mayHaveTexts(e.Type):
		return value{differences: v.differences}
	case e.Name == CollateC:
		return oneOf(v, value{collatedC: true})
	case e.Op == scalar.OpCast && e.Type.User == nil && e.Args[0].Type.User.IsCitext(): // Postgres converts it too
	case keepsType(e):
		return v
	}
	return v.asText()
}

// unknownLabels returns the constants among the operands of a comparison that are no labels of the enum among them.
func (a *analysis) unknownLabels(operands []*scalar.Expr, values []value) (found differences) {
	for i, enum := range operands {
		origin := values[i].origin
		if !enum.UserType().IsEnum() || !origin.User.IsEnum() {
			continue
		}
		for _, e := range operands {
			a.momentary = a.momentary || isParameter(e)
			for _, text := range e.ConstantTexts() {
				if !slices.Contains(origin.User.Labels, text) {
					found = found.with(differences{{origin: origin, operation: unknownLabel, literal: text}})
				}
			}
		}
	}
	return found
}

// isParameter reports whether an expression gets its value only when a kept plan runs.
func isParameter(e *scalar.Expr) bool { return e.Op != scalar.OpConstant && len(logical.Reads(e)) == 0 }

// keepsType reports whether the result of an operation has the type of its operands in Postgres, or that of their
// elements, or is an array of that.
func keepsType(e *scalar.Expr) bool {
	switch e.Name {
	case Cast, "string_to_array", "regexp_split_to_array", "regexp_match", "parse_ident":
		return false
	case "coalesce", "nullif", "greatest", "least", "[]":
		return true
	}
	return e.Op == scalar.OpCase || e.IsHidden() || e.Type.Array
}

// operationsOf returns what the outermost operation of an expression does with the texts among its operands.
func (a *analysis) operationsOf(e *scalar.Expr, args []value) sqltype.Operations {
	switch {
	case e.Op == scalar.OpIn, e.Op == scalar.OpNotDistinct:
		return a.equality(e.Args, args)
	case e.Op == scalar.OpCast && !mayHaveTexts(e.Type):
		return sqltype.Functions
	case e.Op != scalar.OpCall, e.IsHidden():
		return 0
	}
	switch name := strings.TrimSuffix(strings.TrimSuffix(e.Name, " ANY"), " ALL"); name {
	case "<", "<=", ">", ">=", "greatest", "least":
		return sqltype.Ordering
	case "=", "<>", "nullif", "@>", "<@", "&&", "array_position", "array_positions", "array_remove", "array_replace":
		return a.equality(e.Args, args)
	case "~~", "!~~", "~", "!~", "strpos", "replace", "split_part", "translate":
		return sqltype.Patterns
	case "lower", "upper":
		return sqltype.Bounds
	case Cast, "quote_literal", "quote_nullable":
		return sqltype.Conversion
	case "||":
		if e.Type.Array {
			return 0
		}
		return sqltype.Conversion
	case CollateC, "coalesce", "[]", "[:]", "array[]", "cardinality", "trim_array", "generate_subscripts", "concat",
		"concat_ws", "format", "num_nulls", "num_nonnulls":
		return 0 // they pass values on, or use the texts that Postgres prints
	default:
		if strings.HasPrefix(name, "regexp_") {
			return sqltype.Patterns
		} else if strings.HasPrefix(name, "array_") {
			return 0
		}
	}
	return sqltype.Functions
}

// equality returns the operations of a test whether some operands are equal.
func (a *analysis) equality(operands []*scalar.Expr, values []value) sqltype.Operations {
	operations := sqltype.Equality
	hasAddress := slices.ContainsFunc(values, func(v value) bool { return v.origin.Differs&sqltype.Addresses != 0 })
	for i, e := range operands {
		if values[i].origin.Differs != 0 || !mayHaveTexts(e.Type) || e.Op == scalar.OpConstant && e.Value.IsNull() {
			continue
		}
		operations |= sqltype.Literals
		if address, err := netip.ParseAddr(e.Value.Str); err != nil || !address.Is4() {
			operations |= sqltype.Addresses
		}
		a.momentary = a.momentary || hasAddress && isParameter(e)
	}
	return operations
}
