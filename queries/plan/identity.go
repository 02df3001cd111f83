package plan

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"leat/queries/expr"
	"leat/queries/plan/explain"
	"leat/queries/plan/statecompat"
)

// identities returns statecompat.Stage.Identities.
func (t *tracer) identities(s *stage) (list []statecompat.Identity) {
	rows := t.ungrouped(s)
	for _, of := range s.steps {
		what, id := "a step that stores rows", ""
		switch of := of.(type) {
		case *filter, *resultStep, *stageOutput:
			continue
		case *sourceStep:
			what, id = "what the query reads", t.sourceID(s, of)
		case *joinStep:
			what, id = "a join", t.joinID(s, of)
		case *groupStep:
			what, id = "the window", windowText(of.Window)+settingsOf(of.node(0), "aggregates", "group_by", "keys")
		case *lookup:
			what, id = "a lookup", combine(fmt.Sprint(of.KV, of.Left), rows.of(of.key)).id
		case *topStep:
			if s.groups == nil {
				id = t.rankingID(s) + t.columnsID(s, of)
			}
		case *overStep:
			id = combine(t.columnsID(s, of), rows.all(of.expressions()...)).id
		default: // its text may have the same name for columns of different sides
			uses := s.sources[0].columns.uses
			if s.join != nil {
				uses = s.join.rows.uses
			}
			id = combine(t.columnsID(s, of), rows.columns(uses)...).id
		}
		list = append(list, statecompat.Identity{Of: what, ID: id})
	}
	return list
}

// settingsOf returns the kind and the details of a plan node, without the named details and the allowed lateness.
func settingsOf(n explain.Node, without ...string) string {
	detail := maps.Clone(n.Detail)
	for _, name := range append(without, "allowed_lateness_ms") {
		delete(detail, name)
	}
	return fmt.Sprint(n.Kind, detail)
}

// columns returns the origins of the columns with the given numbers.
func (in scope) columns(numbers []int) (list []origin) {
	for _, n := range numbers {
		list = append(list, in.column(n))
	}
	return list
}

// numbers returns the numbers of all columns of the source, by position.
func (s *sourceStep) numbers() (list []int) {
	for _, section := range [][2]int{
		{0, len(s.fields.Paths)}, {expr.MetaBase, len(s.fields.Meta)}, {addedBase, len(s.added)},
	} {
		for i := range section[1] {
			list = append(list, section[0]+i)
		}
	}
	return byPosition(s.layout, 0, list)
}

// columnsID identifies a step that stores whole rows of a stage.
func (t *tracer) columnsID(s *stage, of step) string {
	numbers := s.sources[0].numbers()
	if s.join != nil {
		numbers = make([]int, len(s.join.columns))
		for n := range numbers {
			numbers[s.layout.at(n)] = n
		}
	}
	return combine(fmt.Sprint(of.nodes(s)), t.ungrouped(s).columns(numbers)...).id
}

// sourceID identifies a source with its own steps, except for the filter of a stream.
func (t *tracer) sourceID(s *stage, from *sourceStep) string {
	rows, text, stores := t.source(from), "", from.read.Merges()
	switch {
	case from.topic != nil:
		text = from.topic.Topic
	case from.values != nil:
		text = fmt.Sprint(from.values.Rows, from.values.used)
	default:
		text = from.stageNames()
	}
	var inputs []origin
	if from.eventTime >= 0 {
		inputs = append(inputs, rows.column(from.eventTime))
	}
	for _, own := range from.substeps() {
		if _, is := own.(*filter); is && !from.versioned {
			continue
		}
		if e, is := own.(*expand); is {
			inputs = append(inputs, rows.of(e.value))
		}
		text, stores = text+fmt.Sprint(own.nodes(s)), true
	}
	if stores {
		inputs = append(inputs, rows.columns(from.numbers())...)
	}
	return combine(text, inputs...).id
}

// joinID identifies the type, the reach, the keys and the condition of a join.
func (t *tracer) joinID(s *stage, j *joinStep) string {
	inputs := slices.Insert(t.joinKeys(s, j), len(j.keys[1]), t.ungrouped(s).of(j.filter))
	return combine(settingsOf(j.nodes(s)[0], "on", "fields", "filter"), inputs...).id
}

