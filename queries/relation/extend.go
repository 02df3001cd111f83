package relation

import (
	"slices"
	"strings"

	"leat/codecs"
	"leat/operators/masks"
	"leat/queries/expr"
)

// Extend adds computed members to rows that are not grouped. Each replaces a member or a field with its name. Unlike a
// Project, it need not know the other fields.
type Extend struct {
	// Of is the path of an object that replaces the row, see HasFieldsAt. If it is empty, the row stays.
	Of      codecs.Path
	Outputs []Output // over the input; see also Dropped
	// Ambiguous has names with dots that Outputs take for paths. A record with such a member fails, because it would keep
	// a value that the query means to replace.
	Ambiguous []string
	// Masks are the fields that Outputs hide, and that no schema confirms. A record that fails their check fails.
	Masks []masks.Mask
}

// Dropped returns the output of an Extend that removes a member. Later expressions read it as null.
func Dropped(name string) Output {
	return Output{Column: NewHidden(name), Expr: Expr{Tree: expr.Literal(codecs.NullValue())}}
}

// Drops reports whether e removes a member.
func (e Extend) Drops(name string) bool {
	return slices.ContainsFunc(e.Outputs, func(o Output) bool { return o.Hidden && o.Name == name })
}

func (Extend) facts() Facts { return Facts{} }

func (e Extend) derive(inputs []*Node) Properties {
	in := inputs[0]
	p := in.Properties
	if len(e.Of.Steps()) > 0 {
		p.Columns, p.Key = in.columnsBelow(e.Of), slices.Clone(in.Key)
		for i, part := range p.Key {
			if inner, ok := part.below(e.Of); ok {
				p.Key[i] = inner
			}
		}
	}
	var added []Column
	p.Columns = slices.Clone(p.Columns)
	for _, o := range e.Outputs {
		// A column with a longer path would hide a part of the output.
		p.Columns = slices.DeleteFunc(p.Columns, func(c Column) bool {
			steps := c.Path.Steps()
			return len(steps) > 0 && steps[0].Member == o.Name && (o.Hidden || len(steps) > 1)
		})
		added = append(added, o.with(in.valuesOf(o.Expr.Tree)))
	}
	return p.adding(added...)
}

// HasFieldsAt reports whether each field of the value at a path is a column, which is not so for a computed value.
func (p *Properties) HasFieldsAt(path codecs.Path) bool {
	i, _ := p.find(path)
	return i >= 0 && (p.Columns[i].decoded || p.Columns[i].whole)
}

// columnsBelow returns the columns of a row that is the object at a path.
func (p *Properties) columnsBelow(path codecs.Path) (columns []Column) {
	i, below := p.find(path)
	if c := p.Columns[i]; !c.whole || len(below.Steps()) > 0 {
		columns = recordWith(c.ID.Field(below), fieldValues{c.values, below}, nil)
		columns[0].nullable = c.nullable
		return columns
	}
	if p.Columns[i].synonym { // "left" after a semi join is the row itself
		return p.Columns
	}
	for _, c := range p.Columns { // the side of a join may have more than its record
		if inner, ok := c.below(path); ok {
			columns = append(columns, inner)
		}
	}
	return columns
}

// below is the reverse of In. ok is false if the path of the column does not begin with prefix.
func (c Column) below(prefix codecs.Path) (inner Column, ok bool) {
	steps, n := c.Path.Steps(), len(prefix.Steps())
	if len(steps) < n || !slices.Equal(steps[:n], prefix.Steps()) {
		return c, false
	}
	c.Path, c.Member = codecs.NewPath(steps[n:]...), ""
	if len(steps) > n {
		c.Name, c.Member = strings.TrimPrefix(c.Name, prefix.String()+"."), steps[n].Member
	}
	return c, true
}

// extendedRow returns the type of rows that have the fields of a record, and the members that nodes have added to it.
func (p *Properties) extendedRow(e Extend) *codecs.Type {
	record, _ := p.Columns[0].values.At(codecs.Path{}) // there is no path that could be wrong
	if record.Of.Fields == nil {
		return codecs.UnknownType()
	}
	fields := slices.DeleteFunc(slices.Clone(record.Of.Fields), func(f codecs.TypeField) bool { return e.Drops(f.Name) })
	if p.Columns[0].nullable || record.Of.Kinds.Nullable() {
		for i := range fields {
			fields[i].Type = fields[i].Type.With(codecs.Kinds(codecs.Missing))
		}
	}
	for _, name := range membersOf(p.Columns[1:]) {
		added := codecs.TypeField{Name: name, Type: p.Type(codecs.MemberPath(name)).Of}
		if i := slices.IndexFunc(fields, func(f codecs.TypeField) bool { return f.Name == name }); i >= 0 {
			fields[i] = added
		} else {
			fields = append(fields, added)
		}
	}
	return &codecs.Type{Kinds: codecs.Kinds(codecs.Object), Fields: fields}
}
