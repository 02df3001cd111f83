package change

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"leat/internal/fault"
	"leat/internal/feature"
	"leat/queries/authz"
	"leat/queries/catalogue"
	"leat/queries/plan"
	"leat/queries/spec"
	"leat/queries/sql/sqltable"
)

// This file recompiles the spec of a stored version after its tables or its upstream queries have changed.

// successor returns a new version with the given ID and the spec of v. repin fills in the remaining fields.
func successor(v *catalogue.Query, id string) *catalogue.Version {
	next := &catalogue.Version{
		ID: id, Spec: v.Spec, Text: v.Text, Shard: v.Shard, SchemasOf: v.SchemasOf, LabelsSeen: v.LabelsSeen,
	}
	next.InheritSemantics(&v.Version)
	return next
}

// repin compiles the spec of q against the current catalogue, and stores in next what the plan depends on: upstream
// queries, tables, formats, time zone rules and stateful operators. next is a new version with the spec of q. If the
// spec no longer compiles, the last three are nil, and the job reports the error. If the spec does not compile with the
// current SQL declarations, repin falls back to the declarations stored with q.
func (c *compiler) repin(ctx context.Context, q *catalogue.Query, next *catalogue.Version) error {
	pins, changed, err := c.tables.Redeclared(q)
	if err != nil {
		return err
	}
	p, compileErr, err := c.recompile(ctx, q, pins, next)
	if compileErr != nil && changed != nil {
		p, _, err = c.recompile(ctx, q, q.SQL, next)
	}
	if p != nil {
		next.Formats, err = p.Pins(ctx)
	}
	return err
}

// recompile is like repin, but compiles with the SQL table definitions in pins. It leaves next.Formats nil, because
// filling that field may register a schema. It returns exactly one of a plan, a compile error and a transient error.
func (c *compiler) recompile(
	ctx context.Context, q *catalogue.Query, pins *sqltable.Pins, next *catalogue.Version,
) (_ *plan.Plan, compileErr, err error) {
	if next.Reads, err = currentWriters(ctx, c.catalogue, q); err != nil {
		return nil, nil, err
	}
	names := c.names(ctx, nil, q.SchemasOf)
	names.Existing, names.Semantics, names.Others = true, next.Semantics(), next.Reads
	if pins != q.SQL { // a view that has been replaced may read other queries
		names.Others = pinnedResolver{next.Reads, c.resolver(ctx)}
	}
	next.Formats, next.Zones, next.StatefulNodes = nil, nil, nil
	names.SQLTables = pins.Renewed(c.tables.Resolver(ctx, names))
	// Start with the old table definitions. They remain if the SQL no longer compiles, and the job then detects that
	// the tables have changed.
	if q.SQL != nil {
		next.Tables, next.SQL = q.Tables, q.SQL
		for i := range next.Reads {
			next.SQL = next.SQL.WithWriter(&next.Reads[i])
		}
	} else if parsed, _ := names.Parse(q.Spec); parsed != nil {
		next.Tables = parsed.SourceTables // set even if compiling fails: parsing the spec needs the tables' keys
	}
	p, _, problems := names.Compile(ctx, q.Spec)
	switch refusal := problems.Fault(); {
	case refusal == nil:
	case refusal.Kind == fault.Unavailable || refusal.Kind == fault.Timeout:
		return nil, nil, refusal
	default:
		return nil, refusal, nil
	}
	if pins != q.SQL && q.SchemasOf != nil {
		parsed, _ := names.Parse(q.Spec) // cannot fail: the spec has just been compiled
		if compileErr := authz.CheckCreatorMayRead(q, parsed); compileErr != nil {
			return nil, compileErr, nil
		}
	}
	next.Zones, next.Tables, next.StatefulNodes = p.Zones(), p.SourceTables(), p.StatefulNodes()
	next.SQL, next.Reads = p.SQLPins(), p.Reads()
	return p, nil, nil
}

// checkView returns an error if a SELECT from the named view would not compile.
func (c *compiler) checkView(ctx context.Context, name string) error {
	return c.tables.CheckView(ctx, c.currentNames(ctx), name)
}

