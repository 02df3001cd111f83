// Package plan compiles a spec to a plan that a job can run. Names.Compile resolves topics, fields, formats and types,
// reports all problems, and compiles expressions. Plan.Build creates the operators.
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
	Sources []Source
	Lookups []*Lookup    // one after the other
	Window  *spec.Window // nil = no groups
	Top     *Top         // nil = all grouped rows
	Select  []Output     // nil = the whole record, or the whole grouped row
	Row     *codecs.Type // type of the output rows as far as it is known; without Fields, their members are unknown
	Whole   int          // column of the whole record; -1 = not used, or as stored
	Sinks   []sink.Sink  // copy the query's own logs
	// Unnests says that a source may return several rows for one record.
	Unnests bool
	// StopOnError makes the query fail instead of writing a dead letter.
	StopOnError bool
	// Changes also emits the current rows of open windows, with at least ChangesEveryMs in between.
	Changes        bool
	ChangesEveryMs int64
	Tables         bool // the rows are those of tables, which change
	// Withdraws emits a withdrawal for each row of changes that is no longer valid. Fixed says, by member, whether a
	// withdrawal has its value.
	Withdraws bool
	Fixed     []bool
	// MaxStateBytes limits the memory of the state, and MaxDiskBytes the keys and values of the keyed state; 0 = no limit.
	MaxStateBytes, MaxDiskBytes int64
	// Notices are warnings about numbers in the spec that have another meaning in other languages.
	Notices spec.Warnings

	steps   []step             // all that it does with the rows, in this order
	bound   *bound             // the resolved spec of this plan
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

// Zones are the rules of the time zones that the query names: see Names.
func (p *Plan) Zones() codecs.ZoneRules { return p.bound.zones }

// Columns returns the names of the columns of the rows in the state of the query's steps, nil if these keep no rows.
func (p *Plan) Columns() []string { return p.bound.stored() }

// Order returns Names.Columns if the columns are in another order without it, otherwise nil.
func (p *Plan) Order() []string { return p.bound.order }

// Computed is a column with the values of an expression.
type Computed struct {
	operators.Computed
	Text string
}

// newPlan compiles a bound query. It cannot fail: bind has found all problems.
func newPlan(b *bound) *Plan {
	q := b.Spec
	p := &Plan{
		bound: b, steps: b.steps, Name: q.Name, Sources: SourcesOf(q), Window: q.Window, Row: b.row, Sinks: b.sinks,
		StopOnError: q.StopOnError, Withdraws: q.Withdraws(), MaxStateBytes: q.MaxStateBytes, MaxDiskBytes: q.MaxDiskBytes,
		Changes: q.Changes, ChangesEveryMs: q.ChangesEveryMs, Tables: q.Tables(), Notices: b.notices,
	}
	for _, s := range p.steps {
		s.compile(p)
	}
	return p
}

// Compile compiles the text of a query to a plan, or returns all of its problems.
func (n Names) Compile(ctx context.Context, body []byte) (*Plan, spec.Warnings, spec.Problems) {
	q, problems := Parse(body, n.Zones)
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
func (n Names) CompileSpec(ctx context.Context, q *spec.Query) (*Plan, spec.Warnings, spec.Problems) {
	bound, problems := bind(ctx, q, n)
	if bound == nil {
		return nil, nil, problems
	}
	warnings := slices.Concat(bound.notices, bound.Warnings)
	if !n.PresentTypes {
		warnings = append(warnings, n.notice(ctx, bound)...)
	}
	p := newPlan(bound)
	if n.Records != nil && !n.PresentTypes {
		values, _ := p.noticeValues(ctx, n.lastValues, true)
		warnings = slices.Concat(warnings, values, p.MissingBeginnings(n.Topics, n.Records))
	}
	return p, warnings, nil
}
