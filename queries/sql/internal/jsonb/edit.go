package jsonb

import (
	"slices"

	"leat/codecs"
	"leat/queries/sql/sqlstate"
)

func invalid(message string) error {
	return sqlstate.Errorf(sqlstate.InvalidParameterValue, "%s", message)
}

// Concat merges two objects. Otherwise it joins arrays, and takes any other value as an array of itself.
func Concat(a, b codecs.Value) (codecs.Value, error) {
	kind := codecs.Array
	if a.Kind == codecs.Object && b.Kind == codecs.Object {
		kind = codecs.Object
	}
	var parts []codecs.Tree
	for _, v := range [...]codecs.Value{a, b} {
		if v.Kind == kind {
			parts = append(parts, Parts(v)...)
		} else {
			parts = append(parts, codecs.Tree{Value: v})
		}
	}
	return Build(kind, parts)
}

// Without removes the members with some names, or the elements that are these texts.
func Without(v codecs.Value, keys []codecs.Value) (codecs.Value, error) {
	if isScalar(v) {
		return v, invalid("cannot delete from scalar")
	}
	set := setOf(keys)
	return Build(v.Kind, slices.DeleteFunc(Parts(v), func(t codecs.Tree) bool {
		key, ok := keyOf(v.Kind, t.Name, t.Value)
		return ok && set[key]
	}))
}

// WithoutElement removes the element with an index, as Element counts them.
func WithoutElement(v codecs.Value, index int) (codecs.Value, error) {
	if v.Kind != codecs.Array {
		return v, invalid("cannot delete from a jsonb " + TypeOf(v) + " by index")
	}
	parts := Parts(v)
	if at, found := position(index, len(parts)); found {
		parts = slices.Delete(parts, at, at+1)
	}
	return Build(v.Kind, parts)
}

// position returns where an array of some length has an element, or else its nearer end.
func position(index, length int) (at int, found bool) {
	if index < 0 {
		index += length
	}
	return min(max(index, 0), length), index >= 0 && index < length
}

// StripNulls removes the members that are null, at all depths.
func StripNulls(v codecs.Value) (codecs.Value, error) {
	t := treeOf(v)
	walk(&t, func(t *codecs.Tree) {
		if t.Kind == codecs.Object {
			t.Parts = slices.DeleteFunc(t.Parts, codecs.Tree.IsNull)
		}
	})
	return valueOf(t)
}

// Edit is a change at the end of a path.
type Edit uint8

// The edits. Those from Set on add a part that is missing.
const (
	Delete Edit = iota
	Replace
	Set
	InsertBefore
	InsertAfter
)

// Apply returns v with the edit. It changes nothing if a step before the last one leads nowhere.
func (e Edit) Apply(v codecs.Value, path []codecs.Value, part codecs.Value) (codecs.Value, error) {
	if isScalar(v) {
		return v, invalid("cannot change a path in a scalar")
	}
	root := treeOf(v)
	if len(root.Parts) == 0 && e < Set {
		return v, nil
	}
	t := &root
	for i, step := range path {
		at, found, err := locate(t, step, i+1)
		added := codecs.Tree{Name: step.Str, Value: part}
		switch last := i == len(path)-1; {
		case err != nil || isScalar(t.Value) || !found && (!last || e < Set):
			return v, err
		case !last:
			t = &t.Parts[at]
		case e == Delete:
			t.Parts = slices.Delete(t.Parts, at, at+1)
		case found && e <= Set:
			t.Parts[at] = added
		case found && t.Kind == codecs.Object:
			return v, invalid("cannot replace existing key")
		case found && e == InsertAfter:
			t.Parts = slices.Insert(t.Parts, at+1, added)
		default:
			t.Parts = slices.Insert(t.Parts, at, added)
		}
	}
	return valueOf(root)
}

// locate returns the position of the part that step n of a path names, or where it belongs.
func locate(t *codecs.Tree, step codecs.Value, n int) (at int, found bool, err error) {
	if step.IsNull() {
		err = sqlstate.Errorf(sqlstate.NullValueNotAllowed, "path element at position %d is null", n)
	} else if t.Kind != codecs.Array {
		at, found = slices.BinarySearchFunc(t.Parts, codecs.Tree{Name: step.Str}, byName)
	} else if index, ok := indexOf(step.Str); ok {
		at, found = position(index, len(t.Parts))
	} else {
		err = sqlstate.Errorf(sqlstate.InvalidTextRepresentation, "path element at position %d is not an integer: %s", n,
			codecs.Excerpt(step.Str))
	}
	return at, found, err
}
