package postgres

import "slices"

// identityDifference compares what release 0.4 has stored in place of the versions, except for the files.
func (s shape) identityDifference(other shape) string {
	gone := func(label string) bool {
		_, found := slices.BinarySearch(other.Labels, label)
		return !found
	}
	switch {
	case slices.ContainsFunc(s.Labels, gone):
		return typesChanged
	case s.Identity.Table == other.Identity.Table || other.Identity.Extends(s.Identity):
		return ""
	case s.Parted && s.Identity.Root == other.Identity.Root:
		return partitionsChanged
	}
	return membershipChanged
}
