package expr

import (
	"errors"
	"fmt"

	"leat/codecs"
)

// Paths into computed values and into the elements of arrays are not checked against their types. A path into a
// google.protobuf.Any is the exception, because the planner unpacks such values only after the query has been refused.

// CheckAny returns an error if a path within values of type t needs the content of an Any that is not
// unpacked. t may be nil.
func CheckAny(t *codecs.Type, path codecs.Path) error {
	if t == nil || t.Leads(path) {
		return nil
	}
	_, err := t.At(path)
	missing, ok := errors.AsType[*codecs.NoFieldError](err)
	if !ok {
		return nil
	}
	steps := path.Steps()
	if parent, err := t.At(codecs.NewPath(steps[:missing.Step]...)); err != nil || parent.Name != codecs.PackedAny {
		return nil
	}
	return fmt.Errorf("%s is inside an Any, which only a query that reads its topic can unpack", FieldText(path))
}

// checkAny applies CheckAny to the paths in e that no Scope has resolved.
func (e *Expr) checkAny(fields fieldTypes) error {
	for _, a := range e.args {
		if err := a.checkAny(fields); err != nil {
			return err
		}
	}
	if e.op != opEach && e.op != opPart && e.op != opHasPart {
		return nil
	}
	args := make([]inferred, len(e.args))
	for i, a := range e.args {
		args[i] = a.infer(fields)
	}
	if e.op != opEach {
		return CheckAny(args[0].of, e.elements[0])
	}
	for _, path := range e.elements {
		if err := CheckAny(args[0].of.Items, path); err != nil {
			return err
		}
	}
	return e.body.checkAny(e.elementTypes(args))
}
