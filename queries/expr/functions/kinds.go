package functions

import (
	"math/bits"
	"strings"

	"leat/codecs"
)

// Kinds is a set of kinds that a value may have.
type Kinds uint16

// The kinds that expressions distinguish.
const (
	KindNull Kinds = 1 << iota // missing or null
	KindBool
	KindInt
	KindFloat
	KindDecimal
	KindText
	KindBytes
	KindObject
	KindArray

	KindNumber = KindInt | KindFloat | KindDecimal
	KindOther  = KindBytes | KindObject | KindArray
	KindAny    = KindNull | KindBool | KindNumber | KindText | KindOther
	KindTime   = KindNumber | KindText // epoch milliseconds or RFC 3339 text
)

var kindsOf = [16]Kinds{
	codecs.Missing: KindNull, codecs.Null: KindNull, codecs.Bool: KindBool, codecs.Int: KindInt, codecs.Uint: KindInt,
	codecs.Float: KindFloat, codecs.Decimal: KindDecimal, codecs.String: KindText, codecs.Bytes: KindBytes,
	codecs.Object: KindObject, codecs.Array: KindArray,
}

// KindOf returns the set with the kind of a value.
func KindOf(k codecs.Kind) Kinds { return kindsOf[k%16] }

// Set returns the kinds of values, with Null for KindNull and Int for KindInt.
func (k Kinds) Set() (set codecs.KindSet) {
	for _, kind := range []codecs.Kind{codecs.Null, codecs.Bool, codecs.Int, codecs.Float, codecs.String, codecs.Bytes,
		codecs.Object, codecs.Array, codecs.Decimal} {
		if k&KindOf(kind) != 0 {
			set |= codecs.Kinds(kind)
		}
	}
	return set
}

// String names the kinds other than null, such as "string or bytes". Only all of them together are a "value".
func (k Kinds) String() string {
	switch k &^= KindNull; k {
	case 0:
		return "null"
	case KindAny &^ KindNull:
		return "value"
	case KindInt | KindDecimal:
		return "int or decimal"
	case KindText | KindOther: // of len and [:], which fail for bytes and objects when they run
		return "string or array"
	}
	var names []string
	if bits.OnesCount16(uint16(k&KindNumber)) > 1 {
		names, k = append(names, "number"), k&^KindNumber
	}
	for i, name := range [...]string{"null", "bool", "int", "float", "decimal", "string", "bytes", "object", "array"} {
		if k&(1<<i) != 0 {
			names = append(names, name)
		}
	}
	return strings.Join(names, " or ")
}

// Excludes reports whether no value of the set, other than null, is of the wanted kinds.
func (k Kinds) Excludes(wanted Kinds) bool {
	k &^= KindNull
	return k != 0 && k&wanted == 0
}
