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
	if e.op.orders() || constant.Kind != codecs.String || !isLoweredField(call) {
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

// loweredIn is like compareLowered for lower(field) in ["a", "b"].
func loweredIn(call *Expr, texts map[string]struct{}, general testFunc) testFunc {
	if !isLoweredField(call) {
		return general
	}
	col, work := call.args[0].col, call.work()
	return func(b *dataflow.Batch, row int) (truth, error) {
		var lowered [64]byte
		v := b.Columns.Cols[col].Value(row)
		if v.Kind != codecs.String || len(v.Str) > len(lowered) || !isASCII(v.Str) {
			return general(b, row)
		}
		if err := b.Spend(callWork + (work+1)*len(v.Str)); err != nil {
			return no, call.at(err)
		}
		for i := range len(v.Str) {
			lowered[i] = lowerASCII(v.Str[i])
		}
		_, found := texts[string(lowered[:len(v.Str)])]
		return truthOf(found), nil
	}
}

func isLoweredField(e *Expr) bool {
	return e.op == opCall && e.call.Name == "lower" && e.args[0].op == opField
}

func lowerASCII(c byte) byte {
	if c-'A' <= 'Z'-'A' {
		return c + ('a' - 'A')
	}
	return c
}

// equalsLowered reports whether s in small letters is text. That result is only valid if s is ASCII.
func equalsLowered(s, text string) (equal, ascii bool) {
	if !isASCII(s) {
		return false, false
	}
	equal = len(s) == len(text)
	for i := 0; equal && i < len(s); i++ {
		equal = lowerASCII(s[i]) == text[i]
	}
	return equal, true
}

func isASCII(s string) bool {
	if len(s) < 4 {
		return s == "" || s[0]|s[len(s)/2]|s[len(s)-1] < 0x80
	}
	const highs = 0x80808080
	all := binary.LittleEndian.Uint32([]byte(s[len(s)-4:]))
	for i := 0; i < len(s)-4 && all&highs == 0; i += 4 {
		all |= binary.LittleEndian.Uint32([]byte(s[i : i+4]))
	}
	return all&highs == 0
}
