// Package plan compiles a spec to a plan that a job can run. Names.Parse parses it and lowers it to a relational tree.
// Names.Compile also resolves topics, fields, formats and types, reports all problems, and compiles expressions.
// Plan.Build creates the operators.
package plan

import (
	"context"
	"slices"

	"leat/codecs"
	"leat/operators"
	"leat/queries/sink"
	"leat/queries/spec"
)

// Plan is a query as the engine runs it: names are columns, expressions are compiled, and
// durations are in milliseconds. It is immutable.
type Plan struct {
	Name    string
	Sources []Source     // the topics of all stages, see spec.Query.Topics
	Lookups []*Lookup    // of all stages
	Window  *spec.Window // of the last stage; nil = no groups
	Row     *codecs.Type // type of the output rows as far as it is known; without Fields, their members are unknown
	Sinks   []sink.Sink  // copy the query's own logs
	// Unnests says that a source may return several rows for one record.
	Unnests bool
	// StopOnError makes the query fail instead of writing a dead letter.
	StopOnError bool
	// Changes also emits the current rows of open windows, with at least ChangesEveryMs in between. If it is cleared in a
	// copy of a plan, no stage emits a row of a group before it is final.
	Changes        bool
	ChangesEveryMs int64
	Tables         bool // the rows of the last stage are those of tables, which change
	// MaxStateBytes limits the memory of the state, and MaxDiskBytes the keys and values of the keyed state; 0 = no limit.
	MaxStateBytes, MaxDiskBytes int64
	// Notices are warnings about numbers in the spec that have another meaning in other languages.
	Notices spec.Warnings
	// ExactKeys is false if the plan was made with Keys04.
	ExactKeys bool

	stages  []*stage           // each after those that it reads
	stored  []StatefulNode     // see Names.StatefulNodes
	follows []string           // the sources whose cuts it follows, also through other queries
	figures map[string]Figures // by the ids of the nodes, see Live; nil = none
}

// Topics returns the names of the topics that the query reads.
func (p *Plan) Topics() []string {
	names := make([]string, len(p.Sources))
	for i := range p.Sources {
		names[i] = p.Sources[i].Topic
	}
	return names
}

// Needs04 reports whether release 0.3 cannot run the query.
func (p *Plan) Needs04() bool {
	return p.last().bound.Spec.Needs04 || slices.ContainsFunc(p.Sinks, func(s sink.Sink) bool { return s.Needs04 })
}

// Zones are the rules of the time zones that the query names: see Names.
func (p *Plan) Zones() codecs.ZoneRules { return p.last().bound.zones }

// Columns returns the names of the columns of the rows in the state of the query's steps, nil if these keep no rows.
func (p *Plan) Columns() []string { return p.last().bound.stored() }

// Order returns Names.Columns if the columns are in another order without it, otherwise nil.
func (p *Plan) Order() []string {
	if p.last().bound.layout.moved == nil {
		return nil
	}
	return p.Columns()
}

// Computed is a column with the values of an expression.
type Computed struct {
	operators.Computed
	Text string
}

// newPlan compiles the bound stages of a query. It cannot fail: bind has found all problems.
func newPlan(all []*bound) *Plan {
	last := all[len(all)-1]
	q := last.Spec
	p := &Plan{
		Name: q.Name, Window: q.Window, Row: last.row, Sinks: last.sinks, StopOnError: q.StopOnError,
		MaxStateBytes: q.MaxStateBytes, MaxDiskBytes: q.MaxDiskBytes,
		Changes: q.Rows.IsTable(), ChangesEveryMs: q.ChangesEveryMs, Tables: q.Rows.OverTables(),
		Notices: slices.Clone(q.Warnings),
	}
	for _, b := range all {
		p.stages = append(p.stages, newStage(b))
	}
	waits, _ := p.Waits()
	sinkDigits := p.SinkDigits()
	for _, s := range p.stages {
		p.Lookups, p.Unnests = append(p.Lookups, s.bound.lookups...), p.Unnests || s.bound.unnests
		p.Notices = append(p.Notices, s.bound.notices...)
		for i, from := range s.bound.sources {
			s.Sources[i].sinkDigits = sinkDigits
			if s.Sources[i].Apart = waits && !from.awaited; from.stages == nil {
				p.Sources = append(p.Sources, s.Sources[i])
			}
		}
	}
	p.Notices = append(p.Notices, p.followCuts()...)
	return p
}

// Compile compiles the text of a query to a plan, or returns all of its problems.
func (n Names) Compile(ctx context.Context, body []byte) (*Plan, spec.Warnings, spec.Problems) {
	q, problems := n.Parse(body)
	p, warnings, problems := n.compileParsed(ctx, q, problems)
	if p != nil || q == nil || n.Keys != BestKeys || KeyWarnings(q) == nil {
		return p, warnings, problems
	}
	n.Keys = Keys04
	if p, warnings, _ = n.Compile(ctx, body); p == nil {
		return nil, nil, problems
	}
	return p, warnings, nil
}

// compileParsed compiles the results of Names.Parse.
func (n Names) compileParsed(
	ctx context.Context, q *Query, problems spec.Problems,
) (*Plan, spec.Warnings, spec.Problems) {
	switch {
	case q == nil:
		return nil, nil, problems
	case len(problems) > 0: // a plan needs what the spec lacks
		_, more := bind(ctx, q, n)
		return nil, nil, problems.And(more)
	}
	return n.CompileSpec(ctx, q)
}

// CompileSpec is like Compile, for a query that was parsed without problems.
func (n Names) CompileSpec(ctx context.Context, q *Query) (*Plan, spec.Warnings, spec.Problems) {
	all, problems := bind(ctx, q, n)
	if all == nil {
		return nil, nil, problems
	}
	p := newPlan(all)
	if problems := p.checkSize(); problems != nil {
		return nil, nil, problems
	}
	p.stored = n.StatefulNodes
	warnings := slices.Clone(p.Notices)
	if p.ExactKeys = n.Keys != Keys04; !p.ExactKeys {
		warnings = append(warnings, KeyWarnings(q)...)
	}
	if text := p.MarkerWarning(); text != "" {
		warnings = append(warnings, text)
	}
	for _, b := range all {
		warnings = append(warnings, b.Warnings...)
	}
	if !n.PresentTypes {
		warnings = append(warnings, n.NoticeMistakes(ctx, p)...)
	}
	if n.Records != nil && !n.PresentTypes {
		warnings = append(warnings, p.MissingBeginnings(n.Topics, n.Records)...)
	}
	return p, warnings, nil
}
