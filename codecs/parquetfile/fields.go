package parquetfile

import (
	"errors"
	"fmt"

	"github.com/parquet-go/parquet-go/deprecated"
	"github.com/parquet-go/parquet-go/format"

	"leat/codecs"
)

// shape says how a field is written in JSON.
type shape uint8

const (
	asScalar  shape = iota
	asStruct        // an object with the fields
	asList          // an array of the occurrences of its only field
	asWrapper       // the value of its only field
	asMap           // an object; its only field is repeated, and has a key and a value
)

// field is a part of the schema of a file that is being read.
type field struct {
	name, opening          string // opening is the text before its value in an object
	shape                  shape
	isOptional, isRepeated bool
	// The definition level from which it is present, and the repetition level of its further occurrences.
	defined, repeated int
	from, to          int // its leaves
	fields            []*field
	scalarType
}

// maxFileDepth limits the nesting of a schema. Levels have eight bits.
const maxFileDepth = 200

// fieldTree reads the schema of a file, which is a tree in depth-first order.
type fieldTree struct {
	elements []format.SchemaElement
	leaves   int
}

// read reads the next field with all that it contains. parent is nil for the root.
func (t *fieldTree) read(parent *field, depth int) (*field, error) {
	if len(t.elements) == 0 || depth > maxFileDepth {
		return nil, errors.New("it is incomplete, or nested too deeply")
	}
	e := &t.elements[0]
	t.elements = t.elements[1:]
	f := &field{name: e.Name, opening: string(codecs.AppendJSONString(nil, e.Name)) + ":", from: t.leaves}
	if parent != nil {
		f.isOptional, f.isRepeated = e.RepetitionType.V == format.Optional, e.RepetitionType.V == format.Repeated
		f.defined, f.repeated = parent.defined, parent.repeated
		if f.isOptional || f.isRepeated {
			f.defined++
		}
		if f.isRepeated {
			f.repeated++
		}
	}
	if parent != nil && e.Type.Valid && e.NumChildren.V == 0 {
		t.leaves++
		f.to, f.scalarType = t.leaves, scalarTypeOf(e)
		if f.scale < 0 || f.scale > maxFileScale {
			return nil, fmt.Errorf("column %q has the scale %d", f.name, f.scale)
		}
		return f, nil
	}
	for range e.NumChildren.V {
		inside, err := t.read(f, depth+1)
		if err != nil {
			return nil, err
		}
		if inside.from < inside.to { // a group without leaves has no data
			f.fields = append(f.fields, inside)
		}
	}
	f.to, f.shape = t.leaves, asStruct
	if parent != nil {
		f.chooseShape(e)
	}
	return f, nil
}

// chooseShape recognizes lists and maps, also in the forms of old writers that the specification of Parquet describes.
func (f *field) chooseShape(e *format.SchemaElement) {
	if len(f.fields) != 1 || !f.fields[0].isRepeated {
		return
	}
	_, isList := e.LogicalType.Value.(*format.ListType)
	_, isMap := e.LogicalType.Value.(*format.MapType)
	if converted := e.ConvertedType; converted.Valid {
		isList = isList || converted.V == deprecated.List
		isMap = isMap || converted.V == deprecated.Map || converted.V == deprecated.MapKeyValue
	}
	switch inside := f.fields[0]; {
	case isMap && len(inside.fields) == 2:
		f.shape = asMap
	case isList || isMap: // a map without values is a list of keys
		f.shape = asList
		if len(inside.fields) == 1 && !inside.fields[0].isRepeated && inside.name != "array" &&
			inside.name != f.name+"_tuple" {
			inside.shape = asWrapper
		}
	}
}

// valueType returns the type of what Reader.value writes.
func (f *field) valueType() *codecs.Type {
	switch {
	case f.isRepeated:
		return &codecs.Type{Kinds: codecs.Kinds(codecs.Array), Items: f.contentType()}
	case f.isOptional:
		return f.contentType().With(codecs.Kinds(codecs.Null))
	}
	return f.contentType()
}

// contentType returns the type of what Reader.content writes.
func (f *field) contentType() *codecs.Type {
	switch f.shape {
	case asScalar:
		return f.scalarType.asType()
	case asList, asWrapper:
		return f.fields[0].valueType()
	case asMap:
		return &codecs.Type{Kinds: codecs.Kinds(codecs.Object), Values: f.fields[0].fields[1].valueType()}
	}
	t := &codecs.Type{Kinds: codecs.Kinds(codecs.Object), Fields: []codecs.TypeField{}}
	for _, member := range f.fields {
		t.Fields = append(t.Fields, codecs.TypeField{Name: member.name, Type: member.valueType()})
	}
	return t
}
