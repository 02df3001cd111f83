package avrocodec

import (
	"slices"
	"strconv"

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
	return derive(name, row, before, false)
}

// ExactSchemaOf is like SchemaOf without a previous schema. A value that may be a float or an exact number is a union
// of their types, because a double would round long integers.
func ExactSchemaOf(name string, row *codecs.Type) (string, *codecs.MemberError) {
	return derive(name, row, nil, true)
}

func derive(name string, row *codecs.Type, before *Schema, exact bool) (string, *codecs.MemberError) {
	d := deriver{
		typeWriter: typeWriter{full: true, names: map[string]bool{}, written: map[*node]bool{}},
		records:    map[*codecs.TypeField]string{}, fit: fit{every: true, seen: map[fitPair]bool{}}, exact: exact,
	}
	var root *node
	if before != nil {
		root = before.root
	}
	if row.Fields == nil {
		return "", &codecs.MemberError{Reason: "its members are not known", Unknown: true}
	}
	text, err := d.record(nil, row, root.only(record), name)
	return string(text), err
}

type deriver struct {
	typeWriter // writes the types that are kept from the previous schema
	records    map[*codecs.TypeField]string
	fit        fit
	exact      bool // see ExactSchemaOf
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

// record appends a record type, or only its name if it has already been defined.
func (d *deriver) record(dst []byte, t *codecs.Type, before *node, name string) ([]byte, *codecs.MemberError) {
	if len(t.Fields) > 0 {
		if known := d.records[&t.Fields[0]]; known != "" {
			return codecs.AppendJSONString(dst, known), nil
		}
	}
	full := name
	if before != nil {
		full = before.name
	}
	for n := 2; d.names[full]; n++ {
		full = name + strconv.Itoa(n)
	}
	d.names[full] = true
	if before != nil && full == before.name {
		d.written[before] = true // kept types refer to the new record by this name
	}
	if len(t.Fields) > 0 {
		d.records[&t.Fields[0]] = full
	}
	dst = codecs.AppendJSONString(append(dst, `{"type":"record","name":`...), full)
	dst = append(dst, `,"fields":[`...)
	for i, m := range t.Fields {
		var err *codecs.MemberError
		if dst, err = d.field(comma(dst, i), m, before, name+"_"+m.Name); err != nil {
			return nil, err.Within(codecs.Step{Member: m.Name})
		}
	}
	if before != nil {
		dst = d.others(dst, t, before)
	}
	return append(dst, "]}"...), nil
}

// others appends the fields of the previous record that rows of type t lack, unless they are required.
func (d *deriver) others(dst []byte, t *codecs.Type, before *node) []byte {
	count := len(t.Fields)
	for i := range before.fields {
		f := &before.fields[i]
		has := slices.ContainsFunc(t.Fields, func(m codecs.TypeField) bool { return m.Name == f.name })
		if has || !f.hasDefault && !f.node.takesNull() {
			continue
		}
		dst = codecs.AppendJSONString(append(comma(dst, count), `{"name":`...), f.name)
		dst = append(f.appendRest(d.append(append(dst, `,"type":`...), f.node)), '}')
		count++
	}
	return dst
}

func (d *deriver) field(dst []byte, m codecs.TypeField, before *node, name string) ([]byte, *codecs.MemberError) {
	dst = codecs.AppendJSONString(append(dst, `{"name":`...), m.Name)
	dst = append(dst, `,"type":`...)
	nullable := m.Type.Kinds.Nullable() || before != nil
	var inside *node
	if before != nil {
		if f := before.child(m.Name); f != nil {
			t := m.Type
			if f.hasDefault {
				t = t.Without(codecs.Kinds(codecs.Missing))
			}
			if t.Known() && d.fit.value(f.node, t) == nil {
				return append(f.appendRest(d.append(dst, f.node)), '}'), nil
			}
			inside, nullable = f.node, m.Type.Kinds.Nullable() || f.node.takesNull()
		}
	}
	dst, err := d.value(dst, m.Type, inside, nullable, name)
	if err != nil {
		return nil, err
	}
	if nullable {
		dst = append(dst, `,"default":null`...)
	}
	return append(dst, '}'), nil
}

// value appends the type of a value.
func (d *deriver) value(dst []byte, t *codecs.Type, before *node, nullable bool,
	name string) ([]byte, *codecs.MemberError) {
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
	open, branches := len(dst), 0
	next := func() {
		if branches++; branches > 1 {
			dst = append(dst, ',')
		}
	}
	if nullable || values == 0 {
		next()
		dst = append(dst, `"null"`...)
	}
	for _, k := range []codecs.Kind{codecs.Bool, codecs.Int, codecs.Float, codecs.String, codecs.Bytes} {
		if values.Has(k) {
			next()
			dst = codecs.AppendJSONString(dst, primitiveOf(k).String())
		}
	}
	for _, k := range []codecs.Kind{codecs.Uint, codecs.Decimal} {
		if values.Has(k) {
			next()
			dst = appendDecimalType(dst, t, k)
		}
	}
	for _, k := range []codecs.Kind{codecs.Object, codecs.Array} {
		if !values.Has(k) {
			continue
		}
		next()
		var err *codecs.MemberError
		if dst, err = d.inside(dst, t, k, before, name); err != nil {
			return nil, err
		}
	}
	if branches > 1 {
		dst = append(dst[:open], append([]byte{'['}, dst[open:]...)...)
		dst = append(dst, ']')
	}
	return dst, nil
}

// The precision and scale for decimals whose number of digits is unknown.
const (
	anyPrecision = 38
	anyScale     = 9
)

// appendDecimalType appends the type for the values of t that are of kind k, Uint or Decimal.
func appendDecimalType(dst []byte, t *codecs.Type, k codecs.Kind) []byte {
	n := node{logical: decimal, meant: decimal.String(), digits: t.Precision, scale: t.Scale}
	switch {
	case k == codecs.Uint:
		n.digits, n.scale = 20, 0
	case t.Precision == 0 || t.Precision > maxPrecision:
		n.digits, n.scale = anyPrecision, anyScale
	}
	return append(n.appendRest(append(dst, `{"type":"bytes"`...)), '}')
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

// inside appends the type of an object or an array.
func (d *deriver) inside(dst []byte, t *codecs.Type, k codecs.Kind, before *node,
	name string) ([]byte, *codecs.MemberError) {
	inside, of := t.Values, mapType
	switch {
	case k == codecs.Array:
		inside, of = t.Items, array
		dst = append(dst, `{"type":"array","items":`...)
	case t.Fields != nil:
		return d.record(dst, t, before.only(record), name)
	default:
		dst = append(dst, `{"type":"map","values":`...)
	}
	var items *node
	if before = before.only(of); before != nil {
		items = before.items
	}
	nullable := inside.Kinds.Nullable() || items != nil && items.takesNull()
	dst, err := d.value(dst, inside, items, nullable, name+"_item")
	if err != nil && k == codecs.Array {
		err = err.Within(codecs.Step{IsIndex: true})
	}
	return append(dst, '}'), err
}
