package avrocodec

import (
	"slices"
	"strconv"

	"github.com/hamba/avro/v2"

	"leat/codecs"
)

// SchemaOf returns the text of a record schema for rows of a type. It is deterministic. Integers are long, integers
// that may be above 2^63-1 are a union of long and decimal, exact decimal numbers are decimal, and other numbers are
// double. A nullable value is a union with null as the first branch and the default. Objects are records, named after
// their place, or maps.
//
// before is the previous schema, or nil. SchemaOf keeps the names of its records, and the type of each member that can
// hold all values. It also keeps fields that the rows lack, unless they are required. A new member is nullable, because
// older records do not have it.
//
// The error has the member whose type is unknown or cannot be represented in Avro.
func SchemaOf(name string, row *codecs.Type, before *Schema) (string, *codecs.MemberError) {
	return newDeriver().schema(name, row, before)
}

// ExactSchemaOf is like SchemaOf without a previous schema. A value that may be a float or an exact number is a union
// of their types, because a double would round long integers.
func ExactSchemaOf(name string, row *codecs.Type) (string, *codecs.MemberError) {
	d := newDeriver()
	d.exact = true
	return d.schema(name, row, nil)
}

// deriver chooses the types of a generated schema.
type deriver struct {
	*builder
	records map[*codecs.TypeField]string // names of the defined records, by their first members
	enums   map[*codecs.Enum]*node
	fit     fit
	exact   bool // see ExactSchemaOf
}

func newDeriver() *deriver {
	return &deriver{
		builder: newBuilder(fullForm), records: map[*codecs.TypeField]string{}, enums: map[*codecs.Enum]*node{},
		fit: fit{every: true, seen: map[fitPair]bool{}},
	}
}

func (d *deriver) schema(name string, row *codecs.Type, before *Schema) (string, *codecs.MemberError) {
	var root *node
	if before != nil {
		root = before.root
	}
	if row.Fields == nil {
		return "", &codecs.MemberError{Reason: "its fields are not known", Unknown: true}
	}
	built, misfit := d.object(row, root.only(record), name)
	if misfit != nil {
		return "", misfit
	}
	text, err := d.text(built)
	if err != nil {
		return "", wrong("%v", err)
	}
	return text, nil
}

// only returns n if it is of the given kind, or its first branch of that kind if n is a union, else nil. n may be nil.
func (n *node) only(k kind) *node {
	switch {
	case n == nil || n.kind == k:
		return n
	case n.kind == union:
		for _, b := range n.branches {
			if b.kind == k {
				return b
			}
		}
	}
	return nil
}

// freeName returns wanted if no type has that name, and otherwise stem with a number.
func (d *deriver) freeName(wanted, stem string) string {
	for n := 2; d.names[wanted]; n++ {
		wanted = stem + strconv.Itoa(n)
	}
	return wanted
}

// object returns a record type, or a reference if it has already been defined.
func (d *deriver) object(t *codecs.Type, before *node, name string) (avro.Schema, *codecs.MemberError) {
	if len(t.Fields) > 0 {
		if known := d.records[&t.Fields[0]]; known != "" {
			return d.reference(known), nil
		}
	}
	full := name
	if before != nil {
		full = before.name
	}
	full = d.freeName(full, name)
	d.names[full] = true
	if before != nil && full == before.name {
		d.defined[before] = true // kept types refer to the new record by this name
	}
	if len(t.Fields) > 0 {
		d.records[&t.Fields[0]] = full
	}
	fields := make([]*avro.Field, len(t.Fields))
	for i, m := range t.Fields {
		var err *codecs.MemberError
		if fields[i], err = d.member(m, before, name+"_"+m.Name); err != nil {
			return nil, err.Within(codecs.Step{Member: m.Name})
		}
	}
	if before != nil {
		fields = append(fields, d.others(t, before)...)
	}
	return d.record(&node{name: full}, fields), nil
}

// others returns the fields of the previous record that rows of type t lack, unless they are required.
func (d *deriver) others(t *codecs.Type, before *node) (fields []*avro.Field) {
	for i := range before.fields {
		f := &before.fields[i]
		has := slices.ContainsFunc(t.Fields, func(m codecs.TypeField) bool { return m.Name == f.name })
		if !has && (f.hasDefault || f.node.takesNull()) {
			fields = append(fields, d.field(f, d.parsed(f.node)))
		}
	}
	return fields
}

func (d *deriver) member(m codecs.TypeField, before *node, name string) (*avro.Field, *codecs.MemberError) {
	nullable := m.Type.Kinds.Nullable() || before != nil
	var inside *node
	if before != nil {
		if f := before.child(m.Name); f != nil {
			t := m.Type
			if f.hasDefault {
				t = t.Without(codecs.Kinds(codecs.Missing))
			}
			if t.Known() && d.fit.value(f.node, t) == nil {
				return d.field(f, d.parsed(f.node)), nil
			}
			// As a plain long, a time would be milliseconds, which readers of the old version take for their own unit.
			if wider := f.node.orNull(); f.node.hasTimeOf(t) && t.Known() && d.fit.value(wider, t) == nil {
				return d.field(&field{name: m.Name, hasDefault: true}, d.parsed(wider)), nil
			}
			inside, nullable = f.node, m.Type.Kinds.Nullable() || f.node.takesNull()
		}
	}
	of, err := d.value(m.Type, inside, nullable, name)
	if err != nil {
		return nil, err
	}
	return d.field(&field{name: m.Name, hasDefault: nullable}, of), nil
}

