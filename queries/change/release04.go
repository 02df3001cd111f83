package change

import (
	"context"
	"fmt"
	"slices"

	"leat/codecs"
	"leat/queries/catalogue"
	"leat/queries/plan"
	"leat/queries/spec"
)

// dependsOn04 reports whether the results of a version depend on the keys or the arithmetic of release 0.4, which it
// has. next is a new plan for its spec.
func dependsOn04(ctx context.Context, next *plan.Plan, v *catalogue.Query) bool {
	hasFalseKey := func(w spec.Writer) bool { return w.ExactKey != nil }
	return v.Semantics().As04() && (v.KeyWarnings() != nil || slices.ContainsFunc(next.Reads(), hasFalseKey) ||
		next.DiffersFrom04(ctx) != plan.Difference04{})
}

// corrects04 reports whether a plan has other results than a version with its spec, see dependsOn04.
func corrects04(ctx context.Context, next *plan.Plan, v *catalogue.Query) bool {
	return next.ExactKeys && dependsOn04(ctx, next, v)
}

// retypedSince04 returns a warning for each member that has no type of times with the arithmetic of release 0.4, and
// gets one by a rebuild. The readers of the results may not expect that from a spec in which the member is unchanged.
func retypedSince04(
	ctx context.Context, queries *catalogue.Catalogue, q *catalogue.Query, next *plan.Plan,
) (warnings spec.Warnings) {
	if !corrects04(ctx, next, q) {
		return nil
	}
	old, err := queries.Compile(ctx, q)
	if err != nil {
		return nil // the rebuild may be the remedy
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
