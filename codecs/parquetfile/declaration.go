package parquetfile

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"leat/codecs"
	"leat/codecs/internal/jsontext"
)

// A settled column cannot change, so a Schema notes the type that the column should have had. From that it writes the
// declaration with which another Schema holds all values.

// Widen sets Column.Wider for the values of the column Rest of a row. It may be called from Options.Misfit.
func (s *Schema) Widen(rest []byte) {
	var scratch rowGroup
	s.widenFields(&scratch, rest, jsontext.SkipSpace(rest, 0))
}

// widenFields widens the fields of a struct, and reports whether each member that is not null has a field.
func (c *Column) widenFields(scratch *rowGroup, b []byte, i int) (complete bool) {
	complete = true
	for i = first(b, i); more(b, i); {
		field, value := c.member(b, i, 0)
		if field >= 0 {
			c.Fields[field].widen(scratch, b, value)
		} else if value < len(b) && b[value] != 'n' {
			complete = false
		}
		i = next(b, skip(b, value))
	}
	return complete
}

func (c *Column) widen(scratch *rowGroup, b []byte, i int) {
	switch now := c.widest(); {
	case i >= len(b) || b[i] == 'n' || now.Type == JSON || now.Type == Unknown:
	case b[i] == '{' && now.Type == Struct:
		if !c.widenFields(scratch, b, i) {
			c.Wider = &Column{Type: JSON}
		}
	case b[i] == '[' && now.Type == List, b[i] == '{' && now.Type == Map:
		for i = first(b, i); more(b, i); i = next(b, skip(b, i)) {
			if now.Type == Map {
				_, i = nameAt(b, i)
			}
			c.Fields[0].widen(scratch, b, i)
		}
	default:
		fits := func(to *Column) bool {
			_, _, exact := scratch.scalar(to, b, i)
			return exact
		}
		if !fits(now) {
			types := append(now.widerTypes(b, i), &Column{Type: JSON})
			c.Wider = types[slices.IndexFunc(types, fits)]
		}
	}
}

// widest returns the type that holds all values which the column has had.
func (c *Column) widest() *Column { return cmp.Or(c.Wider, c) }

// widerTypes returns the types that hold the values of a column and may hold the one at b[i] too, the best first.
func (c *Column) widerTypes(b []byte, i int) []*Column {
	switch c.Type {
	case Int:
		return []*Column{{Type: Decimal, Precision: maxPrecision}, {Type: Double}}
	case Decimal:
		n := readNumber(b, i)
		if n.form != invalidForm && n.scale() <= maxScale {
			return []*Column{{Type: Decimal, Precision: maxPrecision, Scale: max(c.Scale, n.scale())}}
		}
	case Date, LocalTimestamp, Timestamp:
		return []*Column{{Type: Timestamp}, {Type: Text}, {Type: Int}, {Type: Double}}
	case Time, UUID, Bytes:
		return []*Column{{Type: Text}, {Type: Int}, {Type: Double}}
	}
	return nil
}

// contains reports whether a condition holds for the column or for one inside it.
func (c *Column) contains(holds func(*Column) bool) bool {
	return holds(c) || slices.ContainsFunc(c.Fields, func(f *Column) bool { return f.contains(holds) })
}

// TooNarrow reports whether Widen has found a value that does not fit the column.
func (c *Column) TooNarrow() bool { return c.contains(func(c *Column) bool { return c.Wider != nil }) }

// Untyped reports whether files lack the column or a part of it, because it has had no value.
func (c *Column) Untyped() bool {
	return c.contains(func(c *Column) bool { return c.Type == Unknown || c.Type == Struct && len(c.Fields) == 0 })
}

// Undecided reports whether further rows can still choose the type of a column.
func (s *Schema) Undecided() bool {
	return slices.ContainsFunc(s.Fields, func(f *Column) bool {
		return f.Untyped() || f.contains(func(c *Column) bool { return c.open })
	})
}

// Declaration returns the type that holds all values which the column has had, as a spec declares it. A part that has
// had no value is declared as text.
func (c *Column) Declaration() string { return c.declaration(false) }

// Layout returns the type that the column has in files, as a spec declares it; "" if files do not have the column.
func (c *Column) Layout() string {
	if !c.written() {
		return ""
	}
	return c.declaration(true)
}

func (c *Column) declaration(written bool) string {
	if !written {
		c = c.widest()
	}
	switch c.Type {
	case List:
		return "[" + c.Fields[0].declaration(written) + "]"
	case Map:
		return `{"*": ` + c.Fields[0].declaration(written) + "}"
	case Struct:
		var members []string
		for _, f := range c.Fields {
			if !written || f.written() {
				members = append(members, string(codecs.AppendJSONString(nil, f.Name))+": "+f.declaration(written))
			}
		}
		if members == nil {
			return `"json"`
		}
		return "{" + strings.Join(members, ", ") + "}"
	case Decimal:
		return fmt.Sprintf(`"decimal(%d,%d)"`, c.Precision, c.Scale)
	case Bool:
		return `"bool"`
	case Int:
		return `"int"`
	case Double:
		return `"float"`
	}
	return `"` + string(cmp.Or(c.Type, Text)) + `"`
}

// Inherit gives the columns that have no type the one that they have in another schema, so that the files of both can
// be read together. Learn may still widen it. If all is true, it also adds the other columns of that schema.
func (s *Schema) Inherit(from *Schema, all bool) {
	for _, f := range from.Fields {
		at := s.Position(f.Name)
		if at < 0 && all {
			at = s.add(&s.Column, f.Name)
		}
		if at >= 0 && s.Fields[at].Type == Unknown {
			s.Fields[at], s.count = f.reopened(), 0
		}
	}
}

// reopened returns a copy of a column that is not settled, unless it has a type that Learn never chooses.
func (c *Column) reopened() *Column {
	from := c.widest()
	to := &Column{Name: c.Name, Type: from.Type, Precision: from.Precision, Scale: from.Scale}
	to.open = slices.Contains([]Type{Bool, Int, Double, Text, List, Struct}, to.Type) || to.Precision == maxPrecision
	for _, f := range from.Fields {
		to.Fields = append(to.Fields, f.reopened())
	}
	return to
}
