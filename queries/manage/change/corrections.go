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

// dependsOn04 reports whether version v still runs with the semantics of release 0.4, and would give different results
// with the current rules for keys and arithmetic. newPlan is a freshly compiled plan for the spec of v.
func dependsOn04(ctx context.Context, newPlan *plan.Plan, v *catalogue.Query) bool {
	hasFalseKey := func(w spec.Writer) bool { return w.ExactKey != nil }
	return v.Semantics().As04() && (v.KeyWarnings() != nil || slices.ContainsFunc(newPlan.Reads(), hasFalseKey) ||
		newPlan.DiffersFrom04(ctx) != plan.Difference04{})
}

// corrects04 reports whether version v has results that depend on the semantics of release 0.4, and a rebuild with
// newPlan would correct them.
func corrects04(ctx context.Context, newPlan *plan.Plan, v *catalogue.Query) bool {
	return newPlan.ExactKeys && dependsOn04(ctx, newPlan, v)
}

// retypedSince04 returns a warning for each result field that gains a date or time type when q is rebuilt. Such fields
// had no logical type in release 0.4. Their expressions are unchanged, so consumers may not expect the new type.
func retypedSince04(
	ctx context.Context, queries *catalogue.Catalogue, q *catalogue.Query, next *plan.Plan,
) (warnings spec.Warnings) {
	if !corrects04(ctx, next, q) {
		return nil
	}
	old, err := queries.Compile(ctx, q)
	if err != nil {
		return nil // the old version does not compile, which must not prevent a rebuild
	}
	for _, before := range old.Row.Fields {
		after, err := next.Row.At(codecs.MemberPath(before.Name))
		if err == nil && before.Type.Logical == codecs.NoLogical && after.Logical != codecs.NoLogical {
			warnings = append(warnings, fmt.Sprintf(`the member %q had no type in release 0.4, and gets the type %s by `+
				`this rebuild: to keep texts, apply string() to its operands`, before.Name, after.Logical))
		}
	}
	return warnings
}
