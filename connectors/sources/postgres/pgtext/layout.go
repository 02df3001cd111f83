package pgtext

import (
	"encoding/json"
	"fmt"

	"leat/queries/source/store"
)

// Layout converts the rows of a table to records. It is immutable, so goroutines may share it.
type Layout struct {
	prefixes [][]byte // what precedes each value: {"id": or ,"name":
	types    []Type
	key      []int
	keyTypes []Type
}

// NewLayout returns the layout for columns with the given names and types. key has the indexes of the key columns.
func NewLayout(names []string, types []Type, key []int) *Layout {
	l := &Layout{types: types, key: key}
	separator := byte('{')
	for _, name := range names {
		prefix := AppendValue([]byte{separator}, Type{Type: store.Text}, []byte(name))
		l.prefixes, separator = append(l.prefixes, append(prefix, ':')), ','
	}
	for _, i := range key {
		l.keyTypes = append(l.keyTypes, l.types[i])
	}
	return l
}

// Columns returns the number of columns.
func (l *Layout) Columns() int { return len(l.types) }

// KeyColumns returns the number of key columns, which is 0 for a table without a key.
func (l *Layout) KeyColumns() int { return len(l.key) }

// KeyTexts appends the key columns of the row texts to dst. ok is false if one of them is nil.
func (l *Layout) KeyTexts(dst, texts [][]byte) (_ [][]byte, ok bool) {
	for _, i := range l.key {
		if texts[i] == nil {
			return dst, false
		}
		dst = append(dst, texts[i])
	}
	return dst, true
}

// AppendRow appends the row texts as a JSON object. Where texts[i] is nil, it uses the JSON in converted[i], or null if
// there is none.
func (l *Layout) AppendRow(dst []byte, texts, converted [][]byte) []byte {
	for i, text := range texts {
		dst = append(dst, l.prefixes[i]...)
		switch {
		case text != nil:
			dst = AppendValue(dst, l.types[i], text)
		case converted != nil && converted[i] != nil:
			dst = append(dst, converted[i]...)
		default:
			dst = append(dst, "null"...)
		}
	}
	return append(dst, '}')
}

// SplitRow appends the JSON of each value in row, which AppendRow has written. ok is false if row has other columns
// than l.
func (l *Layout) SplitRow(dst [][]byte, row []byte) (_ [][]byte, ok bool) {
	for _, prefix := range l.prefixes {
		if len(row) < len(prefix) || string(row[:len(prefix)]) != string(prefix) {
			return dst, false
		}
		row = row[len(prefix):]
		end := valueEnd(row)
		dst, row = append(dst, row[:end]), row[end:]
	}
	return dst, len(row) == 1
}

// valueEnd returns the length of the first value in b, which is the remainder of a valid JSON object.
func valueEnd(b []byte) int {
	for i, depth := 0, 0; i < len(b); i++ {
		switch b[i] {
		case '"':
			for i++; i < len(b) && b[i] != '"'; i++ {
				if b[i] == '\\' {
					i++
				}
			}
		case '{', '[':
			depth++
		case '}', ']':
			if depth--; depth < 0 {
				return i
			}
		case ',':
			if depth == 0 {
				return i
			}
		}
	}
	return len(b)
}

// TooLarge explains to the user that the row with key exceeds the limit for records.
func TooLarge(key []byte, size, limit int) string {
	name, _ := json.Marshal(string(key[:min(len(key), 200)])) // a string can always be marshalled
	return fmt.Sprintf("the row with the key %s has %d bytes, and --max-record-bytes is %d: make the row smaller or "+
		"delete it, or raise the limit on all nodes", name, size, limit)
}

// AppendKey appends the record key for a result of KeyTexts.
func (l *Layout) AppendKey(dst []byte, keyTexts [][]byte) []byte {
	return AppendKey(dst, l.keyTypes, keyTexts)
}
