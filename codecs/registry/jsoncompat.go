package registry

import (
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"leat/codecs"
	"leat/internal/fault"
)

// inclusion finds reasons why some values are valid for the writer's JSON Schema, but not for the reader's. If it finds
// none, the reader's schema accepts every value that the writer's schema accepts. But it may also find reasons for
// schemas that are compatible, because it reports everything that it cannot compare.
type inclusion struct {
	writer, reader any // the whole schemas, for the references in them
	steps          int
	list           []codecs.Incompatibility
	// open has the pairs whose comparison has not ended, with the level at which it began. The level is the number of
	// members and elements around the values.
	open  map[pair]int
	level int
	same  map[pair]bool // pairs that are being compared for equality
}

// pair identifies a schema of the writer and one of the reader by the addresses of their maps.
type pair [2]uintptr

func pairOf(w, r any) pair {
	return pair{reflect.ValueOf(asObject(w)).Pointer(), reflect.ValueOf(asObject(r)).Pointer()}
}

// maxInclusions is the maximum number of values that one comparison visits.
const maxInclusions = 200_000

const notChecked = "NOT_CHECKED"

// included returns the reasons why a value that is valid for w may be invalid for r.
func included(w, r any) []codecs.Incompatibility {
	if reflect.DeepEqual(w, r) {
		return nil
	}
	c := &inclusion{writer: w, reader: r, open: map[pair]int{}, same: map[pair]bool{}}
	switch {
	case refersElsewhere(w, w) || refersElsewhere(r, r):
		c.add("/", notChecked, "refers to other schemas, which are not compared")
	case !reflect.DeepEqual(keyword(w, "$schema"), keyword(r, "$schema")):
		c.add("/$schema", notChecked, "uses a different draft than the writer's schema")
	default:
		c.within(w, r, "")
	}
	return c.list
}

func (c *inclusion) add(path, kind, what string) {
	c.list = append(c.list, codecs.Incompatibility{Kind: kind, Path: path, Where: "The schema", Fault: what})
}

func keyword(v any, name string) any {
	if object, ok := v.(map[string]any); ok {
		return object[name]
	}
	return nil
}

// holds is like within, but does not add the reasons. It returns true if there are none.
func (c *inclusion) holds(w, r any) bool {
	known := len(c.list)
	c.within(w, r, "")
	good := len(c.list) == known
	c.list = c.list[:known]
	return good
}

// inside is like within, for the members or elements of the current values.
func (c *inclusion) inside(w, r any, path string) {
	c.level++
	c.within(w, r, path)
	c.level--
}

// within adds the reasons why a value that is valid for w may be invalid for r.
func (c *inclusion) within(w, r any, path string) {
	w, r = target(w, c.writer), target(r, c.reader)
	values, _ := valuesOf(asObject(w))
	c.steps += 1 + len(values)
	if r == true || w == false || c.equal(w, r) {
		return
	}
	if c.steps > maxInclusions {
		c.add(orRoot(path), notChecked, "is too large to be compared")
		return
	}
	reader, ok := r.(map[string]any)
	if !ok { // the schema false accepts no value
		c.add(orRoot(path), "TYPE_NARROWED", "accepts no values, but the writer's schema accepts some")
		return
	}
	key := pairOf(w, r)
	if level, open := c.open[key]; open {
		if level == c.level {
			c.add(orRoot(path), notChecked, "refers to itself")
		}
		return // the comparison that has not ended also decides about the values inside
	}
	c.open[key] = c.level
	defer delete(c.open, key)
	writer := asObject(w)
	if c.byBranch(writer, r) {
		return
	}
	for _, name := range slices.Sorted(maps.Keys(reader)) {
		c.keyword(name, writer, reader, path)
	}
}

// asObject returns a schema as an object. The schema true is equal to {}.
func asObject(s any) map[string]any {
	object, _ := s.(map[string]any)
	return object
}

// equal reports whether a value in the writer's schema is equal to one in the reader's. It returns false if the
// comparison has become too large.
func (c *inclusion) equal(a, b any) bool {
	if c.steps++; c.steps > maxInclusions {
		return false
	}
	a, b = target(a, c.writer), target(b, c.reader)
	switch a := a.(type) {
	case map[string]any:
		other, ok := b.(map[string]any)
		key := pairOf(a, other)
		if !ok || len(a) != len(other) || c.same[key] {
			return ok && len(a) == len(other)
		}
		c.same[key] = true
		defer delete(c.same, key)
		for name, v := range a {
			if w, there := other[name]; !there || !c.equal(v, w) {
				return false
			}
		}
		return true
	case []any:
		other, ok := b.([]any)
		return ok && slices.EqualFunc(a, other, c.equal)
	}
	switch b.(type) {
	case map[string]any, []any:
		return false
	}
	return a == b
}

