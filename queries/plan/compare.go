package plan

import (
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
		StatefulNodes: sync.OnceValues(p.statefulNodes), WritesTopic: p.WritesTopic(),
	}
	for _, s := range p.stages {
		d.Stages = append(d.Stages, s.compat())
	}
	p.eachAggregate(func(_ *stage, _ step, _ string, a *expr.Aggregate) { d.Aggregates = append(d.Aggregates, a) })
	return d
}

// editable is like compat, with the fields that only the comparison of an edit needs.
func (p *Plan) editable() *statecompat.Plan {
	d, t := p.compat(), p.tracer()
	d.Obstacle = p.obstacle
	for i, s := range p.stages {
		stage := d.Stages[i]
		stage.Groups, stage.ViewsGroups = t.grouping(s), s.Final && p.viewedGroups() != nil
		stage.Identities, stage.FilterID, stage.OutputID = t.identities(s), t.filterID(s), t.outputID(s)
		stage.ConditionsID = combine(stage.FilterID, filters(s.steps, t.ungrouped(s))...).id
		if stage.ViewsGroups {
			stage.Viewed = d.Stages[slices.Index(p.stages, p.viewedGroups().inputs[0])]
		}
		if s.groups != nil {
			stage.Having = t.selected(s).of(s.groups.having).id
		}
		if s.pattern != nil {
			for _, column := range s.layout.all(s.pattern.inputs) {
				stage.PatternInputs = append(stage.PatternInputs, stage.Columns[column])
			}
		}
		if s.ranked != nil {
			stage.Ranking.ID = t.rankingID(s)
		}
	}
	return d
}

func (s *stage) compat() *statecompat.Stage {
	d := &statecompat.Stage{
		Stage: s.Stage, Rows: s.rows, Spec: s.spec, Sources: boundSources(s.Sources), Columns: s.ungroupedColumns(),
		Stored: s.storedColumns(), OrderedJoins: s.names.Choices.OrderedJoins,
		AsksForEarlyPairs: slices.ContainsFunc(s.joins(), func(j *joinStep) bool { return j.Early }),
	}
	d.Window = s.Window
	d.ExtendsJoin = s.join != nil && s.join.row != nil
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
	after := next.editable()
	after.ChangesKeySymbols = old.keysChangeSymbols(next)
	after.Rekeyed = !HaveSameKey(old.query, next.query)
	return statecompat.Compare(old.editable(), after, waiting)
}

// Delays returns the delay of the watermark of each source.
func (p *Plan) Delays() []spec.Delay { return DelaysOf(p.Sources) }

// DelaysOf is like Plan.Delays, for a result of SourcesOf.
func DelaysOf(sources []Source) (list []spec.Delay) {
	for i := range sources {
		s := &sources[i]
		list = append(list, spec.Delay{Ms: s.WatermarkDelay(), OfAppends: s.MaxDelay > 0, LiveFrom: s.LiveFrom})
	}
	return list
}

// HasLiveFrom reports whether a source of the query has "live_from".
func (p *Plan) HasLiveFrom() bool {
	return slices.ContainsFunc(p.Sources, func(s Source) bool { return s.LiveFrom > 0 })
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
