package catalogue

import (
	"context"
	"slices"
	"sync/atomic"

	"leat/codecs"
	"leat/internal/fault"
	"leat/log"
	"leat/log/bus"
	"leat/queries/output"
	"leat/queries/plan"
	"leat/queries/sink"
	"leat/queries/spec"
)

// Query is a version of a query in the catalogue, with its parsed spec. It is shared between goroutines and
// immutable.
type Query struct {
	Entry
	Revision uint64 // the version of the document, which changes with every write
	Parsed   *plan.Query
	Sinks    []sink.Sink // in Earlier, a movable one has its present target; see moveEarlierSinks
	// Unreadable is the error of a stored spec that can no longer be parsed. Parsed and Sinks are nil then.
	Unreadable error
	// Rebuild, Earlier and Discarded are the parsed forms of the fields of Entry with these names. They are set only in
	// the current version.
	Rebuild   *Query
	Earlier   []*Query
	Discarded []*Query
	Role      Role
	ChangedMs int64 // the log time of the last change of the entry; only set in the Current version

	kinds   sink.Kinds                  // for parsing other versions
	planned atomic.Pointer[codecs.Type] // the result of Catalogue.PlannedRow; nil until it is needed
	// catalogue is nil in a result of Parse. It is for schemaFixes, whose result is kept in fixes.
	catalogue *Catalogue
	fixes     atomic.Pointer[plan.SchemaFixes]
}

// Role is the relation of a version to its query.
type Role uint8

// The roles of a version.
const (
	Current   Role = iota
	Building       // will replace the current version when it has caught up
	Replaced       // by a rebuild
	Discarded      // by a restart
)

// Sink is a sink of one version of a query.
type Sink struct {
	Version *Query
	To      sink.Sink
}

func (c *Catalogue) decode(doc bus.Doc) (*Query, error) {
	e, err := bus.DecodeDoc[Entry](doc)
	if err != nil {
		return nil, err
	}
	return (&Query{Revision: doc.Version, ChangedMs: doc.UpdatedMs, kinds: c.kinds, catalogue: c}).WithEntry(e), nil
}

// WithEntry returns the query with an entry that has not been stored yet.
func (q *Query) WithEntry(e Entry) *Query {
	next := Parse(e, q.kinds)
	next.Revision, next.ChangedMs, next.catalogue = q.Revision, q.ChangedMs, q.catalogue
	if e.Rebuild != nil {
		next.Rebuild = next.WithVersion(*e.Rebuild, Building)
	}
	for _, v := range e.Earlier {
		next.Earlier = append(next.Earlier, next.WithVersion(v, Replaced))
	}
	next.moveEarlierSinks()
	for _, v := range e.Discarded {
		next.Discarded = append(next.Discarded, next.WithVersion(v, Discarded))
	}
	return next
}

// moveEarlierSinks gives each movable sink of a replaced version the target of the sink that continues it. The target
// is taken as a whole, so that no address gets the secrets of another. The sink keeps its Start, and with it its
// progress. A sink that an edit has added after some rows of its version continues no other one.
func (q *Query) moveEarlierSinks() {
	next := q
	for _, v := range slices.Backward(q.Earlier) {
		for i := range v.Sinks {
			old := &v.Sinks[i]
			if to := next.SinkOf(old.Log); old.Movable && to != nil && to.Kind == old.Kind && to.Start.From == 0 {
				old.Target = to.Target
			}
		}
		next = v
	}
}

// WithVersion returns another version of the same query.
func (q *Query) WithVersion(v Version, r Role) *Query {
	other := Parse(Entry{
		Name: q.Name, CreatedMs: q.CreatedMs, Paused: q.Paused, Resumes: q.Resumes, Crashes: q.Crashes, Version: v,
		FirstName: q.FirstName,
	}, q.kinds)
	other.Revision, other.Role, other.catalogue = q.Revision, r, q.catalogue
	return other
}

// Parse returns the Query for the current version of an entry. If the spec is invalid, it sets Query.Unreadable.
func Parse(e Entry, kinds sink.Kinds) *Query {
	q := &Query{Entry: e, kinds: kinds}
	names := plan.Names{
		Zones: e.Zones, Others: e.Reads, Tables: e.Tables, SQLTables: e.SQL, Semantics: e.Semantics(), SinkKinds: kinds,
	}
	parsed, problems := names.Parse(e.Spec)
	var sinks []sink.Sink
	if len(problems) == 0 {
		sinks, problems = names.SinksOf(parsed)
	}
	if len(problems) > 0 {
		q.Unreadable = problems.Fault()
		return q
	}
	q.Parsed, q.Sinks = parsed, sinks
	for i := range q.Sinks {
		q.Sinks[i].SetPins(e.Formats[min(len(parsed.Topics()), len(e.Formats)):])
		q.Sinks[i].Start = e.SinkStarts[q.Sinks[i].Log]
		if q.Sinks[i].HasSchema() {
			q.Sinks[i].EarlierSchemas = e.EarlierSchemas
		}
	}
	return q
}

// SourceFormats returns the part of Formats that is for the sources.
func (q *Query) SourceFormats() []string {
	return slices.Clip(q.Formats[:min(len(q.Parsed.Topics()), len(q.Formats))])
}

