package registry

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"

	"leat/codecs"
	"leat/codecs/registry/metaschema"
	"leat/internal/fault"
	"leat/internal/memory"
)

// jsonParsed is a parsed JSON Schema.
type jsonParsed struct {
	value     any
	canonical string
}

func parseJSON(text string, _ []codecs.NamedSchema) (parsed, error) {
	v, err := jsonValue(text)
	if err != nil {
		return nil, err
	}
	if depth(v, maxJSONDepth+1) > maxJSONDepth {
		return nil, fmt.Errorf("a JSON Schema nested more than %d deep", maxJSONDepth)
	}
	switch v.(type) {
	case bool, map[string]any:
		return &jsonParsed{value: v, canonical: string(encode(v))}, nil
	}
	return nil, errors.New("a JSON Schema has to be an object, true or false")
}

// maxJSONDepth is the maximum nesting depth of a JSON Schema.
const maxJSONDepth = 128

// depth returns the nesting depth of a value. It does not descend more than most levels.
func depth(v any, most int) int {
	deepest := 0
	if most > 0 {
		switch v := v.(type) {
		case []any:
			for _, inside := range v {
				deepest = max(deepest, depth(inside, most-1))
			}
		case map[string]any:
			for _, inside := range v {
				deepest = max(deepest, depth(inside, most-1))
			}
		}
	}
	return 1 + deepest
}

func (p *jsonParsed) flaw() error {
	if err := metaschema.Check(p.value); err != nil {
		return err
	}
	if ref := danglingReference(p.value, p.value); ref != "" {
		return fmt.Errorf("the JSON Schema has no part %q, to which it refers", fault.Clip(ref, 80))
	}
	return nil
}

func (p *jsonParsed) warnings() []string { return nil }

func (p *jsonParsed) memory() (int64, []memory.Shared) {
	const objectBytes, elementBytes = 340, 48 // of a small map, and of a value in it
	text := p.canonical
	return int64(2*len(text) + objectBytes*strings.Count(text, "{") + elementBytes*strings.Count(text, ",")), nil
}

func (p *jsonParsed) identity() string { return p.canonical }

func (p *jsonParsed) normal(references []Reference) string {
	return withReferences(p.canonical, references)
}

func (p *jsonParsed) reads(writer parsed, as roles) []string {
	w, ok := writer.(*jsonParsed)
	if !ok {
		return []string{errOtherType}
	}
	return reasons(included(w.value, p.value), as)
}

// jsonValue parses one JSON value. Numbers keep their notation.
func jsonValue(text string) (any, error) {
	dec := json.NewDecoder(strings.NewReader(text))
	dec.UseNumber()
	var v any
	if err := dec.Decode(&v); err != nil {
		return nil, fmt.Errorf("the schema is not JSON: %w", err)
	}
	if _, err := dec.Token(); !errors.Is(err, io.EOF) {
		return nil, errors.New("the schema has extra text after its JSON")
	}
	return v, nil
}
