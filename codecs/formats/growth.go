package formats

import (
	"context"

	"leat/codecs"
	"leat/internal/fault"
)

// CanGrow reports whether rows of a type explain a refusal: they have fields that the schema lacks, or a wider type in
// the refused field.
func (f *rowFormat) CanGrow(row *codecs.Type, refusal *codecs.MemberError) bool {
	return f.grown(row, refusal) != nil
}

// grown returns the type of the schema, extended by what CanGrow looks for; nil if there is no such thing.
func (f *rowFormat) grown(row *codecs.Type, refusal *codecs.MemberError) *codecs.Type {
	row, err := fieldsOf(row)
	if err != nil {
		return nil
	}
	path, err := codecs.ParsePath(refusal.Path)
	if err != nil || fieldAt(row, path) == nil {
		return nil
	}
	w := widening{addsFields: refusal.NoField, outgrown: refusal.OutOfRange}
	if !refusal.NoField {
		w.only = fieldAt(f.reader.row, path)
	}
	grown := w.of(f.reader.row, row)
	if !w.changed {
		return nil
	}
	return grown
}

// fieldAt returns the last field of a record on a path, or nil if t does not have the path.
func fieldAt(t *codecs.Type, path codecs.Path) (last *codecs.TypeField) {
	for _, step := range path.Steps() {
		switch {
		case step.IsIndex:
			t = t.Items
		case t.Fields == nil:
			t = t.Values
		default:
			if last = fieldNamed(t.Fields, step.Member); last == nil {
				return nil
			}
			t = last.Type
		}
		if t == nil {
			return nil
		}
	}
	return last
}

// Grow returns the pin of a schema like that of f with what CanGrow has found. The pin is "" if the sink has chosen its
// schema, or if the registry refuses such a version. obstacle then says so, if the reason is known.
func (f *rowFormat) Grow(
	ctx context.Context, row *codecs.Type, refusal *codecs.MemberError,
) (pin, obstacle string, err error) {
	grown := f.grown(row, refusal)
	switch {
	case grown != nil && f.spec.Schema != "":
		return "", `the sink keeps the schema that its option "schema" has chosen`, nil
	case grown == nil || f.subject != f.subjectName():
		return "", "", nil
	}
	pin, refused, err := f.versionFor(ctx, grown)
	if err != nil && ctx.Err() == nil && !fault.Retryable(err) && fault.KindOf(err) != fault.Internal {
		refused, err = err, nil
	}
	if refused != nil && fault.KindOf(refused) != fault.Unprocessable { // no schema could be derived for such rows
		obstacle = codecs.VersionRefused + ": " + refused.Error()
	}
	return pin, obstacle, err
}

// Newest returns the pin of the newest version of the subject. It is "" if that is the schema of f, or if the sink has
// chosen its schema.
func (f *rowFormat) Newest(ctx context.Context) (pin string, err error) {
	if f.spec.Schema != "" || f.subject != f.subjectName() {
		return "", nil
	}
	pin, _, err = f.versionFor(ctx, codecs.UnknownType())
	if err != nil && ctx.Err() == nil && !fault.Retryable(err) { // that version is of no use to the sink
		return "", nil
	}
	return pin, err
}

// versionFor returns the pin of another schema than that of f, which takes all rows of a type; "" if the subject allows
// none. That is its newest version, or one that is derived from it and registered, so a repeated call adds nothing.
// refused is why a derived version could not be used; it may be nil.
func (f *rowFormat) versionFor(ctx context.Context, row *codecs.Type) (pin string, refused, err error) {
	next := &rowFormat{format: &format{library: f.library}, spec: f.spec, inferred: parsePin(f.spec.Pin).message}
	next.spec.Pin = ""
	if err := f.library.catchUp(ctx); err != nil {
		return "", nil, err
	}
	if err := next.made(ctx, row); err != nil {
		return "", nil, err
	}
	if next.takesAll(row) != nil || next.draft == nil && next.text == f.text {
		return "", next.refused, nil
	}
	pin, err = next.Register(ctx)
	return pin, nil, err
}
