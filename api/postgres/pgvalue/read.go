package pgvalue

import (
	"bytes"
	"cmp"
	"encoding/hex"
	"fmt"
	"math"
	"time"

	"leat/codecs"
	"leat/codecs/decimal"
	"leat/codecs/temporal"
	"leat/queries/sql/sqlstate"
	"leat/queries/sql/sqltime"
	"leat/queries/sql/sqltype"
)

// Read returns the value of a parameter, which is null if data is nil. A nil zone is UTC.
func Read(t sqltype.Type, data []byte, inBinary bool, zone *time.Location) (codecs.Value, error) {
	switch {
	case data == nil:
		return codecs.NullValue(), nil
	case inBinary:
		r := reader{rest: data}
		v := r.value(t)
		r.require(len(r.rest) == 0)
		return v, r.err
	}
	text := string(data)
	if err := sqltype.CheckText(text); err != nil {
		return codecs.Value{}, err
	}
	return t.ParseIn(text, zone)
}

// reader reads binary data. It keeps the first error, and its results are of no use after that.
type reader struct {
	rest []byte
	err  error
}

func (r *reader) require(ok bool) {
	if !ok && r.err == nil {
		r.err = sqlstate.Errorf(sqlstate.InvalidBinaryRepresentation, "incorrect binary data format")
	}
}

func (r *reader) bytes(n int) (data []byte) {
	r.require(n >= 0 && n <= len(r.rest))
	if r.err == nil {
		data, r.rest = r.rest[:n], r.rest[n:]
	}
	return data
}

func (r *reader) int(size int) (n int64) {
	for _, b := range r.bytes(size) {
		n = n<<8 | int64(b)
	}
	return n << (64 - 8*size) >> (64 - 8*size)
}

func (r *reader) check(v codecs.Value, err error) codecs.Value {
	r.err = cmp.Or(r.err, err)
	return v
}

// field reads a value that begins with its length.
func (r *reader) field(t sqltype.Type) codecs.Value {
	length := r.int(4)
	if length == -1 {
		return codecs.NullValue()
	}
	return r.check(Read(t, r.bytes(int(length)), true, nil))
}

func (r *reader) value(t sqltype.Type) codecs.Value {
	switch {
	case t.Array:
		return r.array(t)
	case t.Is(sqltype.Bool):
		return codecs.BoolValue(r.int(1) != 0)
	case t.IsInteger():
		return codecs.IntValue(r.int(t.Bits() / 8))
	case t.Is(sqltype.Float4):
		return float(float64(math.Float32frombits(uint32(r.int(4)))))
	case t.Is(sqltype.Float8):
		return float(math.Float64frombits(uint64(r.int(8))))
	case t.Is(sqltype.Numeric):
		return r.check(t.Parse(r.numeric()))
	case t.IsTime():
		x, err := r.time(t.Base)
		if r.err = cmp.Or(r.err, err); r.err != nil {
			return codecs.Value{}
		}
		return r.check(t.FitTime(x))
	case t.Is(sqltype.Bytea):
		return codecs.BytesValue(string(r.bytes(len(r.rest))))
	case t.Is(sqltype.UUID):
		return r.check(t.Parse(hex.EncodeToString(r.bytes(16))))
	case t.Is(sqltype.JSONB):
		r.rest = bytes.TrimPrefix(r.rest, []byte{jsonbVersion}) // the type json has none
	case t.Is(sqltype.OID):
		return codecs.IntValue(r.int(4) & math.MaxUint32)
	}
	return r.check(Read(t, r.bytes(len(r.rest)), false, nil))
}

// float gives every NaN the same bits.
func float(f float64) codecs.Value {
	if math.IsNaN(f) {
		f = math.NaN()
	}
	return codecs.FloatValue(f)
}

func (r *reader) time(base sqltype.Base) (x temporal.Value, _ error) {
	size := 8
	if base == sqltype.Date {
		size = 4
	}
	n := r.int(size)
	switch highest := int64(1)<<(8*size-1) - 1; {
	case base == sqltype.Interval:
		return sqltime.Interval(temporal.Value{Micros: n, Days: r.int(4), Months: r.int(4)})
	case base == sqltype.Time, base == sqltype.TimeTZ:
		x.Micros = n
		if base == sqltype.TimeTZ {
			x.Offset = -r.int(4)
		}
		if n < 0 || n > sqltime.Day || max(x.Offset, -x.Offset) >= 16*3600 {
			return x, sqltime.OutOfRange("time")
		}
		return x, nil
	case n == highest, n == ^highest:
		return temporal.Value{Infinite: cmp.Compare(n, 0)}, nil
	case base == sqltype.Date:
		return sqltime.Date(n + epochDays)
	}
	return sqltime.Timestamp(n/sqltime.Day+epochDays, n%sqltime.Day)
}

// numeric reverses appendNumeric. Digits after the decimal places are cut off.
func (r *reader) numeric() string {
	count, weight, sign, places := r.int(2), r.int(2), r.int(2)&math.MaxUint16, r.int(2)
	digits := r.bytes(2 * int(count))
	for word, own := range numericWords {
		if sign == own {
			return word
		}
	}
	r.require(sign&^numericMinus == 0 && places >= 0)
	if r.err != nil {
		return ""
	}
	if 4*weight > decimal.MaxWhole || places > decimal.MaxDigits { // before the zeros are written
		r.err = sqlstate.Errorf(sqlstate.NumericValueOutOfRange, "value overflows numeric format")
		return ""
	}
	text := []byte{"+-"[sign/numericMinus]}
	for power := max(weight, 0); power >= -(places+3)/4; power-- {
		digit := 0
		if i := weight - power; i >= 0 && i < count {
			digit = int(digits[2*i])<<8 | int(digits[2*i+1])
		}
		r.require(digit < 10_000)
		text = fmt.Appendf(text, "%04d", digit)
		if power == 0 {
			text = append(text, '.')
		}
	}
	return string(text[:len(text)-int(-places&3)])
}

func (r *reader) array(t sqltype.Type) codecs.Value {
	dimensions, hasNull, oid := r.int(4), r.int(4), uint32(r.int(4))
	r.require(dimensions >= 0 && hasNull&^1 == 0)
	if element, _ := sqltype.OfParameter(oid); r.err == nil && element != t.Element().Plain() {
		r.err = sqlstate.Errorf(sqlstate.DatatypeMismatch, "binary data has array element type %d instead of %s", oid,
			t.Element())
	}
	r.err = cmp.Or(r.err, t.CheckDimensions(int(dimensions)))
	var a sqltype.Array
	count := min(dimensions, 1)
	for ; dimensions > 0 && r.err == nil; dimensions-- {
		length, first := r.int(4), r.int(4)
		a.Lengths, count = append(a.Lengths, int(length)), count*length
		r.require(length >= 0 && count <= int64(len(r.rest)/4))
		if r.err == nil && first != int64(t.FirstSubscript()) && count > 0 {
			r.err = sqlstate.Errorf(sqlstate.FeatureNotSupported, "arrays with bounds are not supported")
		}
	}
	for ; count > 0 && r.err == nil; count-- {
		a.Elements = append(a.Elements, r.field(t.Element()))
	}
	if r.err != nil {
		return codecs.Value{}
	}
	return t.Pack(a)
}
