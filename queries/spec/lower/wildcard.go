package lower

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"leat/codecs"
	"leat/queries/expr"
	"leat/queries/relation"
	"leat/queries/spec"
)

// fieldEdit is a member of "select" beside a wildcard.
type fieldEdit struct {
	spec.Select
	path []codecs.Step // in the output row; not empty
	drop bool
	// array is the new value in place of Expr, if the spec does not have the edit itself. See arrayEdits.
	array *maskedArray
}

// wildcard lowers a "select" that keeps all fields, and returns the outputs of its relation.Project.
func (b *binder) wildcard(w *spec.Wildcard) []relation.Output {
	q, op := b.stage, relation.Extend{Of: w.Of}
	if len(w.Of.Steps()) > 0 && !b.canSpread(w) {
		op.Of = codecs.Path{}
	}
	var written []spec.Select // by output
	groups := b.editsByMember(op.Of, w)
	given := slices.Concat(groups...)
	op.Masks = b.checkMasks(op.Of, given)
	for _, e := range b.arrayEdits(op.Of, given) {
		if at := groupOf(groups, e); at >= 0 {
			groups[at] = append(groups[at], e)
		} else {
			groups = append(groups, []fieldEdit{e})
		}
	}
	for _, edits := range groups {
		first := edits[0]
		first.Name = first.path[0].Member
		written = append(written, first.Select)
		switch {
		case len(first.path) > 1:
			op.Outputs = append(op.Outputs, b.editedMember(op.Of, edits))
			if b.rows.Type(op.Of).Of.Fields == nil {
				op.Ambiguous = append(op.Ambiguous, dottedNames(edits)...)
			}
		case first.drop:
			op.Outputs = append(op.Outputs, relation.Dropped(first.Name))
		case first.array != nil:
			scope := b.scope(b.rows)
			value := scope.Expr(b.newValue(scope, first), first.At)
			op.Outputs = append(op.Outputs, relation.Output{Column: relation.NewColumn(first.Name), Expr: value})
		default:
			op.Outputs = append(op.Outputs, b.output(&first.Select))
		}
	}
	q.Select = nil
	isKept := func(name string) bool { return !op.Drops(name) }
	if len(op.Of.Steps()) == 0 && b.rows.Members != nil && !slices.ContainsFunc(b.rows.Members, isKept) &&
		len(op.Outputs) == len(b.rows.Members) {
		b.Invalid(w.At, `"select" drops all fields of the row`)
		return nil
	}
	if b.rows.Grouped {
		return b.withMembers(written, op.Outputs, w.At)
	}
	b.apply(op)
	return nil
}

// groupOf returns the index of the edits that change the same member as e, or -1.
func groupOf(groups [][]fieldEdit, e fieldEdit) int {
	return slices.IndexFunc(groups, func(g []fieldEdit) bool { return g[0].path[0] == e.path[0] })
}

// newValue binds the value that an edit gives to its field. It is nil if the field is dropped, and after a problem.
func (b *binder) newValue(scope expr.Scope, e fieldEdit) *expr.Expr {
	switch {
	case e.drop:
		return nil
	case e.array != nil:
		return e.array.bind(scope)
	}
	return b.parse(b.rows, scope, e.At, e.Expr)
}

// canSpread reports whether the fields of the object in a wildcard can become those of the row, and otherwise reports
// the problem.
func (b *binder) canSpread(w *spec.Wildcard) bool {
	e := b.read(b.rows, w.At, w.Of).Tree
	switch {
	case e == nil:
	case !e.Type().Kinds.Has(codecs.Object):
		b.Invalid(w.At, `%q needs an object, but %s is %s`, w.At.Name, w.Of, e.Type().Kinds.Values())
	case b.rows.Grouped || !b.rows.HasFieldsAt(w.Of):
		b.Invalid(w.At, `%s is computed in this stage: write %q in a stage that reads this one`, w.Of, w.At.Name)
	default:
		return true
	}
	return false
}

// editsByMember returns the valid edits, grouped by the member of the output row that they change. of is the path of
// the object that becomes that row.
func (b *binder) editsByMember(of codecs.Path, w *spec.Wildcard) (groups [][]fieldEdit) {
	all := slices.Clone(b.stage.Select)
	for _, n := range w.Drop {
		all = append(all, spec.Select{Name: n.Name, At: n})
	}
	for i, s := range all {
		path, err := b.editedPath(of, s.Name)
		e := fieldEdit{Select: s, path: path.Steps(), drop: i >= len(b.stage.Select)}
		if err == nil && (e.drop || len(e.path) > 1) {
			err = b.checkEdit(of, e)
		}
		if err != nil {
			b.Invalid(s.At, `"select" cannot change %q: %v`, s.Name, err)
			continue
		}
		at := groupOf(groups, e)
		if at < 0 {
			groups = append(groups, []fieldEdit{e})
		} else if other := slices.IndexFunc(groups[at], e.overlaps); other >= 0 {
			b.Invalid(s.At, `%q and %q change the same field: keep one of them`, groups[at][other].Name, s.Name)
		} else {
			groups[at] = append(groups[at], e)
		}
	}
	return groups
}

