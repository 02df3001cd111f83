package change

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"slices"

	"leat/dataflow"
	"leat/internal/fault"
	"leat/internal/feature"
	"leat/internal/loss"
	"leat/internal/usertext"
	"leat/log/bus"
	"leat/queries/engine/monitor"
	"leat/queries/manage/internal/runner"
	"leat/queries/plan"
	"leat/queries/results/writers"
	"leat/queries/sink"
	"leat/queries/spec"
	"leat/queries/spec/sqltable"
	"leat/queries/stored/authz"
	"leat/queries/stored/catalogue"
	"leat/queries/stored/sqlcatalog"
)

// compiler plans specs that are new, edited or recompiled. It resolves their names against the current topics, tables
// and queries. It changes nothing, and is safe for concurrent use. Jobs do not run these plans: a job gets its plan
// from catalogue.Catalogue.Compile, which uses the definitions stored with the query.
type compiler struct {
	topics    bus.Topics
	docs      bus.ShardedDocs
	catalogue *catalogue.Catalogue
	formats   plan.Formats
	kinds     sink.Kinds
	runner    *runner.Runner
	tables    *sqlcatalog.Catalog
	writers   *writers.Index
	brokers   brokers
	require   func(ctx context.Context, f feature.Feature) error
	planned   plannedTables // simulated changes of source tables; nil outside a DryRun
}

// names returns the base environment for name resolution, which callers extend. pins lists the record formats and
// schema versions stored with the query; nil selects the current formats. schemasOf is an allowlist of topic name
// prefixes: the query may use only the schemas of matching topics. A nil list allows all schemas.
func (c *compiler) names(ctx context.Context, pins, schemasOf []string) plan.Names {
	return plan.Names{
		Topics: c.topics, Formats: c.formats, SinkKinds: c.kinds, Pins: pins, SchemasOf: schemasOf,
		Tables: c.currentTables(ctx), History: formatHistory{c.topics, c.catalogue}, Brokers: c.brokers,
	}
}

// currentTables returns the current definitions of the source tables.
func (c *compiler) currentTables(ctx context.Context) spec.SourceTables {
	present := c.catalogue.SourceTables(ctx)
	if len(c.planned) > 0 {
		return dryRunTables{c.planned, present}
	}
	return present
}

// resolver returns a queryResolver, which finds the upstream queries that a spec names.
func (c *compiler) resolver(ctx context.Context) queryResolver {
	return queryResolver{c.topics, c.catalogue, ctx}
}

// currentNames returns the name resolution environment for planning a spec or an SQL statement against the current
// topics, tables and queries.
func (c *compiler) currentNames(ctx context.Context) plan.Names {
	names := c.names(ctx, nil, authz.SchemasOf(ctx))
	names.Others, names.PresentRows = c.resolver(ctx), c.catalogue
	names.SQLTables = c.tables.Resolver(ctx, names)
	return names
}

// newNames returns the name resolution environment for planning a new spec. It also lets the planner sample the latest
// records of the inputs, which may reveal mistakes in the spec.
func (c *compiler) newNames(ctx context.Context) plan.Names {
	names := c.currentNames(ctx)
	names.Records, names.Sinks, names.Writers = c.topics, sinkCheck{c.catalogue, c.runner}, c.writers
	names.HasRead = c.hasRead
	return names
}

// hasRead is plan.Names.HasRead.
func (c *compiler) hasRead(query, topic string) bool {
	q, err := c.catalogue.Find(query)
	return err == nil && q.Parsed != nil &&
		slices.ContainsFunc(q.Parsed.Topics(), func(s *spec.Source) bool { return s.Topic == topic })
}

// sinkCheck implements sinkbind.TargetCheck.
type sinkCheck struct {
	catalogue *catalogue.Catalogue
	runner    *runner.Runner
}

func (c sinkCheck) Check(query string, to sink.Target) error {
	var before []sink.Target
	if q, err := c.catalogue.Find(query); err == nil {
		for i := range q.Sinks {
			before = append(before, q.Sinks[i].Target)
		}
	}
	return c.runner.Driver(&to).Check(&to, before)
}

