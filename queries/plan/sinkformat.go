package plan

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strconv"
	"strings"

	"leat/codecs"
	"leat/internal/fault"
	"leat/operators"
	"leat/queries/plan/relation"
	"leat/queries/sink"
	"leat/queries/spec"
)

// sinkFormat resolves the format of a sink.
func (b *sinkBinder) sinkFormat(s *sink.Sink, formats sink.Formats) {
	if s.Format.Name == "" {
		return
	}
	if formats == nil {
		b.Add(b.spec.Sink.Member("format"), fault.Unprocessable, spec.CodeUnsupported,
			"format %q is not available in this version", s.Format.Name)
		return
	}
	s.Format.SchemasOf = b.SchemasOf
	row := codecs.UnknownType()
	if b.Found() == 0 && !b.spec.Flawed {
		row = rowTypeOf(b.spec)
	} else if s.Format.Schema == "" {
		return // the schema may be derived from the rows, whose type is unknown because of a problem
	}
	at := cmp.Or(b.spec.Sink.Member("schema"), b.spec.Sink.Member("format"))
	f, err := b.formatFor(formats, s.Format, row, func(t *codecs.Type) *codecs.Type { return b.withWithdrawals(s, t) })
	var member *codecs.MemberError
	switch {
	case errors.As(err, &member):
		b.noPlace(at, s.Format.Name, member)
		return
	case err != nil:
		b.addFault(cmp.Or(messageNode(b.spec.Sink, err), at), err)
		return
	}
	b.addFormat(f)
}

func (b *sinkBinder) addFormat(f codecs.RowFormat) {
	b.sinkFormats = append(b.sinkFormats, f)
	if notice := f.Notice(); notice != "" {
		b.warnings = append(b.warnings, notice)
	}
}

// formatFor returns the format in which a sink writes rows of a type. The types in envelopes are used only if there is
// no format without them: they change with the table, and a schema that exists must not be refused for them. The
// same holds for the types within the jsonb columns of a statement. written converts the type of a row to that of the
// value or the key.
func (b *sinkBinder) formatFor(
	formats sink.Formats, format codecs.FormatSpec, row *codecs.Type, written func(*codecs.Type) *codecs.Type,
) (f codecs.RowFormat, err error) {
	types := []*codecs.Type{row}
	format.Hints = b.sinkHints(format, row)
	if b.Found() == 0 && !b.spec.Flawed {
		if unknown := b.rowTypeWithoutEnvelopes(); unknown != nil {
			types = []*codecs.Type{unknown, row}
		}
		if b.spec.Statement != nil {
			all, nested := b.passedRows(b.spec.Statement.Query)
			types = append(types, nested)
			format.Passed = written(all)
			b.noteLack(formats, format)
		}
		for i := range types {
			types[i] = written(types[i])
		}
	}
	if format.KeepTypes { // the most exact type comes first
		if format.Passed != nil {
			types, format.Passed = append(types, format.Passed), nil
		}
		slices.Reverse(types)
	}
	for _, t := range types {
		if f, err = formats.Sink(b.ctx, format, t); err == nil || fault.Retryable(err) {
			return f, err
		}
	}
	for _, t := range types {
		dense, arrays := withoutNullElements(t)
		if format.Name != codecs.FormatProtobuf || arrays == nil {
			continue
		}
		if f, err := formats.Sink(b.ctx, format, dense); err == nil {
			b.warnings = append(b.warnings, "Protobuf has no null in lists, so the sink skips rows with a null element in "+
				strings.Join(arrays, ", "))
			return f, nil
		}
	}
	return f, err
}

// withoutNullElements returns a row type whose array columns have no null elements, and the quoted names of those that
// had. SQL cannot declare that an array has none.
func withoutNullElements(row *codecs.Type) (_ *codecs.Type, arrays []string) {
	dense := *row
	dense.Fields = slices.Clone(row.Fields)
	for i, f := range row.Fields {
		array := *f.Type
		if array.Declared != "" && array.Items != nil && array.Items.Known() && array.Items.Kinds.Nullable() {
			array.Items = array.Items.Without(codecs.Kinds(codecs.Null, codecs.Missing))
			dense.Fields[i].Type = &array
			arrays = append(arrays, strconv.Quote(f.Name))
		}
	}
	return &dense, arrays
}

