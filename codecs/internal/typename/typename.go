// Package typename resolves short names of Protobuf messages and Avro records.
package typename

import (
	"fmt"
	"slices"
	"strings"

	"leat/codecs"
	"leat/internal/lists"
)

// Matches returns the full names that name can stand for: name itself if it is in the list, otherwise those that end
// with it after a dot. A leading dot marks name as a full name.
func Matches(name string, full []string) (found []string) {
	if exact := strings.TrimPrefix(name, "."); slices.Contains(full, exact) {
		return []string{exact}
	}
	for _, candidate := range full {
		if strings.HasSuffix(candidate, "."+name) {
			found = append(found, candidate)
		}
	}
	return found
}

// Resolve returns the only result of Matches. lacks begins the error if there is none, as in "the schema has no
// message".
func Resolve(name string, full []string, lacks string) (string, error) {
	switch found := Matches(name, full); len(found) {
	case 1:
		return found[0], nil
	case 0:
		var short []string
		for _, candidate := range full {
			parts := strings.Split(candidate, ".")
			short = append(short, strings.Join(parts[max(0, len(parts)-1-strings.Count(name, ".")):], "."))
		}
		hint := codecs.Meant(name, short)
		if hint == "" && len(full) > 0 {
			hint = "; it has " + list(full)
		}
		return "", fmt.Errorf("%s %q%s", lacks, name, hint)
	default:
		return "", fmt.Errorf("the name %q is ambiguous: write one of %s", name, list(found))
	}
}

func list(names []string) string { return lists.Brief(names, 8) }
