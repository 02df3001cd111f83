package plan

import (
	"leat/operators/distinct"
	"leat/queries/relation"
	"leat/queries/spec"
)

// distinctKind drops rows whose key has already occurred within a span of event time.
var distinctKind = kind{
	Step: spec.Step{
		Member: spec.Member{
			Name: "distinct", About: "drops [repeated rows](expressions.md#repeated-rows)",
			Value: `{ "by": ["${}"], "within": "${1h}" }`,
			Inside: []spec.Member{
				{Name: "by", About: "fields that make rows the same", Value: `["${}"]`, Offers: []string{"@expression"}},
				{Name: "within", About: "for how long", Value: `"${1h}"`, Offers: []string{"@durations"}},
			},
		},
		Read:       func(r *spec.Reader, _ *spec.Query, n *spec.Node) any { return r.Distinct(n) },
		Waits:      true,
		Unchanging: `a table has one row of each key, which "table": {"key": …} may name`,
	},
	lower: func(q *Query, _ any) { q.apply(relation.Distinct{}) },
	bind: func(b *binder, read any) {
		q, _ := read.(*spec.Distinct)
		if q == nil {
			return
		}
		b.bound.steps = append(b.bound.steps, &distinctRows{b.held(q.By, q.WithinMs)})
	},
}

// distinctRows is the step of "distinct".
type distinctRows struct{ heldRows }

func (d *distinctRows) build(b *building) error {
	d.prepare(b, "distinct", "key")
	b.add("distinct", d.title, distinct.New(distinct.Config{
		By: b.layout.all(d.by), WithinMs: d.withinMs, Partitions: b.behind, Sources: b.lanes[0].sources,
	}))
	return nil
}

func (d *distinctRows) nodes(*stage) []planNode {
	return []planNode{{ID: "distinct", Kind: "distinct", Text: d.title}}
}

func (d *distinctRows) text(p *stage) []string {
	return []string{"distinct " + d.title + ", judged " + p.closeText()}
}
