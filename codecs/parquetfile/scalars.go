package parquetfile

import (
	"encoding/binary"
	"fmt"
	"math"
	"math/big"
	"strconv"
	"time"

	"github.com/parquet-go/parquet-go"
	"github.com/parquet-go/parquet-go/deprecated"
	"github.com/parquet-go/parquet-go/format"

	"leat/codecs"
	"leat/codecs/decimal"
	"leat/codecs/internal/jsontext"
)

// Types that files may have, but that a Writer does not write.
const (
	unsigned Type = "unsigned"
	interval Type = "interval"
)

const (
	maxFileScale        = decimal.MaxDigits
	maxFileDecimalBytes = 128
)

// scalarType is the meaning of the values of a leaf.
type scalarType struct {
	of               Type
	precision, scale int
	unit             time.Duration // of a time
}

var physicalTypes = map[format.Type]Type{
	format.Boolean: Bool, format.Int32: Int, format.Int64: Int, format.Int96: Timestamp, format.Float: Double,
	format.Double: Double, format.ByteArray: Bytes, format.FixedLenByteArray: Bytes,
}

// convertedTypes has the annotations of files from before logical types.
var convertedTypes = map[deprecated.ConvertedType]scalarType{
	deprecated.UTF8: {of: Text}, deprecated.Enum: {of: Text}, deprecated.Json: {of: JSON}, deprecated.Date: {of: Date},
	deprecated.Decimal: {of: Decimal}, deprecated.Interval: {of: interval}, deprecated.Uint32: {of: unsigned},
	deprecated.Uint64: {of: unsigned}, deprecated.TimeMillis: {of: Time, unit: time.Millisecond},
	deprecated.TimeMicros:      {of: Time, unit: time.Microsecond},
	deprecated.TimestampMillis: {of: Timestamp, unit: time.Millisecond},
	deprecated.TimestampMicros: {of: Timestamp, unit: time.Microsecond},
}

// scalarTypeOf returns the type of a leaf. An annotation that is unknown, or not meant for its physical type, is
// ignored.
func scalarTypeOf(e *format.SchemaElement) scalarType {
	plain := physicalTypes[e.Type.V]
	t, fits := annotationOf(e), false
	switch t.of {
	case Text, JSON:
		fits = plain == Bytes
	case Decimal:
		fits = plain == Bytes || plain == Int
	case unsigned, Date, Time, Timestamp, LocalTimestamp:
		fits = plain == Int
	case UUID, interval, Double:
		length := map[Type]int32{UUID: 16, interval: 12, Double: 2}[t.of]
		fits = e.Type.V == format.FixedLenByteArray && e.TypeLength.V == length
	}
	if !fits {
		return scalarType{of: plain}
	}
	return t
}

func annotationOf(e *format.SchemaElement) scalarType {
	switch t := e.LogicalType.Value.(type) {
	case *format.StringType, *format.EnumType:
		return scalarType{of: Text}
	case *format.JsonType:
		return scalarType{of: JSON}
	case *format.UUIDType:
		return scalarType{of: UUID}
	case *format.Float16Type:
		return scalarType{of: Double}
	case *format.DateType:
		return scalarType{of: Date}
	case *format.DecimalType:
		return scalarType{of: Decimal, precision: int(t.Precision), scale: int(t.Scale)}
	case *format.TimeType:
		return scalarType{of: Time, unit: unitOf(t.Unit)}
	case *format.TimestampType:
		if t.IsAdjustedToUTC {
			return scalarType{of: Timestamp, unit: unitOf(t.Unit)}
		}
		return scalarType{of: LocalTimestamp, unit: unitOf(t.Unit)}
	case *format.IntType:
		if !t.IsSigned {
			return scalarType{of: unsigned}
		}
	}
	if !e.ConvertedType.Valid {
		return scalarType{}
	}
	t := convertedTypes[e.ConvertedType.V]
	if t.of == Decimal {
		t.precision, t.scale = int(e.Precision.V), int(e.Scale.V)
	}
	return t
}

func unitOf(u format.TimeUnit) time.Duration {
	switch u.Value.(type) {
	case *format.MilliSeconds:
		return time.Millisecond
	case *format.MicroSeconds:
		return time.Microsecond
	}
	return time.Nanosecond
}

