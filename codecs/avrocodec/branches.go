package avrocodec

import "slices"

// IsUnion reports whether the schema is a union. Each record then begins with the index of its branch, as a long.
func (s *Schema) IsUnion() bool { return s.root.kind == union }

// RecordNames returns the full name of each branch of a union, or else of the schema itself. The name of a type that
// is not a record is "".
func (s *Schema) RecordNames() []string {
	roots := []*node{s.root}
	if s.IsUnion() {
		roots = s.root.branches
	}
	names := make([]string, len(roots))
	for i, n := range roots {
		if n.kind == record {
			names[i] = n.name
		}
	}
	return names
}

// Branch returns the schema of the type with an index in RecordNames, for values without the index of a branch. It
// keeps the canonical form and the fingerprint of s.
func (s *Schema) Branch(index int) *Schema {
	if !s.IsUnion() {
		return s
	}
	branch := *s
	branch.root = s.root.branches[index]
	return &branch
}

// HasAlias reports whether the schema is a named type with a full name among its aliases.
func (s *Schema) HasAlias(name string) bool { return slices.Contains(s.root.aliases, name) }
