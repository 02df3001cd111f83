package plan

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"leat/codecs"
	"leat/queries/expr"
	"leat/queries/sample"
	"leat/queries/sink"
	"leat/queries/spec"
)

// Topics is the table of topics that specs are checked against.
type Topics = sample.Topics

// bound is a stage of a spec with its names resolved and its expressions checked. It is immutable.
type bound struct {
	Spec     *Query
	Warnings spec.Warnings
	notices  spec.Warnings // see Plan.Notices

	zones      codecs.ZoneRules // rules of the time zones that the query names
	sources    []source         // one for each source of the spec
	join       *join            // nil = there is one source
	steps      []step           // in the order in which rows pass them
	storesRows bool             // a step keeps rows with all of their columns until the watermark has passed them
	unnests    bool             // a source may return several rows for one record
	lookups    []*Lookup        // those of steps
	keys       []Key
	computed   []computed // columns for keys
	aggregates []expr.Aggregate
	groups     *groupedScope
	having     *expr.Expr // nil = every grouped row
	strict     bool       // see Names.StrictSessions
	beside03   bool       // see Names.Beside03
	dialect    Dialect
	divides    bool // it has a quotient or an average of decimals
	selects    []Output
	ranked     *rankedRows // nil without "top"
	output     *stageRows  // nil for the last stage
	with       []Output    // members that whole records gain
	sinks      []sink.Sink
	sinkRows   codecs.RowFormat   // writes the rows for the sink of the results; nil = they are JSON
	row        *codecs.Type       // type of the output rows
	identity   []int              // columns that tell rows over tables apart, nil with groups; see Query.Identity
	whole      int                // column of the whole record, -1 if it is not needed
	layout     layout             // of the joined rows, or of those of the only source
	ambiguous  [][]expr.Ambiguity // by source
	arrayCalls []sample.ArrayCall
	equalities []sample.Comparison // in the conditions of a join
}

// The members of a grouped row that every windowed query has.
const (
	windowStart = "window_start"
	windowEnd   = "window_end"
)

// bind resolves the names in a spec and checks its expressions. It returns the stages in the order of
// spec.Query.AllStages. It also finds further problems in a spec that has some already. The result is nil if there are
// problems or no source.
func bind(ctx context.Context, q *Query, names Names) (all []*bound, _ spec.Problems) {
	report := q.Reporter()
	binders := bindStages(ctx, q, report, names)
	// Only now it is known which fields of a stage its readers use.
	for _, b := range binders {
		b.changeFilters()
		all = append(all, b.bound)
	}
	last := binders[len(binders)-1]
	last.sinks(ctx, names)
	last.withdrawals()
	if report.Found() > 0 || q.Flawed && len(all) > 1 || len(q.Sources) == 0 {
		return nil, report.Problems()
	}
	last.bound.row = last.rowType()
	markAwaited(all)
	for _, b := range binders {
		for i := range b.bound.sources {
			b.bound.sources[i].paths, b.bound.sources[i].meta = b.sources[i].Paths, b.sources[i].Meta
		}
		// An edit of a query that is read can change the kinds of its fields, and so what could be pushed.
		if !names.KeepsFilters && q.Reads == nil {
			b.bound.pushFilter()
		}
		var order []string // only a query without stages is stored with one
		if len(all) == 1 {
			order = names.Columns
		}
		b.bound.layOut(order)
		b.warn(ctx, names)
	}
	return all, nil
}

// bindStages binds the sources and the steps of all stages.
func bindStages(ctx context.Context, q *Query, report *spec.Reporter, names Names) (binders []*binder) {
	settings := expr.Fields{Rules: maps.Clone(q.Zones), Release: names.Dialect.release()}
	settings.Arithmetic04 = names.Keys == Keys04
	outputs, topics := map[*Query]*stageRows{}, 0
	for _, stage := range q.stages {
		b := newBinder(q, stage, report, names, settings)
		for i := range stage.Sources {
			if stage.Sources[i].From != nil {
				b.readStages(i, outputs)
				continue
			}
			b.bound.sources[i].index = topics
			b.readTopic(ctx, names, i)
			topics++
		}
		for _, k := range kinds {
			k.bind(b, stage.Steps[k.Name])
		}
		binders, outputs[stage] = append(binders, b), b.bound.output
	}
	return binders
}