// editedTables returns the resolver of SQL table names to use when q is edited; text is the new spec. The tables and
// columns that are stored with q keep their types. If the edit changes the SQL, other tables and columns are looked up
// in the current catalogue. A field that a schema has renamed is a column only under the name that q has for it.
func (c *compiler) editedTables(
	ctx context.Context, names plan.Names, q *catalogue.Query, text []byte,
) sqltable.Resolver {
	if slices.ContainsFunc(spec.ChangedMembers(q.Spec, text), func(m string) bool { return m == "sql" || m == "with" }) {
		return c.extendedTables(ctx, names, q)
	}
	return q.SQL
}

// extendedTables is editedTables for an edit that changes the SQL.
func (c *compiler) extendedTables(ctx context.Context, names plan.Names, q *catalogue.Query) sqltable.Resolver {
	return q.SQL.Extended(c.tables.Resolver(ctx, names.WithOwnNames(q.SourceFormats(), q.LaterFormats)))
}

// compileLatest compiles the spec in body, after waiting until this node sees all topics, schemas and records that were
// acknowledged before the call. A query stores the schema versions and other facts used to plan it, so a stale read
// would have a lasting effect.
func (c *compiler) compileLatest(ctx context.Context, body []byte) (*plan.Plan, []byte, spec.Warnings, error) {
	if err := c.topics.Barrier(ctx, bus.MetaShard); err != nil {
		return nil, nil, nil, fmt.Errorf("wait for the log to catch up: %w", err)
	}
	return c.compile(ctx, body)
}

// compile plans the spec in body, which may have comments. text is that spec without comments and white space.
func (c *compiler) compile(ctx context.Context, body []byte) (p *plan.Plan, text []byte, w spec.Warnings, err error) {
	return c.compileWith(ctx, c.newNames(ctx), body)
}

// compileWith is like compile, in a given environment.
func (c *compiler) compileWith(
	ctx context.Context, names plan.Names, body []byte,
) (p *plan.Plan, text []byte, w spec.Warnings, err error) {
	body = usertext.PlainJSON(body)
	if err := authz.CheckNewSpec(ctx, body, c.kinds); err != nil {
		return nil, nil, nil, err
	}
	names.DropsLateRows = c.dropsLateRows(body)
	p, w, problems := names.Compile(ctx, body)
	if len(problems) > 0 {
		return nil, nil, nil, problems.Fault()
	}
	var compact bytes.Buffer
	if err := json.Compact(&compact, body); err != nil {
		return nil, nil, nil, fault.New(fault.Invalid, spec.CodeInvalid, "the spec is not JSON: %w", err)
	}
	for _, writer := range monitor.WritersByEventTime(ctx, c.catalogue, p) {
		w = append(w, names.WriterWarnings(ctx, writer)...)
	}
	return p, compact.Bytes(), w, nil
}

// dropsLateRows returns plan.Semantics.DropsLateRows for the spec in body. A query keeps it as long as it has its spec.
func (c *compiler) dropsLateRows(body []byte) bool {
	q := c.namedBy(body)
	return q != nil && q.Semantics().DropsLateRows && spec.Differences(spec.Reworded(q.Spec, body), body) == nil
}

// namedBy returns the query that has the name of a spec, or nil.
func (c *compiler) namedBy(body []byte) *catalogue.Query {
	reader, root := spec.NewReader(usertext.PlainJSON(body))
	if reader.Found() > 0 || root.Member("name") == nil {
		return nil
	}
	q, _ := c.catalogue.Find(root.Member("name").Value.Str) // callers report a catalogue that cannot be read
	return q
}

