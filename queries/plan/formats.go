package plan

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"leat/codecs"
	"leat/codecs/debezium"
	"leat/codecs/jsoncodec"
	"leat/internal/fault"
	"leat/queries/output"
	"leat/queries/relation"
	"leat/queries/sink"
	"leat/queries/spec"
)

// Formats finds the formats of records. Errors are faults, Invalid if the spec is wrong.
type Formats interface {
	Source(ctx context.Context, q codecs.FormatSpec) (codecs.Format, error)
	// Sink returns the format for writing rows of a type. The type is ignored for a pinned format.
	Sink(ctx context.Context, q codecs.FormatSpec, row *codecs.Type) (codecs.RowFormat, error)
}

// Names resolves the names in a spec.
type Names struct {
	Topics  Topics
	Formats Formats // nil: all records are JSON, without frames
	// Records is used to sample records for warnings; nil: there are no such warnings.
	Records output.Reader
	// PresentTypes takes the types of the rows in envelopes from the newest Records, for Plan.Row. Then there are no
	// warnings about records.
	PresentTypes bool
	// Pins is the result of Plan.Pins from the creation of the query. It selects the same formats, even if other
	// schemas have been registered since. nil selects the current ones.
	Pins []string
	// Zones is the result of Plan.Zones from the creation of the query; nil selects the current rules.
	Zones codecs.ZoneRules
	// Columns is the result of Plan.Columns or Plan.Order for an earlier spec of the query, whose state it has.
	Columns []string
	// StatefulNodes is the result of Plan.StatefulNodes from the creation of the query. The operators get these numbers,
	// and Plan.Build fails if they would store other rows. With nil, they are numbered by their places in the graph.
	StatefulNodes []StatefulNode
	// SchemasOf limits the schemas of all formats: see codecs.FormatSpec.
	SchemasOf []string
	// Sinks checks the targets of new queries; nil: they are not checked.
	Sinks SinkCheck
	// Writers spares warnings about topics that queries write; nil: there are none.
	Writers WriterCheck
	// Others are the queries that a spec may read; nil: there are none. PresentRows may be nil too.
	Others      spec.Others
	PresentRows PresentRows
	// Tables describes the topics of sources; nil: they are read like other topics. A spec that has been parsed has its
	// own descriptions, and only PresentTypes looks at these.
	Tables spec.SourceTables
	// Dialect is that of the stored query.
	Dialect Dialect
	// Keys is the rule by which the stored query finds its keys.
	Keys KeyRule
	// KeepsFilters is set for a stored query whose joins have all rows of their tables; see Plan.PushesFilters.
	KeepsFilters bool
	// Beside03 is set for a stored query whose state a node of release 0.3 may have to continue, or has written.
	Beside03 bool
	// StrictSessions makes each row late that is older than its watermark, even within an open session. Release 0.2
	// does so, and its queries keep this rule: their results must not depend on the version of the node that runs them.
	StrictSessions bool
	// Existing is for a stored query. An older release may have accepted what is now refused, such as a filter that never
	// holds.
	Existing bool

	withoutRowTypes bool // see binder.rowTypeWithoutEnvelopes
}

// SinkCheck decides where a query may write.
type SinkCheck interface {
	// Check returns an error if this node would not write the rows of a query to a target.
	Check(query string, to sink.Target) error
}

// format resolves the format of source i.
func (b *binder) format(ctx context.Context, n Names, i int) {
	s, bound := &b.spec.Sources[i], &b.bound.sources[i]
	bound.debezium, bound.options = s.Envelope != "", b.envelopeOptions(i)
	if bound.topic.Name == "" {
		return // the problem has been reported
	}
	if n.Formats == nil {
		if format := s.At.Member("format"); format != nil && s.Format != codecs.FormatJSON {
			b.Unsupported(format, `"format"`)
		}
		if schema := s.At.Member("schema"); schema != nil {
			b.Unsupported(schema, `"schema"`)
		}
		return
	}
	q := codecs.FormatSpec{Topic: s.Topic, Name: s.Format, Schema: s.Schema, SchemasOf: n.SchemasOf,
		Exact: bound.options != nil}
	if bound.index < len(n.Pins) {
		q.Pin = n.Pins[bound.index]
	}
	f, err := n.Formats.Source(ctx, q)
	if err != nil {
		b.noFormat(s, err)
		return
	}
	bound.format = f
	if !bound.debezium { // otherwise the schema is that of the envelope
		b.sources[i].Format = f
	}
	bound.formatID = formatID(f, q)
}

// formatID tells the formats of a topic apart. What a pin selects does not depend on the rest of the spec.
func formatID(f codecs.Format, q codecs.FormatSpec) string {
	id := []string{codecs.FormatJSON}
	if f != nil && f.String() != codecs.FormatJSON {
		if id = []string{f.String(), f.Pin()}; f.Pin() == "" {
			id = append(id, q.Name, q.Schema)
		}
	}
	return fmt.Sprintf("%q %t %q", id, q.SchemasOf != nil, q.SchemasOf)
}

// noFormat reports why there is no format for a source.
func (b *binder) noFormat(s *spec.Source, err error) {
	b.addFault(cmp.Or(s.At.Member("schema"), s.At.Member("format"), s.At.Member("topic")), err)
}

