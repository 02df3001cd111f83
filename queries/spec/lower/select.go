package lower

import (
	"slices"
	"strings"

	"leat/codecs"
	"leat/queries/expr"
	"leat/queries/plan/relation"
	"leat/queries/spec"
)

// selectKind makes the output rows.
var selectKind = kind{
	Step: spec.Step{Member: spec.Member{
		Name: "select", About: "the [fields of the output row](expressions.md#the-output-row)", Value: `{ "${}": "" }`,
	}},
	lower: func(b *binder, _ any) {
		q := b.stage
		if q.Wildcard != nil {
			b.wildcard(q.Wildcard)
		}
		if q.FiltersLeft() && q.Select == nil && q.Window == nil && !b.continuesJoin() {
			// The output has the rows of the left side and nothing else, so "left" is a field like any other.
			b.apply(relation.Labels{Drop: relation.Column.IsSynonym})
		}
		var op relation.Project
		for i := range q.Select {
			op.Outputs = append(op.Outputs, b.output(&q.Select[i]))
		}
		b.apply(op)
		b.nameKey04()
	},
}

// wildcard lowers a "select" that keeps all fields, except for the relation.Project.
func (b *binder) wildcard(w *spec.Wildcard) {
	q, op := b.stage, relation.Extend{Of: w.Of}
	q.Lack06 = `"*" in "select"`
	if len(w.Of.Steps()) > 0 && !b.canSpread(w) {
		op.Of = codecs.Path{}
	}
	if b.rows.Grouped {
		q.Select = withMembers(b.rows.Members, q.Select, w.At)
		return
	}
	for i := range q.Select {
		op.Outputs = append(op.Outputs, b.output(&q.Select[i]))
	}
	q.Select = nil
	b.apply(op)
}

// canSpread reports whether the fields of the object in a wildcard can become those of the row, and otherwise reports
// the problem.
func (b *binder) canSpread(w *spec.Wildcard) bool {
	e := b.read(b.rows, w.At, w.Of).Tree
	switch {
	case e == nil:
	case !e.Type().Kinds.Has(codecs.Object):
		b.Invalid(w.At, `%q takes an object, and %s is %s`, w.At.Name, w.Of, e.Type().Kinds.Values())
	case b.rows.Grouped || !b.rows.HasFieldsAt(w.Of):
		b.Invalid(w.At, `%s is computed in this stage: write %q in a stage that reads this one`, w.Of, w.At.Name)
	default:
		return true
	}
	return false
}

// withMembers returns a "select" with all members of grouped rows. Those in written replace them or follow them.
func withMembers(members []string, written []spec.Select, at *spec.Node) (all []spec.Select) {
	for _, name := range members {
		all = append(all, spec.Select{Name: name, Expr: name, At: at})
	}
	for _, s := range written {
		if i := slices.Index(members, s.Name); i >= 0 {
			all[i] = s
		} else {
			all = append(all, s)
		}
	}
	return all
}

// continuesJoin reports whether the reader of a stage can write "left.id" for the field "id", as the steps after a semi
// join can. It can if the stage is the part of a spec before its filter with now(), unless the rows have a member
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
		b.Invalid(s.At, `a member of "select" has an empty name`)
	}
	if b.rows.Grouped && slices.Contains(b.rows.Members, s.Expr) {
		scope := b.scope(b.rows)
		column, t, _ := scope.Field(codecs.MemberPath(s.Expr)) // the rows have it
		o.Expr = scope.Expr(expr.Member(scope, column, s.Expr, t), s.At)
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