// versionOf returns the catalogue.Version to store for a spec. text is the compacted spec, and p is its plan. The
// caller sets ID, Text, Shard and Formats.
func (c *compiler) versionOf(ctx context.Context, p *plan.Plan, text []byte) (v catalogue.Version, err error) {
	if err := c.requireLiveFrom(ctx, p.HasLiveFrom()); err != nil {
		return v, err
	}
	if err := c.requireMeanings(ctx, p); err != nil {
		return v, err
	}
	missing := c.newNames(ctx).MissingPartners(ctx, p) // these are among the warnings of p
	if _, err := loss.Check(ctx, loss.Damage{Action: fmt.Sprintf("query %q", p.Name), Losses: missing}); err != nil {
		return v, err
	}
	if problems := c.newNames(ctx).CheckLateRows(ctx, p); len(problems) > 0 {
		return v, problems.Fault()
	}
	for _, to := range p.Sinks {
		for _, f := range to.Features {
			if err := c.require(ctx, f); err != nil {
				return v, err
			}
		}
	}
	v = catalogue.Version{
		Spec: text, Zones: p.Zones(), SchemasOf: authz.SchemasOf(ctx), Reads: p.Reads(), Tables: p.SourceTables(),
		StatefulNodes: p.StatefulNodes(), SQL: p.SQLPins(),
	}
	if len(v.StatefulNodes) > dataflow.NarrowNumbers {
		if err := c.require(ctx, feature.WideNumbers); err != nil {
			return v, err
		}
	}
	if v.Stamp, err = catalogue.StampOf(ctx, p); err != nil {
		return v, err
	}
	v.LabelsSeen, err = c.labelsSeen(ctx, p)
	return v, err
}

// requireLiveFrom returns an error if "live_from" is used, and a node of the cluster may not know it.
func (c *compiler) requireLiveFrom(ctx context.Context, used bool) error {
	if !used {
		return nil
	}
	return c.require(ctx, feature.Changes)
}

// requireMeanings returns an error if a node of the cluster may not understand the spec of p.
func (c *compiler) requireMeanings(ctx context.Context, p *plan.Plan) error {
	if !p.NeedsMeanings() {
		return nil
	}
	return c.require(ctx, feature.Meanings)
}

// revalidate recompiles the spec in body inside a catalogue transaction. The transaction then conflicts with concurrent
// changes to the spec's upstream queries and SQL declarations. p is the plan compiled before the transaction;
// revalidate returns it unchanged if it cannot be stale. sequence is the catalogue's change counter, read before p was
// compiled.
func (c *compiler) revalidate(ctx context.Context, p *plan.Plan, body []byte, sequence uint64) (*plan.Plan, error) {
	if p.Reads() == nil && (p.SQLPins() == nil || sequence == c.catalogue.Sequence()) {
		return p, nil
	}
	p, _, _, err := c.compile(ctx, body)
	if err != nil {
		return nil, err
	}
	return p, c.checkRebuildsOfWriters(ctx, p, body)
}

// checkRebuildsOfWriters checks the spec in body, whose plan is p, against the upstream queries that are being rebuilt.
// It returns an error if the spec would not compile with the new version of such a query.
func (c *compiler) checkRebuildsOfWriters(ctx context.Context, p *plan.Plan, body []byte) error {
	for i, w := range p.Reads() {
		q, err := c.catalogue.Find(w.Name)
		if err != nil {
			return err
		}
		if q.Rebuild == nil {
			continue
		}
		next, _, err := describe(ctx, c.catalogue, q.Rebuild)
		if err != nil {
			continue // the new version cannot run, so it will never become current
		}
		names := c.names(ctx, nil, authz.SchemasOf(ctx))
		names.Others = spec.Pinned(slices.Replace(slices.Clone(p.Reads()), i, i+1, *next))
		names.SQLTables = p.SQLPins().WithWriter(next)
		if _, _, problems := names.Compile(ctx, body); len(problems) > 0 {
			for k := range problems {
				problems[k].Message += `; this applies to the new spec of query "` + w.Name + `", which is being rebuilt`
			}
			return problems.Fault()
		}
	}
	return nil
}

// clusterHas reports whether all nodes support f. It is false during an upgrade, and after an error.
func (c *compiler) clusterHas(ctx context.Context, f feature.Feature) (bool, error) {
	err := c.require(ctx, f)
	if fault.CodeOf(err) == "not_ready" {
		return false, nil
	}
	return err == nil, err
}
