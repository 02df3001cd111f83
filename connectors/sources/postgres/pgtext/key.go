package pgtext

import (
	"bytes"

	"leat/queries/source/store"
)

// AppendKey appends the key of a record. types and texts are those of the columns of the key, in its order. The key of
// one column is its JSON without the quotes, such as 1 or ada. That of several columns is a JSON array.
//
// Different rows get keys that package recordkey tells apart, and no key is empty. For that reason, the quotes stay if
// the text is empty or begins like JSON or like a key of Kafka Connect. Equal numbers, such as 1.0 and 1.00, get the
// same key. Other values that only Postgres holds equal, such as those of citext, get different keys. That is safe,
// because the stream has the old key whenever the bytes of a key change.
func AppendKey(dst []byte, types []Type, texts [][]byte) []byte {
	if len(types) == 1 {
		return appendSingleKey(dst, types[0], texts[0])
	}
	dst = append(dst, '[')
	for i, t := range types {
		if i > 0 {
			dst = append(dst, ',')
		}
		dst = appendKeyPart(dst, t, texts[i])
	}
	return append(dst, ']')
}

func appendSingleKey(dst []byte, t Type, text []byte) []byte {
	from := len(dst)
	if dst = appendKeyPart(dst, t, text); dst[from] != '"' {
		return dst
	}
	switch inner := dst[from+1 : len(dst)-1]; {
	case len(text) == 0 || len(inner) == 0 || hasStructure(text) || t.Type == store.Decimal && isFinite(text):
		return dst
	case t.Type == store.Bytes || t.Type == store.Timestamp || t.MoneyShift != 0: // converted, and without escapes
		return append(dst[:from], inner...)
	case validPrefix(text) < len(text):
		return dst
	}
	return append(dst[:from], text...)
}

// hasStructure reports whether recordkey.Parse may read a text as something else than that text.
func hasStructure(text []byte) bool {
	first := bytes.TrimLeft(text, " \t\r\n")
	return len(first) > 0 && (first[0] == '{' || first[0] == '[' || first[0] == '"') ||
		bytes.HasPrefix(text, []byte("Struct{"))
}

// appendKeyPart appends the JSON for a column of a key. Readers of keys round fractions to float64, so a value in which
// they might lose digits is written as a string.
func appendKeyPart(dst []byte, t Type, text []byte) []byte {
	const floatDigits = 15 // that survive the rounding
	switch {
	case t.Array || t.Type == store.JSON:
		return appendText(dst, text)
	case t.Type == store.Float && string(text) == "-0":
		return append(dst, '0')
	case t.Type == store.Decimal && bytes.IndexByte(text, '.') >= 0:
		text = bytes.TrimSuffix(bytes.TrimRight(text, "0"), []byte("."))
		if bytes.IndexByte(text, '.') >= 0 && len(bytes.TrimPrefix(text, []byte("-"))) > floatDigits+len(".") {
			return appendText(dst, text)
		}
	}
	return appendElement(dst, t, text, 1)
}
