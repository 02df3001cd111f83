package expr

import (
	"errors"
	"fmt"

	"leat/codecs"
	"leat/internal/suggest"
)

// The functions in this file apply a schema to the values inside arrays, whose kinds expressions do not check.

// withPathHint adds advice to the error for an unknown path, if the path takes a member of an array or of a time.
func withPathHint(err error, s Scope, path codecs.Path) error {
	if _, ok := errors.AsType[*codecs.NoFieldError](err); !ok {
		return err
	}
	steps := path.Steps()
	for i := 1; i < len(steps); i++ {
		array, member := codecs.NewPath(steps[:i]...), codecs.NewPath(steps[i])
		t := s.Type(array).Of
		switch items := t.Items; {
		case t.WellKnown == codecs.ProtoDuration,
			t.Logical != codecs.NoLogical && t.Kinds.Values() == codecs.Kinds(codecs.Int):
			return fmt.Errorf("%w; times and durations are read as whole milliseconds: write %s", err, FieldText(array))
		case items == nil || steps[i].IsIndex:
		case items.Leads(member):
			return fmt.Errorf(`%w; map(%s, %s) has that field of each element, and "unnest": [{"path": %q, "as": "e"}] `+
				`makes a row of each, with one more element for each inner array`,
				err, FieldText(array), elementText(member), array)
		case items.Leads(codecs.MemberPath("key")) && items.Leads(codecs.MemberPath("value")):
			return fmt.Errorf(`%w; write find(%s, .key == %q).value`, err, FieldText(array), steps[i].Member)
		}
	}
	return err
}

// unknownFields describes each field that e reads in an element or a computed object, and that the schema
// does not have.
func (e *Expr) unknownFields() (mistakes []string) {
	if e.op != opEach && e.op != opPart || e.sql != nil || e.args[0].changes != nil {
		return nil
	}
	t := e.args[0].Type()
	if e.op == opEach {
		t = t.Items
	}
	for i := 0; t != nil && i < len(e.elements); i++ {
		_, err := t.At(e.elements[i])
		if no, ok := errors.AsType[*codecs.NoFieldError](err); ok && no.Reason == "" {
			name := no.Path.Steps()[no.Step].Member
			mistakes = append(mistakes, fmt.Sprintf("there is no field %q, so it is always null%s", name,
				suggest.DidYouMean(name, no.Nearest)))
		}
	}
	return mistakes
}
