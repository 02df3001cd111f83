package codecs

import "slices"

// WithElements returns the path of an array of which the caller reads only the length, and the values at paths within
// each element. These must be distinct, and may have element paths themselves. A decoder may then return a packed array
// (see package packed) instead of JSON text. Steps, Equal and String ignore element paths.
func (p Path) WithElements(paths []Path) Path { return Path{steps: p.steps, elements: &paths} }

// Elements returns the argument of WithElements. ok is false for other paths.
func (p Path) Elements() (paths []Path, ok bool) {
	if p.elements == nil {
		return nil, false
	}
	return *p.elements, true
}

// ID is like String, but includes the element paths. Columns with the same ID are interchangeable.
func (p Path) ID() string {
	id := p.String()
	if paths, ok := p.Elements(); ok {
		id += "{"
		for _, e := range paths {
			id += e.ID() + ","
		}
		id += "}"
	}
	return id
}

// Packable removes the element paths of each array that another path reads too, as a whole or in part. It does not
// modify paths.
func Packable(paths []Path) []Path {
	return withoutElements(paths, func(array Path) bool {
		readers := 0
		for _, p := range paths {
			if n := len(array.steps); len(p.steps) >= n && slices.Equal(p.steps[:n], array.steps) {
				readers++
			}
		}
		return readers > 1
	})
}

// withoutElements returns a copy of paths in which the arrays that need text have no element paths.
func withoutElements(paths []Path, needsText func(array Path) bool) []Path {
	paths = slices.Clone(paths)
	for k, p := range paths {
		if p.elements != nil && needsText(p) {
			paths[k].elements = nil
		}
	}
	return paths
}

// hasJoinedElements reports whether an element path of p, at any depth, has alternatives by Path.Joined.
func (p Path) hasJoinedElements(leads func(Path) bool) bool {
	paths, _ := p.Elements()
	return slices.ContainsFunc(paths, func(e Path) bool {
		e.steps = slices.Concat(p.steps, []Step{{IsIndex: true}}, e.steps)
		return len(e.Joined(leads)) > 0 || e.hasJoinedElements(leads)
	})
}
