package plan

import (
	"cmp"
	"context"
	"slices"

	"leat/codecs"
	"leat/operators/aggregates"
	"leat/queries/expr"
	"leat/queries/plan/statecompat"
	"leat/queries/spec"
	"leat/queries/spec/sqltable"
)

// Places has the places of the stages whose stored values have been edited, by the name of the stage. That is "" for
// the query itself, which may be renamed.
type Places map[string]*statecompat.Places

// of returns the places of a stage, which are zero if it has none.
func (p Places) of(s *stage) statecompat.Places {
	if own := p[s.placesName()]; own != nil {
		return *own
	}
	return statecompat.Places{}
}

// Withdrawals reports whether edits have added or removed "having" of the changes that the query emits. Its results may
// then have withdrawals, whatever its spec says now. added means that the query began without them.
func (p Places) Withdrawals() (edited, added bool) {
	own := p[""]
	return own != nil && own.Marks, own != nil && own.MarkedSince > 0
}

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
// places of the stored values. Compare says whether the state fits the plan.
func (n Names) CompileEdit(ctx context.Context, text []byte, old *Plan, nowMs int64) (*Plan, spec.Problems) {
	n.isEdit = true
	next, _, problems := n.Compile(ctx, text)
	if next == nil {
		return nil, problems
	}
	places, obstacle := next.placesAfter(old, nowMs)
	planning := sqltable.PlanningOf(n.SQLTables)
	hasGroups := func(s *stage) bool { return places.of(s).Columns != nil }
	if next.query.Statement != nil && !planning.SeparateParts && slices.ContainsFunc(next.stages, hasGroups) {
		planning.SeparateParts = true
		n.SQLTables = planning.Over(n.SQLTables)
		return n.CompileEdit(ctx, text, old, nowMs)
	}
	if places != nil { // they affect the types and the columns of the rows
		n.Places = places
		if next, _, problems = n.Compile(ctx, text); next == nil {
			return nil, problems
		}
	}
	next.obstacle = cmp.Or(obstacle, next.MixesSpecs(old, n.WriterPlans, n.WriterPlans))
	return next, problems
}

// edit chooses the places of an edited plan.
type edit struct {
	old, next *tracer
	nowMs     int64
	obstacle  string // the first reason why the state cannot be kept, as a statecompat.Change.Effect
}

// refuse records an obstacle, and returns the rows from before the edit.
func (e *edit) refuse(obstacle string, stored *statecompat.Row) *statecompat.Row {
	e.obstacle = cmp.Or(e.obstacle, obstacle)
	return stored
}

// placesAfter returns the places of p after an edit of old, or nil if it needs none. p must have none yet.
func (p *Plan) placesAfter(old *Plan, nowMs int64) (_ Places, obstacle string) {
	all := Places{}
	e := edit{old: old.tracer(), next: newTracer(all), nowMs: nowMs}
	for _, s := range p.stages {
		before := old.counterpart(s)
		if before == nil {
			continue
		}
		own := new(old.Places().of(before))
		switch {
		case len(s.sources) != len(before.sources):
		case s.Final && p.viewedGroups() != nil && old.viewedGroups() != nil:
			e.viewOfGroups(own, s, before)
		case s.hasEditableJoin() && before.hasEditableJoin():
			own.Join = e.joinOfStreams(s, before)
		}
		all[s.placesName()] = own
		if s.hasEditableGroups() && before.hasEditableGroups() {
			e.groups(own, s, before, editsGroups(old.specOf(before), p.specOf(s)))
		}
		own.SinceMs = e.next.sinceMs(s)
		if own.IsZero() {
			delete(all, s.placesName())
		}
	}
	if len(all) == 0 {
		return nil, e.obstacle
	}
	return all, e.obstacle
}

// specOf returns the spec that has the text of a stage.
func (p *Plan) specOf(s *stage) *Query { return cmp.Or(s.spec, p.query) }

