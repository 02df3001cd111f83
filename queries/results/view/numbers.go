package view

import (
	"context"
	"math"
	"slices"

	"leat/codecs"
	"leat/codecs/temporal"
	"leat/internal/fault"
	"leat/queries/catalogue"
	"leat/queries/plan"
	"leat/queries/spec"
)

// The JSON of a row does not tell all numbers of a source's table: NaN and the infinities are text, and a decimal may
// have more digits than a float. The type of the rows says which members have such numbers.

// tableType returns the type of the rows of a query over the tables of sources, and nil for other queries.
func (v *Views) tableType(ctx context.Context, q *catalogue.Query) (*codecs.Type, error) {
	if len(q.Tables) == 0 && !slices.ContainsFunc(q.Reads, func(w spec.Writer) bool { return w.OfTables }) {
		return nil, nil
	}
	p, err := v.planOf(ctx, q)
	if p == nil {
		return nil, err
	}
	return p.Row, nil
}

// planOf returns the plan of a query. It returns nil without an error if the query can no longer run, as after the
// deletion of its topic, because its view can still be read.
func (v *Views) planOf(ctx context.Context, q *catalogue.Query) (*plan.Plan, error) {
	p, err := v.config.Catalogue.Compile(ctx, q)
	if err != nil && !fault.Retryable(err) && ctx.Err() == nil {
		return nil, nil
	}
	return p, err
}

// isNumeric reports whether a member of rows of a type is a float or a decimal. row may be nil.
func isNumeric(row *codecs.Type, path []string) bool {
	if row == nil {
		return false
	}
	t, err := row.At(pathOf(path))
	return err == nil && !t.Kinds.Has(codecs.String) && (t.Kinds.Has(codecs.Float) || t.Kinds.Has(codecs.Decimal))
}

// timeType returns sortKey.Time for a member of rows of a type. row may be nil.
func timeType(row *codecs.Type, path []string) codecs.Logical {
	if row != nil {
		if t, err := row.At(pathOf(path)); err == nil && temporal.Is(t.Logical) && t.Kinds.Has(codecs.String) {
			return t.Logical
		}
	}
	return codecs.NoLogical
}

func pathOf(members []string) codecs.Path {
	steps := make([]codecs.Step, len(members))
	for i, member := range members {
		steps[i].Member = member
	}
	return codecs.NewPath(steps...)
}

// nonFinite returns the number for which Postgres writes a text.
func nonFinite(text string) (number float64, ok bool) {
	switch text {
	case "NaN":
		return math.NaN(), true
	case "Infinity":
		return math.Inf(1), true
	case "-Infinity":
		return math.Inf(-1), true
	}
	return 0, false
}

// exactNumber returns the value of a numeric member with all its digits. As in Postgres, NaN is sorted above Infinity.
func exactNumber(v codecs.Value) codecs.Value {
	switch v.Kind {
	case codecs.String:
		if number, ok := nonFinite(v.Str); ok {
			return codecs.FloatValue(number)
		}
	case codecs.Float:
		if digits, ok := v.Digits(); ok {
			return codecs.DecimalValue(digits)
		}
	}
	return v
}
