package avrocodec

import (
	"encoding/binary"
	"fmt"
	"math"
	"strings"
	"time"

	"leat/codecs"
	"leat/codecs/internal/datum"
)

// Encoder encodes rows as bare Avro records of one schema. It is the inverse of Decoder and uses the same mapping
// (docs/queries/types.md). Values have to fit exactly: a number with a fraction is not accepted for int, nor a string
// for a number. Only float and double round to the nearest value, and accept "NaN", "Infinity" and "-Infinity".
//
// If the row lacks a member, the field has its default, or else null if it is nullable. A member that the schema does
// not have is an error.
//
// For a union, the value is encoded as the branch that its codecs.Detail names, else as the branch that changes it
// least. Of equal ones, a branch of its kind comes first.
//
// Avro's own JSON encoding is accepted too, see encodenotation.go.
//
// Not safe for concurrent use.
type Encoder struct {
	root    *node
	row     datum.Tape
	names   map[*node]*nameIndex   // see namesOf
	plain   bool                   // see PreferPlain
	strict  bool                   // see Strict
	ignores func(codecs.Kind) bool // see IgnoreUnknown; nil = no field
	whole   bool                   // see RefuseRoundedIntegers

	// The rest is about the current row.
	native bool              // values are read in Avro's JSON encoding
	trials int               // how many unions are trying a branch
	seen   observed          // in the values that have been encoded
	chosen map[choice]chosen // by the unions that had to try several branches
}

// NewEncoder returns an encoder for records of s.
func NewEncoder(s *Schema) *Encoder {
	return &Encoder{root: s.root, names: map[*node]*nameIndex{}}
}

// PreferPlain makes the encoder accept an object that is valid both as a plain value of a union and in Avro's JSON
// notation, as the former. Decoders return plain values.
func (e *Encoder) PreferPlain() { e.plain = true }

// Strict makes the encoder refuse times and UUIDs that other Avro readers reject.
func (e *Encoder) Strict() { e.strict = true }

// IgnoreUnknown makes the encoder leave out a field that a record lacks, if ignores is true for the kind of its value.
func (e *Encoder) IgnoreUnknown(ignores func(codecs.Kind) bool) { e.ignores = ignores }

// RefuseRoundedIntegers makes it an error if a double lacks digits of an integer. It is for schemas that nobody has
// chosen.
func (e *Encoder) RefuseRoundedIntegers() { e.whole = true }

// IsLongInteger reports whether a value of JSON is an integer beyond the range in which a double has every integer.
func IsLongInteger(v codecs.Value) bool {
	const exact = 1 << 53
	if v.Kind == codecs.Int {
		return v.Int() > exact || v.Int() < -exact
	}
	return v.Kind == codecs.Uint || v.Kind == codecs.Decimal
}

// AppendJSON appends the record for a row in JSON. The row need not be an object if the schema is of another type. On
// an error, which is a *codecs.MemberError, it returns dst unchanged.
func (e *Encoder) AppendJSON(dst, text []byte) ([]byte, error) {
	defer e.row.Release()
	row, err := e.row.Parse(text)
	if err == nil {
		var out []byte
		if out, err = e.inNotation(dst, row); err == nil {
			return out, nil
		}
	}
	return dst, err
}

func wrong(format string, args ...any) *codecs.MemberError {
	return &codecs.MemberError{Reason: fmt.Sprintf(format, args...)}
}

// misplaced returns the error for a value of a kind that n cannot represent.
func misplaced(n *node, v datum.Datum) *codecs.MemberError {
	switch {
	case v.Value.Kind == codecs.Missing:
		return wrong("missing, and the schema has no default for it")
	case n.kind == union:
		return wrong("%s where the schema has the union %s", v.Value.Kind, unionName(n))
	}
	return wrong("%s where the schema has %s", v.Value.Kind, n.describe())
}

// describe returns the name of a type with its logical type.
func (n *node) describe() string {
	if n.logical != none {
		return fmt.Sprintf("%s (%s)", n.typeName(), n.logical)
	}
	return n.typeName()
}

// part encodes a value of the row. It handles the usual cases that need no conversion, and leaves the others to value.
func (e *Encoder) part(dst []byte, n *node, at datum.Node) ([]byte, *codecs.MemberError) {
	row := &e.row
	switch kind := row.Kind(at); {
	case n.kind == stringType && kind == codecs.String && n.logical == none:
		return appendString(dst, row.Text(at)), nil
	case n.kind == record && kind == codecs.Object:
		return e.record(dst, n, at)
	case n.kind == array && kind == codecs.Array:
		return e.items(dst, n, at)
	case n.kind == boolean && kind == codecs.Bool:
		return appendBool(dst, row.Bits(at) != 0), nil
	case !row.IsPlain(at):
	case n.kind == union:
		if i := e.evidentBranch(n, at); i >= 0 {
			e.seen.untagged = e.seen.untagged || kind > codecs.Null
			return e.part(binary.AppendVarint(dst, int64(i)), n.branches[i], at)
		}
	case n.kind == double && kind == codecs.Float:
		return binary.LittleEndian.AppendUint64(dst, row.Bits(at)), nil
	case kind == codecs.Int && n.logical == none:
		if i := int64(row.Bits(at)); n.kind == long || n.kind == intType && i == int64(int32(i)) {
			return binary.AppendVarint(dst, i), nil
		}
	}
	return e.value(dst, n, row.Datum(at))
}

