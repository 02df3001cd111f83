package change

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"leat/internal/fault"
	"leat/queries/plan"
	"leat/queries/spec"
	"leat/queries/spec/sqltable"
	"leat/queries/stored/authz"
	"leat/queries/stored/catalogue"
)

// This file recompiles the spec of a stored version after its tables or its upstream queries have changed.

// successor returns a new version with the given ID and the spec of v. The fields that come from compiling the spec are
// left for refreshDependencies to fill in.
func successor(v *catalogue.Query, id string) *catalogue.Version {
	return &catalogue.Version{
		ID: id, Spec: v.Spec, Text: v.Text, Shard: v.Shard, SchemasOf: v.SchemasOf, LabelsSeen: v.LabelsSeen,
	}
}

// refreshDependencies compiles the spec of q against the current catalogue, and records the plan's dependencies in
// newVersion, which has the same spec. The dependencies are upstream queries, tables, formats, time zone rules and
// stateful operators.
//
// If the spec does not compile with the current SQL declarations, the declarations stored with q are used. If it still
// does not compile, newVersion gets no formats, time zone rules or operators, and its job reports the error.
func (c *compiler) refreshDependencies(ctx context.Context, q *catalogue.Query, newVersion *catalogue.Version) error {
	tableDefs, changed, err := c.tables.Redeclared(q)
	if err != nil {
		return err
	}
	p, compileErr, err := c.recompile(ctx, q, tableDefs, newVersion)
	if compileErr != nil && changed != nil {
		p, _, err = c.recompile(ctx, q, q.SQL, newVersion)
	}
	if p != nil {
		newVersion.Formats, err = p.Pins(ctx)
	}
	return err
}

// recompile compiles the spec of q with the SQL table definitions in tableDefs, and records the plan's dependencies in
// newVersion. It leaves newVersion.Formats nil, because filling that field may register a schema. Exactly one result is
// non-nil: the plan, compileErr for an invalid spec, or err for a transient error.
//
// The plan has the newest schemas, unless they lack fields that those of q have. The spec is unchanged, so it would
// otherwise fail after a producer has renamed a field, or read nulls in SQL.
func (c *compiler) recompile(
	ctx context.Context, q *catalogue.Query, tableDefs *sqltable.Pins, newVersion *catalogue.Version,
) (_ *plan.Plan, compileErr, err error) {
	names, withOwn := c.names(ctx, nil, q.SchemasOf), *newVersion
	newVersion.LaterFormats, withOwn.LaterFormats = nil, q.LaterFormats
	p, compileErr, err := c.recompileWith(ctx, names, q, tableDefs, newVersion)
	if err != nil || q.Parsed == nil || p != nil && p.UnknownFields() == 0 {
		return p, compileErr, err
	}
	own, _, err := c.recompileWith(ctx, names.WithOwnSchemas(q.SourceFormats(), q.LaterFormats), q, tableDefs, &withOwn)
	switch {
	case err != nil:
		return nil, nil, err
	case own == nil, p != nil && p.UnknownFields() <= own.UnknownFields():
		return p, compileErr, nil
	}
	*newVersion = withOwn
	return own, nil, nil
}

