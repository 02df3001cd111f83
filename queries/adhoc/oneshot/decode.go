package oneshot

import (
	"context"

	"leat/codecs"
	"leat/codecs/jsoncodec"
	"leat/internal/fault"
	"leat/queries/spec"
)

// Decoders creates decoders for records whose schema is part of the request. Errors are faults, Invalid if the request
// is wrong.
type Decoders interface {
	// Inline makes a decoder whose k-th column is the value at paths[k].
	Inline(ctx context.Context, f codecs.InlineFormat, paths []codecs.Path) (codecs.Decoder, error)
}

// maxAliases bounds the names in "field_aliases".
const maxAliases = 1000

// decode reads how the records are written. JSON needs no schema.
func (p parser) decode(n *spec.Node, s *Source) {
	d := p.of(n, "decode", codecs.Object)
	if d == nil {
		return
	}
	before := p.Found()
	kind := p.word(d, "type", "json", "avro", "proto", "protobuf")
	if kind == "json" || p.Found() > before {
		return
	}
	if kind == "proto" {
		kind = "protobuf"
	}
	f := &codecs.InlineFormat{
		Format: kind, JSON: p.word(d, "encoding", "binary", "json") == "json", Schema: p.string(d, "schema_text"),
		Message: p.string(d, "message"), Defaults: p.bool(d, "apply_defaults"), Aliases: p.aliases(d),
	}
	switch {
	case p.Found() > before:
	case f.JSON && f.Schema == "":
	case p.formats == nil:
		p.Unsupported(d, `decoding of binary records`)
	case f.Schema == "":
		p.Invalid(d, `field "schema_text" is missing`)
	default:
		s.format, s.schema, s.message = f, d.Member("schema_text"), d.Member("message")
	}
}

func (p parser) aliases(d *spec.Node) map[string][]string {
	list := p.of(d, "field_aliases", codecs.Object)
	if list == nil {
		return nil
	}
	aliases, count := map[string][]string{}, 0
	for _, m := range list.Children {
		if m.Kind != codecs.Array {
			p.Invalid(m, "the aliases of a field have to be an array, not %s", spec.Article(m.Kind))
			continue
		}
		for _, alias := range m.Children {
			if alias.Kind != codecs.String {
				p.Invalid(alias, "an alias has to be a string, not %s", spec.Article(alias.Kind))
				continue
			}
			if count++; count > maxAliases {
				p.Invalid(list, `"field_aliases" has more than %d names`, maxAliases)
				return nil
			}
			aliases[m.Name] = append(aliases[m.Name], alias.Value.Str)
		}
	}
	return aliases
}

// decoder makes the decoder of a source after all paths are known.
func (p parser) decoder(ctx context.Context, s *Source, paths []codecs.Path) {
	if s.format == nil {
		s.decoder = jsoncodec.New(paths)
		return
	}
	d, err := p.formats.Inline(ctx, *s.format, paths)
	at := s.schema
	if fault.CodeOf(err) == codecs.CodeNoMessage && s.message != nil {
		at = s.message
	}
	if err != nil {
		p.Invalid(at, "%v", err)
	}
	s.decoder = d
}
