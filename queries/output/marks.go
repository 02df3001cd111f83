package output

import (
	"bytes"
	"strconv"
	"strings"

	"leat/codecs"
	"leat/log"
)

// The members that mark a change in an export of rows that change.
const (
	OperationMember = "_op"     // "upsert" or "delete"
	OffsetMember    = "_offset" // the order of the changes
	KeyMember       = "_key"    // changes with the same text belong to the same row
)

// NameBesideMarks returns the name that a member of a row has beside the marks: "_op" becomes "__op", and that one
// "___op". Case is ignored, as it is by some readers of files.
func NameBesideMarks(name string) string {
	bare := strings.TrimLeft(name, "_")
	for _, mark := range [...]string{OperationMember, OffsetMember, KeyMember} {
		if bare != name && strings.EqualFold(bare, mark[1:]) {
			return "_" + name
		}
	}
	return name
}

// Marked returns a record of the result log as a row with the marks at its end. A row that is not an object becomes the
// member "value".
func Marked(key, row []byte, offset log.Offset) []byte {
	dst := append(make([]byte, 0, len(row)+64), '{')
	add := func(name string, value []byte) {
		dst = append(append(append(codecs.AppendJSONString(dst, name), ':'), value...), ',')
	}
	if row = bytes.TrimSpace(row); bytes.HasPrefix(row, []byte("{")) {
		codecs.EachPart(row, func(name, value []byte) { add(NameBesideMarks(string(name)), value) })
	} else {
		add("value", row)
	}
	operation := `"upsert"`
	if IsWithdrawal(key) {
		operation = `"delete"`
	}
	add(OperationMember, []byte(operation))
	add(OffsetMember, strconv.AppendInt(nil, int64(offset), 10))
	add(KeyMember, codecs.AppendJSONString(nil, string(identityText(key))))
	dst[len(dst)-1] = '}'
	return dst
}

// identityText returns a JSON array with the start of the window in a key, if any, and the values of the group.
func identityText(key []byte) []byte {
	var parts [][]byte
	start, rest, ok := GroupOf(key)
	if ok && !start.IsNull() {
		parts = append(parts, codecs.AppendJSON(nil, start))
	}
	for ok && len(rest) > 0 {
		v, after, err := codecs.DecodeKey(rest)
		if ok, rest = err == nil, after; ok {
			parts = append(parts, codecs.AppendJSON(nil, v))
		}
	}
	return append(append([]byte{'['}, bytes.Join(parts, []byte{','})...), ']')
}
