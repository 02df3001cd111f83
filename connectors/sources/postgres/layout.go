package postgres

import (
	"encoding/json"
	"fmt"

	"leat/connectors/sources/postgres/pgtext"
	"leat/queries/source/store"
)

// layout converts the rows of a table to records. It does not change, so goroutines may share it.
type layout struct {
	members  [][]byte // what precedes each value: {"id": or ,"name":
	types    []pgtext.Type
	key      []int
	keyTypes []pgtext.Type
}

func newLayout(s shape) *layout {
	l := &layout{key: s.Key}
	separator := byte('{')
	for _, c := range s.Columns {
		member := pgtext.AppendValue([]byte{separator}, pgtext.Type{Type: store.Text}, []byte(c.Name))
		l.members, l.types, separator = append(l.members, append(member, ':')), append(l.types, c.Text), ','
	}
	for _, i := range s.Key {
		l.keyTypes = append(l.keyTypes, l.types[i])
	}
	return l
}

// keyTexts appends the texts of the key of a row to dst. ok is false if the row lacks one of them.
func (l *layout) keyTexts(dst, texts [][]byte) (_ [][]byte, ok bool) {
	for _, i := range l.key {
		if texts[i] == nil {
			return dst, false
		}
		dst = append(dst, texts[i])
	}
	return dst, true
}

// appendRow appends the JSON of a row. Where texts has nil, the value is that in converted, or null if that is nil.
func (l *layout) appendRow(dst []byte, texts, converted [][]byte) []byte {
	for i, text := range texts {
		dst = append(dst, l.members[i]...)
		switch {
		case text != nil:
			dst = pgtext.AppendValue(dst, l.types[i], text)
		case converted != nil && converted[i] != nil:
			dst = append(dst, converted[i]...)
		default:
			dst = append(dst, "null"...)
		}
	}
	return append(dst, '}')
}

// splitRow appends the JSON of each value of a row that appendRow has written. ok is false if it has other columns.
func (l *layout) splitRow(dst [][]byte, row []byte) (_ [][]byte, ok bool) {
	for _, member := range l.members {
		if len(row) < len(member) || string(row[:len(member)]) != string(member) {
			return dst, false
		}
		row = row[len(member):]
		end := valueEnd(row)
		dst, row = append(dst, row[:end]), row[end:]
	}
	return dst, len(row) == 1
}

// valueEnd returns the length of the value at the beginning of the rest of a valid JSON object.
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

// tooLarge is the reason why a row stops its table.
func tooLarge(key []byte, size, most int) string {
	name, _ := json.Marshal(string(key[:min(len(key), 200)])) // a string can always be marshalled
	return fmt.Sprintf("the row with the key %s has %d bytes, and --max-record-bytes is %d: make the row smaller or "+
		"delete it, or raise the limit on all nodes", name, size, most)
}

func (l *layout) appendKey(dst []byte, keyTexts [][]byte) []byte {
	return pgtext.AppendKey(dst, l.keyTypes, keyTexts)
}
