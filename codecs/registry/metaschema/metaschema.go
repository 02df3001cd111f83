// Package metaschema checks JSON Schemas against the schemas that define JSON Schema, and values against JSON Schemas.
package metaschema

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"regexp/syntax"
	"strings"
	"sync"

	"github.com/santhosh-tekuri/jsonschema/v6"
	"github.com/santhosh-tekuri/jsonschema/v6/kind"

	"leat/codecs"
)

// drafts returns the definitions of the supported versions of JSON Schema. Draft 7 is first, because it is the most
// common one and schemas often do not name theirs.
var drafts = sync.OnceValues(func() ([]*jsonschema.Schema, error) {
	c := jsonschema.NewCompiler()
	c.UseRegexpEngine(lenient)
	c.AssertFormat()
	for _, name := range []string{"uri", "uri-reference"} { // names of references need not be valid URIs
		c.RegisterFormat(&jsonschema.Format{Name: name, Validate: func(any) error { return nil }})
	}
	var all []*jsonschema.Schema
	for _, d := range []*jsonschema.Draft{
		jsonschema.Draft7, jsonschema.Draft2020, jsonschema.Draft2019, jsonschema.Draft6, jsonschema.Draft4,
	} {
		s, err := c.Compile(d.String())
		if err != nil {
			return nil, fmt.Errorf("read the definition of JSON Schema: %w", err)
		}
		all = append(all, s)
	}
	return all, nil
})

// lenient compiles a regular expression. It only returns an error if the expression is not valid in ECMAScript either,
// which has more than Go supports.
func lenient(text string) (jsonschema.Regexp, error) {
	re, err := regexp.Compile(text)
	if err == nil {
		return re, nil
	}
	if invalid := new(syntax.Error); errors.As(err, &invalid) {
		switch invalid.Code {
		case syntax.ErrMissingParen, syntax.ErrUnexpectedParen, syntax.ErrTrailingBackslash:
			return nil, err
		case syntax.ErrMissingBracket:
			if !strings.Contains(text, "[]") && !strings.Contains(text, "[^]") { // sets of no and of all characters
				return nil, err
			}
		}
	}
	return regexp.MustCompile(""), nil
}

// Check returns an error if schema, which is decoded JSON with json.Number, is not a valid JSON Schema of the version
// that its "$schema" names, or of any version if it names none. Schemas of unknown versions are not checked.
func Check(schema any) error {
	all, err := drafts()
	if err != nil {
		return err
	}
	named := ""
	if object, ok := schema.(map[string]any); ok {
		named, _ = object["$schema"].(string)
	}
	var first error
	for _, draft := range all {
		if named != "" && !sameURL(named, draft.Location) {
			continue
		}
		err := draft.Validate(schema)
		if err == nil {
			return nil
		}
		first = cmp.Or(first, err)
	}
	return explain(first)
}

// sameURL compares the URLs of two versions of JSON Schema. Many schemas have https and http mixed up.
func sameURL(a, b string) bool {
	normal := func(url string) string {
		_, rest, _ := strings.Cut(strings.TrimRight(url, "#"), "://")
		return rest
	}
	return normal(a) == normal(b)
}

// explain returns an error of one line with the place in the schema and the word that is wrong.
func explain(err error) error {
	invalid := new(jsonschema.ValidationError)
	if !errors.As(err, &invalid) {
		return err
	}
	leaf := innermost(invalid)
	at := "/" + strings.Join(leaf.InstanceLocation, "/")
	switch k := leaf.ErrorKind.(type) {
	case *kind.Enum:
		words := make([]string, len(k.Want))
		for i, word := range k.Want {
			words[i] = fmt.Sprint(word)
		}
		got := fmt.Sprint(k.Got)
		if len(got) > 80 {
			return fmt.Errorf("the JSON Schema, %s: not one of %s", at, strings.Join(words, ", "))
		}
		return fmt.Errorf("the JSON Schema, %s: %q is not one of %s%s", at, got, strings.Join(words, ", "),
			codecs.Meant(got, words))
	case *kind.Type:
		return fmt.Errorf("the JSON Schema, %s: this has to be of type %s, not %s", at, strings.Join(k.Want, " or "), k.Got)
	}
	_, reason, _ := strings.Cut(leaf.Error(), ": ")
	return fmt.Errorf("the JSON Schema, %s: %s", at, reason)
}

// innermost returns the cause at the deepest place, because the errors around it only repeat that something is wrong.
func innermost(e *jsonschema.ValidationError) *jsonschema.ValidationError {
	if len(e.Causes) == 0 {
		return e
	}
	var best *jsonschema.ValidationError
	for _, cause := range e.Causes {
		leaf := innermost(cause)
		if best == nil || before(leaf, best) {
			best = leaf
		}
	}
	return best
}

// before orders errors by depth and place, so that the message does not depend on the order of members.
func before(a, b *jsonschema.ValidationError) bool {
	return cmp.Or(
		cmp.Compare(len(b.InstanceLocation), len(a.InstanceLocation)),
		strings.Compare(strings.Join(a.InstanceLocation, "/"), strings.Join(b.InstanceLocation, "/")),
	) < 0
}
