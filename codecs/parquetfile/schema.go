// Package parquetfile writes rows of JSON to Parquet files, and reads such files as rows of JSON. It is the only
// importer of the Parquet library.
package parquetfile

import (
	"slices"
	"strings"

	"leat/codecs"
)

// Type is the type of a column. The values are part of stored data.
type Type string

// The types. A column is Unknown while it has had only nulls, and files do not have it.
const (
	Unknown        Type = ""
	Bool           Type = "boolean"
	Int            Type = "int64"
	Double         Type = "double"
	Decimal        Type = "decimal"
	Text           Type = "text"
	Bytes          Type = "bytes"
	Date           Type = "date"
	Timestamp      Type = "timestamp"
	LocalTimestamp Type = "local_timestamp"
	Time           Type = "time"
	UUID           Type = "uuid"
	JSON           Type = "json"
	List           Type = "list"
	Map            Type = "map"
	Struct         Type = "struct"
)

// Rest is the name of the column with the members of a row that do not fit their columns, as a JSON object.
const Rest = "_rest"

const (
	maxColumns   = 2000 // of a schema, including the nested ones
	maxFields    = 200  // of a struct that is learnt from values; an object with more members is rather a map
	maxDepth     = 12
	maxName      = 255
	maxPrecision = 38 // DuckDB and Spark have no longer decimals
	// A decimal whose digits are not declared has from minScale to maxScale digits after the point. Most quotients
	// in Postgres have 16 or 20.
	minScale, maxScale = 9, 20
)

// Schema has the columns for rows. Declare and Learn add columns, and may change those that were added since the last
// call of Settle. Other columns never change, so that all files that are written with a schema agree on their types.
//
// The zero Schema has no columns. It can be stored as JSON, which settles it. Not safe for concurrent use.
type Schema struct {
	Column
	count int // of all columns; 0 if it has to be counted
}

// Column is a member of the rows, or a part of one.
type Column struct {
	Name      string `json:"name,omitempty"`
	Type      Type   `json:"type,omitempty"`
	Precision int    `json:"precision,omitempty"`
	Scale     int    `json:"scale,omitempty"`
	// Fields has the members of a Struct, or one column for the elements of a List or the values of a Map.
	Fields []*Column `json:"fields,omitempty"`
	// Incomplete means that a member was refused a field, because of its name or because there are too many.
	Incomplete bool `json:"incomplete,omitempty"`
	// Wider is the type that would also hold the values that did not fit, if there were any. See Widen.
	Wider *Column `json:"wider,omitempty"`

	open    bool           // values may still change the type
	inexact bool           // it has had an integer that is not a float64
	byName  map[string]int // positions in Fields, by name in lower case
	opening []string       // the usual text before the value of each field
}

// indexFields brings byName and opening up to date.
func (c *Column) indexFields() {
	if c.byName == nil {
		c.byName = make(map[string]int, len(c.Fields))
	}
	for i := len(c.opening); i < len(c.Fields); i++ {
		c.byName[strings.ToLower(c.Fields[i].Name)] = i
		c.opening = append(c.opening, string(codecs.AppendJSONString(nil, c.Fields[i].Name))+":")
	}
}

// Position returns the position of the field with a name, or -1.
func (c *Column) Position(name string) int {
	c.indexFields()
	if i, found := c.byName[strings.ToLower(name)]; found && c.Fields[i].Name == name {
		return i
	}
	return -1
}

// weight returns how often a column counts. One with a long name counts more, which limits the size of a stored Schema.
func weight(name string) int { return 1 + len(name)/32 }

func (c *Column) size() int {
	n := weight(c.Name)
	for _, f := range c.Fields {
		n += f.size()
	}
	return n
}

// add adds a field to a struct and returns its position, or -1 if it cannot have one. Most readers ignore the case of
// names, and refuse a file in which two differ only by it.
func (s *Schema) add(to *Column, name string) int {
	if s.count == 0 {
		s.count = s.size()
	}
	to.indexFields()
	lower := strings.ToLower(name)
	_, taken := to.byName[lower]
	if taken || name == "" || len(name) > maxName || strings.Contains(name, "\x00") || s.count > maxColumns ||
		to == &s.Column && lower == Rest {
		to.Incomplete = true
		return -1
	}
	s.count += weight(name)
	to.Fields = append(to.Fields, &Column{Name: name})
	to.indexFields()
	return len(to.Fields) - 1
}

// become changes the type of a column.
func (c *Column) become(t Type, open bool) {
	*c = Column{Name: c.Name, Type: t, open: open}
	if t == List || t == Map {
		c.Fields = []*Column{{}}
	}
}