// addFault reports an error of Formats as a problem at a node.
func (b *binder) addFault(at *spec.Node, err error) {
	kind, code := fault.KindOf(err), spec.CodeInvalid
	if f := fault.As(err); f != nil && kind != fault.Invalid {
		code = f.Code
	}
	b.Add(at, kind, code, "%v", err)
}

// sinkFormat resolves the format of a sink.
func (b *binder) sinkFormat(ctx context.Context, n Names, s *sink.Sink) {
	if s.Format.Name == "" {
		return
	}
	if n.Formats == nil {
		b.Add(b.spec.Sink.Member("format"), fault.Unprocessable, spec.CodeUnsupported,
			"format %q is not available in this version", s.Format.Name)
		return
	}
	if at := len(b.spec.Topics()); at < len(n.Pins) {
		s.Format.Pin = n.Pins[at]
	}
	s.Format.SchemasOf = n.SchemasOf
	row := codecs.UnknownType()
	if b.Found() == 0 && !b.spec.Flawed {
		row = b.rowType()
	} else if s.Format.Schema == "" {
		return // the schema may be derived from the rows, whose type is unknown because of a problem
	}
	at := cmp.Or(b.spec.Sink.Member("schema"), b.spec.Sink.Member("format"))
	f, err := b.formatFor(ctx, n, s, row)
	var member *codecs.MemberError
	switch {
	case errors.As(err, &member):
		b.noPlace(at, s.Format.Name, member)
		return
	case err != nil:
		b.addFault(at, err)
		return
	}
	b.bound.sinkRows = f
	if notice := f.Notice(); notice != "" {
		b.bound.Warnings = append(b.bound.Warnings, notice)
	}
}

// formatFor returns the format in which a sink writes rows of a type. The types in envelopes are used only if there is
// no format without them: they change with the table, and a schema that exists must not be refused for them.
func (b *binder) formatFor(
	ctx context.Context, n Names, s *sink.Sink, row *codecs.Type,
) (f codecs.RowFormat, err error) {
	types := []*codecs.Type{row}
	if b.Found() == 0 && !b.spec.Flawed {
		if unknown := b.rowTypeWithoutEnvelopes(ctx, n); unknown != nil {
			types = []*codecs.Type{unknown, row}
		}
		for i := range types {
			if b.spec.Rows.Changes == relation.Retract && s.Key == nil {
				types[i] = withdrawable(types[i])
			}
		}
	}
	for _, t := range types {
		if f, err = n.Formats.Sink(ctx, s.Format, t); err == nil {
			break
		}
	}
	return f, err
}

// noPlace reports a member of the output row that the schema of the sink has no field for.
func (b *binder) noPlace(at *spec.Node, format string, err *codecs.MemberError) {
	if n := b.memberNode(err.Path); n != nil {
		at = n
	}
	kind, hint := fault.Unprocessable, ""
	if err.NoField {
		kind = fault.Invalid
	}
	if err.Unknown {
		hint = `; the schema of the sink is made from the types of the output row: convert the value in "select", as ` +
			`with string(x), int(x) or float(x), map(list, int(#) ?? 0), {a: int(x.a)} or toJSON(x), or register a ` +
			`schema for the topic that is read`
	}
	b.Add(at, kind, spec.CodeInvalid, "the sink in %s: %v%s", format, err, hint)
}

// Decoder returns a new decoder for the source's records. The second result is the same decoder if it has to be
// prepared for each batch, otherwise nil.
func (s *Source) Decoder() (codecs.Decoder, codecs.FramedDecoder) { return s.DecoderOf(s.Paths) }

// DecoderOf makes a decoder for other members of the records.
func (s *Source) DecoderOf(paths []codecs.Path) (codecs.Decoder, codecs.FramedDecoder) {
	if s.Options != nil {
		d := debezium.NewTyped(paths, *s.Options, s.envelopeDecoder)
		return d, d
	}
	if s.Debezium {
		d := debezium.New(paths, s.envelopeDecoder)
		return d, d
	}
	return s.envelopeDecoder(paths)
}

func (s *Source) envelopeDecoder(paths []codecs.Path) (codecs.Decoder, codecs.FramedDecoder) {
	if s.Format == nil {
		return jsoncodec.New(paths), nil
	}
	d := s.Format.Decoder(paths)
	return d, d
}

// formatText returns the name of the format of the source's records.
func (s *Source) formatText() string {
	if s.Format == nil {
		return codecs.FormatJSON
	}
	return s.Format.String()
}

// Pins returns texts that select the formats of the sources, and after them that of the sink, again later, see Names.
// It registers a schema that was derived for the sink.
func (p *Plan) Pins(ctx context.Context) ([]string, error) {
	var pins []string
	for i := range p.Sources {
		if f := p.Sources[i].Format; f != nil {
			pins = append(pins, f.Pin())
		}
	}
	if p.last().bound.sinkRows == nil {
		return pins, nil
	}
	pin, err := p.last().bound.sinkRows.Register(ctx)
	if err != nil {
		return nil, noRegistration(err)
	}
	return append(pins, pin), nil
}

// noRegistration explains why the schema of the sink cannot be registered.
func noRegistration(err error) error {
	f := fault.As(err)
	if f == nil || f.Kind != fault.Unprocessable && f.Kind != fault.Invalid {
		return err
	}
	return fault.New(fault.Unprocessable, spec.CodeInvalid, "%w", err).With("pointer", "/sink/format")
}
