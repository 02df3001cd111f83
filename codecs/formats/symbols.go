package formats

import (
	"context"
	"slices"

	"leat/codecs"
	"leat/internal/fault"
)

// AddSymbol returns the pin of a schema like that of f whose enum has one more symbol. That is the newest version of
// the subject, or one that is derived from it and registered, so a repeated call adds nothing. f has to keep types.
func (f *rowFormat) AddSymbol(ctx context.Context, s codecs.NewSymbol) (pin string, err error) {
	stored, annotations := f.reader.row.StoredWithAnnotations()
	for at, a := range annotations {
		if a.Enum != nil && slices.Equal(a.Enum.Symbols, s.Known) {
			a.Enum = &codecs.Enum{Symbols: append(slices.Clip(s.Known), s.Symbol)}
			annotations[at] = a
		}
	}
	row := stored.TypeWithAnnotations(annotations)
	next := &rowFormat{format: &format{library: f.library}, spec: f.spec, inferred: parsePin(f.spec.Pin).message}
	next.spec.Pin = ""
	if err := f.library.catchUp(ctx); err != nil {
		return "", err
	}
	if err := next.made(ctx, row); err != nil {
		return "", err
	}
	if next.takesAll(row) != nil || next.draft == nil && next.text == f.text {
		return "", fault.New(fault.Unavailable, codeIncompatible, "cannot add the symbol %q to the schema %s: lower the "+
			"compatibility level of the subject, or register a version that has the symbol", s.Symbol, f.subjectName())
	}
	return next.Register(ctx)
}