// Settle ends the changes of the columns that have a type.
func (c *Column) Settle() {
	c.open = false
	for _, f := range c.Fields {
		f.Settle()
	}
}

// Complete gives a type to the columns that have none. It is for a file that has all rows.
func (s *Schema) Complete() {
	for _, f := range s.Fields {
		f.complete()
	}
}

func (c *Column) complete() {
	switch {
	case c.Type == Unknown:
		c.Type = Text
	case c.Type == Struct && len(c.Fields) == 0:
		c.become(JSON, false)
	}
	for _, f := range c.Fields {
		f.complete()
	}
}

// written reports whether files have the column.
func (c *Column) written() bool {
	if c.Type == List || c.Type == Map || c.Type == Struct {
		return slices.ContainsFunc(c.Fields, (*Column).written)
	}
	return c.Type != Unknown
}

// Declare adds what the type of the rows says about members that have no type yet.
func (s *Schema) Declare(row *codecs.Type) { s.declareFields(&s.Column, merged(row), nil) }

// merged returns one type for the branches of a union.
func merged(t *codecs.Type) *codecs.Type {
	if len(t.Branches) == 0 {
		return t
	}
	all := merged(t.Branches[0])
	for _, b := range t.Branches[1:] {
		all = all.Or(merged(b))
	}
	return all
}

func (s *Schema) declareFields(c *Column, t *codecs.Type, around []*codecs.Type) {
	for _, f := range t.Fields {
		at := c.Position(f.Name)
		if at < 0 {
			at = s.add(c, f.Name)
		}
		if at >= 0 {
			s.declare(c.Fields[at], f.Type, around)
		}
	}
}

// declare declares a column. around has the types that contain it.
func (s *Schema) declare(c *Column, declared *codecs.Type, around []*codecs.Type) {
	if declared == nil {
		return
	}
	t := merged(declared)
	if c.Type == Unknown {
		c.choose(t)
		recursive := len(around) >= maxDepth || slices.Contains(around, declared)
		// Parquet has neither unions nor structs without fields.
		mixed := c.Type == Unknown && len(declared.Branches) > 0 && t.Kinds.Values() != 0
		empty := c.Type == Struct && len(t.Fields) == 0
		if mixed || empty || recursive && (c.Type == Struct || c.Type == List || c.Type == Map) {
			c.become(JSON, false)
		}
	}
	around = append(around, declared)
	switch c.Type {
	case Struct:
		s.declareFields(c, t, around)
	case List:
		s.declare(c.Fields[0], t.Items, around)
	case Map:
		s.declare(c.Fields[0], t.Values, around)
	}
}

var logicalTypes = [...]Type{
	codecs.LogicalDate: Date, codecs.LogicalTimestamp: Timestamp, codecs.LogicalLocalTimestamp: LocalTimestamp,
	codecs.LogicalTime: Time, codecs.LogicalZonedTime: Text, codecs.LogicalInterval: Text, codecs.LogicalUUID: UUID,
	codecs.LogicalJSON: JSON,
}

// choose sets the type of a column, unless its values have to show it.
func (c *Column) choose(t *codecs.Type) {
	kinds := t.Cells().Values()
	only := func(allowed ...codecs.Kind) bool { return kinds&^codecs.Kinds(allowed...) == 0 }
	switch {
	case t.Logical != codecs.NoLogical && int(t.Logical) < len(logicalTypes):
		c.become(logicalTypes[t.Logical], false)
	case kinds == 0:
	case only(codecs.Bool):
		c.become(Bool, false)
	case only(codecs.String):
		c.become(Text, false)
	case only(codecs.Bytes):
		c.become(Bytes, false)
	case only(codecs.Int, codecs.Uint):
		c.become(Int, kinds.Has(codecs.Uint))
	case only(codecs.Int, codecs.Uint, codecs.Decimal):
		c.chooseDecimal(t)
	case only(codecs.Int, codecs.Uint, codecs.Decimal, codecs.Float):
		c.become(Double, !only(codecs.Float))
	case only(codecs.Array):
		c.become(List, false)
	case only(codecs.Object) && t.Fields != nil:
		c.become(Struct, false)
	case only(codecs.Object) && t.Values != nil:
		c.become(Map, false)
	}
}

func (c *Column) chooseDecimal(t *codecs.Type) {
	known := t.Precision > 0 && t.Precision <= maxPrecision && t.Scale >= 0 && t.Scale <= t.Precision
	c.become(Decimal, !known)
	c.Precision, c.Scale = maxPrecision, minScale
	switch {
	case known:
		c.Precision, c.Scale = t.Precision, t.Scale
	case t.Precision > 0:
		c.Scale = min(max(t.Scale, 0), maxScale)
	}
}
