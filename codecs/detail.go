package codecs

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"
	"math"
	"strconv"
)

// Detail is what a binary record says about a value beyond its Kind and its JSON text: the part of a time below a
// millisecond, the bits of a float that JSON lacks, the branch of a union, or that a field is unset. 0 means none.
//
// Decoders attach details if FormatSpec.Details is set, and the sinks that store typed values use them. In between, a
// detail is copied with its Value, also into and out of Objects and Arrays. It is not part of the value: keys,
// comparisons and AppendJSON ignore it, and a computed value has none. Operations on times convert their operands with
// WithFraction or package temporal.
//
// Details are stored, so their layout must not change:
//
//	bits 0-3  the type of a union branch, as numbered by its codec
//	bit  4    Unset
//	bits 5-7  the kind of the payload
//	bits 8-   the payload
//
// Two details can be combined with |, unless both have a payload.
type Detail uint64

// Unset is the detail of a Protobuf field with presence that the record lacks. The value is its default.
const Unset Detail = 1 << 4

const (
	branchMask     Detail = 1<<4 - 1
	nanosPayload   Detail = 1 << 5
	floatPayload   Detail = 2 << 5
	namePayload    Detail = 3 << 5
	integerPayload Detail = 4 << 5
	payloadMask    Detail = 7 << 5
	payloadShift          = 8

	nanosPerMs = 1_000_000
)

// NanosDetail returns the detail of a time or duration that was rounded down to milliseconds. Only the remainder of
// nanos counts, which may be negative.
func NanosDetail(nanos int64) Detail {
	rest := (nanos%nanosPerMs + nanosPerMs) % nanosPerMs
	if rest == 0 {
		return 0
	}
	return nanosPayload | Detail(rest)<<payloadShift
}

// Nanos returns the nanoseconds to add to the milliseconds of a value, from 0 to 999,999.
func (d Detail) Nanos() int64 {
	if d&payloadMask != nanosPayload {
		return 0
	}
	return int64(d>>payloadShift) % nanosPerMs
}

// WithFraction returns a time or a duration as a number of milliseconds that includes the nanoseconds of its detail. It
// returns all other values as they are.
func (v Value) WithFraction() Value {
	nanos := v.Detail().Nanos()
	if v.Kind != Int || nanos == 0 {
		return v
	}
	return Value{Kind: Decimal, Str: viewString(appendFraction(make([]byte, 0, 24), v.Int(), nanos))}
}

// appendFraction appends the sum of some milliseconds and of nanoseconds from 1 to 999,999.
func appendFraction(dst []byte, ms, nanos int64) []byte {
	if ms < 0 {
		dst, ms, nanos = append(dst, '-'), -(ms + 1), nanosPerMs-nanos
	}
	dst = strconv.AppendInt(dst, ms, 10)
	point := len(dst)
	dst = strconv.AppendInt(dst, nanosPerMs+nanos, 10)
	dst[point] = '.'
	return bytes.TrimRight(dst, "0")
}

// WithoutFraction reverses WithFraction for any number of milliseconds, to the nearest nanosecond. It returns other
// values, and numbers beyond 64 bits, as they are.
func (v Value) WithoutFraction() Value {
	const places = 6
	if v.Kind != Float && v.Kind != Decimal || !v.IsFinite() {
		return v
	}
	n, ok := v.Digits()
	n = n.Round(places)
	ms := n.Floor()
	if !ok || !ms.Big().IsInt64() {
		return v
	}
	return IntValue(ms.Big().Int64()).WithDetail(NanosDetail(n.Sub(ms).Shift(places).Big().Int64()))
}

// The payload of a float has the top two bits of the float64, and its fraction above them. The other bits of the
// exponent are all equal to its first.
const fractionMask = 1<<52 - 1

// WithFloatDetail returns v with its bits as a detail if it is NaN, infinite or -0, and otherwise v itself.
func (v Value) WithFloatDetail() Value {
	if v.Kind != Float || v.IsFinite() && v.Num != 1<<63 {
		return v
	}
	return v.WithDetail(floatPayload | Detail((v.Num&fractionMask)<<2|v.Num>>62)<<payloadShift)
}