// hasEditableJoin reports whether the stage joins streams, and no later step stores the joined rows.
func (s *stage) hasEditableJoin() bool {
	return s.join != nil && !s.rows.OverTables() && !s.storesRows && (s.ranked == nil || s.groups != nil)
}

func (s *stage) hasEditableGroups() bool { return s.groups != nil && !s.rows.OverTables() }

// editsGroups reports whether two specs of a stage may differ in their groups.
func editsGroups(old, next *Query) bool {
	return slices.ContainsFunc(spec.Edits(old.At, next.At), func(e spec.Edit) bool {
		return slices.Contains([]string{"aggregate", "group_by", "having", "sql"}, e.Member)
	})
}

// groups sets the places of the groups in p, the places of s, after an edit of old. isEdited is the result of
// editsGroups.
func (e *edit) groups(p *statecompat.Places, s, old *stage, isEdited bool) {
	before, after := e.old.grouping(old), e.next.grouping(s)
	if !isEdited && after.HasInputsOf(before) {
		return
	}
	places, obstacle := after.PlacesAfter(before, e.nowMs)
	e.obstacle = cmp.Or(e.obstacle, obstacle)
	if places != nil {
		p.Groups = places.Groups
	}
}

// sinceMs returns statecompat.Places.SinceMs for a stage. It is nil for an implicit one, whose fields no user knows.
func (t *tracer) sinceMs(s *stage) (since map[string]int64) {
	names, origins := t.fields(s)
	for i, o := range origins {
		if o.sinceMs == 0 || s.Implicit {
			continue
		}
		if since == nil {
			since = map[string]int64{}
		}
		since[names[i]] = o.sinceMs
	}
	return since
}

func (s *stage) placesName() string {
	if s.Final {
		return ""
	}
	return s.Name
}

// places returns those of the stage, or nil if its groups have not been edited.
func (s *stage) places() *statecompat.Places {
	if p := s.names.Places[s.placesName()]; p != nil && p.Columns != nil {
		return p
	}
	return nil
}

// isAdded implements lower.Options.Added.
func (p Places) isAdded(stage string, aggregate int) bool { return p[stage].IsAdded(aggregate) }

// grouping describes the groups of the stage for package statecompat. It returns nil if there are none, or if they are
// over tables, whose aggregates cannot be edited.
func (t *tracer) grouping(s *stage) *statecompat.Grouping {
	if !s.hasEditableGroups() {
		return nil
	}
	g := s.groups
	d := &statecompat.Grouping{
		Columns: g.names, Running: g.Window.Running, Places: s.places(),
		Withdraws:  g.having != nil && s.rows.IsTable() && g.Window.SessionMs == 0,
		LacksTimes: slices.ContainsFunc(s.joins(), func(j *joinStep) bool { return j.needsNoOrder(s) }),
	}
	for _, k := range g.keys {
		d.Keys = append(d.Keys, t.ungrouped(s).all(k.value, k.written).id)
	}
	conditions := combine("", t.conditions(s, s.steps)...).id
	for i := range g.aggregates {
		a := &g.aggregates[i]
		arguments := t.arguments(s, a)
		if !d.Running && !g.Calls[i].Implied { // a window counts the rows of one spec, or is null
			arguments.id += conditions
		}
		d.Calls = append(d.Calls, statecompat.Call{
			Place: a.Spec().Place(0), Name: a.Name, Function: a.Fn, Arguments: arguments.id,
			Widened: isWidenedSum(a), Whole: g.Calls[i].Whole, Implied: g.Calls[i].Implied,
		})
		d.Marks = append(d.Marks, arguments.marks)
	}
	return d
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
	all, err := aggregates.InPlaces(specs, list, p.Aggregates)
	if err != nil {
		return nil, err
	}
	for _, place := range p.Aggregates {
		if guard := p.List[place].Guard - 1; guard >= 0 {
			aggregates.Guard(all, place, guard, lacksFields(p.List[guard].Marks))
		}
	}
	return all, nil
}
