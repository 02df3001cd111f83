package objectstore

import (
	"context"
	"path"
	"slices"
	"strings"
)

// IsPattern reports whether an address has one of the wildcards of Find.
func IsPattern(address string) bool { return strings.ContainsAny(address, "*?[") }

// Find returns the files in a folder and in all folders below it, sorted by name, and the store that has them.
//
// If pattern is true, the address may have the wildcards of path.Match, and ** for any number of folders. It selects
// files, and folders with all that is below them. The store is the folder before the first wildcard.
func Find(ctx context.Context, address string, pattern bool, o Options) (*Store, []Entry, error) {
	place, rest := address, "**"
	wildcard := strings.IndexAny(address, "*?[")
	if pattern = pattern && wildcard >= 0; pattern {
		at := strings.LastIndexByte(address[:wildcard], '/') + 1
		if place, rest = address[:at], strings.TrimRight(address[at:], "/"); place == "" {
			place = "./"
		}
	}
	s, err := New(place, o)
	if err != nil {
		return nil, nil, err
	}
	elements, prefix := strings.Split(rest, "/"), rest[:strings.IndexAny(rest, `*?[\`)]
	if !validPrefix(prefix) {
		prefix = ""
	}
	for _, deep := range []bool{false, true} {
		if !deep && (len(elements) > 1 || path.Ext(rest) == "") { // only a pattern like *.csv spares the folders below
			continue
		}
		all, err := s.list(ctx, prefix, deep)
		all = slices.DeleteFunc(all, func(e Entry) bool { return !matches(elements, strings.Split(e.Name, "/")) })
		if err != nil || len(all) > 0 {
			return s, all, err
		}
	}
	return s, nil, nil
}

// matches reports whether the elements of a pattern match those of a name, or of one of its folders.
func matches(pattern, name []string) bool {
	switch {
	case len(pattern) == 0:
		return true
	case len(name) == 0:
		return false
	case pattern[0] == "**":
		return matches(pattern[1:], name) || matches(pattern, name[1:])
	}
	ok, _ := path.Match(pattern[0], name[0]) // a malformed pattern matches nothing
	return ok && matches(pattern[1:], name[1:])
}