// byBranch reports whether w is within r because of its branches: all branches of anyOf or oneOf are within r, or at
// least one branch of allOf is.
func (c *inclusion) byBranch(w map[string]any, r any) bool {
	for _, name := range [...]string{"anyOf", "oneOf"} {
		branches, ok := w[name].([]any)
		if ok && len(branches) > 0 && !slices.ContainsFunc(branches, func(b any) bool { return !c.holds(b, r) }) {
			return true
		}
	}
	all, _ := w["allOf"].([]any)
	return slices.ContainsFunc(all, func(b any) bool { return c.holds(b, r) })
}

func orRoot(path string) string {
	if path == "" {
		return "/"
	}
	return path
}

// appliesTo returns the type of the values to which a keyword applies. It is empty if the keyword applies to all types.
func appliesTo(name string) string {
	switch name {
	case "properties", "required", "additionalProperties", "minProperties", "maxProperties", "propertyNames",
		"patternProperties",
		"dependentRequired", "dependentSchemas", "dependencies":
		return "object"
	case "items", "minItems", "maxItems", "uniqueItems":
		return "array"
	case "minLength", "maxLength", "pattern":
		return "string"
	case "minimum", "maximum", "exclusiveMinimum", "exclusiveMaximum", "multipleOf":
		return "number"
	}
	return ""
}

// keyword adds the reasons why values that are valid for w may violate a keyword of r.
func (c *inclusion) keyword(name string, w, r map[string]any, path string) {
	at := path + "/" + strings.NewReplacer("~", "~0", "/", "~1").Replace(name)
	if only := appliesTo(name); only != "" && !slices.Contains(typesOf(w), only) &&
		!(only == "number" && slices.Contains(typesOf(w), "integer")) {
		return
	}
	switch name {
	case "title", "description", "default", "examples", "$schema", "$id", "$comment", "deprecated", "readOnly",
		"writeOnly",
		"definitions", "$defs", "contentEncoding", "contentMediaType":
	case "type":
		c.types(w, r, at)
	case "enum", "const":
		c.values(w, r, name, at)
	case "required":
		c.required(w, r, at)
	case "properties":
		c.properties(w, r, at)
	case "additionalProperties":
		c.additional(w, r, at)
	case "items":
		c.items(w, r, at)
	case "minimum", "minLength", "minItems", "minProperties":
		c.bound(w, r, name, at, 1)
	case "maximum", "maxLength", "maxItems", "maxProperties":
		c.bound(w, r, name, at, -1)
	case "allOf":
		branches, _ := r[name].([]any)
		for i, b := range branches {
			c.within(w, b, at+"/"+strconv.Itoa(i))
		}
	case "anyOf":
		branches, _ := r[name].([]any)
		if !c.equal(w[name], r[name]) && !slices.ContainsFunc(branches, func(b any) bool { return c.holds(w, b) }) {
			c.add(at, "UNION_NARROWED", "has no branch that accepts all values of the writer's schema")
		}
	case "exclusiveMinimum", "exclusiveMaximum", "multipleOf", "uniqueItems", "pattern", "format", "not", "oneOf",
		"propertyNames",
		"patternProperties", "dependentRequired", "dependentSchemas", "dependencies":
		// The meaning of these keywords does not depend on the keywords next to them, so equal values are compatible.
		if !c.equal(w[name], r[name]) {
			c.add(at, notChecked, "differs from the writer's schema in a way that is not compared")
		}
	default:
		c.add(at, notChecked, "has a keyword that is not known, in a schema that differs from the writer's schema")
	}
}

// typesOf returns the types that the values of a schema can have. "number" includes "integer".
func typesOf(s map[string]any) []string {
	if values, ok := valuesOf(s); ok {
		var list []string
		for _, v := range values {
			list = append(list, typeOf(v))
		}
		return list
	}
	switch t := s["type"].(type) {
	case string:
		return []string{t}
	case []any:
		var list []string
		for _, name := range t {
			if text, ok := name.(string); ok {
				list = append(list, text)
			}
		}
		return list
	}
	return []string{"null", "boolean", "number", "string", "array", "object"}
}

func typeOf(v any) string {
	switch v := v.(type) {
	case nil:
		return "null"
	case bool:
		return "boolean"
	case string:
		return "string"
	case []any:
		return "array"
	case json.Number:
		if _, err := strconv.ParseInt(string(v), 10, 64); err == nil {
			return "integer"
		}
		return "number"
	}
	return "object"
}

