package queries

import (
	"context"
	"fmt"
	"slices"

	"leat/codecs"
	"leat/internal/howto"
	"leat/queries/catalogue"
	"leat/queries/plan"
	"leat/queries/spec"
)

// notice04 returns the warnings about results that are those of release 0.4, as far as they need types or the queries
// that a plan reads. The others are in catalogue.Query.KeyWarnings.
func notice04(ctx context.Context, queries *catalogue.Catalogue, p *plan.Plan) (warnings spec.Warnings) {
	warn := func(query, format string, args ...any) {
		warnings = append(warnings, fmt.Sprintf(`as in release 0.4, %s: %s corrects that`,
			fmt.Sprintf(format, args...), howto.RebuildQuery.For(query)))
	}
	if !p.ExactKeys {
		if d := p.DiffersFrom04(ctx); d.Times != "" {
			warn(p.Name, "the query treats the times in %s as texts", d.Times)
		} else if d.Divides {
			warn(p.Name, "a small quotient or average of decimals loses significant digits")
		}
	}
	seen := map[string]bool{}
	for pending := slices.Clone(p.Reads()); len(pending) > 0; pending = pending[1:] {
		w := pending[0]
		v, err := queries.Find(w.Name)
		if err != nil || seen[w.Name] {
			continue
		}
		seen[w.Name], pending = true, append(pending, v.Reads...)
		if !v.Semantics().As04() {
			continue
		}
		// A description with ExactKey corrects the mistake, or else the reader has it among its own key warnings.
		if w.ExactKey == nil && v.KeyWarnings() != nil {
			warn(w.Name, "query %q, whose results this one depends on, has a mistake in its keys, so rows may be "+
				"missing", w.Name)
		}
		if !w.OfTables {
			continue
		}
		writer, err := queries.Compile(ctx, v)
		if err != nil { // its own status says so
			continue
		}
		if d := writer.DiffersFrom04(ctx); d.Times != "" {
			warn(w.Name, "query %q, whose results this one depends on, treats the times in %s as texts", w.Name, d.Times)
		}
	}
	return warnings
}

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