// currentWriters returns up-to-date descriptions of the upstream queries that version v reads. If an upstream query
// does not compile, its old description is returned, with the version ID updated.
func currentWriters(ctx context.Context, queries *catalogue.Catalogue, v *catalogue.Query) (spec.Pinned, error) {
	list := slices.Clone(v.Reads)
	for i := range list {
		q, err := queries.Find(list[i].Name)
		if err != nil {
			return nil, err
		}
		switch w, _, err := describe(ctx, queries, q); {
		case fault.Retryable(err):
			return nil, err
		case err != nil:
			list[i].ID = q.ID
		default:
			list[i] = *w
		}
	}
	return list, nil
}

// widenedPins returns the SQL table definitions stored with v, with updated column types. Each column gets the possibly
// wider type that it has in v's source tables (v.Tables) or upstream queries (v.Reads). No columns are added.
func (c *compiler) widenedPins(ctx context.Context, v *catalogue.Version) (*sqltable.Pins, error) {
	names := c.names(ctx, v.Formats, v.SchemasOf)
	names.Tables, names.Semantics, names.Others = v.Tables, v.Semantics(), v.Reads
	names.SQLTables = v.SQL.Renewed(c.tables.Resolver(ctx, names))
	parsed, problems := names.Parse(v.Spec)
	if len(problems) > 0 {
		return nil, problems.Fault()
	}
	return v.SQL.Widened(parsed.SQLPins()), nil
}

// withWidenedStages returns q with updated column types for the "with" stages that its SQL reads. A query stores these
// types, so they become stale when revision.applyTo gives q an upstream query with wider columns.
func (c *compiler) withWidenedStages(ctx context.Context, q *catalogue.Query) (_ *catalogue.Query, err error) {
	if !q.SQL.HasStages() {
		return q, nil
	}
	next := q.Version
	if next.SQL, err = c.widenedPins(ctx, &next); err != nil {
		return nil, err
	}
	return q.WithVersion(next, q.Role), nil
}

// continuesWidened reports whether plan p can continue with the state of plan old after some columns got wider types.
// It also requires that all nodes of the cluster can run p.
func (c *compiler) continuesWidened(p, old *plan.Plan) bool {
	return p.ContinuesWidened(old) && (!p.KeepsIntegerSums() || c.version.Has(feature.WidenedSums))
}

// checkSpec returns the reason why the spec of version v is incompatible with the current tables, or "". The spec is
// compatible if a new query with it would be accepted without additional warnings. old is the plan of v.
func (c *compiler) checkSpec(ctx context.Context, v *catalogue.Query, old *plan.Plan) (obstacle string, err error) {
	names := c.names(ctx, nil, v.SchemasOf)
	names.Semantics, names.Others = v.Semantics(), v.Reads
	names.SQLTables = v.SQL.Renewed(c.tables.Resolver(ctx, names))
	next, warnings, problems := names.Compile(ctx, v.Spec)
	if len(problems) > 0 {
		if refusal := problems.Fault(); fault.Retryable(refusal) {
			return "", refusal
		}
		return fmt.Sprintf("its spec has a problem at %q: %s", problems[0].Pointer, problems[0].Message), nil
	}
	if compileErr := checkMeaning(v, next); compileErr != nil {
		return errorMessage(compileErr), nil
	}
	if text := next.LostKey(old); text != "" {
		return text, nil
	}
	names.Tables, names.SQLTables = v.Tables, v.SQL
	_, before, _ := names.Compile(ctx, v.Spec)
	before = append(before, c.tables.TextWarnings(v)...) // compiling with the stored tables omits these warnings
	for _, w := range warnings {
		// Compare by prefix, because an earlier warning may end with advice to rebuild.
		known := slices.ContainsFunc(before, func(b string) bool { return strings.HasPrefix(b, w) })
		if !known && w != next.MarkerWarning() {
			return "its spec would get a warning: " + w, nil
		}
	}
	return "", nil
}
