package functions

import (
	"fmt"
	"slices"
	"strings"

	"leat/codecs"
)

// Edit returns the function that changes the field at a path without indexes. Its arguments are an object, the text of
// the path, and the new value. Without a value, it removes the field. adds says whether an object that lacks the field
// gets it. Expressions cannot name the function.
func Edit(path codecs.Path, adds bool) *Function {
	eval := func(args []codecs.Value) (codecs.Value, error) {
		if len(args) == 2 {
			return edited(args[0], path.Steps(), nil, adds)
		}
		return edited(args[0], path.Steps(), &args[2], adds)
	}
	return &Function{
		Name: "edit", Args: []Arg{anything("o"), text("path"), anything("x").optional()}, Result: KindObject, Nulls: true,
		Eval: Many(eval), Work: 4,
		Type: func(args []Operand) *codecs.Type {
			if len(args) == 2 {
				return editedType(args[0].Type, path.Steps(), nil)
			}
			return editedType(args[0].Type, path.Steps(), written(args[2].Type))
		},
	}
}

// edited returns o with a value at a path, or without that field if value is nil. It creates no parents, and does not
// add a field only to make it null.
func edited(o codecs.Value, path []codecs.Step, value *codecs.Value, adds bool) (_ codecs.Value, err error) {
	if o.IsNull() {
		return o, nil
	}
	if o.Kind != codecs.Object {
		return o, fmt.Errorf("the parent of %q is %s, not an object", path[0].Member, o.Kind)
	}
	var w objectWriter
	found := false
	for name, v := range o.Parts() {
		switch rest, matches := cutName(path, name); {
		case !matches && isBelow(path, name):
			continue
		case !matches:
		case len(rest) > 0:
			if v, err = edited(v, rest, value, adds); err != nil {
				return o, err
			}
		case value == nil:
			continue
		default:
			v, found = *value, true
		}
		w.add(name, v)
	}
	if adds && !found && len(path) == 1 && value != nil && !value.IsNull() {
		w.add(path[0].Member, *value)
	}
	result, err := w.value()
	return result.WithDetail(o.Detail()), err
}

// cutName returns the steps after a member. As in the JSON decoder, a name with dots stands for several steps.
func cutName(path []codecs.Step, name string) (rest []codecs.Step, ok bool) {
	for i, step := range path {
		if name == step.Member {
			return path[i+1:], true
		}
		if name, ok = strings.CutPrefix(name, step.Member+"."); !ok {
			break
		}
	}
	return nil, false
}

// isBelow reports whether a name with dots stands for a part of the field at path.
func isBelow(path []codecs.Step, name string) (is bool) {
	for _, step := range path {
		if name, is = strings.CutPrefix(name, step.Member+"."); !is {
			break
		}
	}
	return is
}

// editedType returns the type of the results of edited.
func editedType(t *codecs.Type, path []codecs.Step, value *codecs.Type) *codecs.Type {
	if len(path) == 0 {
		return value
	}
	if !t.Kinds.Has(codecs.Object) {
		return t
	}
	result := *t
	result.WellKnown = ""
	result.Branches = nil
	for _, branch := range t.Branches {
		result.Branches = append(result.Branches, editedType(branch, path, value))
	}
	result.Fields = slices.Clone(t.Fields)
	for i, f := range t.Fields {
		if rest, matches := cutName(path, f.Name); matches {
			result.Fields[i].Type = editedType(f.Type, rest, value)
		}
	}
	result.Fields = slices.DeleteFunc(result.Fields, func(f codecs.TypeField) bool { return f.Type == nil })
	if t.Values != nil {
		if entry := editedType(t.Values, path[1:], value); entry != nil {
			result.Values = t.Values.Merged(entry)
		}
	}
	return &result
}
