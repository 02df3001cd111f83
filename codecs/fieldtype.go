package codecs

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"leat/internal/lists"
	"leat/internal/suggest"
)

// KindSet is a set of kinds, such as the kinds that the cells of a path can have by the schema. It contains Missing if
// rows may lack the path, and Null if the value may be an explicit null.
type KindSet uint16

// AnyKind is the set of all kinds, which is the type of every path without a schema.
const AnyKind KindSet = 1<<(Decimal+1) - 1

// AnyInt is the set of the integer kinds.
const AnyInt KindSet = 1<<Int | 1<<Uint

// Kinds returns the set of the given kinds.
func Kinds(kinds ...Kind) KindSet {
	var s KindSet
	for _, k := range kinds {
		s |= 1 << k
	}
	return s
}

// Has reports whether k is in the set.
func (s KindSet) Has(k Kind) bool { return s>>k&1 != 0 }

// Nullable reports whether a cell may be Null or Missing.
func (s KindSet) Nullable() bool { return s.Has(Null) || s.Has(Missing) }

// Values returns the set without Null and Missing.
func (s KindSet) Values() KindSet { return s &^ Kinds(Null, Missing) }

// String returns the names of the kinds for an error message: "int, float or null".
func (s KindSet) String() string {
	var names []string
	if s.Has(Uint) { // it has the same name as Int
		s = s&^Kinds(Uint) | Kinds(Int)
	}
	for _, k := range []Kind{Bool, Int, Float, Decimal, String, Bytes, Object, Array, Null, Missing} {
		if s.Has(k) {
			names = append(names, k.String())
		}
	}
	switch n := len(names); n {
	case 0:
		return "nothing"
	case 1:
		return names[0]
	default:
		return strings.Join(names[:n-1], ", ") + " or " + names[n-1]
	}
}

// NoFieldError is the error for a path at which no record of a schema can have a value.
type NoFieldError struct {
	Path Path
	// Step is the index of the first step that does not exist.
	Step int
	// Reason is the reason if the value before the step is neither an object nor an array, else it is empty.
	Reason string
	// Nearest has up to three existing names that resemble the requested one.
	Nearest []string
}

// Error implements error. The message has the path, the step and the names that resemble the requested one.
func (e *NoFieldError) Error() string {
	before := NewPath(e.Path.Steps()[:e.Step]...).String()
	switch {
	case e.Reason != "":
		return fmt.Sprintf("no field %q: %s", e.Path, e.Reason)
	case before == "":
		return fmt.Sprintf("no field %q in the schema%s", e.Path, e.nearest())
	}
	return fmt.Sprintf("no field %q in the schema: %q has no such field%s", e.Path, before, e.nearest())
}

func (e *NoFieldError) nearest() string {
	if len(e.Nearest) == 0 {
		return ""
	}
	return "; did you mean " + lists.Join(e.Nearest, ", ", strconv.Quote) + "?"
}

// NearestNames returns up to three of names that resemble name, the nearest first. They may differ from name in case
// and by a few insertions, deletions, substitutions and swaps.
func NearestNames(name string, names []string) []string {
	type ranked struct {
		name     string
		distance int
	}
	var near []ranked
	limit := 1 + len(name)/4
	for _, other := range names {
		if len(other) > len(name)+limit || len(name) > len(other)+limit {
			continue
		}
		if d := suggest.Distance(strings.ToLower(name), strings.ToLower(other)); d <= limit {
			near = append(near, ranked{other, d})
		}
	}
	slices.SortStableFunc(near, func(a, b ranked) int { return a.distance - b.distance })
	found := make([]string, 0, 3)
	for _, r := range near[:min(3, len(near))] {
		found = append(found, r.name)
	}
	return found
}

// Meant returns the end of an error message that suggests the one of names that is nearest to name, such as `; did you
// mean "id"?`. It is empty if none resembles name.
func Meant(name string, names []string) string {
	near := NearestNames(name, names)
	if len(near) == 0 {
		return ""
	}
	return fmt.Sprintf("; did you mean %q?", near[0])
}
