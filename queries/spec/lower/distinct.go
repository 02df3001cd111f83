package lower

import (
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
		Unchanging: `a table already has one row for each key; choose the key with "table": {"key": …}`,
	},
	lower: func(b *binder, read any) {
		if d, _ := read.(*spec.Distinct); d != nil {
			b.apply(relation.Distinct{Held: b.held(d.By, d.WithinMs)})
		}
	},
}

// held binds the members that spec.Reader.ByWithin has read.
func (b *binder) held(by []spec.Field, withinMs int64) relation.Held {
	h := relation.Held{WithinMs: withinMs}
	for i := range by {
		h.By = append(h.By, b.field(b.rows, &by[i]))
		b.noteSpellings(by[i].At, false, h.By[i].Expr)
	}
	return h
}
