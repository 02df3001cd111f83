package lower

import (
	"slices"
	"strings"

	"leat/codecs"
	"leat/internal/suggest"
	"leat/queries/relation"
	"leat/queries/spec"
)

// topKind keeps the first rows. It follows "select", because it ranks by the members of the output rows.
var topKind = kind{
	Step: spec.Step{
		Member: spec.Member{
			Name: "top", About: "the [first rows](windows.md#the-first-rows)",
			Value: `{ "by": "-${1}", "n": ${2:10} }`,
			Inside: []spec.Member{
				{Name: "by", About: "field of the output row, or a list; - the greatest first", Value: `"-${}"`,
					Offers: []string{"@order"}},
				{Name: "n", About: "how many rows", Value: `${1:10}`},
				{Name: "per", About: "the first rows of each of these", Value: `["${}"]`, Offers: []string{"@outputs"}},
				{Name: "offset", About: "how many rows to skip first", Value: `${1:10}`},
				{Name: "ties", About: "also keep the rows that are equal to the last one", Value: `true`},
			},
		},
	},
	lower: func(b *binder, _ any) {
		q, t := b.stage, b.stage.Top
		if t == nil || q.Window == nil && (q.Aggregate != nil || q.GroupBy != nil) { // the latter has been reported
			return
		}
		op := relation.TopN{
			N: t.N, Offset: t.Offset, Ties: t.Ties, TTLMs: t.TTLMs, PerWindow: t.Window != nil || q.Window.Fixed(),
			At: t.At, Rank: b.rows.Op.(relation.Project).Hide(relation.Rank, nil),
		}
		for i := range t.By {
			by := relation.Ordering{Column: b.ranked(&t.By[i].Field), Descending: t.By[i].Descending, ByTime: true}
			for _, o := range b.rows.Op.(relation.Project).Outputs {
				by.ByTime = by.ByTime && (o.ID != by.ID || o.Expr.Tree.MayBeTimeText())
			}
			op.By = append(op.By, by)
		}
		for i := range t.Per {
			op.Per = append(op.Per, b.ranked(&t.Per[i]))
		}
		b.apply(op)
	},
}

// ranked resolves an element of "by" or "per".
func (b *binder) ranked(f *spec.Field) relation.Column {
	path, members := f.Path, b.rows.Members
	switch named := b.stage.Select != nil || b.rows.Grouped; {
	case named && slices.Contains(members, f.Text):
		path = codecs.MemberPath(f.Text)
	case named:
		if _, err := b.rows.Value(path); err != nil && !b.stage.Flawed {
			b.Invalid(f.At, "%q is not a field of the output rows, which have %s%s", f.Text, strings.Join(members, ", "),
				suggest.DidYouMean(f.Text, members))
		}
	case len(path.Steps()) == 0:
		b.Invalid(f.At, `%q is not a field path: give the expression a name in "select", and use that name here`, f.Text)
	default:
		b.read(b.rows, f.At, path)
	}
	return relation.Column{ID: b.rows.Resolve(path), Name: f.Text, Path: path}
}
