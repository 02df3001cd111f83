package lower

import (
	"fmt"
	"slices"

	"leat/queries/expr"
	"leat/queries/relation"
	"leat/queries/spec"
)

// joins joins the sources of the stage. If all joins are semi or anti joins, the rows keep the names of the first
// source, and "left" is a further name for them.
func (b *binder) joins() {
	q, bounds := b.stage, relation.NewBounds()
	first, plain := q.Inputs[0].rows, q.FiltersLeft()
	b.rows = relation.New(relation.Alias{Name: "left", Nullable: !plain}, first)
	if plain {
		b.rows = relation.New(relation.Labels{Add: synonyms(b.rows.Columns)}, first)
	}
	withBounds := func(rows *relation.Node) *relation.Node {
		if !b.namesBounds() {
			return rows
		}
		return relation.New(relation.Labels{Add: synonyms(rows.JoinBounds(bounds))}, rows)
	}
	for i, j := 1, q.Join; j != nil; i, j = i+1, j.Next {
		left := first // the first "on" names the fields of the left side without "left."
		if i > 1 {
			left = withBounds(b.rows)
		}
		op := b.join(left, i, j)
		if j.TumblingMs > 0 && (!j.Type.Filters() || plain) {
			op.Bounds = &bounds
		}
		right := relation.New(relation.Alias{Name: j.As, Nullable: !plain}, q.Inputs[i].rows)
		if j.Filter != nil {
			// The right row of a semi or an anti join may have the name of an earlier side, and hides it here.
			others := relation.Labels{Drop: func(c relation.Column) bool { return c.Member == j.As && !plain }}
			pairs := relation.Pairs(op.Type, relation.New(others, b.rows), right)
			op.Condition = b.condition(withBounds(pairs), j.Filter, "a filter")
		}
		b.rows = relation.New(op, b.rows, right)
		if j.Type.Filters() && !slices.Contains(q.VisibleSides()[:i], j.As) {
			b.apply(relation.Labels{Add: []relation.Column{b.rows.Unavailable(j.As, hiddenSide(j.As))}})
		}
	}
	b.rows = withBounds(b.rows)
	if q.TumblingJoin() { // whole rows have them too
		b.apply(relation.Labels{Add: b.rows.JoinBounds(bounds)})
	}
}

func synonyms(columns []relation.Column) (list []relation.Column) {
	for _, c := range columns {
		list = append(list, c.Synonym())
	}
	return list
}

// namesBounds reports whether expressions can read the bounds of the windows of the joins.
func (b *binder) namesBounds() bool {
	q := b.stage
	if !q.FiltersLeft() || slices.Contains(q.Inputs[0].rows.Members, relation.WindowStart) {
		return q.TumblingJoin()
	}
	j := q.Join
	for j != nil && j.TumblingMs == 0 {
		j = j.Next
	}
	return j != nil
}

func hiddenSide(name string) relation.UnknownName {
	return func() string {
		return fmt.Sprintf(`%q is the right row of a semi or an anti join, and only the "on" and the "filter" of that `+
			`join can use it: move the condition to that "filter", or use "type": "inner" or "left" to get the fields of `+
			`the row`, name)
	}
}

// join returns the operation that joins some rows with a source, without its condition and its bounds.
func (b *binder) join(left *relation.Node, source int, j *spec.Join) relation.Join {
	op := relation.Join{Type: j.Type, Unkeyed: j.Unkeyed, Filtered: j.Filter != nil, Reach: j.Reach}
	op.Early = b.stage.EarlyPairs
	sides := [2]*relation.Node{left, b.stage.Inputs[source].rows}
	for _, pair := range j.On {
		var values [2]relation.Output
		for side, rows := range sides {
			values[side] = b.identifier(rows, &pair[side])
			values[side].ID, _ = values[side].Expr.Column()
		}
		b.decodeKeys(sides, pair, &values)
		values[0].Expr.Tree, values[1].Expr.Tree = expr.ComparableBytes(values[0].Expr.Tree, values[1].Expr.Tree)
		b.comparePair(source, j.As, pair, values)
		collate(&op, &values)
		op.On = append(op.On, values)
	}
	if !b.stage.omitsPresent(source, j) {
		present := relation.NewHidden(relation.Present)
		present.ID = sides[1].Resolve(present.Path)
		op.Present = new(present.In(j.As))
	}
	return op
}

// collate makes a pair of a join compare the texts of tables by their types.
func collate(op *relation.Join, pair *[2]relation.Output) {
	caseless := pair[0].Expr.Tree.IsCaseless() || pair[1].Expr.Tree.IsCaseless()
	left, right := expr.CollatedKeys(pair[0].Expr.Tree, pair[1].Expr.Tree)
	if left == pair[0].Expr.Tree {
		return
	}
	for side, key := range [2]*expr.Expr{left, right} {
		o := &pair[side]
		if o.Expr.Tree.IsCaseless() {
			op.Citext[side] = append(op.Citext[side], o.ID)
		}
		if caseless {
			o.ID = relation.ColumnID{}
		}
		o.Expr.Tree, o.Plain = key, false
	}
}

// omitsPresent reports whether the join with a source has no relation.Join.Present although its keys may be null. A
// join with the single row of another query needs none unless it has a condition, and stored state has none.
func (q *Query) omitsPresent(source int, j *spec.Join) bool {
	readsQuery := func(s *spec.Source) bool { return len(s.From) == 1 && s.From[0].Writer() != nil && !s.Newest }
	return j.Unkeyed && j.Filter == nil && (readsQuery(&q.Sources[source]) || source == 1 && readsQuery(&q.Sources[0]))
}
