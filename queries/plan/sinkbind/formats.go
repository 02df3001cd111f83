package sinkbind

import (
	"cmp"
	"errors"
	"slices"
	"strconv"
	"strings"

	"leat/codecs"
	"leat/internal/fault"
	"leat/operators"
	"leat/queries/plan/internal/sourcebind"
	"leat/queries/relation"
	"leat/queries/sink"
	"leat/queries/spec"
)

// bindFormat resolves the format of a sink.
func (b *binder) bindFormat(s *sink.Sink, formats sink.Formats) {
	if s.Format.Name == "" {
		return
	}
	if formats == nil {
		b.Add(b.query.Sink.Member("format"), fault.Unprocessable, spec.CodeUnsupported,
			"format %q is not available in this version", s.Format.Name)
		return
	}
	s.Format.SchemasOf = b.SchemasOf
	row := codecs.UnknownType()
	if b.Found() == 0 && !b.query.Flawed {
		row = b.sources.ResultType()
	} else if s.Format.Schema == "" {
		// The spec has errors, so the row type is unknown and no schema can be derived from it.
		return
	}
	at := cmp.Or(b.query.Sink.Member("schema"), b.query.Sink.Member("format"))
	f, err := b.formatFor(formats, s.Format, row, func(t *codecs.Type) *codecs.Type { return b.withWithdrawals(s, t) })
	var member *codecs.MemberError
	switch {
	case errors.As(err, &member):
		b.reportMissingField(at, s.Format.Name, row, member)
		return
	case err != nil:
		b.sources.AddFault(cmp.Or(sourcebind.MessageNode(b.query.Sink, err), at), err)
		return
	}
	b.addFormat(f)
}

func (b *binder) addFormat(f codecs.RowFormat) {
	b.RowFormats = append(b.RowFormats, f)
	if notice := f.Notice(); notice != "" {
		b.Warnings = append(b.Warnings, notice)
	}
}

// formatFor returns the format in which a sink writes rows of the given type. toRecordType converts a row type to the
// type of the record's value or key.
//
// Column types taken from change data capture (CDC) envelopes are only a fallback: formatFor first tries without them.
// They change whenever the database table does, and such a change must not invalidate the sink's existing schema. The
// types of the fields inside a SQL query's jsonb columns are also only a fallback.
func (b *binder) formatFor(
	formats sink.Formats, format codecs.FormatSpec, row *codecs.Type, toRecordType func(*codecs.Type) *codecs.Type,
) (f codecs.RowFormat, err error) {
	types := []*codecs.Type{row}
	format.Hints = b.sources.SinkHints(format, row)
	if b.Found() == 0 && !b.query.Flawed {
		if unknown := b.sources.ResultTypeWithoutEnvelopes(); unknown != nil {
			types = []*codecs.Type{unknown, row}
		}
		if b.query.Statement != nil {
			all, nested := b.sources.PassedTypes(b.query.Statement.Query)
			types = append(types, nested)
			format.Passed = toRecordType(all)
			b.checkExtensionFields(formats, format)
		}
		for i := range types {
			types[i] = toRecordType(types[i])
		}
	}
	if format.KeepTypes {
		// The loop below takes the first row type that the sink accepts, so put the most exact type first.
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
			b.Warnings = append(b.Warnings, "Protobuf has no null in lists, so the sink refuses rows with a null element in "+
				strings.Join(arrays, ", "))
			return f, nil
		}
	}
	return f, err
}

// withoutNullElements returns a copy of row whose array columns have non-nullable elements. SQL itself cannot declare
// such a type. arrays holds the quoted names of the changed columns.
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