// newBinder returns the binder for a stage of a query. settings is the initial scope of each source.
func newBinder(query, q *Query, report *spec.Reporter, names Names, settings expr.Fields) *binder {
	b := &binder{
		Reporter: report, query: query, spec: q, exists: names.Existing, settings: &settings,
		bound: &bound{
			Spec: q, sources: make([]source, len(q.Sources)), whole: -1, zones: settings.Rules, strict: names.StrictSessions,
			dialect: names.Dialect, beside03: names.Beside03, ambiguous: make([][]expr.Ambiguity, len(q.Sources)),
		},
		sources: slices.Repeat([]expr.Fields{settings}, len(q.Sources)),
	}
	for i := range b.sources {
		b.scopes = append(b.scopes, &b.sources[i])
	}
	b.rows, b.added = &expr.Fields{}, &addedColumns{} // defaults for a spec without a source
	switch {
	case q.Join != nil:
		b.bound.join = &join{}
		b.joined = b.joinedRows(len(q.Sources))
		b.rows, b.added.joins = b.joined, b.bound.join
	case len(q.Sources) > 0:
		b.rows, b.added = &b.sources[0], &b.bound.sources[0].added
	}
	return b
}

// readTopic resolves the topic of source i and the formats of its records.
func (b *binder) readTopic(ctx context.Context, names Names, i int) {
	b.sources[i].Zone, b.sources[i].WithMeta = b.spec.Sources[i].Instants.Zone, true
	if b.spec.Sources[i].Writer != nil {
		b.readQuery(ctx, names, i)
		return
	}
	b.topic(names.Topics, &b.spec.Sources[i], &b.bound.sources[i])
	if b.spec.Sources[i].Described != nil {
		b.readTable(names, i)
		return
	}
	b.format(ctx, names, i)
	b.keyFormat(ctx, names, i)
	b.envelope(ctx, names, i)
}

// binder resolves the names in one stage.
type binder struct {
	*spec.Reporter
	query    *Query // the whole
	spec     *Query
	bound    *bound
	exists   bool // see Names.Existing
	settings exprSettings
	sources  []expr.Fields
	scopes   []expr.Scope  // by source: scope of its rows
	rows     expr.Scope    // the rows of the source, or the joined ones
	joined   *joinedScope  // the rows after the last join; nil without a join
	added    *addedColumns // columns that operators add to these rows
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
		b.noticeOnce(text)
	}
	b.bound.divides = b.bound.divides || e.DividesDecimals()
	own := b.sourceOfScope(names)
	for i := range b.sources {
		if i == own || i == 0 && own < 0 && b.joined.plain {
			b.sources[i].NoteNullTests(e)
		}
		if i != own {
			b.sources[i].NoteNullTests(e, codecs.Step{Member: b.spec.Sides()[i]})
		}
	}
}

// condition parses a condition in either form. The result is nil for an empty list and after a
// problem.
func (b *binder) condition(f *spec.Filter, names expr.Scope, what string) *expr.Expr {
	e := f.Parse(b.Reporter, names, what)
	if e != nil {
		b.examineCondition(f, e, names)
	}
	return e
}

// examineCondition is like examine for the expression of a condition.
func (b *binder) examineCondition(f *spec.Filter, e *expr.Expr, names expr.Scope) {
	if e.NeverHolds() && !b.exists {
		b.Invalid(f.At, "%s", e.FutileComparisons()[0])
	}
	b.examine(e, names)
	b.noteAmbiguities(expr.Ambiguities(f.Expr, e), names)
	b.noteArrayCalls(e, names, false)
	b.noteEqualities(e, names)
	b.warnPaddedOperands(e)
}

// warn adds warnings about a valid query whose behaviour may be unexpected.
func (b *binder) warn(ctx context.Context, n Names) {
	if b.spec.Join != nil {
		b.warnKeys()
		b.warnTables()
	}
	advances := func(s *spec.Source) bool { return s.IdleAdvance }
	if s := b.spec.Topics(); b.spec == b.query && slices.ContainsFunc(s, advances) &&
		len(slices.DeleteFunc(s, advances)) > 0 {
		all := "all sides of the join"
		if b.spec.Stages != nil {
			all = "all topics of the query"
		}
		b.bound.Warnings = append(b.bound.Warnings, `"idle_advance" has no effect unless `+all+` have it`)
	}
	b.warnWatermarks(ctx, n)
	if q := b.spec; q == b.query && q.Running() && !q.Rows.IsTable() && !q.Topics()[0].UntilEnd {
		text := `without "ttl" no group ends, so no row is written; ` + changesToSee
		if w := q.Window; w.TTLMs > 0 {
			text = fmt.Sprintf("a group is written only when it has had no record for %s; %s",
				spec.FormatDuration(w.TTLMs), changesToSee)
		}
		b.bound.Warnings = append(b.bound.Warnings, text)
	}
}

// warnTables warns about joins with tables in which a left row waits until the table has a later record.
func (b *binder) warnTables() {
	for i, j := 1, b.spec.Join; j != nil; i, j = i+1, j.Next {
		if right := &b.spec.Sources[i]; j.Table && right.From == nil && !right.UntilEnd && right.IdleTimeout == 0 {
			b.bound.Warnings = append(b.bound.Warnings, fmt.Sprintf("a left row waits until topic %q has a later record; "+
				`"idle_timeout" in "right" limits the wait`, right.Topic))
		}
	}
}

const changesToSee = `"emit": "changes" writes the current rows`
