package topic

import (
	"context"
	"errors"
	"fmt"

	"leat/codecs"
)

// evolvingFormat is a codecs.RowFormat whose enums can grow.
type evolvingFormat interface {
	// AddSymbol returns the pin of a registered schema that has the symbol.
	AddSymbol(context.Context, codecs.NewSymbol) (pin string, err error)
}

// needsSymbol reports whether a row that the encoder has refused has to wait for addSymbol.
func (t *writer) needsSymbol(refusal error) bool {
	m, ok := errors.AsType[*codecs.MemberError](refusal)
	if !ok || m.NewSymbol == nil || t.evolving == nil || t.isFreeText(m.Path) {
		return false
	}
	t.newSymbol = m.NewSymbol
	return true
}

// isFreeText reports whether the rows are known to have no enum at a path. Such values must not become symbols,
// because there is no bound on their number.
func (t *writer) isFreeText(at string) bool {
	path, err := codecs.ParsePath(at)
	if err != nil || t.rowType == nil {
		return false
	}
	for _, f := range t.rowType.Fields {
		if steps := path.Steps(); len(steps) > 0 && codecs.FieldName(f.Name) == steps[0].Member {
			if f.Type.Contains(func(t *codecs.Type) bool { return t.Logical == codecs.LogicalJSON }) {
				return false // SQL does not know the types within a nested record
			}
			of, err := f.Type.At(codecs.NewPath(steps[1:]...))
			return err != nil || of.Branch(codecs.String).Enum == nil
		}
	}
	return true
}

// addSymbol switches to a schema that has newSymbol. The first call only looks up the type of the rows, with which the
// next write decides again. The schema is not saved: a new writer finds it in the same way.
func (t *writer) addSymbol(ctx context.Context) (err error) {
	if t.rowType == nil {
		t.rowType, err = t.RowType(ctx)
		return err
	}
	pin, err := t.evolving.AddSymbol(ctx, *t.newSymbol)
	if err != nil {
		return fmt.Errorf("write to topic %q: %w", t.Sink.Topic, err)
	}
	t.Sink.Format.Pin = pin
	return t.openFormat(ctx)
}
