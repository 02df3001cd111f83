// Package jsontext is a strict scanner for JSON text as defined in RFC 8259. It refuses invalid UTF-8, unpaired
// surrogate escapes, numbers beyond the range of float64, and nesting deeper than MaxDepth. It builds no tree and keeps
// no state: the functions take an index into the text and return the index after the part that they have read, or -1.
package jsontext

import (
	"bytes"
	"fmt"
	"unicode"
	"unicode/utf8"
)

// MaxDepth is the maximum nesting depth of arrays and objects.
const MaxDepth = 512

// Fault describes an error in the text: Reason in a few words of English, and Offset in bytes. Functions only write to
// it if they return -1.
type Fault struct {
	Reason string
	Offset int
}

// set sets the fault and returns -1.
func (f *Fault) set(offset int, reason string) int {
	f.Offset, f.Reason = offset, reason
	return -1
}

// Unexpected sets the fault for an unexpected byte b[at], or for an unexpected end of b, and returns -1. wanted
// describes what was expected.
func (f *Fault) Unexpected(b []byte, at int, wanted string) int {
	switch {
	case at >= len(b):
		return f.set(len(b), "the text ends where "+wanted+" is expected")
	case bytes.HasPrefix(b[at:], []byte("NaN")), bytes.HasPrefix(b[at:], []byte("Infinity")):
		return f.set(at, "JSON has no NaN or Infinity; write null instead")
	case b[at] > ' ' && b[at] < 0x7F:
		return f.set(at, fmt.Sprintf("%q where %s is expected", b[at], wanted))
	}
	if r, _ := utf8.DecodeRune(b[at:]); r != utf8.RuneError && unicode.IsPrint(r) {
		return f.set(at, fmt.Sprintf("%q where %s is expected", r, wanted))
	}
	return f.set(at, fmt.Sprintf("byte 0x%02X where %s is expected", b[at], wanted))
}
