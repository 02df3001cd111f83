// Package jsonschema derives JSON Schemas (2020-12) from the Go types of requests and answers.
package jsonschema

import (
	"encoding"
	"encoding/json"
	"reflect"
	"strings"
)

// Schema is a JSON Schema.
type Schema = map[string]any

// Described is a type with a schema that does not follow from its Go type.
type Described interface{ JSONSchema() Schema }

// Types derives the schemas of types.
type Types struct {
	// Names has the types that are components: other schemas refer to them by these names.
	Names map[reflect.Type]string
	// Given has the schemas that a type cannot provide itself, because they depend on the configuration.
	Given map[reflect.Type]Schema
}

// Components returns the schemas of all components, by name.
func (t Types) Components() Schema {
	all := make(Schema)
	for of, name := range t.Names {
		all[name] = t.define(of)
	}
	return all
}

// Of returns the schema of a type.
func (t Types) Of(of reflect.Type) Schema {
	if name, known := t.Names[of]; known {
		return Schema{"$ref": "#/components/schemas/" + name}
	}
	return t.define(of)
}

func (t Types) define(of reflect.Type) Schema {
	if given, ok := t.Given[of]; ok {
		return given
	}
	switch own := reflect.Zero(of).Interface().(type) {
	case Described:
		return own.JSONSchema()
	case json.Marshaler:
		return Schema{}
	case encoding.TextMarshaler:
		return Schema{"type": "string"}
	}
	switch of.Kind() {
	case reflect.Bool:
		return Schema{"type": "boolean"}
	case reflect.String:
		return Schema{"type": "string"}
	case reflect.Float32, reflect.Float64:
		return Schema{"type": "number"}
	case reflect.Interface:
		return Schema{}
	case reflect.Pointer:
		return Schema{"anyOf": []any{t.Of(of.Elem()), Schema{"type": "null"}}}
	case reflect.Map:
		return Schema{"type": "object", "additionalProperties": t.Of(of.Elem())}
	case reflect.Slice, reflect.Array:
		if of.Elem().Kind() == reflect.Uint8 {
			return Schema{"type": "string", "contentEncoding": "base64"}
		}
		return Schema{"type": "array", "items": t.Of(of.Elem())}
	case reflect.Struct:
		return t.object(of)
	}
	return Schema{"type": "integer"}
}

func (t Types) object(of reflect.Type) Schema {
	properties, required := make(Schema), []any{}
	t.fields(of, false, func(name string, kind Schema, optional bool) {
		if properties[name] != nil { // hidden by a member of an outer type
			return
		}
		properties[name] = kind
		if !optional {
			required = append(required, name)
		}
	})
	s := Schema{"type": "object", "properties": properties}
	if len(required) > 0 {
		s["required"] = required
	}
	return s
}

// fields calls add for the members of a struct, first its own and then those of embedded structs. Those of an embedded
// pointer are optional: they are missing if it is nil.
func (t Types) fields(of reflect.Type, optional bool, add func(name string, kind Schema, optional bool)) {
	var embedded []reflect.Type
	for i := range of.NumField() {
		f := of.Field(i)
		name, options, _ := strings.Cut(f.Tag.Get("json"), ",")
		switch omitted := strings.Contains(options, "omit"); {
		case f.Anonymous && name == "":
			embedded = append(embedded, f.Type)
		case !f.IsExported() || name == "-":
		case omitted && f.Type.Kind() == reflect.Pointer: // never null
			add(name, t.Of(f.Type.Elem()), true)
		default:
			add(name, t.Of(f.Type), optional || omitted)
		}
	}
	for _, inner := range embedded {
		if inner.Kind() == reflect.Pointer {
			t.fields(inner.Elem(), true, add)
		} else {
			t.fields(inner, optional, add)
		}
	}
}