// valuesOf returns the values that a schema accepts, if it lists them.
func valuesOf(s map[string]any) ([]any, bool) {
	if v, ok := s["const"]; ok {
		return []any{v}, true
	}
	list, ok := s["enum"].([]any)
	return list, ok
}

func (c *inclusion) types(w, r map[string]any, at string) {
	switch r["type"].(type) {
	case string, []any:
	default:
		c.add(at, notChecked, "has a type that cannot be read")
	}
	takes := typesOf(map[string]any{"type": r["type"]})
	var missing []string
	for _, t := range typesOf(w) {
		if !slices.Contains(takes, t) && !slices.Contains(missing, t) &&
			!(t == "integer" && slices.Contains(takes, "number")) {
			missing = append(missing, t)
		}
	}
	if len(missing) > 0 {
		c.add(at, "TYPE_NARROWED", "does not accept "+strings.Join(missing, ", ")+", which the writer's schema does")
	}
}

func (c *inclusion) values(w, r map[string]any, name, at string) {
	takes, ok := valuesOf(map[string]any{name: r[name]})
	has, named := valuesOf(w)
	if !ok || !named {
		c.add(at, "ENUM_ARRAY_NARROWED", "accepts only the listed values, but the writer's schema accepts others")
		return
	}
	for _, v := range has {
		if !slices.ContainsFunc(takes, func(t any) bool { return c.equal(v, t) }) {
			c.add(at, "ENUM_ARRAY_NARROWED",
				"does not accept the value "+fault.Clip(string(encode(v)), 80)+" of the writer's schema")
		}
	}
}

func (c *inclusion) required(w, r map[string]any, at string) {
	has, _ := w["required"].([]any)
	needs, ok := r["required"].([]any)
	if !ok {
		c.add(at, notChecked, "has a keyword that cannot be read")
	}
	for _, name := range needs {
		if !slices.ContainsFunc(has, func(h any) bool { return c.equal(h, name) }) {
			c.add(at, "REQUIRED_ATTRIBUTE_ADDED", fmt.Sprintf("requires the field %s, which the writer's schema does not",
				encode(name)))
		}
	}
}

// unnamed returns the schema for members that are not listed in "properties". If there are patterns, it returns true,
// because "additionalProperties" does not apply to members that match one of them.
func unnamed(s map[string]any) any {
	if _, patterns := s["patternProperties"]; patterns {
		return true
	}
	if v, ok := s["additionalProperties"]; ok {
		return v
	}
	return true
}

func (c *inclusion) properties(w, r map[string]any, at string) {
	takes, _ := r["properties"].(map[string]any)
	has, _ := w["properties"].(map[string]any)
	for _, name := range slices.Sorted(maps.Keys(takes)) {
		written, ok := has[name]
		if !ok {
			written = unnamed(w)
		}
		c.inside(written, takes[name], at+"/"+strings.NewReplacer("~", "~0", "/", "~1").Replace(name))
	}
}

func (c *inclusion) additional(w, r map[string]any, at string) {
	takes, _ := r["properties"].(map[string]any)
	has, _ := w["properties"].(map[string]any)
	if _, patterns := r["patternProperties"]; patterns && r["additionalProperties"] != true {
		c.add(at, notChecked, "also has patternProperties, which are not compared")
		return
	}
	for _, name := range slices.Sorted(maps.Keys(has)) {
		if _, named := takes[name]; !named {
			c.inside(has[name], r["additionalProperties"], at)
		}
	}
	c.inside(unnamed(w), r["additionalProperties"], at)
}

func (c *inclusion) items(w, r map[string]any, at string) {
	_, tuple := r["items"].([]any)
	if _, prefix := r["prefixItems"]; tuple || prefix {
		c.add(at, notChecked, "has items by position, which are not compared")
		return
	}
	written, ok := w["items"]
	_, tuple = written.([]any)
	if _, prefix := w["prefixItems"]; !ok || tuple || prefix {
		written = true
	}
	c.inside(written, r["items"], at)
}

// bound compares a bound in the reader's schema with the one in the writer's schema. sign is 1 for a lower bound and -1
// for an upper bound.
func (c *inclusion) bound(w, r map[string]any, name, at string, sign float64) {
	has, ok1 := w[name].(json.Number)
	needs, ok2 := r[name].(json.Number)
	if ok1 && ok2 {
		if has == needs {
			return
		}
		// Different texts that round to the same float64 may be different numbers, so they count as incompatible.
		h, err1 := has.Float64()
		n, err2 := needs.Float64()
		if err1 == nil && err2 == nil && h*sign > n*sign {
			return
		}
	}
	c.add(at, "BOUND_NARROWED", "has a bound that is narrower than in the writer's schema")
}
