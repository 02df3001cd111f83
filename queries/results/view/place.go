package view

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/base64"
	"strings"

	"leat/codecs"
)

// place is the position of a row in an order: the canonical keys of the value by which it is sorted, and of its group.
// The zero place is before all rows.
//
// A place is sent back in a URL, so long keys are shortened. Values that agree in their first maxKeyBytes bytes count
// as equal, and groups that do are ordered by a hash.
type place struct{ by, group string }

const maxKeyBytes = 1 << 10

// shortValue returns place.by for the canonical key of a value.
func shortValue(key []byte) []byte { return key[:min(len(key), maxKeyBytes)] }

// shortGroup returns place.group for the canonical key of a group.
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

// parsePlace returns the place of which text is the String.
func parsePlace(text string) (place, error) {
	if rest, ok := strings.CutPrefix(text, shortened); ok {
		first, second, _ := strings.Cut(rest, ".")
		by, err := base64.RawURLEncoding.DecodeString(first)
		group, other := base64.RawURLEncoding.DecodeString(second)
		return place{string(by), string(group)}, cmp.Or(err, other)
	}
	both, err := base64.RawURLEncoding.DecodeString(text)
	if err != nil {
		return place{}, err
	}
	_, group, err := codecs.DecodeKey(both)
	if err != nil {
		return place{}, err
	}
	return place{string(shortValue(both[:len(both)-len(group)])), string(shortGroup(group))}, nil
}

// String returns the place as text for clients.
func (p place) String() string {
	encode := func(s string) string { return base64.RawURLEncoding.EncodeToString([]byte(s)) }
	if len(p.by) >= maxKeyBytes || len(p.group) >= maxKeyBytes {
		return shortened + encode(p.by) + "." + encode(p.group)
	}
	return encode(p.by + p.group)
}

// null is the canonical key of a value that is missing.
const null = "\x01"

// The key of a place begins with one of these bytes, so rows without a value are last in both directions.
const (
	withValue    = 1
	withoutValue = 2
)

// appendPlace appends a key whose bytewise order is that of the places. Rows with equal values are ordered by group.
// The value ends with a zero byte, because one canonical key may be the beginning of another.
func appendPlace(dst, by, group []byte, descending bool) []byte {
	if string(by) == null {
		return append(append(dst, withoutValue), group...)
	}
	dst = append(append(append(dst, withValue), by...), 0)
	if descending {
		invert(dst[len(dst)-len(by)-1:])
	}
	return append(dst, group...)
}

// placeOf returns the place for which appendPlace has appended a key.
func placeOf(key, group []byte, descending bool) place {
	if key[0] == withoutValue {
		return place{null, string(group)}
	}
	by := bytes.Clone(key[1 : len(key)-len(group)-1])
	if descending {
		invert(by)
	}
	return place{string(by), string(group)}
}

func invert(key []byte) {
	for i := range key {
		key[i] = ^key[i]
	}
}
