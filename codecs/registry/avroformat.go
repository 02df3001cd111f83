package registry

import (
	"leat/codecs"
	"leat/codecs/avrocodec"
	"leat/internal/memory"
)

// avroParsed is a parsed Avro schema.
type avroParsed struct {
	schema    *avrocodec.Schema
	canonical string
	full      string
}

func parseAvro(text string, sources []codecs.NamedSchema) (parsed, error) {
	schema, err := avrocodec.ParseSchema(text, sources)
	if err != nil {
		return nil, err
	}
	v, err := jsonValue(text)
	if err != nil {
		return nil, err
	}
	full, err := normalAvro(text, sources)
	if err != nil {
		return nil, err
	}
	return &avroParsed{schema: schema, canonical: string(encode(plain(v))), full: full}, nil
}

// plain replaces types like {"type":"int"}, which have no other attributes, by their names. It keeps everything else,
// including what the Parsing Canonical Form leaves out, because defaults, aliases and logical types make a difference
// to readers.
func plain(v any) any {
	switch v := v.(type) {
	case []any:
		for i := range v {
			v[i] = plain(v[i])
		}
	case map[string]any:
		for name, inside := range v {
			if name != "default" {
				v[name] = plain(inside)
			}
		}
		if t, ok := v["type"].(string); ok && len(v) == 1 {
			return t
		}
	}
	return v
}

func (p *avroParsed) flaw() error { return p.schema.Flaw() }

// warnings names a default that does not fit its type. Java's libraries generate such schemas, and Confluent's registry
// accepts them.
func (p *avroParsed) warnings() []string {
	if err := p.schema.UnfitDefault(); err != nil {
		return []string{err.Error() + `, so the field counts as having no default. A field that may be null has a ` +
			`type such as ["null", "string"]`}
	}
	return nil
}

func (p *avroParsed) memory() (int64, []memory.Shared) {
	return p.schema.Bytes() + int64(len(p.canonical)+2*len(p.full)), nil
}

func (p *avroParsed) identity() string { return p.canonical }

// normal does not need the references, because p.full contains the types that are defined in them.
func (p *avroParsed) normal([]Reference) string { return p.full }

func (p *avroParsed) reads(writer parsed, as roles) []string {
	w, ok := writer.(*avroParsed)
	if !ok {
		return []string{errOtherType}
	}
	return reasons(p.schema.Incompatibilities(w.schema), as)
}
