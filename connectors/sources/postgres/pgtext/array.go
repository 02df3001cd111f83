package pgtext

import "bytes"

// appendArray converts a text such as {{1,NULL},{"a b",c}}. Bounds, as in [0:1]={1,2}, are dropped, as to_json does.
func appendArray(dst []byte, t Type, text []byte) (result []byte, ok bool) {
	if len(text) > 0 && text[0] == '[' {
		_, text, _ = bytes.Cut(text, []byte("="))
	}
	if len(text) == 0 || text[0] != '{' {
		return dst, false
	}
	depth := 0
	for i := 0; i < len(text); {
		switch text[i] {
		case '{':
			dst, depth, i = append(dst, '['), depth+1, i+1
		case '}':
			dst, depth, i = append(dst, ']'), depth-1, i+1
		case t.Delimiter:
			dst, i = append(dst, ','), i+1
		case '"':
			dst, i = appendQuoted(dst, t, text, i+1, depth+1)
		default:
			from := i
			for i < len(text) && text[i] != t.Delimiter && text[i] != '}' {
				i++
			}
			if string(text[from:i]) == "NULL" {
				dst = append(dst, "null"...)
			} else {
				dst = appendElement(dst, t, text[from:i], depth+1)
			}
		}
	}
	return dst, depth == 0
}

// appendQuoted appends the element whose text begins at text[i], after the opening quote, and returns the index after
// the closing quote. The end of dst holds the text without its backslashes until it has been converted.
func appendQuoted(dst []byte, t Type, text []byte, i, depth int) (result []byte, end int) {
	from := len(dst)
	for ; i < len(text) && text[i] != '"'; i++ {
		if text[i] == '\\' && i+1 < len(text) {
			i++
		}
		dst = append(dst, text[i])
	}
	converted := len(dst)
	dst = appendElement(dst, t, dst[from:], depth)
	return append(dst[:from], dst[converted:]...), i + 1
}
