package statecompat

import (
	"fmt"
	"slices"

	"leat/queries/relation"
	"leat/queries/spec"
)

// The identity of a pattern is its key, and the number, repetition and values of its steps. The stored attempts and
// alarms do not depend on the conditions, and each of them has its own deadline.

// ofPattern judges the edit of a field in "pattern".
func (s stageEdit) ofPattern(e spec.Edit) Change {
	var c Change
	switch field := e.PatternField(); field.Name {
	case "when":
		c = kept("applies to further rows; attempts and firing alarms stay")
	case "for":
		c = kept("applies to the attempts that begin from now on; firing alarms stay")
	case "within":
		c = kept("applies to the attempts that begin from now on; firing alarms stay, and a shorter time applies to " +
			"them from their next row")
	case "clear":
		return s.ofClear(field)
	case "pattern":
		return needsRebuild("changes what the state means")
	case "by":
		return needsRebuild("changes the keys of the attempts")
	default:
		return needsRebuild("changes the steps that the attempts are in")
	}
	return s.withInputsOfPattern(c)
}

// ofClear judges the edit of "clear". Adding it gives the results the field "state".
func (s stageEdit) ofClear(field *spec.Node) Change {
	had := s.before.Spec.At.Member("pattern").Member(field.Name) != nil
	has := s.after.Spec.At.Member("pattern").Member(field.Name) != nil
	switch {
	case !has:
		return needsRebuild("would leave the firing alarms without an end")
	case had:
		return s.withInputsOfPattern(kept("applies to further rows; attempts and firing alarms stay"))
	}
	c := s.ofSelect()
	if c.State == Kept {
		c.Effect = "makes further matches alarms"
	}
	return s.withoutNewInputs(c)
}

// withInputsOfPattern returns c, unless the edited condition changes the rows that a join or another step before the
// pattern stores.
func (s stageEdit) withInputsOfPattern(c Change) Change {
	if !relation.Has[relation.Pattern](s.after.Rows) { // it is in an implicit stage, which Compare checks at the end
		return c
	}
	if inputs := s.ofStreamStep(); inputs.State != Kept || inputs.Effect == extendsJoin {
		return s.withoutNewInputs(inputs)
	}
	return s.withoutNewInputs(c)
}

// withoutNewInputs returns c, unless the conditions read fields that the waiting rows lack.
func (s stageEdit) withoutNewInputs(c Change) Change {
	isStored := func(name string) bool { return slices.Contains(s.before.PatternInputs, name) }
	if added := slices.DeleteFunc(slices.Clone(s.after.PatternInputs), isStored); c.State == Kept && len(added) > 0 {
		return needsRebuild(fmt.Sprintf("tests %s, which the waiting rows lack", spec.QuotedList(added)))
	}
	return c
}
