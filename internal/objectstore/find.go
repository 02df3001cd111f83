package objectstore

import (
	"cmp"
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
//
// Symbolic links to folders are not followed, because they may repeat files. They are returned if a match could be
// behind them, and so are broken links.
func Find(ctx context.Context, address string, pattern bool, o Options) (*Store, []Entry, error) {
	place, rest := address, "**"
	wildcard := strings.IndexAny(address, "*?[")
	if pattern = pattern && wildcard >= 0; pattern {
		at := strings.LastIndexByte(address[:wildcard], '/') + 1
		place, rest = address[:at], strings.TrimRight(address[at:], "/")
		place = cmp.Or(place, "./")
	}
	s, err := New(place, o)
	if err != nil {
		return nil, nil, err
	}
	if f, ok := s.backend.(*folder); ok {
		f.links = true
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
		all = slices.DeleteFunc(all, func(e Entry) bool {
			return !matches(elements, strings.Split(e.Name, "/"), e.Unfollowed)
		})
		if err != nil || len(all) > 0 {
			return s, all, err
		}
	}
	return s, nil, nil
}

// matches reports whether the elements of a pattern match those of a name, or of one of its folders. If open is true,
// the name may go on with any elements.
func matches(pattern, name []string, open bool) bool {
	switch {
	case len(pattern) == 0:
		return true
	case len(name) == 0:
		return open
	case pattern[0] == "**":
		return matches(pattern[1:], name, open) || matches(pattern, name[1:], open)
	}
	ok, _ := path.Match(pattern[0], name[0]) // a malformed pattern matches nothing
	return ok && matches(pattern[1:], name[1:], open)
}
