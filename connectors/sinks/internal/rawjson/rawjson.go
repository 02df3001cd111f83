// Package rawjson inspects the value of a member of a row without decoding it. A value is valid JSON without white
// space around it, as codecs.EachPart returns it.
package rawjson

import (
	"bytes"
	"encoding/json"
)

// IsNull reports whether a value is null.
func IsNull(value []byte) bool { return value[0] == 'n' }

// IsBool reports whether a value is true or false.
func IsBool(value []byte) bool { return value[0] == 't' || value[0] == 'f' }

// IsNumber reports whether a value is a number.
func IsNumber(value []byte) bool { return value[0] == '-' || value[0] >= '0' && value[0] <= '9' }

// Text returns the content of a string, and the JSON of other values.
func Text(value []byte) (text string) {
	if value[0] == '"' && bytes.IndexByte(value, '\\') < 0 {
		return string(value[1 : len(value)-1])
	}
	if value[0] != '"' || json.Unmarshal(value, &text) != nil {
		return string(value)
	}
	return text
}
