package recordkey

import (
	"encoding/hex"
	"slices"
	"strings"
	"unicode/utf8"

	"leat/codecs"
	"leat/codecs/exact"
)

// The name of a key is its identity in a table. Spellings of one value share a name, and all other keys have different
// ones. Where decoding loses information, the name falls back to the stored bytes. Tables store names, so a change
// has to raise the revision of queries over tables.

// AppendName appends the name of the key. A key without structure is its own name, so 1 and 01 are different keys.
func (k Key) AppendName(dst []byte) []byte {
	if k.form <= plain || k.reader == nil {
		return AppendName(dst, k.value)
	}
	if k.ambiguous {
		return append(dst, k.text...)
	}
	v := exact.Numbers(k.value)
	sorted := canonical(v)
	named := codecs.AppendKeyText(dst, sorted)
	switch {
	case k.isPaddedBinary(), k.form == untyped && !k.isExactStruct():
		return append(dst, k.text...)
	case string(named[len(dst):]) != v.Str && !hasExactName(v, 0):
		return append(dst, k.text...)
	case k.framed:
		return k.reader.decoder.AppendQualifier(named, bytesOf(k.text), sorted)
	}
	return named
}

// AppendValueName appends the name of the key's decoded value, which different keys may share.
func (k Key) AppendValueName(dst []byte) []byte { return AppendName(dst, k.value) }

// AppendName appends the name of the keys that have a value and need no qualifier.
func AppendName(dst []byte, v codecs.Value) []byte { return codecs.AppendKeyText(dst, canonical(v)) }

// canonical sorts the members of objects, and gives equal numbers in them one notation.
func canonical(v codecs.Value) codecs.Value {
	if v.Kind == codecs.Object || v.Kind == codecs.Array {
		v, _, _ = codecs.DecodeKey(codecs.AppendKey(nil, v)) // AppendKey returns a valid key
	}
	return v
}

// isPaddedBinary reports whether the key has the size of a binary int or long, and white space where no JSON encoder
// writes any. The int 0x5B315D20 is the text "[1] ".
func (k Key) isPaddedBinary() bool {
	if k.framed || len(k.text) != 4 && len(k.text) != 8 {
		return false
	}
	if k.value.Kind == codecs.String {
		return strings.TrimSpace(k.text) != k.text
	}
	return strings.ContainsAny(k.text, "\t\r\n") ||
		strings.Count(k.text, " ") > strings.Count(k.text, ": ")+strings.Count(k.text, ", ")
}

// isExactStruct reports whether the members of Struct{…} keep their text in the name. 1.10 and 1.1 may be versions.
func (k Key) isExactStruct() bool {
	is := utf8.ValidString(k.text)
	each(k.value, func(_ string, v codecs.Value) {
		if v.IsNumber() && v.Str != "" {
			sorted := canonical(exact.Numbers(codecs.ArrayValue("[" + v.Str + "]")))
			is = is && string(codecs.AppendJSON(nil, sorted)) == "["+v.Str+"]"
		}
	})
	return is
}

// maxNamedDepth limits hasExactName, which reads a value once for each level around it.
const maxNamedDepth = 16

// hasExactName reports whether the canonical form keeps all of a result of exact.Numbers. It drops repeated members,
// and rounds numbers beyond the range of decimals.
func hasExactName(v codecs.Value, depth int) bool {
	if v.Kind == codecs.Float && v.Str != "" {
		n, ok := v.Digits()
		return ok && n.Fits() && codecs.Compare(codecs.DecimalValue(n), v) == 0
	}
	if v.Kind != codecs.Object && v.Kind != codecs.Array {
		return true
	}
	has, names := depth < maxNamedDepth, make([]string, 0, 8)
	each(v, func(name string, part codecs.Value) {
		has = has && hasExactName(part, depth+1)
		if v.Kind == codecs.Object {
			names = append(names, name)
		}
	})
	slices.Sort(names)
	return has && len(slices.Compact(names)) == len(names)
}

// Printable replaces a string that is not UTF-8 by its Hex. JSON would have U+FFFD for each invalid byte, and so
// the same text for different keys.
func Printable(v codecs.Value) codecs.Value {
	if v.Kind != codecs.String || utf8.ValidString(v.Str) {
		return v
	}
	return codecs.StringValue(Hex(v.Str))
}

// Hex returns \x and the bytes of a text in hexadecimal.
func Hex(text string) string { return `\x` + hex.EncodeToString(bytesOf(text)) }
