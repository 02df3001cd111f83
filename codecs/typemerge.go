package codecs

import "slices"

// Merged returns the type of values that have either of two types. Unlike Or, it also merges the types of their
// contents: objects get the members of both, and a member that only one has is optional. Both types must be complete.
func (t *Type) Merged(other *Type) *Type { return merger{}.merge(t, other) }

// merger has the results for the pairs of types that have been merged, and nil for those that are being merged.
type merger map[[2]*Type]*Type

// maxMerged bounds the work for large schemas. The contents of further pairs are unknown.
const maxMerged = 10_000

func (m merger) merge(a, b *Type) *Type {
	if a == b {
		return a
	}
	pair := [2]*Type{a, b}
	done, seen := m[pair]
	if done != nil {
		return done
	}
	both := a.Or(b)
	if seen || len(m) >= maxMerged { // seen: two different recursive types
		return both
	}
	m[pair] = nil
	if a.Kinds.Has(Object) && b.Kinds.Has(Object) && both.Fields == nil && both.Values == nil {
		both.Fields, both.Values = m.members(a, b)
	}
	switch inA, inB := a.Kinds.Has(Array), b.Kinds.Has(Array); {
	case inA && inB:
		both.Items, both.Second = m.known(a.Items, b.Items), m.known(a.Second, b.Second)
	case inA:
		both.Second = a.Second
	case inB:
		both.Second = b.Second
	}
	m[pair] = both
	return both
}

// known merges two types, each of which is nil if it is unknown.
func (m merger) known(a, b *Type) *Type {
	if a == nil || b == nil {
		return nil
	}
	return m.merge(a, b)
}

// members returns Fields and Values for the objects of two types.
func (m merger) members(a, b *Type) (fields []TypeField, values *Type) {
	if a.Fields == nil || b.Fields == nil {
		return nil, m.known(m.anyMember(a), m.anyMember(b))
	}
	places := make(map[string]int, len(a.Fields))
	fields = slices.Grow([]TypeField{}, len(a.Fields))
	for i, f := range a.Fields {
		places[f.Name] = i
		fields = append(fields, TypeField{Name: f.Name, Type: f.Type.With(Kinds(Missing))})
	}
	for _, f := range b.Fields {
		if i, common := places[f.Name]; common {
			fields[i].Type = m.merge(a.Fields[i].Type, f.Type)
		} else {
			fields = append(fields, TypeField{Name: f.Name, Type: f.Type.With(Kinds(Missing))})
		}
	}
	return fields, nil
}

// AnyMember returns a type for all members that the objects of type t can have; nil if it is unknown.
func (t *Type) AnyMember() *Type { return merger{}.anyMember(t) }

func (m merger) anyMember(t *Type) *Type {
	if t.Fields == nil {
		return t.Values
	}
	all := &Type{}
	for _, f := range t.Fields {
		all = m.merge(all, f.Type)
	}
	return all.Without(Kinds(Missing))
}