func appendString(dst []byte, text string) []byte {
	return append(binary.AppendVarint(dst, int64(len(text))), text...)
}

// value encodes any value.
func (e *Encoder) value(dst []byte, n *node, v datum.Datum) ([]byte, *codecs.MemberError) {
	switch n.kind {
	case null:
		if v.Value.IsNull() {
			return dst, nil
		}
	case boolean:
		if v.Value.Kind == codecs.Bool {
			return appendBool(dst, v.Value.Bool()), nil
		}
	case intType, long:
		return e.integer(dst, n, v)
	case float, double:
		return e.number(dst, n, v)
	case stringType:
		return e.text(dst, n, v)
	case bytesType, fixed:
		return e.binary(dst, n, v)
	case enum:
		return e.appendSymbol(dst, n, v)
	case array:
		if v.Value.Kind == codecs.Array {
			return e.items(dst, n, v.Node)
		}
	case mapType:
		if v.Value.Kind == codecs.Object {
			return e.entries(dst, n, v.Node)
		}
	case record:
		if v.Value.IsNumber() && n.isProtoDuration() {
			if v = v.AsTime(false); v.Value.Kind == codecs.Int {
				return appendProtoDuration(dst, v), nil
			}
		}
		if v.Value.Kind == codecs.Object {
			return e.record(dst, n, v.Node)
		}
	case union:
		return e.union(dst, n, v)
	}
	return nil, misplaced(n, v)
}

func (e *Encoder) text(dst []byte, n *node, v datum.Datum) ([]byte, *codecs.MemberError) {
	if v.Value.Kind != codecs.String {
		return nil, misplaced(n, v)
	}
	if e.strict && n.logical == uuid {
		if _, ok := parseUUID(v.Value.Str); !ok {
			return nil, wrong("%q is not a UUID", v.Value.Str)
		}
	}
	return appendString(dst, v.Value.Str), nil
}

func (e *Encoder) integer(dst []byte, n *node, v datum.Datum) ([]byte, *codecs.MemberError) {
	if whole, has := v.Detail.Integer(v.Value.AsFloat()); has && v.Value.IsNumber() {
		v.Value = codecs.IntValue(whole)
	}
	if !e.native && n.logical.unitNanos() < 1_000_000 {
		v = v.AsTime(n.logical.isInstant())
	}
	i, ok := datum.Integer(v.Value)
	if ok && n.logical.hasOtherUnit() && e.readsNatively() {
		return e.integer(dst, &node{kind: n.kind}, v)
	}
	if !ok && n.logical.isTimeOfDay() && v.Value.Kind == codecs.String {
		if i, ok = codecs.ParseTimeOfDay(v.Value.Str); !ok {
			return nil, wrong(`%q is not a time of day; write one like "14:07:00", or a number of milliseconds since midnight`,
				v.Value.Str)
		}
	}
	if !ok && n.logical.isInstant() && v.Value.Kind == codecs.String {
		var err error
		if i, err = n.instants().Text(v.Value.Str); err != nil {
			return nil, wrong("%v; write %s, or a number of milliseconds since 1970", err, n.logical.example())
		}
		ok = true
	}
	if ok && n.logical == date && i%datum.DayMs != 0 {
		return nil, wrong("%s is not the start of a day in UTC; write %s, or a number of milliseconds since 1970",
			codecs.AppendJSON(nil, v.Value), n.logical.example())
	}
	switch {
	case v.Value.Kind == codecs.Uint:
		return nil, wrong("%d is out of the range of %s", v.Value.Num, n.describe()).AsOutOfRange()
	case !ok && v.Value.IsNumber():
		return nil, wrong("%s is not a 64-bit integer", codecs.AppendJSON(nil, v.Value))
	case !ok:
		return nil, misplaced(n, v)
	}
	if e.strict {
		if err := n.checkTime(i); err != nil {
			return nil, err
		}
	}
	out, ok := n.logical.fromMilliseconds(i, v)
	if !ok && !e.strict { // only the digits below a millisecond may be out of range
		out, ok = n.logical.fromMilliseconds(i, datum.Datum{})
	}
	if !ok || n.kind == intType && out != int64(int32(out)) {
		return nil, wrong("%d is out of the range of %s", i, n.describe()).AsOutOfRange()
	}
	if e.trials > 0 && n.logical != none && v.Nanos()%n.logical.unitNanos() != 0 {
		e.seen.lose(someDigits)
	}
	return binary.AppendVarint(dst, out), nil
}