// reportMissingField reports an output field that the sink's schema cannot store.
func (b *binder) reportMissingField(at *spec.Node, format string, row *codecs.Type, err *codecs.MemberError) {
	if n := b.fieldNode(err.Path); n != nil {
		at = n
	}
	kind, hint := fault.Unprocessable, ""
	if err.NoField {
		kind = fault.Invalid
	}
	switch {
	case err.Unknown && b.query.Statement == nil && hasRecordUnion(row, err.Path):
		err = &codecs.MemberError{Path: err.Path, Reason: "it has a union of several records"}
		hint = `; Leat derives no schema for that: take the fields of the records in "select", as with x.a, convert ` +
			`the value with toJSON(x), or give the sink a schema that has the union with "schema"`
	case err.Unknown:
		hint = "; the schema of the sink is made from the types of the output row: " + b.unknownTypeAdvice()
	}
	b.Add(at, kind, spec.CodeInvalid, "the sink in %s: %v%s", format, err, hint)
}

// hasRecordUnion reports whether the value at a path of the sink's schema is or contains a union of several records.
func hasRecordUnion(row *codecs.Type, at string) bool {
	path, err := codecs.ParsePath(at)
	steps := path.Steps()
	if err != nil || len(steps) == 0 {
		return false
	}
	i := slices.IndexFunc(row.Fields, func(f codecs.TypeField) bool { return codecs.FieldName(f.Name) == steps[0].Member })
	if i < 0 {
		return false
	}
	t, err := row.Fields[i].Type.At(codecs.NewPath(steps[1:]...))
	return err == nil && t.Contains(func(t *codecs.Type) bool {
		return !t.Known() && slices.ContainsFunc(t.Branches, func(branch *codecs.Type) bool { return branch.Fields != nil })
	})
}

// unknownTypeAdvice advises how to give an output field a known type.
func (b *binder) unknownTypeAdvice() string {
	if b.query.Statement != nil {
		return `cast the value, as with x::text or (x->>'a')::bigint, register a schema for the topic of the sink, or ` +
			`name the subject of the records that are read in the option "schema" of their table`
	}
	return `convert the value in "select", as with string(x), int(x) or float(x), map(list, int(#) ?? 0), ` +
		`{a: int(x.a)} or toJSON(x), or register a schema for the topic that is read; if its records have the schema of ` +
		`another subject, name that with "schema" in the source`
}

// withWithdrawals returns the type of the records that sink s writes. If s writes withdrawals as ordinary rows, every
// field of row becomes nullable, and the field "withdrawn" is added. Otherwise row is returned unchanged.
func (b *binder) withWithdrawals(s *sink.Sink, row *codecs.Type) *codecs.Type {
	if b.query.Rows.Changes != relation.Retract || s.Keys != nil || s.OmitsWithdrawals {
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

// fieldNode returns the spec node that defines the output field at path, or nil if there is none.
func (b *binder) fieldNode(path string) *spec.Node {
	is := func(name string) bool {
		rest, ok := strings.CutPrefix(path, codecs.MemberPath(codecs.FieldName(name)).String())
		return ok && (rest == "" || rest[0] == '.' || rest[0] == '[')
	}
	for i := range b.query.Select {
		if is(b.query.Select[i].Name) {
			return b.query.Select[i].At
		}
	}
	if b.query.Window == nil || b.query.Select != nil {
		return nil
	}
	for _, f := range b.query.GroupBy {
		if is(f.Text) {
			return f.At
		}
	}
	for i := range b.query.Aggregate {
		if is(b.query.Aggregate[i].Name) {
			return b.query.Aggregate[i].At
		}
	}
	return nil
}

// checkExtensionFields checks that the sink's schema has a field for each Protobuf extension in a SQL query's rows. It
// reports the result through NoteMissingField.
//
// The ordinary type check misses this case, because it treats a jsonb column as compatible with any Protobuf message.
// If a field is missing, the sink refuses every row with an extension at run time.
func (b *binder) checkExtensionFields(formats sink.Formats, format codecs.FormatSpec) {
	if _, hasExtensions := b.sources.ProtobufFeatures(); b.NoteMissingField == nil || !hasExtensions || format.Keys {
		return
	}
	format.Schema = cmp.Or(format.Schema, format.Topic+"-value")
	_, err := formats.Sink(b.ctx, format, format.Passed)
	member, is := errors.AsType[*codecs.MemberError](err)
	b.NoteMissingField(is && member.NoField)
}
