package tablechange

import (
	"fmt"
	"slices"

	"leat/codecs"
	"leat/codecs/temporal"
	"leat/queries/spec"
)

// alike reports whether a query computes the same with two types of a column. The digits of a decimal do not matter.
func alike(a, b *codecs.Type) bool {
	if a.Items != nil && b.Items != nil {
		return alike(a.Items, b.Items)
	}
	decimal := codecs.Kinds(codecs.Decimal)
	return a.Kinds.Values() == decimal && b.Kinds.Values() == decimal || typeName(a) == typeName(b)
}

// RowsAlike reports whether two types of rows have the same columns, apart from the digits of decimals.
func RowsAlike(a, b *codecs.Type) bool {
	return slices.EqualFunc(a.Fields, b.Fields, func(a, b codecs.TypeField) bool {
		return a.Name == b.Name && alike(a.Type, b.Type)
	})
}

// gainsFraction reports whether integers have become decimals.
func gainsFraction(from, to *codecs.Type) bool {
	if from.Items != nil && to.Items != nil {
		return gainsFraction(from.Items, to.Items)
	}
	return from.Kinds.Values() == codecs.Kinds(codecs.Int) && to.Kinds.Values() == codecs.Kinds(codecs.Decimal)
}

// extends reports whether specs can compute with the values of one type as if they had the other.
func extends(from, to *codecs.Type) bool { return alike(from, to) || gainsFraction(from, to) }

// withDigitsOfBoth returns a type with enough digits for the decimals of two types that are alike. It returns from
// itself if that has enough.
func withDigitsOfBoth(from, to *codecs.Type) *codecs.Type {
	both := *from
	switch {
	case from.Items != nil:
		both.Items = withDigitsOfBoth(from.Items, to.Items)
	case from.Precision > 0 && to.Precision > 0:
		both.Scale = max(from.Scale, to.Scale)
		both.Precision = max(from.Precision-from.Scale, to.Precision-to.Scale) + both.Scale
	default:
		both.Precision, both.Scale = 0, 0
	}
	if both.Items == from.Items && both.Precision == from.Precision && both.Scale == from.Scale {
		return from
	}
	return &both
}

// outgrowsSink is outgrows for the sinks of the query and of its readers.
func (s Expected) outgrowsSink(from, to *codecs.Type) bool {
	return outgrows(from, to, s.SinkDigits) ||
		s.ReaderDigits != nil && outgrows(from, to, 1) && outgrows(from, to, s.ReaderDigits())
}

// outgrows reports whether a decimal column has got more digits than a sink may be able to store. The types are alike,
// and sinkDigits is Expected.SinkDigits.
func outgrows(from, to *codecs.Type, sinkDigits int) bool {
	if from.Items != nil {
		return outgrows(from.Items, to.Items, sinkDigits)
	}
	return sinkDigits > 0 && from.Precision > 0 && (to.Precision == 0 || to.Scale > from.Scale ||
		to.Precision-to.Scale > max(from.Precision, sinkDigits)-from.Scale)
}

// LeastDigits returns the least precision of the decimals in a type, or 0 if none has one.
func LeastDigits(t *codecs.Type) int { return leastDigits(t, map[*codecs.Type]bool{}) }

// leastDigits skips the types in seen, because types may form cycles.
func leastDigits(t *codecs.Type, seen map[*codecs.Type]bool) int {
	if t == nil || seen[t] {
		return 0
	}
	seen[t] = true
	least, parts := t.Precision, append([]*codecs.Type{t.Items, t.Values, t.Second}, t.Branches...)
	for _, f := range t.Fields {
		parts = append(parts, f.Type)
	}
	for _, part := range parts {
		if n := leastDigits(part, seen); least == 0 || n > 0 && n < least {
			least = n
		}
	}
	return least
}

// WithDigitsOf returns the row of a table in which the decimals have the digits that they have now.
func WithDigitsOf(pinned, now *spec.SourceTable) *codecs.Type {
	row, present := copyOfRow(pinned.Row), columnTypes(now)
	for i, f := range row.Fields {
		if t := present[f.Name]; t != nil && alike(f.Type, t) {
			row.Fields[i].Type = t
		}
	}
	return row
}

// typeName names the type of a column.
func typeName(t *codecs.Type) string {
	switch {
	case t.Items != nil:
		return "array of " + typeName(t.Items)
	case t.Precision > 0:
		return fmt.Sprintf("decimal(%d,%d)", t.Precision, t.Scale)
	case t.Logical == codecs.NoLogical:
		return t.Kinds.Values().String()
	}
	return t.Logical.String()
}

// widens reports whether an expression over a column keeps its meaning when the column gets another type. That is so
// among numbers, and among dates and timestamps.
func widens(from, to *codecs.Type) bool {
	if from.Items != nil && to.Items != nil {
		return widens(from.Items, to.Items)
	}
	isNumber := func(t *codecs.Type) bool {
		return t.Kinds.Values()&^codecs.Kinds(codecs.Int, codecs.Float, codecs.Decimal) == 0
	}
	return isNumber(from) && isNumber(to) || temporal.HasDate(from.Logical) && temporal.HasDate(to.Logical)
}