// noPlace reports a member of the output row that the schema of the sink has no field for.
func (b *sinkBinder) noPlace(at *spec.Node, format string, err *codecs.MemberError) {
	if n := b.memberNode(err.Path); n != nil {
		at = n
	}
	kind, hint := fault.Unprocessable, ""
	if err.NoField {
		kind = fault.Invalid
	}
	if err.Unknown {
		hint = "; the schema of the sink is made from the types of the output row: " + b.unknownTypeAdvice()
	}
	b.Add(at, kind, spec.CodeInvalid, "the sink in %s: %v%s", format, err, hint)
}

// unknownTypeAdvice says how a member of the output row gets a type.
func (b *sinkBinder) unknownTypeAdvice() string {
	if b.spec.Statement != nil {
		return `cast the value, as with x::text or (x->>'a')::bigint, register a schema for the topic of the sink, or ` +
			`name the subject of the records that are read in the option "schema" of their table`
	}
	return `convert the value in "select", as with string(x), int(x) or float(x), map(list, int(#) ?? 0), ` +
		`{a: int(x.a)} or toJSON(x), or register a schema for the topic that is read; if its records have the schema of ` +
		`another subject, name that with "schema" in the source`
}

// rowTypeWithoutEnvelopes returns the type that the output rows have if nothing is known of the rows in envelopes; nil
// if nothing is known of them anyway.
func (b *sinkBinder) rowTypeWithoutEnvelopes() *codecs.Type {
	if !b.hasRowTypes {
		return nil
	}
	again := &catalog{Names: b.Names, Reporter: b.parsed.Reporter(), ctx: b.ctx, parsed: b.parsed, withoutRowTypes: true}
	q := again.withTypes()
	if again.Found() == 0 {
		return q.Rows.RowType()
	}
	return nil
}

// withWithdrawals extends the type of the output rows to withdrawals, if the sink writes these as rows.
func (b *sinkBinder) withWithdrawals(s *sink.Sink, row *codecs.Type) *codecs.Type {
	if b.spec.Rows.Changes != relation.Retract || s.Keys != nil || s.OmitsWithdrawals {
		return row
	}
	more := *row
	more.Fields = nil
	for _, f := range row.Fields {
		more.Fields = append(more.Fields, codecs.TypeField{Name: f.Name, Type: f.Type.With(codecs.Kinds(codecs.Null))})
	}
	more.Fields = append(more.Fields,
		codecs.TypeField{Name: operators.WithdrawnMember, Type: codecs.ScalarType(codecs.Kinds(codecs.Bool, codecs.Missing))})
	return &more
}

// memberNode returns the node of the spec that defines the member of the output row at a path, nil if there is none.
func (b *sinkBinder) memberNode(path string) *spec.Node {
	is := func(name string) bool {
		rest, ok := strings.CutPrefix(path, codecs.MemberPath(codecs.FieldName(name)).String())
		return ok && (rest == "" || rest[0] == '.' || rest[0] == '[')
	}
	for i := range b.spec.Select {
		if is(b.spec.Select[i].Name) {
			return b.spec.Select[i].At
		}
	}
	if b.spec.Window == nil || b.spec.Select != nil {
		return nil
	}
	for _, f := range b.spec.GroupBy {
		if is(f.Text) {
			return f.At
		}
	}
	for i := range b.spec.Aggregate {
		if is(b.spec.Aggregate[i].Name) {
			return b.spec.Aggregate[i].At
		}
	}
	return nil
}

// Pins returns texts that select the formats of the sources, and after them those of the sink, again later, see Names.
// It registers a schema that was derived for the sink.
func (p *Plan) Pins(ctx context.Context) ([]string, error) {
	var pins []string
	for i := range p.Sources {
		if f := p.Sources[i].Format; f != nil {
			pins = append(pins, f.Pin())
		}
	}
	for _, f := range p.sinkFormats {
		pin, err := f.Register(ctx)
		if err != nil {
			return nil, noRegistration(err)
		}
		pins = append(pins, pin)
	}
	return pins, nil
}

// noRegistration explains why the schema of the sink cannot be registered.
func noRegistration(err error) error {
	f := fault.As(err)
	if f == nil || f.Kind != fault.Unprocessable && f.Kind != fault.Invalid {
		return err
	}
	return fault.New(fault.Unprocessable, spec.CodeInvalid, "%w", err).With("pointer", "/sink/format")
}
