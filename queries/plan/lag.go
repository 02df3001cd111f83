package plan

import (
	"cmp"
	"strings"

	"leat/codecs"
	"leat/operators/lag"
	"leat/queries/expr"
	"leat/queries/relation"
	"leat/queries/spec"
)

// lagKind adds values of the row before to each row of the same key.
var lagKind = kind{
	Step: spec.Step{
		Member: spec.Member{
			Name: "lag", About: "adds values of [the row before](history.md#the-value-before)",
			Value: `{ "by": ["${}"], "values": { "${previous}": "" }, "within": "${1d}" }`,
			Inside: []spec.Member{
				{Name: "by", About: "rows with the same values follow each other", Value: `["${}"]`,
					Offers: []string{"@expression"}},
				{Name: "values", About: "members that the row gets, each with an expression over the row before",
					Value: `{ "${previous}": "" }`, Gains: true},
				{Name: "within", About: "how much older the row before may be", Value: `"${1d}"`,
					Offers: []string{"@durations"}},
			},
		},
		Read:       func(r *spec.Reader, q *spec.Query, n *spec.Node) any { return readLag(r, q, n) },
		Waits:      true,
		Unchanging: `it keeps no row that was replaced; without "table" the source is a stream of all of them`,
	},
	lower: func(q *Query, read any) {
		var op relation.Lag
		for _, v := range cmp.Or(read.(*lagMember), &lagMember{}).values {
			op.Values = append(op.Values, relation.NewColumn(v.Name))
		}
		q.apply(op)
	},
	bind: func(b *binder, read any) {
		if m, _ := read.(*lagMember); m != nil {
			m.bind(b)
		}
	},
}

// lagMember is the member "lag".
type lagMember struct {
	by       []spec.Field
	values   []spec.Select // over the row before: members that rows gain
	withinMs int64
}

// readLag reads {"by", "values", "within"}.
func readLag(r *spec.Reader, q *spec.Query, n *spec.Node) *lagMember {
	const form = `"lag" is an object like {"by": ["sensor"], "values": {"previous": "temperature"}, "within": "1d"}`
	if !r.Object(n, form, "by", "values", "within") {
		return nil
	}
	l, values := &lagMember{}, n.Member("values")
	if l.by, l.withinMs = r.ByWithin(n); n.Member("by") == nil || n.Member("within") == nil || values == nil {
		r.Invalid(n, `%s: "by" are the fields that identify what a row is about, "values" what each row gets from the one `+
			`before, and "within" how much older that may be`, form)
		return l
	}
	if values.Kind != codecs.Object || len(values.Children) == 0 || len(values.Children) > spec.MaxGroupBy {
		r.Invalid(values, `"values" is an object of 1 to %d members like {"previous": "temperature"}`, spec.MaxGroupBy)
		return l
	}
	for _, m := range values.Children {
		for _, other := range q.Added {
			if other.Text == m.Name {
				r.Invalid(m, "another step adds a member %q", m.Name)
			}
		}
		text, ok := r.Text(m)
		switch {
		case m.Name == "":
			r.Invalid(m, `a member of "values" has an empty name`)
		case ok && strings.TrimSpace(text) == "":
			r.Invalid(m, "the expression for %q is empty", m.Name)
		case ok:
			l.values = append(l.values, spec.Select{Name: m.Name, Expr: text, At: m})
		}
		q.Added = append(q.Added, spec.Field{Text: m.Name, At: m})
	}
	return l
}

func (l *lagMember) bind(b *binder) {
	step := &laggedRows{heldRows: b.held(l.by, l.withinMs)}
	before := b.rows
	for _, m := range l.values {
		value := spec.Field{Text: m.Expr, Expr: m.Expr, At: m.At}
		column, e := b.field(&value, before, b.added, &step.computed)
		if b.newMember(m.At, m.Name); e == nil {
			continue
		}
		gained := b.added.next(codecs.NewPath(codecs.Step{Member: m.Name}), "lag "+m.Name)
		step.values, step.columns = append(step.values, column), append(step.columns, gained)
		b.addMember(m.Name, gained, e.Kinds()|expr.KindNull, e.Type().With(codecs.Kinds(codecs.Null)))
		step.members = append(step.members, memberText(m.Name)+" = "+e.String())
	}
	b.bound.steps = append(b.bound.steps, step)
}

// laggedRows is the step of "lag".
type laggedRows struct {
	heldRows
	values, columns []int    // see lag.Config
	members         []string // that rows gain, with their expressions
}

func (l *laggedRows) build(b *building) error {
	l.prepare(b, "lag", "keys and values")
	b.add("lag", l.title, lag.New(lag.Config{
		By: b.layout.all(l.by), Values: b.layout.all(l.values), Columns: b.layout.all(l.columns), WithinMs: l.withinMs,
		Partitions: b.behind, Sources: b.lanes[0].sources,
	}))
	return nil
}

func (l *laggedRows) nodes(*stage) []planNode {
	return []planNode{{ID: "lag", Kind: "lag", Text: l.title + ": " + strings.Join(l.members, ", ")}}
}

func (l *laggedRows) text(p *stage) []string {
	return append([]string{"lag " + l.title + ", ordered " + p.closeText()}, l.members...)
}
