// Package masks finds misspelt masks. A mask drops or replaces a field of a row whose other fields are kept, so a mask
// with a wrong name lets the value through.
package masks

import (
	"fmt"
	"slices"
	"strings"

	"leat/codecs"
	"leat/internal/suggest"
)

// Path has the names of the members that lead to a field. It passes through arrays, to each of their elements.
type Path []string

func (p Path) String() string { return strings.Join(p, ".") }

// HasPrefix reports whether p is prefix, or leads to a part of it.
func (p Path) HasPrefix(prefix Path) bool {
	return len(p) >= len(prefix) && slices.Equal(p[:len(prefix)], prefix)
}

// Mask is a field that a query hides.
type Mask struct {
	Path Path
	// Named has the fields that the query drops or sets. None of them is what Path was meant to be.
	Named []Path
}

// Check returns an error if an object lacks the field of the mask, and has one whose name it misspells.
func (m Mask) Check(object codecs.Value) error {
	if _, meant := m.Find(object, Misspells); meant != nil {
		return m.Mistake(meant)
	}
	return nil
}

// Mistake returns the error for a mask that was meant for another field.
func (m Mask) Mistake(meant Path) error {
	return fmt.Errorf(`"select" hides %s, which is missing, and keeps %s: correct the name, or list %[2]s in "select" `+
		`too, with its own value if it may be shown`, m.Path, meant)
}

// Find reports whether v has the field of the mask. meant is a field with a similar name in an object that lacks it, or
// nil.
func (m Mask) Find(v codecs.Value, similar func(written, name string) bool) (found bool, meant Path) {
	return m.find(v, 0, similar)
}

func (m Mask) find(v codecs.Value, depth int, similar func(written, name string) bool) (found bool, meant Path) {
	if depth == len(m.Path) {
		return true, nil
	}
	if v.Kind != codecs.Object && v.Kind != codecs.Array {
		return false, nil
	}
	written := m.Path[depth]
	for name, part := range v.Parts() {
		switch rest, begins := strings.CutPrefix(name, written); {
		case v.Kind == codecs.Array:
			has, other := m.find(part, depth, similar)
			found = found || has
			if meant == nil {
				meant = other
			}
		case name == written:
			return m.find(part, depth+1, similar)
		case begins && rest[0] == '.': // a name with dots stands for several steps
			return true, nil
		case meant == nil && similar(written, name):
			if other := slices.Concat(m.Path[:depth], Path{name}, m.Path[depth+1:]); !m.Names(other) {
				meant = other
			}
		}
	}
	return found, meant
}

// Names reports whether the query drops or sets a field, or an object around it.
func (m Mask) Names(field Path) bool { return slices.ContainsFunc(m.Named, field.HasPrefix) }

var withoutSeparators = strings.NewReplacer("_", "", "-", "", " ", "")

// Misspells reports whether two different names are very unlikely to be those of two fields. They differ in case and
// separators, or by one slip of the hand. Plurals, numbers and another last letter, as in temp_f, are not slips.
func Misspells(written, name string) bool {
	const (
		minSwapped  = 3
		minOmitted  = 5
		minReplaced = 7
	)
	if max(len(written), len(name)) > min(len(written), len(name))+2 ||
		strings.HasPrefix(written, "_") != strings.HasPrefix(name, "_") { // _id is metadata beside id
		return false
	}
	a, b := strings.ToLower(withoutSeparators.Replace(written)), strings.ToLower(withoutSeparators.Replace(name))
	if len(a) > len(b) {
		a, b = b, a
	}
	if a == b {
		return true
	}
	at := 0 // of the first difference
	for at < len(a) && a[at] == b[at] {
		at++
	}
	isLast := at == len(b)-1
	switch {
	case b[at] >= '0' && b[at] <= '9':
		return false
	case len(a) < len(b):
		return a[at:] == b[at+1:] && len(b) >= minOmitted && (!isLast || b[at] != 's')
	case a[at+1:] == b[at+1:]:
		return len(b) >= minReplaced && !isLast
	}
	return a[at] == b[at+1] && a[at+1] == b[at] && a[at+2:] == b[at+2:] && len(b) >= minSwapped
}

// Resembles is wider than Misspells. It is for a field that no record is known to have.
func Resembles(written, name string) bool {
	return Misspells(written, name) ||
		len(written) > 2 && suggest.DidYouMean(written, []string{strings.ToLower(name)}) != ""
}
