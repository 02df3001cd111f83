package sqltype

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"leat/codecs"
	"leat/queries/sql/sqlstate"
)

// identities has the numbers by which Postgres knows each Base and its array, and the size of its values there.
var identities = [len(names)]struct {
	oid, array uint32
	length     int16
}{
	Unknown: {705, 0, -2}, Bool: {16, 1000, 1}, Int2: {21, 1005, 2}, Int4: {23, 1007, 4}, Int8: {20, 1016, 8},
	Numeric: {1700, 1231, -1}, Float4: {700, 1021, 4}, Float8: {701, 1022, 8}, Text: {25, 1009, -1},
	Varchar: {1043, 1015, -1}, Char: {1042, 1014, -1}, Bytea: {17, 1001, -1}, Date: {1082, 1182, 4},
	Time: {1083, 1183, 8}, TimeTZ: {1266, 1270, 12}, Timestamp: {1114, 1115, 8}, TimestampTZ: {1184, 1185, 8},
	Interval: {1186, 1187, 16}, UUID: {2950, 2951, 16}, JSONB: {3802, 3807, -1}, Name: {19, 1003, 64},
	Letter: {18, 1002, 1}, OID: {26, 1028, 4}, RegClass: {2205, 2210, 4}, RegType: {2206, 2211, 4},
	RegNamespace: {4089, 4090, 4}, RegRole: {4096, 4097, 4}, RegProc: {24, 1008, 4}, Record: {2249, 2287, -1},
}

var vectorOIDs = map[Base]uint32{Int2: 22, OID: 30}

func vectorOf(b Base) Type { return Type{Base: b, Array: true, Vector: true} }

var numbered = func() []Type {
	list := []Type{Of(Unknown), vectorOf(Int2), vectorOf(OID)}
	for b := Bool; int(b) < len(names); b++ {
		list = append(list, Of(b), Of(b).ArrayOf())
	}
	return list
}()

// All returns the types that have an OID of their own.
func All() []Type { return slices.Clone(numbered) }

// OID returns the number of the type in the catalogue and the protocol of Postgres.
func (t Type) OID() uint32 {
	switch {
	case t.Vector:
		return vectorOIDs[t.Base]
	case t.Array:
		return identities[t.Base].array
	}
	return identities[t.Base].oid
}

// OfOID reverses Type.OID.
func OfOID(oid uint32) (Type, bool) {
	at := slices.IndexFunc(numbered, func(t Type) bool { return t.OID() == oid })
	return numbered[max(at, 0)], at >= 0
}

// The OIDs of json and its array. Only a parameter can be declared with them.
const (
	JSONOID      = 114
	JSONArrayOID = 199
)

// OfParameter is like OfOID, for the declared type of a parameter. A value of the type json is read as jsonb.
func OfParameter(oid uint32) (Type, bool) {
	if oid == JSONOID || oid == JSONArrayOID {
		return Type{Base: JSONB, Array: oid == JSONArrayOID}, true
	}
	return OfOID(oid)
}

// Length returns the bytes of a value in Postgres. It is negative if they vary.
func (t Type) Length() int16 {
	if t.Array {
		return -1
	}
	return identities[t.Base].length
}

// The parts of a Modifier.
const (
	headerBytes = 4
	scaleBits   = 11
	anyDigits   = 1<<16 - 1
)

// Modifier returns the modifiers in one number, as Postgres has them. It is -1 if there are none.
func (t Type) Modifier() int32 {
	switch {
	case !t.Sized && t.Fields == 0:
		return -1
	case !t.Sized:
		return int32(t.Fields)<<16 | anyDigits
	case t.Base == Interval && t.Fields == 0:
		return allFields<<16 | int32(t.Size)
	case t.Element().IsTime():
		return int32(t.Fields)<<16 | int32(t.Size)
	case t.Base == Numeric:
		return int32(t.Size<<16|t.Scale&(1<<scaleBits-1)) + headerBytes
	}
	return int32(t.Size) + headerBytes
}

// Modified reverses Modifier for a type that has none. It ignores a number that is not valid for the type.
func (t Type) Modified(modifier int32) Type {
	m, list := int(modifier), []int{int(modifier) - headerBytes}
	switch {
	case t.Base == Interval && m&anyDigits == anyDigits:
		list = []int{m >> 16}
	case t.Base == Interval:
		list = []int{m >> 16, m & anyDigits}
	case t.Element().IsTime():
		list = []int{m}
	case t.Base == Numeric:
		list = []int{list[0] >> 16, int(int16(list[0]) << (16 - scaleBits) >> (16 - scaleBits))}
	}
	if modified, err := t.with(list); m >= 0 && err == nil {
		return modified
	}
	return t
}

func (t Type) parseOID(text string) (codecs.Value, error) {
	v, err := t.parseInteger(text)
	if err == nil && (v.Int() < math.MinInt32 || v.Int() > math.MaxUint32) {
		err = t.textOutOfRange(text)
	}
	return codecs.IntValue(int64(uint32(v.Int()))), err
}

// IsReference reports whether t is regclass or another type whose values are made by Reference.
func (t Type) IsReference() bool { return t.within(RegClass, RegProc) }

// IsOfCatalog reports whether the type exists only for the sake of the catalogue.
func (t Type) IsOfCatalog() bool { return t.Base >= Name || t.Vector }

// IsTransient reports whether values of the type exist only within a statement. Results have them as texts.
func (t Type) IsTransient() bool { return t.Base >= RegClass }

const referenceDigits = 10

// Reference returns the value that stands for an object of the catalogue. It is a text with both the OID and the name,
// so that it sorts by the one and is printed as the other without the catalogue.
func Reference(oid uint32, name string) codecs.Value {
	return codecs.StringValue(fmt.Sprintf("%0*d %s", referenceDigits, oid, name))
}

// Referenced reverses Reference. The name is "" for other values.
func Referenced(v codecs.Value) (oid uint32, name string) {
	digits, name, _ := strings.Cut(v.Str, " ")
	n, err := strconv.ParseUint(digits, 10, 32)
	if err != nil || len(digits) != referenceDigits {
		return 0, ""
	}
	return uint32(n), name
}

func (t Type) errTransient() error {
	return sqlstate.Errorf(sqlstate.FeatureNotSupported, "a text cannot be read as %s here", t).
		WithHint("Cast each name by itself, as in 'orders'::regclass, in a statement that runs once.")
}
