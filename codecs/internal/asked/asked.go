// Package asked arranges the requested paths of a decoder as a tree, which the decoder follows while it reads a record.
package asked

import (
	"cmp"
	"slices"
	"strings"

	"leat/codecs"
	"leat/codecs/packed"
)

// Tree has the columns that are requested of a value and of its members and elements.
type Tree struct {
	Column   int32 // column of the value itself, or -1
	Members  []Part
	Elements []Part
	Packed   *Packed // if not nil, Column may have a packed array, and there are no parts
}

// Packed has the columns that are requested of each element of a packed array.
type Packed struct {
	Element *Tree
	Builder *packed.Builder
}

// Part has the columns that are requested of one member or element. The parts of a tree are sorted.
type Part struct {
	Step codecs.Step
	Tree *Tree
}

// New returns a tree without columns.
func New() *Tree { return &Tree{Column: -1} }

// Repeated lists the columns whose paths are also those of an earlier column.
type Repeated []struct{ from, to int32 }

// Of returns a tree in which column k is the value at paths[k]. again lists the columns with repeated paths, which are
// not in the tree.
func Of(paths []codecs.Path) (t *Tree, again Repeated) {
	t = New()
	for k, path := range codecs.Packable(paths) {
		if first := t.Add(path, int32(k)); first != int32(k) {
			again = append(again, struct{ from, to int32 }{first, int32(k)})
		}
	}
	return t, again
}

// Fill copies the cells of the repeated columns from the earlier columns with the same paths.
func (r Repeated) Fill(cols []codecs.Column) {
	for _, c := range r {
		cols[c.to].Copy(&cols[c.from])
	}
}

// Add adds a column for the value at path, and returns it. If the value already has a column, Add returns that one
// and changes nothing. The paths of a tree must be the result of codecs.Packable.
func (t *Tree) Add(path codecs.Path, column int32) (first int32) {
	for _, s := range path.Steps() {
		parts := &t.Members
		if s.IsIndex {
			parts = &t.Elements
		}
		at, found := find(*parts, s)
		if !found {
			*parts = slices.Insert(*parts, at, Part{s, New()})
		}
		t = (*parts)[at].Tree
	}
	if t.Column < 0 {
		t.Column = column
	}
	if paths, ok := path.Elements(); ok {
		element, _ := Of(paths)
		t.Packed = &Packed{element, packed.NewBuilder(len(paths))}
	}
	return t.Column
}

func find(parts []Part, s codecs.Step) (at int, found bool) {
	return slices.BinarySearchFunc(parts, s, func(p Part, s codecs.Step) int {
		return cmp.Or(cmp.Compare(p.Step.Index, s.Index), strings.Compare(p.Step.Member, s.Member))
	})
}

// Member returns the tree of a member, or nil if nothing is requested of it.
func (t *Tree) Member(name string) *Tree {
	if t != nil {
		if at, found := find(t.Members, codecs.Step{Member: name}); found {
			return t.Members[at].Tree
		}
	}
	return nil
}

// Columns returns the columns of the value and of everything in it.
func (t *Tree) Columns() []int32 {
	var all []int32
	if t.Column >= 0 {
		all = append(all, t.Column)
	}
	for _, p := range slices.Concat(t.Members, t.Elements) {
		all = append(all, p.Tree.Columns()...)
	}
	return all
}