// joinKeys returns the origins of the keys of the right side of a join, and then those of the left side.
func (t *tracer) joinKeys(s *stage, j *joinStep) []origin {
	rows := t.ungrouped(s)
	inputs := t.source(s.sources[j.number+1]).columns(j.keys[1])
	for _, column := range j.keys[0] {
		at := slices.IndexFunc(j.computed, func(c computed) bool { return c.column == column })
		switch {
		case j.number == 0:
			inputs = append(inputs, t.source(s.sources[0]).column(column))
		case at >= 0:
			inputs = append(inputs, rows.of(j.computed[at].expr))
		default:
			inputs = append(inputs, rows.column(column))
		}
	}
	return inputs
}

// expressions returns all expressions of the step. Some may be nil.
func (o *overStep) expressions() []*expr.Expr {
	list := slices.Clone(o.partition)
	for _, k := range o.order {
		list = append(list, k.rank)
	}
	for _, c := range o.calls {
		list = append(append(list, c.args...), c.Aggregate.Arg, c.Aggregate.By, c.Aggregate.Filter)
	}
	return list
}

// rankingID identifies the order, the partitions and the extent of the top-N of a stage.
func (t *tracer) rankingID(s *stage) string {
	r, rows := s.ranked, t.selected(s)
	text := fmt.Sprint(r.N, r.Offset, r.Ties)
	for _, by := range r.By {
		text += fmt.Sprint(" ", by.Descending, by.NullsFirst)
	}
	return combine(text, rows.all(r.by...), rows.all(r.per...)).id
}

// filterID returns statecompat.Stage.FilterID.
func (t *tracer) filterID(s *stage) string {
	var inputs []origin
	for _, from := range s.sources {
		inputs = append(inputs, combine("", filters(from.steps, t.source(from))...))
	}
	if s.join == nil || !s.Final || s.rows.OverTables() {
		inputs = append(inputs, filters(s.steps, t.ungrouped(s))...)
	}
	return combine("", inputs...).id
}

// filters returns the origins of the conditions of the filters among steps. The order of the operands of "and" does
// not count, because it selects the same rows.
func filters(steps []step, rows scope) (list []origin) {
	for _, of := range steps {
		if f, is := of.(interface{ test() *expr.Expr }); is {
			var operands []origin
			for _, e := range f.test().Conjuncts() {
				operands = append(operands, rows.of(e))
			}
			slices.SortFunc(operands, func(a, b origin) int { return cmp.Compare(a.id, b.id) })
			list = append(list, combine("and", operands...))
		}
	}
	return list
}

// admitted returns the origins of all conditions that the rows of a source have passed, also in earlier stages.
func (t *tracer) admitted(from *sourceStep) (list []origin) {
	if writer, last := t.writerOf(from); writer != nil {
		list = writer.passedBy(last)
	}
	return slices.Concat(list, ofEach(from.inputs, t.passedBy), filters(from.steps, t.source(from)))
}

// conditions is like admitted for the rows of a stage after some of its steps, none of which follows its groups.
func (t *tracer) conditions(s *stage, steps []step) []origin {
	return slices.Concat(ofEach(s.sources, t.admitted), filters(steps, t.ungrouped(s)))
}

// passedBy is like admitted for the output of a stage.
func (t *tracer) passedBy(s *stage) []origin {
	if list, known := t.passes[s]; known {
		return list
	}
	list := t.conditions(s, s.steps)
	if s.groups != nil && s.groups.having != nil {
		list = append(list, t.selected(s).of(s.groups.having))
	}
	if s.pattern != nil {
		list = append(list, combine(s.pattern.nodes(s)[0].Text, t.ungrouped(s).columns(s.pattern.inputs)...))
	}
	if s.ranked != nil {
		list = append(list, origin{id: t.rankingID(s)})
	}
	t.passes[s] = list
	return list
}

// ofEach returns the conditions of some inputs. Those of a single input stay apart, so that it makes no difference in
// which stage a filter is.
func ofEach[T any](inputs []T, conditions func(T) []origin) (list []origin) {
	if len(inputs) == 1 {
		return conditions(inputs[0])
	}
	for _, in := range inputs {
		list = append(list, origin{id: combine("", conditions(in)...).id})
	}
	return list
}
