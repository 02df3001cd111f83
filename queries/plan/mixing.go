package plan

import (
	"cmp"
	"fmt"
	"slices"

	"leat/queries/expr"
	"leat/queries/relation"
)

// An edit applies the new spec to the further rows, while the state has what the old spec made of the earlier ones. No
// row may then get a value that neither spec gives. So a value that would need both is null, and an edit is refused if
// it needs both in another way, or if it makes a step act on such a null. The results of the functions in this file are
// a statecompat.Change.Effect, or "" if the edit is possible.

// Writers has the plans of the queries that a query reads, directly or not, by name. It may lack any of them.
type Writers map[string]*Plan

// MixesSpecs says why p cannot continue with the state of old, although its operators fit. before and after are the
// queries that the two plans read. Either the query has been edited, or one of those.
func (p *Plan) MixesSpecs(old *Plan, before, after Writers) (obstacle string) {
	a, b := old.tracerOver(before), p.tracerOver(after)
	for _, s := range p.stages {
		if was := old.counterpart(s); was != nil {
			obstacle = cmp.Or(obstacle, b.changedInputs(s, a, was), b.restartedField(p, s, a, was))
		}
	}
	known := a.misuses(old)
	for _, m := range b.misuses(p) {
		if !slices.Contains(known, m) {
			return cmp.Or(obstacle, m.obstacle)
		}
	}
	return obstacle
}

// MixesAggregates is like MixesSpecs for the groups and the joins of a query whose writers are edited. Only an edit of
// the query itself gives their values new places.
func (p *Plan) MixesAggregates(before, after Writers) (obstacle string) {
	a, b := p.tracerOver(before), p.tracerOver(after)
	for _, s := range p.stages {
		if g := b.grouping(s); g != nil && !g.HasInputsOf(a.grouping(s)) {
			return "changes the rows that the groups have counted so far"
		}
		if s.hasEditableJoin() && !sameColumns(a.joinedColumns(s), b.joinedColumns(s)) {
			return "changes the values of the rows that wait in a join"
		}
	}
	return ""
}

// counterpart returns the stage of p that has the name of a stage of another plan, or nil.
func (p *Plan) counterpart(of *stage) *stage {
	if at := slices.IndexFunc(p.stages, func(s *stage) bool { return s.placesName() == of.placesName() }); at >= 0 {
		return p.stages[at]
	}
	return nil
}

// changedInputs says which input of a step of s differs from that in old, which was traces. It leaves out the groups,
// whose places follow their inputs.
func (t *tracer) changedInputs(s *stage, was *tracer, old *stage) (obstacle string) {
	before := was.storedInputs(old)
	for i, in := range t.storedInputs(s) {
		if i < len(before) && in != before[i] {
			return in.obstacle
		}
	}
	return ""
}

// check is an ID whose change is an obstacle.
type check struct{ id, obstacle string }

// storedInputs identifies what the steps of a stage compare further rows with. The rows of tables are withdrawn and
// written again, so only streams matter.
func (t *tracer) storedInputs(s *stage) (list []check) {
	add := func(obstacle string, of ...origin) { list = append(list, check{combine("", of...).id, obstacle}) }
	for _, from := range s.sources {
		isStream := func(in *stage) bool { return !in.rows.IsTable() }
		if s.rows.OverTables() && slices.ContainsFunc(from.inputs, isStream) {
			add("changes the values of rows that a table has stored", t.source(from).columns(from.numbers())...)
		}
		if s.join != nil && !s.rows.OverTables() {
			add("changes the filter of a side of a join", t.admitted(from)...)
		}
	}
	if s.rows.OverTables() {
		return list
	}
	for i, of := range s.steps {
		if values := t.stored(s, of); values != nil {
			add("changes the keys or the values that a step has stored", values...)
		}
		switch of.(type) {
		case *lagStep, *overStep:
			add("changes which rows precede a row", t.conditions(s, s.steps[:i])...)
		}
	}
	return list
}

// stored returns the origins of the values by which a step finds or orders its rows, and of those that it carries from
// one row to another. It returns nil for groups, and for the top-N of these.
func (t *tracer) stored(s *stage, of step) []origin {
	rows := t.ungrouped(s)
	switch of := of.(type) {
	case *joinStep:
		return append(t.joinKeys(s, of), rows.of(of.filter))
	case *distinctStep:
		return of.origins(rows, of.by)
	case *lagStep:
		return of.origins(rows, slices.Concat(of.by, of.values))
	case *overStep:
		return []origin{rows.all(of.expressions()...)}
	case *patternStep:
		return append(of.valueOrigins(rows), rows.all(of.keys...))
	case *topStep:
		if s.groups == nil {
			return []origin{t.selected(s).all(slices.Concat(of.by, of.per)...)}
		}
	}
	return nil
}

