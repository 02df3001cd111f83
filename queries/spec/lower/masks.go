package lower

import (
	"regexp"
	"slices"

	"leat/codecs"
	"leat/operators/masks"
	"leat/queries/expr"
	"leat/queries/relation"
	"leat/queries/spec"
)

// A field that "select" drops or replaces beside a wildcard must not reach the output in another way. The functions in
// this file apply the edits of an unnested element to its array, and find the edits whose names are misspelt.

// Mask is an edit that hides a field in the records of a source.
type Mask struct {
	masks.Mask
	At *spec.Node
	// MayAdd means that the edit makes sense even if no record has the field.
	MayAdd bool
}

// unnested is an element that the rows have together with its array.
type unnested struct {
	element, array []codecs.Step // in the rows
	typed          bool
}

// unnestedIn returns the elements in some rows, the innermost first. It follows them through joins and stages.
func unnestedIn(rows *relation.Node) []unnested { return unnestFinder{}.in(rows) }

// unnestFinder has the results for stages, which may have many readers.
type unnestFinder map[*relation.Node][]unnested

func (f unnestFinder) in(rows *relation.Node) (list []unnested) {
	if known, ok := f[rows]; ok {
		return known
	}
	add := func(prefix []codecs.Step, u unnested) {
		u.element, u.array = slices.Concat(prefix, u.element), slices.Concat(prefix, u.array)
		t, err := rows.Field(codecs.NewPath(u.array...))
		same := func(other unnested) bool {
			return slices.Equal(other.element, u.element) && slices.Equal(other.array, u.array)
		}
		if err == nil && t.Kinds&expr.KindOther != 0 && !slices.ContainsFunc(list, same) {
			list = append(list, u)
		}
	}
	for nodes := []*relation.Node{rows}; len(nodes) > 0; nodes = nodes[1:] {
		n := nodes[0]
		_, readsStages := n.Op.(relation.Union)
		op, unnests := n.Op.(relation.Unnest)
		unnests = unnests && len(op.Path.Steps()) > 0 && !expr.IsMeta(op.Path)
		for _, c := range rows.Columns {
			if at := c.Path.Steps(); unnests && c.ID == op.As.ID && len(at) > 0 {
				add(at[:len(at)-1], unnested{at[len(at)-1:], op.Path.Steps(), op.Checked})
			}
			for i := 0; readsStages && c.ID == n.Columns[0].ID && i < len(n.Inputs); i++ {
				for _, u := range f.in(n.Inputs[i]) {
					add(c.Path.Steps(), u)
				}
			}
		}
		if !readsStages {
			nodes = append(nodes, n.Inputs...)
		}
	}
	f[rows] = list
	return list
}

func cutSteps(path, prefix []codecs.Step) (rest []codecs.Step, found bool) {
	if len(path) < len(prefix) || !slices.Equal(path[:len(prefix)], prefix) {
		return nil, false
	}
	return path[len(prefix):], true
}

// arrayEdits returns the edits that change the arrays in the output row as the given ones change their unnested
// elements. of is the path of the object that becomes that row.
func (b *binder) arrayEdits(of codecs.Path, edits []fieldEdit) []fieldEdit {
	given := len(edits)
	for _, u := range unnestedIn(b.rows) {
		path, isKept := cutSteps(u.array, of.Steps())
		var inner []fieldEdit // with paths in the element
		for _, e := range edits {
			below, is := cutSteps(slices.Concat(of.Steps(), e.path), u.element)
			if is && (len(below) > 0 || !e.drop) { // a row without the element hides nothing in it
				e.path = below
				inner = append(inner, e)
			}
		}
		if !isKept || len(path) == 0 || inner == nil {
			continue
		}
		array := fieldEdit{Select: inner[0].Select, path: path, array: &maskedArray{u, inner}}
		if at := slices.IndexFunc(path, func(s codecs.Step) bool { return s.IsIndex }); at >= 0 {
			array.path, array.drop, array.array = path[:at], true, nil // an edit cannot lead through an array
		}
		if len(array.path) > 0 && !slices.ContainsFunc(edits, array.overlaps) {
			edits = append(edits, array)
		}
	}
	return edits[given:]
}

// maskedArray is an array with the edits of its unnested element. Their paths begin at the element.
type maskedArray struct {
	unnested
	edits []fieldEdit
}

// bind returns the array after the edits.
func (a *maskedArray) bind(s expr.Scope) *expr.Expr {
	from, err := expr.Field(s, codecs.NewPath(a.array...))
	if err == nil {
		from, err = expr.Map(s, from, codecs.NewPath(a.element...), a.bindElement)
	}
	if err != nil { // the array must not keep its values; a mistake in the spec is reported for the element
		return expr.Literal(codecs.NullValue())
	}
	return from
}