// Float returns the float of WithFloatDetail.
func (d Detail) Float() (f float64, ok bool) {
	payload := uint64(d >> payloadShift)
	sign, exponent := payload>>1&1, (payload&1)*0x7FF
	return math.Float64frombits(sign<<63 | exponent<<52 | payload>>2&fractionMask), d&payloadMask == floatPayload
}

// IntegerDetail returns the detail of an integer that is converted to a float64: the difference between the two.
func IntegerDetail(i int64) Detail {
	if -1<<53 <= i && i <= 1<<53 { // the float and its shortest digits are exact
		return 0
	}
	lost := i - nearestInt(float64(i)) // at most 512
	return integerPayload | Detail(uint16(lost))<<payloadShift
}

// Integer returns the integer from which a float was converted. ok is false unless d has a result of IntegerDetail.
func (d Detail) Integer(rounded float64) (i int64, ok bool) {
	return nearestInt(rounded) + int64(int16(d>>payloadShift)), d&payloadMask == integerPayload
}

func nearestInt(f float64) int64 {
	if f >= twoTo63 {
		return math.MaxInt64
	}
	return int64(f)
}

// BranchDetail returns the detail of a union branch with a type from 1 to 15. name is "" unless the type is named. The
// position of the branch is not used, because the union of a sink may have another order.
func BranchDetail(typeNumber uint8, name string) Detail {
	if name == "" {
		return Detail(typeNumber)
	}
	return Detail(typeNumber) | namePayload | Detail(crc32.ChecksumIEEE(viewBytes(name)))<<payloadShift
}

// Branch returns the part of d that BranchDetail has made.
func (d Detail) Branch() Detail {
	if d&payloadMask == namePayload {
		return d &^ Unset
	}
	return d & branchMask
}

// A Value holds its detail in the field that its kind does not need. In Str, it is detailTag and 8 bytes, little
// endian, followed by the notation of a number.
const (
	detailTag   = 0xFF
	detailBytes = 9
)

// microsDetails has the Str for each whole number of microseconds, so that decoding them allocates nothing.
var microsDetails = func() string {
	var all []byte
	for micros := range int64(1000) {
		all = binary.LittleEndian.AppendUint64(append(all, detailTag), uint64(NanosDetail(micros*1000)))
	}
	return string(all)
}()

// HasText reports whether values of the kind have their content in Value.Str.
func (k Kind) HasText() bool { return k >= String && k != Uint }

func startsWithDetail(s string) bool { return len(s) >= detailBytes && s[0] == detailTag }

// Detail returns the detail of v. The members and elements of v have their own.
func (v Value) Detail() Detail {
	switch {
	case v.Kind.HasText():
		return Detail(v.Num)
	case startsWithDetail(v.Str):
		return Detail(binary.LittleEndian.Uint64(viewBytes(v.Str[1:])))
	}
	return 0
}

// WithDetail returns v with d in place of its detail. If d is 0, it returns v unchanged.
func (v Value) WithDetail(d Detail) Value {
	if d == 0 {
		return v
	}
	return v.withDetail(d)
}

func (v Value) withDetail(d Detail) Value {
	if v.Kind.HasText() {
		v.Num = uint64(d)
		return v
	}
	notation := v.WithoutDetail().Str
	if micros := d.Nanos() / 1000; notation == "" && d == NanosDetail(micros*1000) {
		v.Str = microsDetails[micros*detailBytes:][:detailBytes]
		return v
	}
	text := append(make([]byte, 0, detailBytes+len(notation)), detailTag)
	text = binary.LittleEndian.AppendUint64(text, uint64(d))
	v.Str = viewString(append(text, notation...))
	return v
}

// WithoutDetail returns v without its detail. A number keeps its notation.
func (v Value) WithoutDetail() Value {
	if v.Kind.HasText() {
		v.Num = 0
	} else if startsWithDetail(v.Str) {
		v.Str = v.Str[detailBytes:]
	}
	return v
}
