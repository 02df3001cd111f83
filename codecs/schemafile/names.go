package schemafile

import (
	"encoding/json"
	"slices"
	"strings"

	"leat/codecs/avrocodec"
	"leat/codecs/protocodec"
	"leat/codecs/registry"
)

// names has what links a schema to other files. It is incomplete if the schema is invalid.
type names struct {
	used    []string        // Protobuf imports, full names of Avro types, or the URIs in "$ref"
	defined map[string]bool // full names of Avro types
}

func namesOf(d registry.Draft) names {
	n := names{defined: map[string]bool{}}
	if d.Type == registry.Protobuf {
		n.used = protocodec.Imports(d.Text)
		return n
	}
	var schema any
	_ = json.Unmarshal([]byte(d.Text), &schema) // the registry reports invalid schemas
	if d.Type == registry.Avro {
		n.addAvro(schema, "")
	} else {
		n.addRefs(schema)
	}
	slices.Sort(n.used)
	n.used = slices.DeleteFunc(slices.Compact(n.used), func(name string) bool { return n.defined[name] })
	return n
}

// addAvro adds the names in an Avro type. Primitive types count as used, but no file defines them.
func (n *names) addAvro(schema any, namespace string) {
	switch schema := schema.(type) {
	case string:
		n.used = append(n.used, fullName(schema, namespace))
	case []any:
		for _, element := range schema {
			n.addAvro(element, namespace)
		}
	case map[string]any:
		if isNamedType(schema["type"]) {
			if own, ok := schema["namespace"].(string); ok {
				namespace = own
			}
			name, _ := schema["name"].(string)
			name = fullName(name, namespace)
			n.defined[name] = true
			namespace = name[:max(0, strings.LastIndexByte(name, '.'))]
		}
		for _, member := range []string{"type", "fields", "items", "values"} {
			n.addAvro(schema[member], namespace)
		}
	}
}

// fullName qualifies a name, unless the result would be too long to be valid.
func fullName(name, namespace string) string {
	if len(namespace) > avrocodec.MaxNameBytes {
		return name
	}
	return avrocodec.Qualify(name, namespace)
}

// addRefs adds the other documents that a JSON Schema refers to.
func (n *names) addRefs(schema any) {
	switch schema := schema.(type) {
	case []any:
		for _, element := range schema {
			n.addRefs(element)
		}
	case map[string]any:
		ref, _ := schema["$ref"].(string)
		if uri, _, _ := strings.Cut(ref, "#"); uri != "" {
			n.used = append(n.used, uri)
		}
		for _, member := range schema {
			n.addRefs(member)
		}
	}
}
