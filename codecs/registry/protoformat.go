package registry

import (
	"context"

	"leat/codecs"
	"leat/codecs/protocodec"
)

// protoParsed is a parsed Protobuf schema.
type protoParsed struct {
	schema    *protocodec.Schema
	canonical string
	ordered   string
}

// parseProtobuf compiles a schema. The limits of protocodec bound the time and memory for this.
func parseProtobuf(text string, sources []codecs.NamedSchema) (parsed, error) {
	schema, err := protocodec.ParseSchema(context.Background(), text, sources)
	if err != nil {
		return nil, err
	}
	canonical, err := schema.Canonical()
	if err != nil {
		return nil, err
	}
	ordered, err := schema.Normal()
	if err != nil {
		return nil, err
	}
	return &protoParsed{schema: schema, canonical: canonical, ordered: ordered}, nil
}

func (p *protoParsed) flaw() error { return p.schema.Flaw() }

func (p *protoParsed) warnings() []string { return nil }

func (p *protoParsed) identity() string { return p.canonical }

func (p *protoParsed) normal(references []Reference) string {
	return withReferences(p.ordered, references)
}

func (p *protoParsed) reads(writer parsed, as roles) []string {
	w, ok := writer.(*protoParsed)
	if !ok {
		return []string{errOtherType}
	}
	return reasons(p.schema.Incompatibilities(w.schema), as)
}