// orNull returns n if it is nullable, and otherwise a union of null and its types.
func (n *node) orNull() *node {
	if n.takesNull() {
		return n
	}
	branches := n.branches
	if n.kind != union {
		branches = []*node{n}
	}
	return &node{kind: union, branches: append([]*node{{kind: null}}, branches...)}
}

// hasTimeOf reports whether n and t have the same kind of date or time, possibly in arrays, maps or unions. t may be
// nil.
func (n *node) hasTimeOf(t *codecs.Type) bool {
	switch {
	case t == nil:
		return false
	case n.kind == union:
		return slices.ContainsFunc(n.branches, func(b *node) bool { return b.hasTimeOf(t) })
	case n.kind == array:
		return n.items.hasTimeOf(t.Items)
	case n.kind == mapType:
		return n.items.hasTimeOf(t.Values)
	}
	isTime := n.logical.isInstant() || n.logical.isTimeOfDay()
	return isTime && (t.Logical == n.logicalType() || slices.ContainsFunc(t.Branches, n.hasTimeOf))
}

// value returns the type of a value.
func (d *deriver) value(t *codecs.Type, before *node, nullable bool, name string) (avro.Schema, *codecs.MemberError) {
	values := t.Kinds.Values()
	switch {
	case !t.Known():
		return nil, &codecs.MemberError{Reason: "its type is not known", Unknown: true}
	case values.Has(codecs.String) && values.Has(codecs.Bytes):
		return nil, wrong("it may be a string or bytes, which cannot be told apart")
	case values.Has(codecs.Float) && d.exact:
		if values.Has(codecs.Decimal) {
			values &^= codecs.Kinds(codecs.Uint) // a union can have only one decimal
		}
	case values.Has(codecs.Float):
		values &^= codecs.AnyInt | codecs.Kinds(codecs.Decimal)
	case values.Has(codecs.Decimal):
		values &^= codecs.AnyInt
	}
	if values.Has(codecs.Bytes) && values&codecs.Kinds(codecs.Uint, codecs.Decimal) != 0 {
		return nil, wrong("it may be a decimal or bytes, which cannot be in the same union")
	}
	if values.Has(codecs.Int) && t.Logical != codecs.NoLogical && d.kept(t, codecs.Int, before, name) != nil {
		values &^= codecs.Kinds(codecs.String) // the same type takes a time in text
	}
	var branches []avro.Schema
	if nullable || values == 0 {
		branches = append(branches, avro.NewNullSchema())
	}
	for _, k := range []codecs.Kind{codecs.Bool, codecs.Int, codecs.Float, codecs.String, codecs.Bytes, codecs.Uint,
		codecs.Decimal, codecs.Object, codecs.Array} {
		if !values.Has(k) {
			continue
		}
		branch, err := d.branch(t, k, before, name)
		if err != nil {
			return nil, err
		}
		branches = append(branches, branch)
	}
	if len(branches) == 1 {
		return branches[0], nil
	}
	return d.checked(avro.NewUnionSchema(branches)), nil
}

// branch returns the type for the values of t that are of kind k.
func (d *deriver) branch(t *codecs.Type, k codecs.Kind, before *node, name string) (avro.Schema, *codecs.MemberError) {
	switch kept := d.kept(t, k, before, name); {
	case kept != nil:
		return d.parsed(kept), nil
	case k == codecs.Uint, k == codecs.Decimal:
		return d.parsed(decimalType(t, k)), nil
	case k == codecs.Array:
		items, err := d.element(t.Items, before.only(array), name)
		if err != nil {
			return nil, err.Within(codecs.Step{IsIndex: true})
		}
		return avro.NewArraySchema(items), nil
	case k == codecs.Object && t.Fields != nil:
		return d.object(t, before.only(record), name)
	case k == codecs.Object:
		values, err := d.element(t.Values, before.only(mapType), name)
		return avro.NewMapSchema(values), err
	}
	return d.parsed(&node{kind: primitiveOf(k)}), nil
}

// The precision and scale for decimals whose number of digits is unknown.
const (
	anyPrecision = 38
	anyScale     = 9
)

// decimalType returns the type for the values of t that are of kind k, Uint or Decimal.
func decimalType(t *codecs.Type, k codecs.Kind) *node {
	n := &node{kind: bytesType, logical: decimal, meant: decimal.String(), digits: t.Precision, scale: t.Scale}
	switch {
	case k == codecs.Uint:
		n.digits, n.scale = 20, 0
	case t.Precision == 0 || t.Precision > maxPrecision:
		n.digits, n.scale = anyPrecision, anyScale
	}
	return n
}

func primitiveOf(k codecs.Kind) kind {
	switch k {
	case codecs.Bool:
		return boolean
	case codecs.Int:
		return long
	case codecs.Float:
		return double
	case codecs.Bytes:
		return bytesType
	}
	return stringType
}

// element returns the type of the values in an array or a map. before is the previous array or map, or nil.
func (d *deriver) element(t *codecs.Type, before *node, name string) (avro.Schema, *codecs.MemberError) {
	var items *node
	if before != nil {
		items = before.items
	}
	return d.value(t, items, t.Kinds.Nullable() || items != nil && items.takesNull(), name+"_item")
}
