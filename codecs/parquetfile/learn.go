package parquetfile

import (
	"maps"
	"slices"

	"leat/codecs/internal/jsontext"
)

// Learn adds columns for the members of a row, which is a JSON object. A column that is not settled gets a type that
// holds all values so far. If there is no other, that is JSON.
func (s *Schema) Learn(row []byte) { s.learnFields(&s.Column, row, jsontext.SkipSpace(row, 0), 0) }

func (s *Schema) learnFields(c *Column, b []byte, start, depth int) int {
	i, likely := first(b, start), 0
	for more(b, i) {
		field, value := c.member(b, i, likely)
		switch {
		case field >= 0:
		case depth == 0 || len(c.Fields) < maxFields:
			name, _ := nameAt(b, i)
			field = s.add(c, string(name))
		}
		switch {
		case field >= 0:
			i, likely = next(b, s.learn(c.Fields[field], b, value, depth+1)), field+1
		case c.open:
			c.become(JSON, false)
			s.count = 0
			return skip(b, start)
		default:
			i = next(b, skip(b, value))
		}
	}
	return after(b, i)
}

func (s *Schema) learn(c *Column, b []byte, i, depth int) int {
	if i >= len(b) {
		return i
	}
	switch b[i] {
	case 'n':
	case '"':
		c.expect(Text)
	case 't', 'f':
		c.expect(Bool)
	case '{', '[':
		return s.learnParts(c, b, i, depth)
	default:
		if c.open || c.Type == Unknown {
			n := readNumber(b, i)
			c.learnNumber(&n)
			return i + len(n.text)
		}
	}
	return skip(b, i)
}

// expect notes a value of a type that is not a number.
func (c *Column) expect(t Type) {
	switch {
	case c.Type == Unknown:
		c.become(t, true)
	case c.open && c.Type != t:
		c.become(JSON, false)
	}
}

func (s *Schema) learnParts(c *Column, b []byte, i, depth int) int {
	isObject := b[i] == '{'
	switch {
	case depth >= maxDepth:
		c.expect(JSON)
	case isObject:
		c.expect(Struct)
	default:
		c.expect(List)
	}
	switch {
	case isObject && c.Type == Struct:
		return s.learnFields(c, b, i, depth)
	case isObject && c.Type != Map, !isObject && c.Type != List:
		return skip(b, i)
	}
	for i = first(b, i); more(b, i); {
		if isObject {
			_, i = nameAt(b, i)
		}
		i = next(b, s.learn(c.Fields[0], b, i, depth+1))
	}
	return after(b, i)
}

func (c *Column) learnNumber(n *number) {
	if c.Type == Unknown {
		c.become(Int, true)
	}
	if c.Type == Int {
		switch {
		case n.form == jsontext.Int || n.form == jsontext.IntText:
			if !c.inexact {
				_, exact := n.double()
				c.inexact = !exact
			}
			return
		case n.form == jsontext.Uint || n.form == jsontext.Whole:
			c.Type, c.Precision = Decimal, maxPrecision
		case !c.inexact:
			c.Type = Double
		}
	}
	fits := false
	switch c.Type {
	case Double:
		_, fits = n.double()
	case Decimal:
		if c.Scale > 0 {
			c.Scale = max(c.Scale, min(n.scale(), maxScale))
		}
		_, _, fits = n.unscaled(c.Precision, c.Scale)
	}
	if !fits {
		c.become(JSON, false)
	}
}

// LearnHints is like Learn for rows that may never be written. They add columns and widen numbers, but a value of
// another kind does not turn a column that has a type into JSON.
func (s *Schema) LearnHints(rows [][]byte) {
	before := s.clone()
	for _, row := range rows {
		s.Learn(row)
	}
	s.keepKinds(before)
	s.count = 0
}

func (c *Column) clone() *Column {
	twin := *c
	twin.Fields, twin.byName, twin.opening = slices.Clone(c.Fields), maps.Clone(c.byName), slices.Clone(c.opening)
	for i, f := range twin.Fields {
		twin.Fields[i] = f.clone()
	}
	return &twin
}

// keepKinds restores the columns that have become JSON since before was cloned, unless they had no type.
func (c *Column) keepKinds(before *Column) {
	if c.Type == JSON && before.Type != Unknown {
		*c = *before
		return
	}
	for i, f := range before.Fields {
		c.Fields[i].keepKinds(f)
	}
}
