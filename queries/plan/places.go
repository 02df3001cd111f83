package plan

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"leat/codecs"
	"leat/operators/aggregates"
	"leat/queries/expr"
	"leat/queries/plan/statecompat"
	"leat/queries/spec"
	"leat/queries/spec/sqltable"
)

// Places has the places of the stages whose aggregates or keys have been edited, by the name of the stage. That is ""
// for the query itself, which may be renamed.
type Places map[string]*statecompat.Places

// SinceMs returns the fields that are computed from aggregates that edits have added, with the times of these edits.
// The fields of other stages than the last one follow the name of their stage and a dot.
func (p Places) SinceMs() (since map[string]int64) {
	for stage, places := range p {
		if stage != "" {
			stage += "."
		}
		for field, ms := range places.SinceMs {
			if since == nil {
				since = map[string]int64{}
			}
			since[stage+field] = ms
		}
	}
	return since
}

// Places returns what a query stores after an edit to this plan, see Names.Places.
func (p *Plan) Places() Places { return p.last().names.Places }

// CompileEdit is like Compile, for a spec that continues with the state of old after an edit at nowMs. It chooses the
// places of the aggregates. Compare says whether the state fits the plan.
func (n Names) CompileEdit(ctx context.Context, text []byte, old *Plan, nowMs int64) (*Plan, spec.Problems) {
	next, _, problems := n.Compile(ctx, text)
	if next == nil || next.placesAfter(old, nowMs) == nil {
		return next, problems
	}
	if planning := sqltable.PlanningOf(n.SQLTables); next.query.Statement != nil && !planning.SeparateParts {
		planning.SeparateParts = true
		n.SQLTables = planning.Over(n.SQLTables)
		if next, _, problems = n.Compile(ctx, text); next == nil {
			return nil, problems
		}
	}
	n.Places = next.placesAfter(old, nowMs) // they affect the types of the rows
	next, _, problems = n.Compile(ctx, text)
	return next, problems
}

// placesAfter returns the places of p after an edit of old, or nil if it needs none.
func (p *Plan) placesAfter(old *Plan, nowMs int64) Places {
	all := maps.Clone(old.Places())
	for _, s := range p.stages {
		at := slices.IndexFunc(old.stages, func(o *stage) bool { return o.placesName() == s.placesName() })
		if at < 0 || !s.editsGroupsOf(old.stages[at]) {
			continue
		}
		if places, _ := s.grouping().PlacesAfter(old.stages[at].grouping(), nowMs); places != nil {
			if all == nil {
				all = Places{}
			}
			all[s.placesName()] = places
		}
	}
	return all
}

// editsGroupsOf reports whether both stages have groups over a stream, and the fields that are computed from them may
// differ.
func (s *stage) editsGroupsOf(old *stage) bool {
	isEditable := func(s *stage) bool { return s.groups != nil && s.spec != nil && !s.Implicit && !s.rows.OverTables() }
	return isEditable(s) && isEditable(old) &&
		slices.ContainsFunc(spec.Edits(old.spec.At, s.spec.At), func(e spec.Edit) bool {
			return e.Member == "aggregate" || e.Member == "group_by" || e.Member == "sql" ||
				e.Member == "select" && old.places() != nil
		})
}

func (s *stage) placesName() string {
	if s.Final {
		return ""
	}
	return s.Name
}

// places returns those of the stage's groups, or nil if they have not been edited.
func (s *stage) places() *statecompat.Places { return s.names.Places[s.placesName()] }

// isAdded implements lower.Options.Added.
func (p Places) isAdded(stage string, aggregate int) bool { return p[stage].IsAdded(aggregate) }

// grouping describes the groups of the stage for package statecompat. It returns nil if there are none, or if they are
// over tables, whose aggregates cannot be edited.
func (s *stage) grouping() *statecompat.Grouping {
	g := s.groups
	if g == nil || s.rows.OverTables() {
		return nil
	}
	d := &statecompat.Grouping{
		Columns: g.names, Outputs: g.outputs(s), Window: windowText(g.Window), Running: g.Window.Running, Places: s.places(),
	}
	columns := s.ungroupedColumns()
	identify := func(list ...*expr.Expr) (text string) {
		for _, e := range list {
			if e != nil {
				text += fmt.Sprintf("%q", e)
				for _, column := range s.layout.all(e.Columns()) { // in SQL, different columns may have the same name
					text += fmt.Sprintf(" %q", columns[column])
				}
			}
			text += ";"
		}
		return text
	}
	for _, k := range g.keys {
		d.Keys = append(d.Keys, identify(k.value, k.written))
	}
	for i := range g.aggregates {
		a := &g.aggregates[i]
		d.Calls = append(d.Calls, statecompat.Call{
			Place: a.Spec().Place(0), Name: a.Name, Function: a.Fn, Arguments: identify(a.Arg, a.By, a.Filter) + a.Separator,
			Widened: isWidenedSum(a), Whole: g.Calls[i].Whole, Implied: g.Calls[i].Implied,
		})
	}
	d.LacksTimes = slices.ContainsFunc(s.joins(), func(j *joinStep) bool { return j.needsNoOrder(s) })
	return d
}

// outputs returns statecompat.Grouping.Outputs.
func (g *groupStep) outputs(s *stage) map[string][]int {
	reads := map[string][]int{}
	for i := 0; s.selects == nil && i < len(g.aggregates); i++ {
		reads[g.aggregates[i].Name] = []int{i}
	}
	for _, field := range s.selects {
		for _, column := range field.Expr.Columns() {
			if i := column - len(g.keys); i >= 0 && i < len(g.aggregates) {
				reads[field.Name] = append(reads[field.Name], i)
			}
		}
	}
	return reads
}

// isWidenedSum reports whether a is the sum of SQL for a bigint, see keepIntegerSums.
func isWidenedSum(a *expr.Aggregate) bool {
	return a.Fn == "numeric_sum" && !a.Arg.Type().Kinds.Has(codecs.Decimal)
}

// inPlaces arranges the specs of the stage's aggregates as its state has them.
func (s *stage) inPlaces(specs []aggregates.Spec) ([]aggregates.Spec, error) {
	p := s.places()
	if p == nil {
		return specs, nil
	}
	list := make([]aggregates.Place, len(p.List))
	for i := range list {
		list[i] = p.List[i].Place
	}
	return aggregates.InPlaces(specs, list, p.Aggregates)
}
