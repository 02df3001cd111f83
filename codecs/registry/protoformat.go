package registry

import (
	"context"

	"leat/codecs"
	"leat/codecs/protocodec"
	"leat/internal/memory"
)

// protoParsed is a parsed Protobuf schema.
type protoParsed struct {
	schema    *protocodec.Schema
	canonical string
	ordered   string
}

// newProtoParser returns a parser whose schemas share their imports.
func newProtoParser() parser {
	compiler := new(protocodec.Compiler)
	return func(text string, sources []codecs.NamedSchema) (parsed, error) {
		return parseProtobuf(compiler, text, sources)
	}
}

// parseProtobuf compiles a schema. The limits of protocodec bound the time and memory for this.
func parseProtobuf(compiler *protocodec.Compiler, text string, sources []codecs.NamedSchema) (parsed, error) {
	schema, err := compiler.ParseSchema(context.Background(), text, sources)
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

func (p *protoParsed) memory() (int64, []memory.Shared) {
	own, imports := p.schema.Memory()
	return own + int64(len(p.canonical)+len(p.ordered)), imports
}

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