// asType returns the type of the values in rows.
func (t *scalarType) asType() *codecs.Type {
	text := &codecs.Type{Kinds: codecs.Kinds(codecs.String)}
	switch t.of {
	case Bool:
		return codecs.ScalarType(codecs.Kinds(codecs.Bool))
	case Int:
		return codecs.ScalarType(codecs.Kinds(codecs.Int))
	case unsigned:
		return codecs.ScalarType(codecs.AnyInt)
	case Double: // NaN becomes null
		return codecs.ScalarType(codecs.Kinds(codecs.Float, codecs.Null))
	case Decimal:
		return &codecs.Type{Kinds: codecs.Kinds(codecs.Decimal), Precision: max(t.precision, 0), Scale: t.scale}
	case Bytes:
		return codecs.ScalarType(codecs.Kinds(codecs.Bytes))
	case JSON:
		return &codecs.Type{Kinds: codecs.AnyKind, Logical: codecs.LogicalJSON}
	case interval:
		text.Logical = codecs.LogicalInterval
	case Date, Timestamp, LocalTimestamp, Time, UUID:
		for logical, of := range logicalTypes {
			if of == t.of {
				text.Logical = codecs.Logical(logical)
			}
		}
		if t.of == Date {
			text.Fractions = 1
		} else if t.of != UUID {
			text.Fractions = 1 << fractionDigits(t.unit)
		}
	}
	return text
}

// scalar appends the value of a leaf.
func (r *reader) scalar(f *field, v parquet.Value) {
	if v.IsNull() {
		r.row = append(r.row, "null"...)
		return
	}
	switch f.of {
	case Bool:
		r.row = strconv.AppendBool(r.row, v.Boolean())
	case Int:
		r.row = strconv.AppendInt(r.row, signed(v), 10)
	case unsigned:
		n := v.Uint64()
		if v.Kind() == parquet.Int32 {
			n = uint64(v.Uint32())
		}
		r.row = strconv.AppendUint(r.row, n, 10)
	case Double:
		value := codecs.FloatValue(floatOf(v))
		if !value.IsFinite() {
			value = codecs.StringValue(codecs.FloatName(value.Float()))
		}
		r.row = codecs.AppendJSON(r.row, value)
	case Decimal:
		r.decimal(v, f.scale)
	case Date, Time, Timestamp, LocalTimestamp:
		r.row = append(appendTime(append(r.row, '"'), &f.scalarType, v), '"')
	default:
		r.row = appendBytes(r.row, f.of, v.ByteArray())
	}
}

func signed(v parquet.Value) int64 {
	if v.Kind() == parquet.Int32 {
		return int64(v.Int32())
	}
	return v.Int64()
}

// floatOf returns a number of 16, 32 or 64 bits. The result for 32 bits has the same shortest digits, such as 1.1.
func floatOf(v parquet.Value) float64 {
	switch v.Kind() {
	case parquet.Double:
		return v.Double()
	case parquet.Float:
		var text [32]byte
		f, _ := strconv.ParseFloat(view(strconv.AppendFloat(text[:0], float64(v.Float()), 'g', -1, 32)), 64)
		return f
	}
	bits := binary.LittleEndian.Uint16(v.ByteArray())
	sign, exponent, fraction := 1-2*float64(bits>>15), int(bits>>10&0x1F), float64(bits&0x3FF)
	switch exponent {
	case 0:
		return sign * math.Ldexp(fraction, -24)
	case 0x1F:
		if fraction == 0 {
			return math.Inf(int(sign))
		}
		return math.NaN()
	}
	return sign * math.Ldexp(1024+fraction, exponent-25)
}

func (r *reader) decimal(v parquet.Value, scale int) {
	var buffer [48]byte
	var digits []byte
	switch {
	case v.Kind() == parquet.Int32 || v.Kind() == parquet.Int64:
		digits = strconv.AppendInt(buffer[:0], signed(v), 10)
	case len(v.ByteArray()) == 0:
		digits = new(big.Int).Append(buffer[:0], 10)
	case len(v.ByteArray()) > maxFileDecimalBytes:
		r.fail(fmt.Errorf("a decimal has more than %d bytes", maxFileDecimalBytes))
		digits = append(buffer[:0], '0')
	default:
		digits = decimal.TwosComplement(v.ByteArray()).Append(buffer[:0], 10)
	}
	if digits[0] == '-' {
		r.row, digits = append(r.row, '-'), digits[1:]
	}
	whole := max(0, len(digits)-scale)
	r.row = append(r.row, digits[:whole]...)
	if whole == 0 {
		r.row = append(r.row, '0')
	}
	if scale > 0 {
		r.row = append(r.row, '.')
		for range scale - len(digits) {
			r.row = append(r.row, '0')
		}
		r.row = append(r.row, digits[whole:]...)
	}
}

func appendBytes(dst []byte, t Type, b []byte) []byte {
	switch t {
	case JSON:
		var fault jsontext.Fault
		if jsontext.Validate(b, &fault) >= 0 {
			return jsontext.Compact(dst, b)
		}
	case UUID:
		return fmt.Appendf(dst, `"%x-%x-%x-%x-%x"`, b[:4], b[4:6], b[6:8], b[8:10], b[10:])
	case interval:
		return append(appendInterval(append(dst, '"'), b), '"')
	case Bytes:
		return codecs.AppendJSON(dst, codecs.BytesValue(view(b)))
	}
	return codecs.AppendJSONText(dst, b)
}
