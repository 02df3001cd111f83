package output

import (
	"bytes"
	"strconv"
	"strings"

	"leat/codecs"
	"leat/codecs/recordkey"
	"leat/log"
	"leat/operators"
)

// The members that mark a change in an export of rows that change.
const (
	OperationMember = "_op"     // "upsert" or "delete"
	OffsetMember    = "_offset" // the order of the changes
	KeyMember       = "_key"    // changes with the same text belong to the same row
)

// NameBesideMarks returns the name that a member of a row has beside the marks: "_op" becomes "__op", and that one
// "___op". Case is ignored, as it is by some readers of files. withKey says that KeyMember is among the marks.
func NameBesideMarks(name string, withKey bool) string {
	if bare := strings.TrimLeft(name, "_"); bare != name && (strings.EqualFold(bare, OperationMember[1:]) ||
		strings.EqualFold(bare, OffsetMember[1:]) || withKey && strings.EqualFold(bare, KeyMember[1:])) {
		return "_" + name
	}
	return name
}

// Marked returns a record of the result log as a row with the marks after its members. Only operators.WithdrawnMember
// follows them, because readers expect it at the end. A row that is not an object becomes the field "value".
func Marked(key, row []byte, offset log.Offset) []byte {
	dst := append(make([]byte, 0, len(row)+64), '{')
	add := func(name string, value []byte) {
		dst = append(append(append(codecs.AppendJSONString(dst, name), ':'), value...), ',')
	}
	var withdrawn []byte
	if row = bytes.TrimSpace(row); bytes.HasPrefix(row, []byte("{")) {
		codecs.EachPart(row, func(name, value []byte) {
			if IsWithdrawal(key) && string(name) == operators.WithdrawnMember {
				withdrawn = value
			} else {
				add(NameBesideMarks(string(name), true), value)
			}
		})
	} else {
		add("value", row)
	}
	operation := `"upsert"`
	if IsWithdrawal(key) {
		operation = `"delete"`
	}
	add(OperationMember, []byte(operation))
	add(OffsetMember, strconv.AppendInt(nil, int64(offset), 10))
	add(KeyMember, codecs.AppendJSONText(nil, AppendKeyText(nil, key, false)))
	if withdrawn != nil {
		add(operators.WithdrawnMember, withdrawn)
	}
	dst[len(dst)-1] = '}'
	return dst
}

// AppendKeyText appends the text of KeyMember for the key of a result: a JSON array with the start of its window, if it
// has one, and the values of its group. Invalid UTF-8 is written in hexadecimal, or with lossy as U+FFFD, which only
// continues files that have it so.
func AppendKeyText(dst, key []byte, lossy bool) []byte {
	dst = append(dst, '[')
	empty := len(dst)
	start, rest, ok := GroupOf(key)
	if ok && !start.IsNull() {
		dst = codecs.AppendJSON(dst, start)
	}
	for ok && len(rest) > 0 {
		v, after, err := codecs.DecodeKey(rest)
		if err != nil {
			break
		}
		if len(dst) > empty {
			dst = append(dst, ',')
		}
		if !lossy {
			v = recordkey.Printable(v)
		}
		dst, rest = codecs.AppendJSON(dst, v), after
	}
	return append(dst, ']')
}
