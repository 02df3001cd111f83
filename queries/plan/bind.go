package plan

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"leat/codecs"
	"leat/log/bus"
	"leat/queries/expr"
	"leat/queries/sink"
	"leat/queries/spec"
)

// Topics is the table of topics that specs are checked against.
type Topics interface {
	Topic(name string) (bus.Topic, bool)
	Partition(topic string, p int32) (bus.Partition, error)
}

// bound is a spec with its names resolved and its expressions checked. It is immutable.
type bound struct {
	Spec     *spec.Query
	Warnings spec.Warnings
	notices  spec.Warnings // see Plan.Notices

	zones      codecs.ZoneRules // rules of the time zones that the query names
	sources    []source         // one for each source of the spec
	join       *join            // nil = there is one source
	steps      []step           // in the order in which rows pass them
	storesRows bool             // a step keeps rows with all of their columns until the watermark has passed them
	keys       []Key
	keyExprs   []*expr.Expr // by key; nil for a path
	computed   []computed   // columns for keys
	aggregates []expr.Aggregate
	valueTypes []*codecs.Type // by aggregate, see aggregates.Spec.Type
	having     *expr.Expr     // nil = every grouped row
	strict     bool           // see Names.StrictSessions
	dialect    Dialect
	selects    []Output
	with       []Output // members that whole records gain
	sinks      []sink.Sink
	sinkRows   codecs.RowFormat   // writes the rows for the sink of the results; nil = they are JSON
	row        *codecs.Type       // type of the output rows
	identity   []int              // columns that tell rows over tables apart, nil with groups; see spec.Query.Identity
	whole      int                // column of the whole record, -1 if it is not needed
	keyKinds   []expr.Kinds       // of keys
	order      []string           // see Plan.Order
	ambiguous  [][]expr.Ambiguity // by source
	arrayCalls []arrayCall
	equalities [][2]operand // in the conditions of a join
}

// The members of a grouped row that every windowed query has.
const (
	windowStart = "window_start"
	windowEnd   = "window_end"
)

// bind resolves the names in a spec and checks its expressions. It also finds further problems in a spec that has some
// already. The result is nil if there are problems or no source.
func bind(ctx context.Context, q *spec.Query, names Names) (*bound, spec.Problems) {
	topics := names.Topics
	b := &binder{
		Reporter: q.Reporter(),
		spec:     q,
		exists:   names.Existing,
		bound: &bound{Spec: q, zones: maps.Clone(q.Zones), sources: make([]source, len(q.Sources)), whole: -1,
			strict:    names.StrictSessions,
			dialect:   names.Dialect,
			notices:   slices.Clone(q.Warnings),
			ambiguous: make([][]expr.Ambiguity, len(q.Sources))},
		sources: make([]expr.Fields, len(q.Sources)),
	}
	for i := range b.sources {
		b.scopes = append(b.scopes, &b.sources[i])
	}
	b.rows, b.added = &expr.Fields{}, &addedColumns{} // defaults for a spec without a source
	switch {
	case q.Join != nil:
		b.bound.join = &join{}
		b.rows = b.joinedRows(len(q.Sources))
		b.added.joins = b.bound.join
	case len(q.Sources) > 0:
		b.rows, b.added = &b.sources[0], &b.bound.sources[0].added
	}
	for i := range q.Sources {
		b.sources[i].Zone, b.sources[i].Rules = q.Sources[i].Instants.Zone, b.bound.zones
		b.sources[i].WithMeta, b.sources[i].Release = true, names.Dialect.release()
		b.topic(topics, &q.Sources[i], &b.bound.sources[i])
		b.format(ctx, names, i)
		b.keyFormat(ctx, names, i)
		b.envelope(ctx, names, i)
	}
	for _, k := range kinds {
		k.bind(b, q.Steps[k.Name])
	}
	b.changeFilters()
	b.sinks(ctx, names)
	b.withdrawals()
	if b.Found() > 0 || len(q.Sources) == 0 {
		return nil, b.Problems()
	}
	b.bound.row = b.rowType()
	b.typeDecimals()
	for i := range b.bound.sources {
		b.bound.sources[i].paths, b.bound.sources[i].meta = b.sources[i].Paths, b.sources[i].Meta
	}
	b.bound.settle()
	b.bound.arrange(names.Columns)
	b.warn(ctx, names)
	return b.bound, nil
}