func (a *maskedArray) bindElement(s expr.Scope) (*expr.Expr, error) {
	result, err := expr.Field(s, codecs.NewPath(a.element...))
	for _, e := range a.edits {
		var value *expr.Expr
		if e.array != nil {
			value = e.array.bind(s)
		} else if !e.drop && err == nil {
			value, err = expr.Parse(e.Expr, s)
		}
		switch {
		case err != nil:
			return nil, err
		case len(e.path) == 0:
			result = value
		default:
			result = result.WithExistingPart(codecs.NewPath(e.path...), value)
		}
	}
	if a.typed {
		return result, nil
	}
	return result.OrNullAfterFailure() // an element of another shape must not fail the rows of the others
}

// hidingValue matches the expressions that are written to hide a value: a constant text, null, or a hash.
var hidingValue = regexp.MustCompile(`^\s*('[^']*'|"[^"]*"|nil|null)\s*$|\b(?i:sha\d+|md5)\(`)

// checkMasks finds the edits that hide a field which the rows may lack. It refuses those that misspell a known field,
// notes the others in their sources for package sample, and returns relation.Extend.Masks.
func (b *binder) checkMasks(of codecs.Path, edits []fieldEdit) (list []masks.Mask) {
	elements := unnestedIn(b.rows)
	// inArrays returns the path of an edit in the rows. If it is in an unnested element, it leads through the array.
	inArrays := func(e fieldEdit) []codecs.Step {
		path := slices.Concat(of.Steps(), e.path)
		for _, u := range elements {
			if below, is := cutSteps(path, u.element); is {
				path = slices.Concat(u.array, below)
			}
		}
		return path
	}
	// maskOf returns the mask of an edit for the object at a path.
	maskOf := func(path, object []codecs.Step) masks.Mask {
		m := masks.Mask{Path: namesOf(path[len(object):])}
		for _, e := range edits {
			for _, other := range [][]codecs.Step{slices.Concat(of.Steps(), e.path), inArrays(e)} {
				if below, is := cutSteps(other, object); is && len(below) > 0 {
					m.Named = append(m.Named, namesOf(below))
				}
			}
		}
		return m
	}
	known := b.knownMembers(of)
	for _, e := range edits {
		written, path := slices.Concat(of.Steps(), e.path), inArrays(e)
		mayAdd := !e.drop && !b.reads(e.Expr, codecs.NewPath(written...))
		if mayAdd && !hidingValue.MatchString(e.Expr) {
			continue
		}
		if name := e.path[0].Member; known != nil && !slices.Contains(known, name) {
			m := maskOf(written, of.Steps())
			for _, other := range known {
				if masks.Misspells(name, other) && !m.Names(masks.Path{other}) && b.Catalog != nil && !b.Existing {
					b.Invalid(e.At, "%v", m.Mistake(masks.Path{other}))
				}
			}
		} else if b.rows.Type(codecs.NewPath(written[:len(written)-1]...)).Of.Fields != nil {
			continue // the schema has the field
		}
		if _, isBelow := cutSteps(path, of.Steps()); isBelow && len(path) > len(of.Steps()) {
			list = append(list, maskOf(path, of.Steps()))
		} else {
			list = append(list, maskOf(written, of.Steps()))
		}
		if f, ok := b.inRecord(b.rows, codecs.NewPath(path...)); ok && known == nil || ok && len(e.path) > 1 {
			in := b.stage.Inputs[f.Source]
			in.Masks = append(in.Masks, Mask{maskOf(path, path[:max(0, len(path)-len(f.Path.Steps()))]), e.At, mayAdd})
		}
	}
	return list
}

// knownMembers returns the members of the object at a path, or nil if it may have any.
func (b *binder) knownMembers(of codecs.Path) (names []string) {
	isRow := len(of.Steps()) == 0
	if isRow && b.rows.Members != nil {
		return b.rows.Members
	}
	for _, f := range b.rows.Type(of).Of.Fields {
		names = append(names, f.Name)
	}
	if isRow && names != nil {
		names = append(names, b.rows.Added()...)
	}
	return names
}

// reads reports whether an expression reads a field.
func (b *binder) reads(text string, field codecs.Path) bool {
	s := b.scope(b.rows)
	tree, err := expr.Parse(text, s)
	return err == nil && slices.Contains(s.Expr(tree, nil).Inputs, b.rows.Resolve(field))
}

func namesOf(path []codecs.Step) (names masks.Path) {
	for _, step := range path {
		if !step.IsIndex {
			names = append(names, step.Member)
		}
	}
	return names
}
