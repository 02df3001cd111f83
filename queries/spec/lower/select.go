package lower

import (
	"slices"
	"strings"

	"leat/codecs"
	"leat/queries/expr"
	"leat/queries/relation"
	"leat/queries/spec"
)

// selectKind makes the output rows.
var selectKind = kind{
	Step: spec.Step{Member: spec.Member{
		Name: "select", About: "the [fields of the output row](expressions.md#the-output-row)", Value: `{ "${}": "" }`,
	}},
	lower: func(b *binder, _ any) {
		q := b.stage
		var op relation.Project
		if q.Wildcard != nil {
			op.Outputs = b.wildcard(q.Wildcard)
		} else {
			for i := range q.Select {
				op.Outputs = append(op.Outputs, b.output(&q.Select[i]))
			}
		}
		if q.FiltersLeft() && q.Select == nil && q.Window == nil && !b.continuesJoin() {
			// The output has the rows of the left side and nothing else, so "left" is a field like any other.
			b.apply(relation.Labels{Drop: relation.Column.IsSynonym})
		}
		b.apply(op)
	},
}

// continuesJoin reports whether the reader of a stage can write "left.id" for the field "id", as the steps after a semi
// join can. It can if the stage is the part of a spec before its filter with now(), unless the rows have a field
// "left".
func (b *binder) continuesJoin() bool {
	isLeft := func(member string) bool { return member == "left" || strings.HasPrefix(member, "left.") }
	return b.stage.Implicit && b.stage.Top == nil && !slices.ContainsFunc(b.stage.Inputs[0].rows.Members, isLeft)
}

// output binds a member of "select". Members of a grouped row may have names that are not identifiers, such as "avg
// delay", so the whole text is first looked up as a name.
func (b *binder) output(s *spec.Select) relation.Output {
	o := relation.Output{Column: relation.NewColumn(s.Name)}
	if s.Name == "" {
		b.Invalid(s.At, `a field of "select" has an empty name`)
	}
	if (b.rows.Grouped || b.stage.HasPattern()) && slices.Contains(b.rows.Members, s.Expr) {
		scope := b.scope(b.rows)
		column, t, _ := scope.Field(codecs.MemberPath(s.Expr)) // the rows have it
		o.Expr = scope.Expr(expr.Member(column, s.Expr, t), s.At)
		return o
	}
	o.Expr = b.expr(b.rows, s.At, s.Expr)
	if _, is := o.Expr.Column(); is {
		if f, ok := b.inRecord(ungrouped(b.rows), o.Expr.Tree.Field()); ok {
			b.stage.Inputs[f.Source].Copied = append(b.stage.Inputs[f.Source].Copied, f.Path)
		}
	}
	return o
}