func (e fieldEdit) overlaps(other fieldEdit) bool {
	n := min(len(e.path), len(other.path))
	return slices.Equal(e.path[:n], other.path[:n])
}

// editedPath parses a name beside a wildcard. The name of a known member is not a path, even if it has dots.
func (b *binder) editedPath(of codecs.Path, name string) (codecs.Path, error) {
	isField := func(f codecs.TypeField) bool { return f.Name == name }
	if !strings.ContainsAny(name, ".[") || len(of.Steps()) == 0 && slices.Contains(b.rows.Members, name) ||
		slices.ContainsFunc(b.rows.Type(of).Of.Fields, isField) {
		return codecs.MemberPath(name), nil
	}
	path, err := expr.ParsePath(name)
	if strings.Contains(name, "[]") || strings.Contains(name, "[*]") ||
		slices.ContainsFunc(path.Steps(), func(s codecs.Step) bool { return s.IsIndex }) {
		err = errThroughArray
	}
	return path, err
}

var errThroughArray = errors.New(`the path goes through an array; replace the whole array, as in ` +
	`map(items, merge(#, {price: 0}))`)

// checkEdit returns an error if the rows cannot have the field of an edit.
func (b *binder) checkEdit(of codecs.Path, e fieldEdit) error {
	for n := 1; n < len(e.path); n++ {
		if b.rows.Type(of.Concat(codecs.NewPath(e.path[:n]...))).Of.Kinds.Values() == codecs.Kinds(codecs.Array) {
			return errThroughArray
		}
	}
	member, below := of.Concat(codecs.NewPath(e.path[0])), codecs.NewPath(e.path[1:]...)
	_, _, err := b.scope(b.rows).Field(member.Concat(below))
	if err == nil && !b.rows.HasFieldsAt(member) {
		_, err = b.rows.Type(member).Of.At(below)
	}
	prefix := of.Steps()
	if len(prefix) == 0 && b.stage.FiltersLeft() {
		prefix = codecs.MemberPath("left").Steps()
	}
	if n := len(prefix); n > 0 && n < len(e.path) && slices.Equal(e.path[:n], prefix) {
		advice := fmt.Sprintf(`names in "select" are paths in the output row: for the field %s of the input, write %q`,
			e.Name, codecs.NewPath(e.path[n:]...))
		if err != nil || len(of.Steps()) == 0 {
			return errors.New(advice)
		}
		b.noticeOnce(advice)
	}
	return err
}

// editedMember binds the edits of fields inside one member.
func (b *binder) editedMember(of codecs.Path, edits []fieldEdit) relation.Output {
	name, at := edits[0].path[0].Member, edits[0].At
	o, scope := relation.Output{Column: relation.NewColumn(name)}, b.scope(b.rows)
	object, err := expr.Field(scope, of.Concat(o.Path))
	if err != nil {
		b.Invalid(at, "%v", err)
		return o
	}
	for _, e := range edits {
		object = object.WithPart(codecs.NewPath(e.path[1:]...), b.newValue(scope, e))
	}
	o.Expr = scope.Expr(object, at)
	return o
}

// dottedNames returns relation.Extend.Ambiguous for some edits.
func dottedNames(edits []fieldEdit) (names []string) {
	for _, e := range edits {
		name := e.path[0].Member
		for _, step := range e.path[1:] {
			name += "." + step.Member
			names = append(names, name)
		}
	}
	return names
}

// withMembers returns the outputs for all members of grouped rows, and sets Query.Select. The members in written, whose
// outputs are in bound, replace them, drop them or follow them.
func (b *binder) withMembers(written []spec.Select, bound []relation.Output, at *spec.Node) (all []relation.Output) {
	add := func(s spec.Select, o relation.Output) {
		if !o.Hidden {
			b.stage.Select = append(b.stage.Select, s)
			all = append(all, o)
		}
	}
	for _, name := range b.rows.Members {
		if i := slices.IndexFunc(written, func(s spec.Select) bool { return s.Name == name }); i >= 0 {
			add(written[i], bound[i])
		} else {
			s := spec.Select{Name: name, Expr: name, At: at}
			add(s, b.output(&s))
		}
	}
	for i, s := range written {
		if !slices.Contains(b.rows.Members, s.Name) {
			add(s, bound[i])
		}
	}
	return all
}
