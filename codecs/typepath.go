package codecs

import (
	"fmt"
	"slices"
)

// At returns the type of the values at a path. Its kinds include Missing if a value of type t may lack the path. This
// is the case for elements of arrays and entries of maps, and if a value on the path may be null or the path exists
// only in some branches of a union. The error is a *NoFieldError if no value has the path.
func (t *Type) At(path Path) (*Type, error) {
	w := t.follow(path)
	if len(w.found) == 0 {
		return nil, w.noField(path)
	}
	all := w.found[0]
	for _, other := range w.found[1:] {
		all = all.Or(other)
	}
	if w.missing {
		all = all.With(Kinds(Missing))
	}
	return all, nil
}

// Leads reports whether values of type t can have a value at path, that is, whether At returns no error.
func (t *Type) Leads(path Path) bool { return len(t.follow(path).found) > 0 }

// follow follows the steps of a path until one leads nowhere.
func (t *Type) follow(path Path) walk {
	w := walk{found: []*Type{t}}
	for k, step := range path.Steps() {
		next := walk{step: step, number: k, missing: w.missing}
		for _, one := range w.found {
			next.into(one)
		}
		if w = next; len(w.found) == 0 {
			break
		}
	}
	return w
}

// walk is one step of a path, which may start from several types.
type walk struct {
	step    Step
	number  int // index of the step
	found   []*Type
	missing bool    // the value may be missing
	objects []*Type // object types without the member
	dead    KindSet // kinds of the types to which the step does not apply
}

func (w *walk) into(t *Type) {
	if t.Branches != nil {
		for _, b := range t.Branches {
			w.into(b)
		}
		return
	}
	kind, inside := Object, t.Values
	if w.step.IsIndex {
		kind, inside = Array, t.Items
	}
	w.missing = w.missing || t.Kinds != Kinds(kind) || t.Fields == nil || w.step.IsIndex
	switch {
	case !t.Kinds.Has(kind):
		w.dead |= t.Cells()
	case inside != nil:
		w.find(inside)
	case w.step.IsIndex || t.Fields == nil:
		w.find(UnknownType())
	default:
		i := slices.IndexFunc(t.Fields, func(f TypeField) bool { return f.Name == w.step.Member })
		if i < 0 {
			w.missing, w.objects = true, append(w.objects, t)
			return
		}
		w.find(t.Fields[i].Type)
	}
}

// find adds t to the found types, unless it is there already.
func (w *walk) find(t *Type) {
	if !slices.Contains(w.found, t) {
		w.found = append(w.found, t)
	}
}

func (w *walk) noField(path Path) error {
	e := &NoFieldError{Path: path, Step: w.number}
	var names []string
	for _, t := range w.objects {
		for _, f := range t.Fields {
			names = append(names, f.Name)
		}
	}
	e.Nearest = NearestNames(w.step.Member, names)
	if len(w.objects) > 0 {
		return e
	}
	what, lacks := "a record", "fields"
	if w.number > 0 {
		what = fmt.Sprintf("%q", NewPath(path.Steps()[:w.number]...))
	}
	if w.step.IsIndex {
		lacks = "elements"
	}
	e.Reason = fmt.Sprintf("%s is %s and has no %s", what, w.dead.Values(), lacks)
	return e
}
