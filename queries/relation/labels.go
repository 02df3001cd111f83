package relation

import (
	"slices"

	"leat/codecs"
	"leat/queries/expr"
)

// The operations in this file change only how expressions name columns. They have no operators.

// Alias makes the rows of its input the member of a row, such as "left".
type Alias struct {
	Name string
	// Nullable lets all columns be null, whatever the type of the join that follows. Sinks have registered schemas that
	// say so for inner joins too.
	Nullable bool
}

func (Alias) facts() Facts { return Facts{} }

func (a Alias) derive(inputs []*Node) Properties {
	p := inputs[0].Properties
	for _, columns := range []*[]Column{&p.Columns, &p.Key} {
		*columns = slices.Clone(*columns)
		for i, c := range *columns {
			c.nullable = c.nullable || a.Nullable
			(*columns)[i] = c.In(a.Name)
		}
	}
	return p
}

// Labels adds and removes names.
type Labels struct {
	// Drop removes the columns for which it is true; nil removes none.
	Drop func(Column) bool
	// Add has synonyms, or the bounds of the windows of joins, see Properties.JoinBounds.
	Add []Column
}

func (Labels) facts() Facts { return Facts{} }

func (l Labels) derive(inputs []*Node) Properties {
	p := inputs[0].Properties
	if l.Drop != nil {
		p.Columns = slices.DeleteFunc(slices.Clone(p.Columns), l.Drop)
	}
	return p.adding(l.Add...)
}

// Synonym returns the column as a further name, which whole rows do not have.
func (c Column) Synonym() Column { return c.at(c.Path) }

// IsSynonym reports whether the column is the result of Synonym or of Unavailable.
func (c Column) IsSynonym() bool { return c.synonym }

// at returns a synonym with another path.
func (c Column) at(path codecs.Path) Column {
	c.Path, c.Hidden, c.synonym = path, true, true
	return c
}

// Unavailable returns a synonym for a member that expressions cannot use. The error says why.
func (p *Properties) Unavailable(member string, why UnknownName) Column {
	c := NewColumn(member).with(unavailable{p.other, why}).Synonym()
	c.decoded = true
	return c
}

type unavailable struct {
	assumed expr.Type
	why     error
}

// At implements values.
func (u unavailable) At(codecs.Path) (expr.Type, error) { return u.assumed, u.why }
