package plan

import (
	"fmt"
	"slices"
	"sync"

	"leat/queries/expr"
	"leat/queries/plan/statecompat"
	"leat/queries/spec"
)

// compat returns the description of the plan that package statecompat compares.
func (p *Plan) compat() *statecompat.Plan {
	d := &statecompat.Plan{
		Query: p.query, Row: p.Row, Sinks: p.Sinks, Changes: p.Changes, Sources: boundSources(p.Sources),
		StatefulNodes: sync.OnceValues(p.statefulNodes), WritesTopic: p.WritesTopic(), HadOtherSink: p.HadOtherSink,
	}
	for _, s := range p.stages {
		d.Stages = append(d.Stages, s.compat())
	}
	p.eachAggregate(func(_ *stage, _ step, _ string, a *expr.Aggregate) { d.Aggregates = append(d.Aggregates, a) })
	return d
}

func (s *stage) compat() *statecompat.Stage {
	d := &statecompat.Stage{
		Stage: s.Stage, Rows: s.rows, Spec: s.spec, Sources: boundSources(s.Sources), Columns: s.ungroupedColumns(),
		Stored: s.storedColumns(), HasJoin: s.join != nil, OrderedJoins: s.names.OrderedJoins,
		AsksForEarlyPairs: slices.ContainsFunc(s.joins(), func(j *joinStep) bool { return j.Early }),
	}
	d.Groups = s.grouping()
	if s.groups != nil && s.groups.having != nil {
		d.Having = fmt.Sprint(s.groups.having, s.groups.having.Columns()) // in SQL, aggregates may have the same name
	}
	d.Window = s.Window
	d.ExtendsJoin = s.join != nil && s.join.isExtended()
	for _, step := range s.steps {
		d.Steps = append(d.Steps, s.nodesOf(step)...)
	}
	if r := s.ranked; r != nil {
		d.Ranking = &statecompat.Ranking{
			TopN: r.TopN, ByExprs: exprTexts(r.by), PerExprs: exprTexts(r.per), Plain: r.extent().IsPlain(),
			PerWindow: r.windows != nil,
		}
	}
	if s.output == nil {
		return d
	}
	for _, c := range s.output.computed {
		if c.value != nil {
			d.OutputInputs = append(d.OutputInputs, s.layout.all(c.value.Columns())...)
		}
	}
	return d
}

// Compare returns the changes between the plans of a query before and after an edit. waiting means that the state may
// have rows that have not been emitted yet.
func Compare(old, next *Plan, waiting bool) statecompat.Changes {
	return statecompat.Compare(old.compat(), next.compat(), waiting)
}

// Delays returns the delay of the watermark of each source.
func (p *Plan) Delays() (list []spec.Delay) {
	for i := range p.Sources {
		s := &p.Sources[i]
		list = append(list, spec.Delay{Ms: s.WatermarkDelay(), OfAppends: s.MaxDelay > 0})
	}
	return list
}

// IsStateless reports whether each result follows from a single record.
func (p *Plan) IsStateless() bool { return p.compat().IsStateless() }

// TablesDiffer reports whether two plans of the same SQL give different results, because a table was redefined.
func (p *Plan) TablesDiffer(other *Plan) bool { return p.compat().TablesDiffer(other.compat()) }

// ComputesLike reports whether a query has the same results and state as before its tables were redeclared.
func (p *Plan) ComputesLike(old *Plan) bool { return p.compat().SameComputation(old.compat()) }

// HasPaceOf reports whether two plans for which ComputesLike holds also have the same idle options.
func (p *Plan) HasPaceOf(old *Plan) bool { return p.compat().SameIdleOptions(old.compat()) }

// ContinuesWidened reports whether a query can keep the state that it had before some columns got wider types.
func (p *Plan) ContinuesWidened(old *Plan) bool { return p.compat().SurvivesWidening(old.compat()) }

// ReadsAlike reports whether a query can keep the state that it had before the queries that it reads were edited.
func (p *Plan) ReadsAlike(old *Plan) bool { return p.compat().SameInputs(old.compat()) }

// ComparesAlike reports whether the enums and citext columns that a query reads still compare as its state expects.
func (p *Plan) ComparesAlike(old *Plan) bool { return p.compat().SameCollations(old.compat()) }