// checkTime returns an error if n is a time and ms is not in the range that Avro libraries commonly read.
func (n *node) checkTime(ms int64) *codecs.MemberError {
	const year1, year10000 = -62135596800_000, 253402300800_000
	switch {
	case n.logical.isTimeOfDay() && (ms < 0 || ms >= datum.DayMs):
		return wrong(`%d is not a time of day: a number is milliseconds since midnight, whatever the unit of the type; `+
			`for more digits, use text like "14:07:00.123456"`, ms)
	case n.logical.isInstant() && (ms < year1 || ms >= year10000):
		return wrong(`%d is not in the years 1 to 9999: a number is milliseconds since 1970, whatever the unit of the `+
			`type; for more digits, use text like "2024-03-05T14:07:00.123456Z"`, ms)
	}
	return nil
}

// instants returns the parser for text values of n. Dates and local times have no time zone.
func (n *node) instants() (r codecs.Instants) {
	if n.isLocal() {
		r.Zone = time.UTC
	}
	return r
}

// isLocal reports whether n is a date or a local time, without a time zone.
func (n *node) isLocal() bool { return n.logical == date || strings.HasPrefix(n.meant, "local-") }

// example returns an example value of an instant type for messages.
func (l logical) example() string {
	if l == date {
		return `a day like "2024-03-05"`
	}
	return `a time like "2024-03-05T14:07:00Z"`
}

// fromMilliseconds converts a time to the unit of the logical type; ok is false if it does not fit. Finer digits are
// taken from source, and rounded down.
func (l logical) fromMilliseconds(ms int64, source datum.Datum) (v int64, ok bool) {
	if l == date {
		return ms / datum.DayMs, ms%datum.DayMs == 0
	}
	factor := 1_000_000 / l.unitNanos()
	if factor == 1 {
		return ms, true
	}
	rest := source.Nanos() * factor / 1_000_000
	if ms < 0 && rest > 0 { // with equal signs, the product overflows only if the sum does
		ms++
		rest -= factor
	}
	v = ms*factor + rest
	return v, v/factor == ms
}

// unitNanos returns the unit of a time in a row: that of l, but at most a millisecond.
func (l logical) unitNanos() int64 {
	switch l {
	case timeMicros, timestampMicros:
		return 1000
	case timestampNanos:
		return 1
	}
	return 1_000_000
}

// hasOtherUnit reports whether l is a time that does not count milliseconds.
func (l logical) hasOtherUnit() bool { return l == date || l.unitNanos() < 1_000_000 }

// isInstant reports whether l counts from 1970.
func (l logical) isInstant() bool {
	return l >= date && l <= timestampNanos && !l.isTimeOfDay()
}

func (l logical) isTimeOfDay() bool { return l == timeMillis || l == timeMicros }

func (e *Encoder) number(dst []byte, n *node, v datum.Datum) ([]byte, *codecs.MemberError) {
	v = v.RestoreFloat()
	f, ok := v.Float()
	if !ok {
		return nil, misplaced(n, v)
	}
	if n.kind == double {
		if e.whole && IsLongInteger(v.Value) && !v.Equals(f) {
			return nil, wrong(`%s would be rounded, because its field may also have fractions: convert the field in `+
				`"select" with int(x) or string(x)`, v.Literal)
		}
		if e.trials > 0 && !v.Equals(f) {
			e.seen.lose(someDigits)
		}
		return binary.LittleEndian.AppendUint64(dst, math.Float64bits(f)), nil
	}
	single := float32(f)
	if math.IsInf(float64(single), 0) && !math.IsInf(f, 0) {
		return nil, wrong("%s is out of the range of float", codecs.AppendJSON(nil, v.Value))
	}
	if e.trials > 0 && !v.Equals(float64(single)) {
		e.seen.lose(manyDigits)
	}
	return binary.LittleEndian.AppendUint32(dst, math.Float32bits(single)), nil
}

func (e *Encoder) appendSymbol(dst []byte, n *node, v datum.Datum) ([]byte, *codecs.MemberError) {
	if v.Value.Kind != codecs.String {
		return nil, misplaced(n, v)
	}
	i := e.symbol(n, v.Value.Str)
	if i < 0 {
		err := wrong("%q is not a symbol of %s%s", v.Value.Str, n.name, codecs.Meant(v.Value.Str, n.symbols))
		return nil, err.WithNewSymbol(v.Value.Str, n.symbols)
	}
	return binary.AppendVarint(dst, int64(i)), nil
}
