package codecs

import (
	"bytes"

	"leat/codecs/internal/jsontext"
)

// MaxRecordDepth is how deep the arrays and objects of a record may be nested.
const MaxRecordDepth = jsontext.MaxDepth

// NestsDeeper reports whether the arrays and objects of valid JSON text are nested more than most deep.
func NestsDeeper(text []byte, most int) bool {
	return len(text) > 2*most && bytes.Count(text, []byte{'['})+bytes.Count(text, []byte{'{'}) > most &&
		jsontext.FindDeeper(text, 0, 0, most) >= 0
}

// CutDeeper returns a copy of valid JSON text in which the arrays and objects that are nested more than most deep are
// replaced by null.
func CutDeeper(text []byte, most int) (cut []byte) {
	for from, depth := 0, 0; ; depth = most {
		at := jsontext.FindDeeper(text, from, depth, most)
		if at < 0 {
			return append(cut, text[from:]...)
		}
		cut = append(append(cut, text[from:at]...), "null"...)
		from = jsontext.SkipNested(text, at)
	}
}
