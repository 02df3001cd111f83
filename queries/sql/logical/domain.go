package logical

import (
	"slices"

	"leat/queries/relation"
	"leat/queries/sql/scalar"
	"leat/queries/sql/sqltype"
)

// domain has the distinct values of the outer columns that a subquery reads. The subquery is computed for all of them
// at once: each of its rows is tagged with the values that it belongs to.
type domain struct {
	*Planner
	outer   []*scalar.Expr
	ids     Set   // of outer
	values  *Node // has the tag of each outer column
	shared  map[*Node]tagged
	guarded bool // the subquery must not fail for other values
}

// tagged are rows with a tag for each outer column.
type tagged struct {
	rows *Node
	tags []*scalar.Expr
}

// overDomain returns two inputs without correlation, and the conditions on which they have to be joined. needed is
// Guard.Needed, and restricts the domain to the left rows that pass it.
func (p *Planner) overDomain(left, right *Node, needed *scalar.Expr) (_, _ *Node, conditions []*scalar.Expr) {
	d := &domain{Planner: p, shared: map[*Node]tagged{}, guarded: needed != nil}
	d.outer, _ = divide(left.Columns, within(right.Free))
	d.ids = Reads(d.outer...)
	tags := each(d.outer, tagOf)
	left = p.New(Share{Outer: d.guarded}, left)
	d.values = p.New(Share{}, p.New(Aggregate{Keys: each(tags, p.Output)}, p.Filter(left, scalar.And(needed))))
	t := d.tag(right)
	return left, t.rows, sameTags(tags, t.tags)
}

// tagOf returns the tag for an outer column. A subquery may have different results for the equal intervals '1 mon' and
// '30 days', so such values are tagged by their texts.
func tagOf(column *scalar.Expr) *scalar.Expr {
	if HasNotations(column.Type) {
		return cast(column, sqltype.Text)
	}
	return column
}

func sameTags(a, b []*scalar.Expr) (conditions []*scalar.Expr) {
	for i := range a {
		conditions = append(conditions, Must(scalar.NotDistinct(a[i], b[i])))
	}
	return conditions
}

// all returns the values of the domain in new columns.
func (d *domain) all() tagged {
	rows := d.Project(d.values, d.values.Columns...)
	return tagged{rows, rows.Columns}
}

// reading returns an operation that reads tags instead of the outer columns.
func (d *domain) reading(op Op, tags []*scalar.Expr) Op {
	s := Substitution{}
	for i, c := range d.outer {
		s[c.Column] = Must(scalar.Cast(tags[i], c.Type))
	}
	return op.rewrite(s.In)
}

// tag returns the rows that n has for each value of the domain.
func (d *domain) tag(n *Node) tagged {
	if !n.Free.Meets(d.ids) {
		all := d.all()
		return tagged{d.Join(relation.Inner, all.rows, n), all.tags}
	}
	switch op := n.Op.(type) {
	case Share:
		return d.tagShared(n)
	case Join:
		return d.tagJoin(op, n.Inputs[0], n.Inputs[1])
	case Union:
		tags := d.all().tags
		return tagged{d.New(Union{Columns: slices.Concat(op.Columns, tags)}, each(n.Inputs, func(in *Node) *Node {
			t := d.tag(in)
			return d.Project(t.rows, slices.Concat(in.Columns, t.tags)...)
		})...), tags}
	}
	in := d.tag(n.Inputs[0])
	if d.guarded && Is[Project](n) && n.Inputs[0].Free.Meets(d.ids) && appliesPartial(n.Op) {
		in.rows = d.New(Share{Fence: true}, in.rows) // a filter on an output would otherwise compute it for the whole table
	}
	op := partitioned(d.reading(n.Op, in.tags), Pass(in.tags))
	if project, is := op.(Project); is {
		op = Project{append(project.Outputs, Pass(in.tags)...)}
	}
	if filter, is := op.(Filter); is && d.guarded {
		return tagged{d.filterAfterDomain(in.rows, filter.Conditions, Reads(in.tags...)), in.tags}
	}
	rows := d.New(op, in.rows)
	if a, _ := n.Op.(Aggregate); a.Total {
		all := d.all()
		return tagged{d.orEmpty(d.Join(relation.Left, all.rows, rows, sameTags(all.tags, in.tags)...), a.Calls), all.tags}
	}
	return tagged{rows, in.tags}
}

// tagShared gives each reader of a Share tags of its own, because two of them may be joined.
func (d *domain) tagShared(n *Node) tagged {
	t, done := d.shared[n]
	if !done {
		t = d.tag(n.Inputs[0])
		t.rows = d.New(n.Op, t.rows)
		d.shared[n] = t
	}
	tags := each(t.tags, d.Output)
	return tagged{d.New(Project{append(Pass(n.Columns), tags...)}, t.rows), columnsOf(tags)}
}

func (d *domain) tagJoin(op Join, left, right *Node) tagged {
	if op.Type == relation.Inner && !left.Free.Meets(d.ids) && right.Free.Meets(d.ids) {
		left, right = right, left
	}
	l := d.tag(left)
	if op = d.reading(op, l.tags).(Join); op.Type != relation.Full && !right.Free.Meets(d.ids) {
		return tagged{d.New(op, l.rows, right), l.tags}
	}
	r := d.tag(right)
	op.Conditions = append(sameTags(l.tags, r.tags), op.Conditions...)
	rows := d.New(op, l.rows, r.rows)
	if op.Type != relation.Full {
		return tagged{rows, l.tags}
	}
	var either []Output
	for i := range l.tags {
		either = append(either, d.Output(call("coalesce", l.tags[i], r.tags[i])))
	}
	return tagged{d.Extend(rows, either...), columnsOf(either)}
}