type binder struct {
	*spec.Reporter
	spec    *spec.Query
	bound   *bound
	exists  bool // see Names.Existing
	sources []expr.Fields
	scopes  []expr.Scope  // by source: scope of its rows
	rows    expr.Scope    // the rows of the source, or the joined ones
	added   *addedColumns // columns that operators add to these rows
}

// expr parses the expression at n. The result is nil after a problem.
func (b *binder) expr(n *spec.Node, text string, names expr.Scope) *expr.Expr {
	t, err := expr.Parse(text, names)
	if err != nil {
		b.Invalid(n, "%v", err)
		return nil
	}
	b.examine(t, names)
	b.noteAmbiguities(expr.Ambiguities(text, t), names)
	b.noteArrayCalls(t, names, false)
	return t
}

// examine looks at an expression that has been parsed, which may be nil. It warns about what is probably a mistake,
// and tells the sources which fields the expression tests for null.
func (b *binder) examine(e *expr.Expr, names expr.Scope) {
	for _, text := range e.Warnings() {
		if !slices.Contains(b.bound.notices, text) {
			b.bound.notices = append(b.bound.notices, text)
		}
	}
	for i := range b.sources {
		if b.spec.Join == nil || names == b.scopes[i] || names == expr.Scope(&b.sources[i]) {
			b.sources[i].NoteNullTests(e)
		} else {
			b.sources[i].NoteNullTests(e, codecs.Step{Member: b.spec.Sides()[i]})
		}
	}
}

// condition parses a condition in either form. The result is nil for an empty list and after a
// problem.
func (b *binder) condition(f *spec.Filter, names expr.Scope, what string) *expr.Expr {
	e := f.Parse(b.Reporter, names, what)
	if e != nil {
		if e.NeverHolds() && !b.exists {
			b.Invalid(f.At, "%s", e.FutileComparisons()[0])
		}
		b.examine(e, names)
		b.noteAmbiguities(expr.Ambiguities(f.Expr, e), names)
		b.noteArrayCalls(e, names, false)
		b.noteEqualities(e, names)
	}
	return e
}

// warn adds warnings about a valid query whose behaviour may be unexpected.
func (b *binder) warn(ctx context.Context, n Names) {
	if b.spec.Join != nil {
		b.warnKeys()
		b.warnTables()
	}
	advances := func(s spec.Source) bool { return s.IdleAdvance }
	if s := b.spec.Sources; slices.ContainsFunc(s, advances) && len(slices.DeleteFunc(slices.Clone(s), advances)) > 0 {
		b.bound.Warnings = append(b.bound.Warnings, `"idle_advance" has no effect unless all sides of the join have it`)
	}
	b.warnWatermarks(ctx, n)
	if w := b.spec.Window; b.spec.Running() && !b.spec.Changes && !b.spec.Sources[0].UntilEnd {
		text := `without "ttl" no group ends, so no row is written; ` + changesToSee
		if w.TTLMs > 0 {
			text = fmt.Sprintf("a group is written only when it has had no record for %s; %s",
				spec.FormatDuration(w.TTLMs), changesToSee)
		}
		b.bound.Warnings = append(b.bound.Warnings, text)
	}
}

// warnTables warns about joins with tables in which a left row waits until the table has a later record.
func (b *binder) warnTables() {
	for i, j := 1, b.spec.Join; j != nil; i, j = i+1, j.Next {
		if right := &b.spec.Sources[i]; j.Table && !right.UntilEnd && right.IdleTimeout == 0 {
			b.bound.Warnings = append(b.bound.Warnings, fmt.Sprintf("a left row waits until topic %q has a later record; "+
				`"idle_timeout" in "right" limits the wait`, right.Topic))
		}
	}
}

const changesToSee = `"emit": "changes" writes the current rows`
