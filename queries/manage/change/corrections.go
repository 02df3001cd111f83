package change

import (
	"context"
	"fmt"
	"slices"

	"leat/codecs"
	"leat/queries/plan"
	"leat/queries/spec"
	"leat/queries/stored/catalogue"
)

// hasLegacyResults reports whether version v has false keys and the arithmetic that comes with them, and would give
// different results without. newPlan is a freshly compiled plan for the spec of v.
func hasLegacyResults(ctx context.Context, newPlan *plan.Plan, v *catalogue.Query) bool {
	hasFalseKey := func(w spec.Writer) bool { return w.ExactKey != nil }
	return v.Rules().FalseKeys && (v.KeyWarnings() != nil || slices.ContainsFunc(newPlan.Reads(), hasFalseKey) ||
		newPlan.Arithmetic(ctx) != plan.Arithmetic{})
}

// correctsResults reports whether version v has such results, and a rebuild with newPlan would correct them.
func correctsResults(ctx context.Context, newPlan *plan.Plan, v *catalogue.Query) bool {
	return !newPlan.Legacy.FalseKeys && hasLegacyResults(ctx, newPlan, v)
}

// retypedFields returns a warning for each result field that gains a date or time type when q is rebuilt. Such fields
// have no logical type with UntypedTimes. Their expressions are unchanged, so consumers may not expect the new type.
func retypedFields(
	ctx context.Context, queries *catalogue.Catalogue, q *catalogue.Query, next *plan.Plan,
) (warnings spec.Warnings) {
	if !correctsResults(ctx, next, q) {
		return nil
	}
	old, err := queries.Compile(ctx, q)
	if err != nil {
		return nil // the old version does not compile, which must not prevent a rebuild
	}
	for _, before := range old.Row.Fields {
		after, err := next.Row.At(codecs.MemberPath(before.Name))
		if err == nil && before.Type.Logical == codecs.NoLogical && after.Logical != codecs.NoLogical {
			warnings = append(warnings, fmt.Sprintf(`the field %q had no type in release 0.4, and gets the type %s by `+
				`this rebuild: to keep texts, apply string() to its operands`, before.Name, after.Logical))
		}
	}
	return warnings
}
