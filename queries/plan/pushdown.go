package plan

import (
	"slices"

	"leat/codecs"
	"leat/dataflow"
	"leat/operators"
	"leat/queries/expr"
)

// The filter after a join of tables often has conjuncts that read only one source. These are also tested before the
// join, so that it neither stores nor joins the rows for which one of them is false. The filter itself stays as it is.
//
// A row is dropped early only if the filter would drop all of its joined rows, and nothing could fail for them before
// that. So results and dead letters stay the same.
//
// The state of a join lacks the dropped rows. A stored query must therefore always get the same pushed conjuncts. New
// queries record them, see StatefulNode.Filters. For those of release 0.4, these rules and expr.Expr.ValueCanFail have
// to stay as they are.

// pushedFilter is the step of a source that tests conjuncts of the filter after the joins.
type pushedFilter struct {
	source    int
	condition *expr.Expr // over the rows of the source
}

// PushesFilters reports whether a join of the query gets only the rows that may pass the filter after it.
func (p *Plan) PushesFilters() bool {
	isPushed := func(s step) bool { _, is := s.(*pushedFilter); return is }
	hasPushed := func(from source) bool { return slices.ContainsFunc(from.steps, isPushed) }
	return slices.ContainsFunc(p.stages, func(s *stage) bool { return slices.ContainsFunc(s.bound.sources, hasPushed) })
}

// pushedBelow returns the conditions of the pushed filters in the sources that a join reads.
func (b *bound) pushedBelow(j *joinStep) (texts []string) {
	for i := range j.number + 2 {
		for _, s := range b.sources[i].steps {
			if f, is := s.(*pushedFilter); is {
				texts = append(texts, f.condition.String())
			}
		}
	}
	return texts
}

// pushFilter adds a pushedFilter to each source that can have one.
func (b *bound) pushFilter() {
	if b.join == nil || !b.Spec.Rows.OverTables() || b.dialect != CurrentDialect {
		return
	}
	// A step between the joins and the filter, such as a lookup, could fail for a row that is dropped.
	next := slices.Index(b.steps, step(b.join.steps[len(b.join.steps)-1])) + 1
	f, is := b.steps[next].(*filter)
	if !is {
		return
	}
	for i := range b.sources {
		own := b.join.conjunctsOf(i, f.condition)
		if len(own) == 0 || !b.join.mayDropRowsOf(i) {
			continue
		}
		if all, err := expr.All(own...); err == nil {
			all = all.WithColumns(func(column int) int { return b.join.columns[column].column })
			b.sources[i].steps = append(b.sources[i].steps, &pushedFilter{source: i, condition: all})
		}
	}
}

// conjunctsOf returns the conjuncts of a condition on joined rows that read only fields of one source. It stops at the
// first other conjunct that can fail, because a later one would hide that failure.
func (j *join) conjunctsOf(source int, condition *expr.Expr) (own []*expr.Expr) {
	isForeign := func(column int) bool {
		c := &j.columns[column]
		return c.side != source || len(c.path.Steps()) < 2 // the join converts the whole row of a side
	}
	for _, c := range condition.Conjuncts() {
		if columns := c.Columns(); len(columns) > 0 && !slices.ContainsFunc(columns, isForeign) {
			own = append(own, c)
		} else if c.TestCanFail() {
			break
		}
	}
	return own
}

// mayDropRowsOf reports whether leaving out a row of a source has no other effect on the joins than that the joined
// rows which contain it are left out too.
func (j *join) mayDropRowsOf(source int) bool {
	for _, s := range j.steps[max(0, source-1):] {
		// A join that keeps the rows of the other side would keep one that has lost its partner.
		switch kind := s.spec.Type; {
		case source == s.number+1 && kind != "inner" && kind != "right":
			return false
		case source <= s.number && (kind == "right" || kind == "full"):
			return false
		case s.filter != nil && s.filter.TestCanFail():
			return false
		case source <= s.number && slices.ContainsFunc(s.computed, func(c computed) bool { return c.expr.ValueCanFail() }):
			return false
		}
	}
	return true
}

func (f *pushedFilter) build(b *building) error {
	keeps, of := earlyTest{condition: b.layout.expr(f.condition).NotFalse()}, b.stage.bound
	list := of.sources[f.source].computed
	for _, column := range of.join.keysOf(f.source) {
		var key dataflow.Expr = dataflow.Column(b.layout.at(column))
		if i := slices.IndexFunc(list, func(c computed) bool { return c.column == column }); i >= 0 {
			key = b.layout.value(list[i].expr)
		}
		keeps.keys = append(keeps.keys, key)
	}
	b.add("filter", f.condition.String(), operators.NewFilter(keeps))
	return nil
}

func (f *pushedFilter) nodes(*stage) []planNode {
	return []planNode{{ID: "pushed_filter", Kind: "filter", Text: f.condition.String()}}
}

func (f *pushedFilter) text(*stage) []string { return nil } // see sourceStep.text

// earlyTest is the condition of a pushedFilter. It never fails. It also keeps the rows that the join may have to report
// as dead letters because of their keys.
type earlyTest struct {
	condition dataflow.Expr
	keys      []dataflow.Expr // that the join compares
}

// longKeyBytes is so far below operators.MaxKeyBytes that shorter values fit in a key, whatever their encoding.
const longKeyBytes = operators.MaxKeyBytes / 64

// Eval implements dataflow.Expr.
func (t earlyTest) Eval(b *dataflow.Batch, row int) (codecs.Value, error) {
	if keep, err := t.condition.Eval(b, row); err != nil || keep.Bool() {
		return keep, err
	}
	size := 0
	for _, key := range t.keys {
		v, err := key.Eval(b, row)
		if size += len(v.Str); err != nil || size > longKeyBytes {
			return codecs.BoolValue(true), nil
		}
	}
	return codecs.BoolValue(false), nil
}
