package lower

import (
	"slices"

	"leat/codecs"
	"leat/queries/expr"
	"leat/queries/relation"
	"leat/queries/spec"
)

// scope returns a scope for one expression over some rows.
func (b *binder) scope(rows *relation.Node) *relation.Scope {
	s := rows.Scope()
	s.Lenient, s.OfPattern = b.stage.Flawed, b.stage.HasPattern()
	return s
}

// expr binds the expression at n. The result has no tree after a problem.
func (b *binder) expr(rows *relation.Node, n *spec.Node, text string) relation.Expr {
	s := b.scope(rows)
	return s.Expr(b.parse(rows, s, n, text), n)
}

// parse is like expr, but uses a given scope of the rows, which several expressions may share.
func (b *binder) parse(rows *relation.Node, s expr.Scope, n *spec.Node, text string) *expr.Expr {
	e, err := expr.Parse(text, s)
	if err != nil {
		b.Invalid(n, "%v", err)
		return nil
	}
	b.examine(rows, n, e)
	b.noteAmbiguities(rows, expr.Ambiguities(text, e))
	b.noteArrayCalls(rows, n, e, false)
	return e
}

// read is like expr for the path of a field.
func (b *binder) read(rows *relation.Node, n *spec.Node, path codecs.Path) relation.Expr {
	s := b.scope(rows)
	e, err := expr.Field(s, path)
	if err != nil {
		b.Invalid(n, "%v", err)
	}
	return s.Expr(e, n)
}

// field binds a field, or an expression in place of one. The column has the text of the field as its name.
func (b *binder) field(rows *relation.Node, f *spec.Field) relation.Output {
	o := relation.Output{Column: relation.NewColumn(f.Text), Plain: f.Expr == ""}
	switch {
	case f.Expr != "":
		o.Expr = b.expr(rows, f.At, f.Expr)
	case len(f.Path.Steps()) == 0 && (!b.Existing || b.stage.Join != nil):
		// A stored query with a single source continues to use the whole record, which is what the empty path stands for.
		b.Invalid(f.At, "the expression for %q is empty", f.Text)
	default:
		o.Expr = b.read(rows, f.At, f.Path)
	}
	return o
}

// condition binds a condition in either form. The result has no tree for an empty list and after a problem.
func (b *binder) condition(rows *relation.Node, f *spec.Filter, what string) relation.Expr {
	s := b.scope(rows)
	return s.Expr(b.parseCondition(rows, s, f, what), f.At)
}

// parseCondition is like condition, but uses a given scope of the rows, which several expressions may share.
func (b *binder) parseCondition(rows *relation.Node, s expr.Scope, f *spec.Filter, what string) *expr.Expr {
	e := f.Parse(b.Reporter, s, what)
	if e != nil {
		b.examineCondition(rows, f, e)
	}
	return e
}

// examine looks at the expression that has been parsed from n, which may be nil. It notes its mistakes and warnings,
// and tells the sources which fields the expression tests for null.
func (b *binder) examine(rows *relation.Node, n *spec.Node, e *expr.Expr) {
	for _, text := range e.Mistakes() {
		b.mistake(spec.Mistake{At: n, Text: text})
	}
	for _, text := range e.Warnings() {
		b.noticeOnce(text)
	}
	b.examineKeys(rows, e)
	for _, path := range e.NullTests() {
		if f, ok := b.inRecord(ungrouped(rows), path); ok && b.stage.Inputs[f.Source].fields != nil {
			b.stage.Inputs[f.Source].fields.NoteNullTest(f.Path)
		}
	}
}

// examineCondition is like examine for the expression of a condition.
func (b *binder) examineCondition(rows *relation.Node, f *spec.Filter, e *expr.Expr) {
	b.examine(rows, f.At, e)
	b.noteAmbiguities(rows, expr.Ambiguities(f.Expr, e))
	b.noteArrayCalls(rows, f.At, e, false)
	b.noteEqualities(rows, f.At, e)
}

// ungrouped returns the rows that some groups are made of. It returns other rows as they are.
func ungrouped(rows *relation.Node) *relation.Node {
	if _, groups := relation.Find[relation.Aggregate](rows); groups != nil {
		return groups.Inputs[0]
	}
	return rows
}

func (b *binder) noticeOnce(text string) {
	if !slices.Contains(b.stage.Notices, text) {
		b.stage.Notices = append(b.stage.Notices, text)
	}
}

func (b *binder) mistake(m spec.Mistake) {
	if !slices.Contains(b.stage.Mistakes, m) {
		b.stage.Mistakes = append(b.stage.Mistakes, m)
	}
}
