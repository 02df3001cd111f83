package latest

import (
	"cmp"
	"crypto/sha256"
	"encoding/base64"
	"strings"

	"leat/codecs"
)

// Place is the position of a row in an order: the canonical keys of the value by which it is sorted, and of its group.
// The zero Place is before all rows.
//
// A place is sent back in a URL, so long keys are shortened. Values that agree in their first maxKeyBytes bytes count
// as equal, and groups that do are ordered by a hash.
type Place struct{ By, Group string }

const maxKeyBytes = 1 << 10

// shortValue returns Place.By for the canonical key of a value.
func shortValue(key []byte) []byte { return key[:min(len(key), maxKeyBytes)] }

// shortGroup returns Place.Group for the canonical key of a group.
func shortGroup(key []byte) []byte {
	if len(key) < maxKeyBytes {
		return key
	}
	sum := sha256.Sum256(key)
	return append(key[:maxKeyBytes:maxKeyBytes], sum[:]...)
}

// shortened begins the text of a place in which a key was shortened. It is followed by the two parts, with a dot
// between them. Other places are written as one part, because a complete key shows where it ends.
const shortened = "."

// ParsePlace returns the place of which text is the String.
func ParsePlace(text string) (Place, error) {
	if rest, ok := strings.CutPrefix(text, shortened); ok {
		first, second, _ := strings.Cut(rest, ".")
		by, err := base64.RawURLEncoding.DecodeString(first)
		group, other := base64.RawURLEncoding.DecodeString(second)
		return Place{string(by), string(group)}, cmp.Or(err, other)
	}
	both, err := base64.RawURLEncoding.DecodeString(text)
	if err != nil {
		return Place{}, err
	}
	_, group, err := codecs.DecodeKey(both)
	if err != nil {
		return Place{}, err
	}
	return Place{string(shortValue(both[:len(both)-len(group)])), string(shortGroup(group))}, nil
}

// String returns the place as text for clients.
func (p Place) String() string {
	encode := func(s string) string { return base64.RawURLEncoding.EncodeToString([]byte(s)) }
	if len(p.By) >= maxKeyBytes || len(p.Group) >= maxKeyBytes {
		return shortened + encode(p.By) + "." + encode(p.Group)
	}
	return encode(p.By + p.Group)
}

// null is the canonical key of a value that is missing.
var null = string(codecs.AppendKey(nil, codecs.NullValue()))

// Before reports whether p is before other.
func (p Place) Before(other Place, descending bool) bool { return p.compare(other, descending) < 0 }

// compare compares places. Rows without a value are last in both directions, and rows with equal values are by group.
func (p Place) compare(other Place, descending bool) int {
	c := strings.Compare(p.By, other.By)
	switch {
	case c == 0:
		return strings.Compare(p.Group, other.Group)
	case p.By == "", other.By == "":
		return c
	case p.By == null, other.By == null:
		return -c // null has the least key
	case descending:
		return -c
	}
	return c
}