// SinkOf returns the sink of a log, or nil.
func (q *Query) SinkOf(of output.Log) *sink.Sink {
	if at := slices.IndexFunc(q.Sinks, func(s sink.Sink) bool { return s.Log == of }); at >= 0 {
		return &q.Sinks[at]
	}
	return nil
}

// SinkProgress returns how far a sink of q has written the log of that version.
func (c *Catalogue) SinkProgress(q *Query, to *sink.Sink) (sink.Progress, error) {
	p, _, err := sink.LoadProgress(c.docs, c.spaces, q.Shard, q.ID, *to)
	return p, err
}

// SinkPosition returns the offset in its log before which a sink of version v needs no more rows. That includes a
// backfill which the sink skips.
func (c *Catalogue) SinkPosition(v *Query, to *sink.Sink) (log.Offset, error) {
	p, err := c.SinkProgress(v, to)
	if err != nil || v.Handover == nil || v.GetsBackfill(to) {
		return p.Done, err // later rows may have to be written again
	}
	saved, err := v.Bounds(c.docs)
	return max(p.Done, v.BackfillEnd(&saved, to.Log)), err
}

// Jobs returns the versions that have a job: the current one, and one that is being built.
func (q *Query) Jobs() []*Query {
	if q.Rebuild == nil {
		return []*Query{q}
	}
	return []*Query{q, q.Rebuild}
}

// WithEarlier returns the versions that have written the results so far, oldest first: the earlier ones, and q.
func (q *Query) WithEarlier() []*Query { return append(slices.Clip(q.Earlier), q) }

// Versions returns all versions but the discarded ones, oldest first.
func (q *Query) Versions() []*Query { return append(slices.Clone(q.Earlier), q.Jobs()...) }

// WithDiscarded returns all versions that have logs, oldest first.
func (q *Query) WithDiscarded() []*Query { return slices.Concat(q.Discarded, q.Versions()) }

// Has reports whether a version belongs to the query.
func (q *Query) Has(id string) bool {
	return slices.ContainsFunc(q.Versions(), func(v *Query) bool { return v.ID == id })
}

// Compile makes the plan of a stored version, with the formats and the semantics that it was stored with.
func (c *Catalogue) Compile(ctx context.Context, q *Query) (*plan.Plan, error) {
	return c.compile(ctx, q, plan.Names{})
}

// PlannedRow returns the type of the results in the plan of a version. It compiles the version only once.
func (c *Catalogue) PlannedRow(ctx context.Context, q *Query) (*codecs.Type, error) {
	if row := q.planned.Load(); row != nil {
		return row, nil
	}
	p, err := c.Compile(ctx, q)
	if err != nil {
		return nil, err
	}
	q.planned.Store(p.Row)
	return p.Row, nil
}

// RowType returns the present type of the results of a version. It can differ from that in the plan, because the types
// of sources and in Debezium's envelopes change with their tables.
func (c *Catalogue) RowType(ctx context.Context, q *Query) (*codecs.Type, error) {
	return c.rowType(ctx, q, false)
}

// WidestRowType is like RowType with plan.Names.AllVersions.
func (c *Catalogue) WidestRowType(ctx context.Context, q *Query) (*codecs.Type, error) {
	return c.rowType(ctx, q, true)
}

func (c *Catalogue) rowType(ctx context.Context, q *Query, allVersions bool) (*codecs.Type, error) {
	p, err := c.compile(ctx, q, plan.Names{
		Records: c.topics, PresentTypes: true, AllVersions: allVersions, Tables: c.SourceTables(ctx),
	})
	if err != nil {
		return nil, err
	}
	return p.Row, nil
}

// PresentRow implements rowformat.PresentRows.
func (c *Catalogue) PresentRow(ctx context.Context, w *spec.Writer, allVersions bool) (*codecs.Type, error) {
	q, err := c.Find(w.Name)
	if err != nil {
		return nil, err
	}
	if q.ID != w.ID {
		return nil, fault.New(fault.NotFound, "unknown_query", "query %q has been rebuilt or restarted", w.Name)
	}
	return c.rowType(ctx, q, allVersions)
}

func (c *Catalogue) compile(ctx context.Context, q *Query, names plan.Names) (*plan.Plan, error) {
	if q.Unreadable != nil {
		return nil, q.Unreadable
	}
	names.Topics, names.Formats, names.Pins, names.SchemasOf = c.topics, c.formats, q.Formats, q.SchemasOf
	names.Columns, names.StatefulNodes, names.Places, names.PresentRows = q.Columns, q.StatefulNodes, q.Places, c
	names.Rewrites, names.Resends, names.StateNumbers = q.Rewrites, q.Resends, q.StateNumbers
	names.Existing, names.Semantics, names.SinkKinds = true, q.Semantics(), c.kinds
	p, _, problems := names.WithLaterPins(q.LaterFormats).CompileSpec(ctx, q.Parsed)
	if len(problems) > 0 {
		return nil, problems.Fault()
	}
	p.FirstDelays = q.FirstDelays
	p.ConsiderReaders(func() int { return c.readerDigits(context.WithoutCancel(ctx), q.Name) })
	p.ConsiderLabels(q.LabelsSeen, func(topic string, streams bool) []codecs.Path {
		return c.upstreamPaths(context.WithoutCancel(ctx), q, topic, streams)
	})
	return p, nil
}
