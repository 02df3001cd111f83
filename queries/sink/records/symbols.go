package records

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

// missingSymbol returns the symbol that addSymbol has to add for a refused row, or nil if none would help.
func (e *Encoder) missingSymbol(refusal error) *codecs.NewSymbol {
	m, ok := errors.AsType[*codecs.MemberError](refusal)
	if !ok || m.NewSymbol == nil || e.evolving == nil || e.isFreeText(m.Path) {
		return nil
	}
	return m.NewSymbol
}

// isFreeText reports whether the rows are known to have no enum at a path. Such values must not become symbols,
// because there is no bound on their number.
func (e *Encoder) isFreeText(at string) bool {
	path, err := codecs.ParsePath(at)
	if err != nil || e.rowType == nil {
		return false
	}
	for _, f := range e.rowType.Fields {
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
func (e *Encoder) addSymbol(ctx context.Context) (err error) {
	if e.rowType == nil {
		e.rowType, err = e.config.RowType(ctx)
		return err
	}
	pin, err := e.evolving.AddSymbol(ctx, *e.newSymbol)
	if err != nil {
		return fmt.Errorf("write to topic %q: %w", e.config.Sink.Format.Topic, err)
	}
	e.config.Sink.Format.Pin = pin
	return e.openFormat(ctx)
}
