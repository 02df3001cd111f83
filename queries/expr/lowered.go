package expr

import (
	"encoding/binary"

	"leat/codecs"
	"leat/dataflow"
)

// compareLowered compiles lower(field) == "text" and its negation so that the result of lower is not made for ASCII
// strings. general is the same comparison for any value; it is returned if e has another form. Both count the same
// steps of work.
func compareLowered(e *Expr, general testFunc) testFunc {
	call, constant := e.args[0], e.args[1].value
	if e.op.orders() || constant.Kind != codecs.String || call.op != opCall || call.call.Name != "lower" ||
		call.args[0].op != opField {
		return general
	}
	col, text, work := call.args[0].col, constant.Str, call.work()
	return func(b *dataflow.Batch, row int) (truth, error) {
		v := b.Columns.Cols[col].Value(row)
		equal, ascii := equalsLowered(v.Str, text)
		if v.Kind != codecs.String || !ascii {
			return general(b, row)
		}
		if err := b.Spend(callWork + (work+1)*len(v.Str)); err != nil {
			return no, call.at(err)
		}
		if err := b.Spend(len(v.Str) + len(text)); err != nil {
			return no, e.at(err)
		}
		return truthOf(equal == (e.op == opEq)), nil
	}
}

// equalsLowered reports whether s in small letters is text. That result is only valid if s is ASCII.
func equalsLowered(s, text string) (equal, ascii bool) {
	if !isASCII(s) {
		return false, false
	}
	equal = len(s) == len(text)
	for i := 0; equal && i < len(s); i++ {
		c := s[i]
		if c-'A' <= 'Z'-'A' {
			c += 'a' - 'A'
		}
		equal = c == text[i]
	}
	return equal, true
}

func isASCII(s string) bool {
	var all uint32
	for ; len(s) >= 4; s = s[4:] {
		all |= binary.LittleEndian.Uint32([]byte(s[:4]))
	}
	for i := range len(s) {
		all |= uint32(s[i])
	}
	return all&0x80808080 == 0
}
