package jsonb

import (
	"slices"
	"strconv"
	"strings"

	"leat/codecs"
)

// Member returns a member of an object, or SQL's null.
func Member(v codecs.Value, name string) codecs.Value {
	found := codecs.NullValue()
	if v.Kind == codecs.Object {
		for own, part := range v.Parts() {
			if own == name {
				found = FromPart(part)
			}
		}
	}
	return found
}

// Len returns the number of elements of an array.
func Len(v codecs.Value) (n int64) {
	for range v.Parts() {
		n++
	}
	return n
}

// Element returns an element of an array, or SQL's null. The first has the index 0, and the last also -1. A scalar
// counts as an array of itself.
func Element(v codecs.Value, index int64) codecs.Value {
	switch {
	case isScalar(v) && (index == 0 || index == -1):
		return v
	case v.Kind != codecs.Array:
		return codecs.NullValue()
	case index < 0:
		index += Len(v)
	}
	for _, part := range v.Parts() {
		if index--; index == -1 {
			return FromPart(part)
		}
	}
	return codecs.NullValue()
}

func indexOf(step string) (index int, ok bool) {
	n, err := strconv.ParseInt(strings.TrimLeft(step, " "), 10, 32)
	return int(n), err == nil
}

// At follows a path of texts, which are names or indexes. It returns SQL's null if there is nothing.
func At(v codecs.Value, path []codecs.Value) codecs.Value {
	for _, step := range path {
		if step.IsNull() || isScalar(v) {
			return codecs.NullValue()
		}
		if v.Kind == codecs.Object {
			v = Member(v, step.Str)
		} else if index, ok := indexOf(step.Str); ok {
			v = Element(v, int64(index))
		} else {
			return codecs.NullValue()
		}
	}
	return v
}

// keyOf returns what ? and - look for in a part: the name of a member, or the text of an element.
func keyOf(parent codecs.Kind, name string, part codecs.Value) (key string, ok bool) {
	if parent == codecs.Object {
		return name, true
	}
	return part.Str, part.Kind == codecs.String
}

func setOf(keys []codecs.Value) map[string]bool {
	set := make(map[string]bool, len(keys))
	for _, key := range keys {
		if !key.IsNull() {
			set[key.Str] = true
		}
	}
	return set
}

// Has reports whether any or all of some texts are names of v's members, elements of v, or v itself.
func Has(v codecs.Value, keys []codecs.Value, all bool) bool {
	missing := setOf(keys)
	wanted := len(missing)
	if v.Kind == codecs.String {
		delete(missing, v.Str)
	}
	for name, part := range v.Parts() {
		if key, ok := keyOf(v.Kind, name, part); ok {
			delete(missing, key)
		}
	}
	return all && len(missing) == 0 || !all && len(missing) < wanted
}

// Contains is the operator @>. It has to try each object of one array with each of the other, so it counts its work
// with spend, and ends with the first error of that.
func Contains(a, b codecs.Value, spend func(steps int) error) (bool, error) {
	whole, part := treeOf(a), treeOf(b)
	if a.Kind == codecs.Array && isScalar(b) {
		part = codecs.Tree{Value: whole.Value, Parts: []codecs.Tree{part}}
	}
	s := search{count: spend}
	found := s.contains(&whole, &part)
	return found, s.err
}

type search struct {
	count func(steps int) error
	err   error
}

// spend counts a look at a part, and reports whether the search may go on.
func (s *search) spend(t *codecs.Tree) bool {
	const partWork = 32
	if s.err == nil {
		s.err = s.count(partWork + len(t.Name) + len(t.Str))
	}
	return s.err == nil
}

func (s *search) contains(a, b *codecs.Tree) bool {
	switch {
	case !s.spend(a) || !s.spend(b) || kindOf(a.Value) != kindOf(b.Value):
		return false
	case isScalar(a.Value):
		return codecs.Compare(a.Value, b.Value) == 0
	case a.Kind == codecs.Array:
		return s.containsElements(a.Parts, b.Parts)
	}
	for i := range b.Parts {
		at, ok := slices.BinarySearchFunc(a.Parts, b.Parts[i], byName)
		if !s.spend(&b.Parts[i]) || !ok || !s.contains(&a.Parts[at], &b.Parts[i]) {
			return false
		}
	}
	return true
}

func (s *search) containsElements(have, want []codecs.Tree) bool {
	var key []byte
	var nested []*codecs.Tree
	missing := map[string]bool{}
	for i := range want {
		if s.spend(&want[i]) && isScalar(want[i].Value) {
			key = codecs.AppendKey(key[:0], want[i].Value)
			missing[string(key)] = true
		}
	}
	for i := range have {
		if s.spend(&have[i]) && isScalar(have[i].Value) {
			key = codecs.AppendKey(key[:0], have[i].Value)
			delete(missing, string(key))
		} else {
			nested = append(nested, &have[i])
		}
	}
	for i := range want {
		holds := func(t *codecs.Tree) bool { return s.contains(t, &want[i]) }
		if len(missing) > 0 || !isScalar(want[i].Value) && !slices.ContainsFunc(nested, holds) {
			return false
		}
	}
	return true
}
