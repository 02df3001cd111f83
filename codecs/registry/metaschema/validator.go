package metaschema

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/santhosh-tekuri/jsonschema/v6"
	"github.com/santhosh-tekuri/jsonschema/v6/kind"

	"leat/codecs"
)

// Validator checks JSON values against a JSON Schema. It is safe for concurrent use.
type Validator struct {
	schema *jsonschema.Schema
	// opposite accepts what schema refuses. Under "not", the library does not record where a value is wrong.
	opposite *jsonschema.Schema
}

// Compile returns the validator of a schema, which may refer to references and to nothing else. A schema without
// "$schema" has the newest version of JSON Schema in which it is valid, and its formats are checked.
func Compile(text string, references []codecs.NamedSchema) (*Validator, error) {
	const location, oppositeLocation = "leat://registry/schema", "leat://opposite/schema"
	schema, err := jsonschema.UnmarshalJSON(strings.NewReader(text))
	if err != nil {
		return nil, err
	}
	object, _ := schema.(map[string]any)
	var first error
	for _, draft := range []*jsonschema.Draft{jsonschema.Draft2020, jsonschema.Draft7, jsonschema.Draft4} {
		c := jsonschema.NewCompiler()
		c.DefaultDraft(draft)
		c.UseLoader(loader(references))
		c.UseRegexpEngine(strict)
		if object["$schema"] == nil {
			c.AssertFormat()
		}
		negated := map[string]any{"not": map[string]any{"$ref": location}}
		if err := cmp.Or(c.AddResource(location, schema), c.AddResource(oppositeLocation, negated)); err != nil {
			return nil, err
		}
		compiled, err := c.Compile(location)
		if err == nil {
			opposite, err := c.Compile(oppositeLocation)
			return &Validator{compiled, opposite}, err
		}
		first = cmp.Or(first, err)
	}
	if invalid, ok := errors.AsType[*jsonschema.SchemaValidationError](first); ok {
		return nil, explain(invalid.Err)
	}
	return nil, first
}

// loader replaces the library's loader, which reads files.
type loader []codecs.NamedSchema

// Load implements jsonschema.URLLoader. The library has resolved a relative name against the URL of its referrer.
func (l loader) Load(url string) (any, error) {
	var best codecs.NamedSchema
	for _, r := range l {
		if (r.Name == url || strings.HasSuffix(url, path.Clean("/"+r.Name))) && len(r.Name) > len(best.Name) {
			best = r
		}
	}
	if best.Name == "" {
		return nil, errors.New("it is not among the references of the schema")
	}
	return jsonschema.UnmarshalJSON(strings.NewReader(best.Text))
}

// escapes matches the escapes of a regular expression; the group has the digits of \uXXXX, which Go spells \x{XXXX}.
var escapes = regexp.MustCompile(`\\(?:u([[:xdigit:]]{4})|.)`)

// strict compiles a regular expression. Unlike lenient, it refuses what Go does not support.
func strict(text string) (jsonschema.Regexp, error) {
	return regexp.Compile(escapes.ReplaceAllStringFunc(text, func(escape string) string {
		if digits := escapes.FindStringSubmatch(escape)[1]; digits != "" {
			return `\x{` + digits + `}`
		}
		return escape
	}))
}

// Validate checks a value, which has to be valid JSON. If it does not fit, the error is a *codecs.MemberError.
func (v *Validator) Validate(text []byte) error {
	value, err := jsonschema.UnmarshalJSON(bytes.NewReader(text))
	if err != nil {
		return err
	}
	if hasLongNumber(value) {
		return &codecs.MemberError{Reason: fmt.Sprintf(
			"a number has more than %d characters, or an exponent of more than three digits", maxNumberBytes)}
	}
	if pathSteps(value, 0) > maxPathSteps {
		if v.opposite.Validate(value) == nil {
			return &codecs.MemberError{Reason: "it is too large to say which field is wrong"}
		}
		return nil
	}
	err = v.schema.Validate(value)
	invalid, ok := errors.AsType[*jsonschema.ValidationError](err)
	if !ok {
		return err
	}
	leaf := innermost(invalid)
	at := slices.Clip(leaf.InstanceLocation)
	_, reason, _ := strings.Cut(strings.TrimPrefix(leaf.Error(), "at '"), "': ")
	switch k := leaf.ErrorKind.(type) {
	case *kind.Required:
		at, reason = append(at, k.Missing[0]), "it is missing"
	case *kind.AdditionalProperties:
		at, reason = append(at, slices.Min(k.Properties)), "the schema has no such field"
	}
	return &codecs.MemberError{Path: pathIn(value, at), Reason: cmp.Or(reason, fmt.Sprint(leaf))}
}

// maxPathSteps limits the memory of errors. The library keeps the path of every wrong part of a value, which would take
// gigabytes for a long array that is nested deeply.
const maxPathSteps = 256 << 10

// pathSteps returns the total length of the paths of a value at a depth, and of all its parts.
func pathSteps(value any, depth int) int {
	steps := depth
	switch v := value.(type) {
	case []any:
		for _, element := range v {
			steps += pathSteps(element, depth+1)
		}
	case map[string]any:
		for _, member := range v {
			steps += pathSteps(member, depth+1)
		}
	}
	return steps
}

// maxNumberBytes limits the text of a number. The library reduces it as a fraction, which takes quadratic time.
const maxNumberBytes = 1000

// hasLongNumber reports whether a value has a number beyond maxNumberBytes, or one like 1e-999999, which the library
// would expand in full.
func hasLongNumber(value any) bool {
	switch v := value.(type) {
	case json.Number:
		at := strings.IndexAny(string(v), "eE")
		return len(v) > maxNumberBytes || at >= 0 && len(strings.TrimLeft(string(v[at+1:]), "+-0")) > 3
	case []any:
		return slices.ContainsFunc(v, hasLongNumber)
	case map[string]any:
		for _, member := range v {
			if hasLongNumber(member) {
				return true
			}
		}
	}
	return false
}

// pathIn converts the tokens of a JSON pointer into a value to the notation of codecs.Path.
func pathIn(value any, tokens []string) string {
	var steps []codecs.Step
	for _, token := range tokens {
		list, _ := value.([]any)
		if i, err := strconv.Atoi(token); err == nil && i >= 0 && i < len(list) {
			steps, value = append(steps, codecs.Step{Index: i, IsIndex: true}), list[i]
			continue
		}
		object, _ := value.(map[string]any)
		steps, value = append(steps, codecs.Step{Member: token}), object[token]
	}
	return codecs.NewPath(steps...).String()
}
