package parquetfile

import (
	"encoding/binary"
	"fmt"
	"math"
	"time"

	"github.com/parquet-go/parquet-go"
)

// Parquet has no infinite times, so its writers use the extremes of the numbers. Rows spell them as Postgres does.
const (
	infinity, minusInfinity = "infinity", "-infinity"
	// DuckDB writes the greatest number and its negative. The JDBC driver of Postgres uses these, which are a little less.
	infiniteTime, minusInfiniteTime = 9223372036825200000, -9223372036832400000
)

// appendTime appends a time with the digits of its unit, so that the texts of a column have the order of the times.
func appendTime(dst []byte, t *scalarType, v parquet.Value) []byte {
	const daySeconds, julianEpoch = dayMs / 1000, 2440588
	if t.of == Time {
		return appendClock(dst, signed(v), t.unit)
	}
	if text := infiniteText(t, v); text != "" {
		return append(dst, text...)
	}
	if t.of == Date {
		return time.Unix(signed(v)*daySeconds, 0).UTC().AppendFormat(dst, time.DateOnly)
	}
	var at time.Time
	switch {
	case v.Kind() == parquet.Int96: // nanoseconds of the day, and the Julian day
		n := v.Int96()
		at = time.Unix((int64(int32(n[2]))-julianEpoch)*daySeconds, int64(n[1])<<32|int64(n[0]))
	case t.unit == time.Millisecond:
		at = time.UnixMilli(signed(v))
	case t.unit == time.Microsecond:
		at = time.UnixMicro(signed(v))
	default:
		at = time.Unix(0, signed(v))
	}
	layout := "2006-01-02T15:04:05.000000000"[:len(time.DateTime)+len(".")+fractionDigits(t.unit)]
	dst = at.UTC().AppendFormat(dst, layout)
	if t.of == Timestamp {
		dst = append(dst, 'Z')
	}
	return dst
}

// fractionDigits returns how many digits a time in a unit has after the seconds. The unit of Int96 is 0.
func fractionDigits(unit time.Duration) int {
	digits := 9
	for ; unit > time.Nanosecond; unit /= 10 {
		digits--
	}
	return digits
}

// infiniteText returns the text of an infinite date or timestamp, and "" for others.
func infiniteText(t *scalarType, v parquet.Value) string {
	var from, upTo int64 = infiniteTime, minusInfiniteTime
	switch {
	case v.Kind() == parquet.Int96:
		return ""
	case t.of == Date:
		from, upTo = math.MaxInt32, -math.MaxInt32
	case t.unit == time.Nanosecond: // the numbers near the extremes are times in the years 1677 and 2262
		from, upTo = math.MaxInt64, -math.MaxInt64
	}
	switch n := signed(v); {
	case n >= from:
		return infinity
	case n <= upTo:
		return minusInfinity
	}
	return ""
}

// appendClock appends a time of day in a unit. It may be 24:00:00, and one of MySQL may also be greater, or negative.
func appendClock(dst []byte, n int64, unit time.Duration) []byte {
	size, perSecond, digits := uint64(n), uint64(time.Second/unit), fractionDigits(unit)
	if n < 0 {
		dst, size = append(dst, '-'), -size
	}
	seconds := size / perSecond
	return fmt.Appendf(dst, "%02d:%02d:%02d.%0*d", seconds/3600, seconds/60%60, seconds%60, digits, size%perSecond)
}

// appendInterval appends an interval of 12 bytes. As in DuckDB and Postgres, months and days have a sign.
func appendInterval(dst, b []byte) []byte {
	number := binary.LittleEndian.Uint32
	months, days, ms := int32(number(b)), int32(number(b[4:])), number(b[8:])
	switch {
	case months == math.MaxInt32 && days == math.MaxInt32:
		return append(dst, infinity...)
	case months == math.MinInt32 && days == math.MinInt32:
		return append(dst, minusInfinity...)
	}
	return fmt.Appendf(dst, "P%dM%dDT%d.%03dS", months, days, ms/1000, ms%1000)
}
