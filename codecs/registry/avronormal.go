package registry

import (
	"maps"
	"slices"
	"strings"

	"leat/codecs"
	"leat/codecs/avrocodec"
)

// avroNormal converts Avro schemas to their normal form. Types have their full names, and each type is defined where it
// occurs first, even if its definition is in a reference.
type avroNormal struct {
	types   map[string]avroType // types that are defined in the references, by full name
	written map[string]bool
}

// avroType is the definition of a named type. namespace is the namespace around it.
type avroType struct {
	value     map[string]any
	namespace string
}

// normalAvro returns the normal form of a schema, which must be valid.
func normalAvro(text string, sources []codecs.NamedSchema) (string, error) {
	n := avroNormal{types: map[string]avroType{}, written: map[string]bool{}}
	for _, source := range sources {
		v, err := jsonValue(source.Text)
		if err != nil {
			return "", err
		}
		n.collect(v, "")
	}
	v, err := jsonValue(text)
	if err != nil {
		return "", err
	}
	return string(encode(n.schema(v, ""))), nil
}

// avroNames returns the full name of a type definition and the namespace inside it.
func avroNames(v map[string]any, namespace string) (full, inside string) {
	name, _ := v["name"].(string)
	if given, ok := v["namespace"].(string); ok {
		namespace = given
	}
	full = avrocodec.Qualify(name, namespace)
	return full, full[:max(strings.LastIndexByte(full, '.'), 0)]
}

// defines reports whether an object is the definition of a named type.
func defines(v map[string]any) bool {
	switch v["type"] {
	case "record", "error", "enum", "fixed":
		return true
	}
	return false
}

// collect adds the named types that a schema defines to n.types.
func (n *avroNormal) collect(v any, namespace string) {
	switch v := v.(type) {
	case []any:
		for _, branch := range v {
			n.collect(branch, namespace)
		}
	case map[string]any:
		if defines(v) {
			full, inside := avroNames(v, namespace)
			n.types[full] = avroType{v, namespace}
			fields, _ := v["fields"].([]any)
			for _, field := range fields {
				if f, ok := field.(map[string]any); ok {
					n.collect(f["type"], inside)
				}
			}
			return
		}
		for _, member := range []string{"type", "items", "values"} {
			n.collect(v[member], namespace)
		}
	}
}

// schema returns the normal form of a type.
func (n *avroNormal) schema(v any, namespace string) any {
	switch v := v.(type) {
	case string:
		return n.named(v, namespace)
	case []any:
		union := make([]any, len(v))
		for i, branch := range v {
			union[i] = n.schema(branch, namespace)
		}
		return union
	case map[string]any:
		if defines(v) {
			return n.definition(v, namespace)
		}
		if len(v) == 1 {
			return n.schema(v["type"], namespace)
		}
		out := maps.Clone(v)
		if t := v["type"]; t != "array" && t != "map" {
			out["type"] = n.schema(t, namespace)
		}
		for _, member := range []string{"items", "values"} {
			if inside, has := v[member]; has {
				out[member] = n.schema(inside, namespace)
			}
		}
		return out
	}
	return v
}

// named returns the normal form of a type that is given by its name. This is its definition if the type is defined in a
// reference and occurs for the first time, else its full name.
func (n *avroNormal) named(name, namespace string) any {
	switch name {
	case "null", "boolean", "int", "long", "float", "double", "bytes", "string":
		return name
	}
	full := avrocodec.Qualify(name, namespace)
	if _, known := n.types[full]; !known && !n.written[full] {
		full = name // of a type without a namespace
	}
	if t, known := n.types[full]; known && !n.written[full] {
		return n.definition(t.value, t.namespace)
	}
	return full
}

func (n *avroNormal) definition(v map[string]any, namespace string) any {
	full, inside := avroNames(v, namespace)
	if n.written[full] {
		return full
	}
	n.written[full] = true
	out := maps.Clone(v)
	delete(out, "namespace")
	out["name"] = full
	normalAliases(out, inside)
	if fields, ok := v["fields"].([]any); ok {
		list := make([]any, len(fields))
		for i, field := range fields {
			list[i] = n.field(field, inside)
		}
		out["fields"] = list
	}
	return out
}

func (n *avroNormal) field(v any, namespace string) any {
	f, ok := v.(map[string]any)
	if !ok {
		return v
	}
	out := maps.Clone(f)
	out["type"] = n.schema(f["type"], namespace)
	if out["order"] == "ascending" { // the default
		delete(out, "order")
	}
	normalAliases(out, "")
	return out
}

// normalAliases replaces aliases by their full names, sorts them and removes duplicates.
func normalAliases(v map[string]any, namespace string) {
	given, _ := v["aliases"].([]any)
	if len(given) == 0 {
		delete(v, "aliases")
		return
	}
	list := make([]string, 0, len(given))
	for _, alias := range given {
		name, _ := alias.(string)
		list = append(list, avrocodec.Qualify(name, namespace))
	}
	slices.Sort(list)
	v["aliases"] = slices.Compact(list)
}