// origins is like scope.columns, but also knows the columns that the step computes.
func (h *heldStep) origins(rows scope, columns []int) (list []origin) {
	for _, n := range columns {
		if at := slices.IndexFunc(h.computed, func(c computed) bool { return c.column == n }); at >= 0 {
			list = append(list, rows.of(h.computed[at].expr))
		} else {
			list = append(list, rows.column(n))
		}
	}
	return list
}

// valueOrigins returns the origins of the values that the attempts collect.
func (p *patternStep) valueOrigins(rows scope) (list []origin) {
	own := scope{column: func(n int) origin {
		if n < len(p.values) {
			return origin{id: fmt.Sprint("value ", n)}
		}
		return rows.column(p.inputs[n-len(p.values)])
	}}
	for _, a := range slices.Concat(p.aggregates...) {
		list = append(list, own.all(a.Arg, a.By))
	}
	return list
}

// restartedField reports a field of s that keeps its name, although it gets a running aggregate which has counted fewer
// records. was traces old, the same stage before the edit.
func (t *tracer) restartedField(p *Plan, s *stage, was *tracer, old *stage) (obstacle string) {
	restarted := func(fields func(*tracer, *stage) ([]string, []origin)) string {
		oldNames, before := fields(was, old)
		names, after := fields(t, s)
		for i, o := range after {
			if at := slices.Index(oldNames, names[i]); at >= 0 && o.lastEdit > max(1, before[at].lastEdit) {
				return fmt.Sprintf("would count %q again from now on, unless it gets another name", names[i])
			}
		}
		return ""
	}
	if p.specOf(s).SQL == nil { // SQL makes up the names of aggregates
		obstacle = restarted((*tracer).groupedFields)
	}
	if !s.Implicit {
		obstacle = cmp.Or(obstacle, restarted((*tracer).fields))
	}
	return obstacle
}

// misuses identifies the places where the query acts on a value that edits have left incomplete.
func (t *tracer) misuses(p *Plan) (list []check) {
	add := func(obstacle string, isMisuse func(origin) bool, of ...origin) {
		for _, o := range of {
			if isMisuse(o) {
				list = append(list, check{o.id + o.gaps(), obstacle})
			}
		}
	}
	lacks := func(o origin) bool { return o.gaps() != "" }
	for _, s := range p.stages {
		add("would give partial windows, because the rows that an earlier step holds lack the new value",
			func(o origin) bool { return o.gap != "" }, t.summands(s)...)
		tested, computed := t.tested(s), []origin(nil)
		if s.Final {
			_, computed = t.fields(s)
		}
		add("tests a value that is null in the rows or windows from before an edit", lacks, tested...)
		add("computes a field from a value that is null in the rows or windows from before an edit",
			func(o origin) bool { return o.hidesGap }, computed...)
		add("combines running aggregates that count from different times",
			func(o origin) bool { return o.firstEdit != o.lastEdit }, slices.Concat(tested, computed)...)
	}
	return list
}

// summands returns the origins of what the aggregates of a stage read, unless these count from an edit on.
func (t *tracer) summands(s *stage) (list []origin) {
	if s.groups == nil || s.Window.Running && !s.rows.OverTables() {
		return nil
	}
	for i := range s.groups.aggregates {
		list = append(list, t.arguments(s, &s.groups.aggregates[i]))
	}
	return list
}

// tested returns the origins of the conditions, keys and ranks of a stage.
func (t *tracer) tested(s *stage) (list []origin) {
	rows := t.ungrouped(s)
	for _, from := range s.sources {
		list = append(list, filters(from.steps, t.source(from))...)
		if relation.Is[relation.Latest](from.read) && from.inputs != nil {
			list = append(list, t.source(from).columns(from.key)...)
		}
	}
	list = append(list, filters(s.steps, rows)...)
	for _, of := range s.steps {
		list = append(list, t.stored(s, of)...)
	}
	if s.pattern != nil {
		list = append(list, rows.columns(s.pattern.inputs)...)
	}
	if s.groups == nil {
		return list
	}
	for _, k := range s.groups.keys {
		list = append(list, rows.of(k.value))
	}
	exprs := []*expr.Expr{s.groups.having}
	if s.ranked != nil {
		exprs = slices.Concat(exprs, s.ranked.by, s.ranked.per)
	}
	for _, e := range exprs {
		list = append(list, t.selected(s).of(e))
	}
	return list
}
