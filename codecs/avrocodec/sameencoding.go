package avrocodec

// SameEncoding reports whether a record of s is also one of other, with the same meaning. The canonical form is not
// enough for that, because it leaves out logical types.
func (s *Schema) SameEncoding(other *Schema) bool {
	return s.canonical == other.canonical && sameLogicalTypes(s.root, other.root, map[*node]bool{})
}

// sameLogicalTypes compares two types that have the same canonical form.
func sameLogicalTypes(a, b *node, seen map[*node]bool) bool {
	if seen[a] {
		return true
	}
	seen[a] = true
	if a.meant != b.meant || a.scale != b.scale || a.digits != b.digits {
		return false
	}
	for i := range a.fields {
		if !sameLogicalTypes(a.fields[i].node, b.fields[i].node, seen) {
			return false
		}
	}
	for i := range a.branches {
		if !sameLogicalTypes(a.branches[i], b.branches[i], seen) {
			return false
		}
	}
	return a.items == nil || sameLogicalTypes(a.items, b.items, seen)
}
