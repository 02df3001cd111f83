package relation

import (
	"slices"
	"strings"

	"leat/codecs"
)

// Project makes the output rows of a query or of a stage. They keep their key: a part of it that no output has becomes
// a hidden column. Each column of the resulting key has a path of its own.
type Project struct {
	// Outputs is nil to pass on all columns.
	Outputs []Output
}

func (Project) facts() Facts { return Facts{} }

func (pr Project) derive(inputs []*Node) Properties {
	in := inputs[0]
	p := in.Properties
	p.Key, p.EitherKey = nil, false
	if pr.Outputs != nil {
		p.Columns, p.grouped = nil, nil
	}
	for _, o := range pr.Outputs {
		p.Columns = append(p.Columns, o.with(in.valuesOf(o.Expr.Tree)))
	}
	for i, part := range in.Key {
		switch at := slices.IndexFunc(pr.Outputs, func(o Output) bool { return o.Expr.Yields(part) }); {
		case at >= 0:
			part = pr.Outputs[at].Column
		case pr.Outputs != nil || !in.Reaches(part) || hasHidden(p.Key, part):
			part = pr.Hide(part.Name, p.Key)
		}
		part.Caseless, part.Implied = in.Key[i].Caseless, in.Key[i].Implied
		p.Key = append(p.Key, part)
	}
	return p
}

// Value returns the expression that computes a field of the output of a stage from the rows before its Project. n is
// that Project, or a later node of its stage.
func (n *Node) Value(path codecs.Path) (Expr, error) {
	pr, project := Find[Project](n)
	if pr.Outputs == nil {
		return project.Inputs[0].Read(path)
	}
	if _, err := project.field(path); err != nil {
		return Expr{}, err
	}
	i, below := project.find(path)
	e := pr.Outputs[i].Expr
	if len(below.Steps()) > 0 && e.Tree != nil {
		e.Tree = e.Tree.Part(below)
	}
	return e, nil
}

// Selected returns the rows that the Project of a stage reads. n is that Project, or a later node of its stage.
func (n *Node) Selected() *Node {
	_, project := Find[Project](n)
	return project.Inputs[0]
}

// hasHidden reports whether a key has a hidden column with the path of c.
func hasHidden(key []Column, c Column) bool {
	return slices.ContainsFunc(key, func(other Column) bool { return other.Hidden && other.Path.Equal(c.Path) })
}

// Hide returns a hidden column for a part of a key. Its name is that of the part in parentheses, with more of them if
// an output or an earlier part has that name.
func (pr Project) Hide(name string, earlier []Column) Column {
	if !strings.HasPrefix(name, "(") {
		name = "(" + name + ")"
	}
	for slices.ContainsFunc(pr.Outputs, func(o Output) bool { return o.Name == name }) ||
		slices.ContainsFunc(earlier, func(c Column) bool { return c.Name == name }) {
		name = "(" + name + ")"
	}
	return NewHidden(name)
}