// recompileWith is like recompile, with the schemas that names selects.
func (c *compiler) recompileWith(
	ctx context.Context, names plan.Names, q *catalogue.Query, tableDefs *sqltable.Pins, newVersion *catalogue.Version,
) (_ *plan.Plan, compileErr, err error) {
	if newVersion.Reads, err = currentWriters(ctx, c.catalogue, q); err != nil {
		return nil, nil, err
	}
	// The new version keeps the pins, and takes the best choices. With a handover it keeps OrderedJoins, because it
	// would otherwise miss or repeat the pairs that wait for the watermark.
	s := q.Semantics()
	s.Choices = plan.Choices{OrderedJoins: s.Choices.OrderedJoins && newVersion.Handover != nil}
	newVersion.Stamp = catalogue.NewStamp(s)
	names.Existing, names.Semantics, names.Others = true, s, newVersion.Reads
	if tableDefs != q.SQL { // a redefined view may read upstream queries that q did not read before
		names.Others = pinnedResolver{newVersion.Reads, c.resolver(ctx)}
	}
	newVersion.Formats, newVersion.Zones, newVersion.StatefulNodes, newVersion.Places = nil, nil, nil, nil
	newVersion.StateNumbers = nil
	names.SQLTables = tableDefs.Renewed(c.tables.Resolver(ctx, names))
	// Default to the old table definitions. If the SQL no longer compiles, newVersion keeps these stale definitions, and
	// its job detects that the tables have changed.
	if q.SQL != nil {
		newVersion.Tables, newVersion.SQL = q.Tables, q.SQL
		for i := range newVersion.Reads {
			newVersion.SQL = newVersion.SQL.WithWriter(&newVersion.Reads[i])
		}
	} else if parsed, _ := names.Parse(q.Spec); parsed != nil {
		// Store the tables now, in case compiling fails. The stored spec cannot be parsed without their keys.
		newVersion.Tables = parsed.SourceTables
	}
	p, _, problems := names.Compile(ctx, q.Spec)
	switch refusal := problems.Fault(); {
	case refusal == nil:
	case refusal.Kind == fault.Unavailable || refusal.Kind == fault.Timeout:
		return nil, nil, refusal
	default:
		return nil, refusal, nil
	}
	if tableDefs != q.SQL && q.SchemasOf != nil {
		parsed, _ := names.Parse(q.Spec) // cannot fail: the spec has just been compiled
		if compileErr := authz.CheckCreatorMayRead(q, parsed); compileErr != nil {
			return nil, compileErr, nil
		}
	}
	newVersion.Zones, newVersion.Tables, newVersion.StatefulNodes = p.Zones(), p.SourceTables(), p.StatefulNodes()
	newVersion.SQL, newVersion.Reads = p.SQLPins(), p.Reads()
	planned, err := p.Semantics(ctx)
	if err != nil {
		return nil, nil, err
	}
	if s.KeySchemas != nil {
		planned.KeySchemas, planned.KeySubjects = s.KeySchemas, s.KeySubjects
	}
	planned.Choices.OrderedJoins = planned.Choices.OrderedJoins || s.Choices.OrderedJoins
	newVersion.Stamp = catalogue.NewStamp(planned)
	return p, nil, nil
}

// replan is like refreshDependencies, but keeps the formats, time zones and declarations of q. It returns the plan, or
// an error if the spec does not compile.
func (c *compiler) replan(ctx context.Context, q *catalogue.Query, newVersion *catalogue.Version) (*plan.Plan, error) {
	names := c.names(ctx, q.Formats, q.SchemasOf).WithLaterPins(q.LaterFormats)
	names.Zones = q.Zones
	p, compileErr, err := c.recompileWith(ctx, names, q, q.SQL, newVersion)
	newVersion.Formats, newVersion.LaterFormats = q.Formats, q.LaterFormats
	return p, cmp.Or(err, compileErr)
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

// widenedTableDefs returns the SQL table definitions stored with v, with their column types widened to match v's source
// tables (v.Tables) and upstream queries (v.Reads). It adds no columns.
func (c *compiler) widenedTableDefs(ctx context.Context, v *catalogue.Version) (*sqltable.Pins, error) {
	names := c.names(ctx, v.Formats, v.SchemasOf)
	names.Tables, names.Semantics, names.Others = v.Tables, v.Semantics(), v.Reads
	names.SQLTables = v.SQL.Renewed(c.tables.Resolver(ctx, names))
	parsed, problems := names.Parse(v.Spec)
	if len(problems) > 0 {
		return nil, problems.Fault()
	}
	return v.SQL.Widened(parsed.SQLPins()), nil
}

// withWidenedStages returns q with updated column types for the stages (named subqueries) that its SQL reads. These
// types are stored with the query, so they become stale when a column of an upstream query gets a wider type.
func (c *compiler) withWidenedStages(ctx context.Context, q *catalogue.Query) (_ *catalogue.Query, err error) {
	if !q.SQL.HasStages() {
		return q, nil
	}
	next := q.Version
	if next.SQL, err = c.widenedTableDefs(ctx, &next); err != nil {
		return nil, err
	}
	return q.WithVersion(next, q.Role), nil
}

// checkSpec returns the reason why the spec of version v is incompatible with the current tables, or "". The spec is
// compatible if it would be accepted for a new query, with no warnings beyond those that v already has. The parameter
// old is the plan of v.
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
	// v's stored table definitions may treat a column as plain text although Postgres does not. Compiling with those
	// definitions gives no warning about such a column, so add these warnings to v's existing ones here.
	before = append(before, c.tables.TextWarnings(v)...)
	for _, w := range warnings {
		// Compare by prefix: an existing warning may end with extra advice to rebuild the query.
		known := slices.ContainsFunc(before, func(b string) bool { return strings.HasPrefix(b, w) })
		if !known && w != next.MarkerWarning() {
			return "its spec would get a warning: " + w, nil
		}
	}
	return "", nil
}
