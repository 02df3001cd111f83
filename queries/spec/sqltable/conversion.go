package sqltable

import (
	"cmp"
	"encoding/base64"
	"math/big"
	"regexp"
	"strconv"
	"strings"
	"time"
	"unsafe"

	"leat/codecs"
	"leat/codecs/temporal"
	"leat/queries/sql/sqlstate"
	"leat/queries/sql/sqltime"
	"leat/queries/sql/sqltype"
)

// conversion turns the cells of one column into values of its type. As in jsonb_populate_record of Postgres, the text
// of a value is read as input for the type. In addition, a number is a time in milliseconds, and bytes are in base64.
type conversion struct {
	*Column
	cells        int // the index in a batch
	notNull      bool
	keepsNumbers bool // see Definition.millisecondColumn
	isEventTime  bool
	inLine       bool // the record is a line, so a number is a text too
	hasJSON      bool // the cells come from CSV, so an object or an array is a text that has to be parsed
	unit         codecs.TimeUnit
	zone         *time.Location

	texts []byte // of the cells of the last batch; when it grows, earlier cells keep the old memory
}

// The range of the years 1 to 9999, in seconds since 1970.
const firstSecond, endSecond = -62_135_596_800, 253_402_300_800

// usual returns the kinds of cells that need no conversion. Unless half is 0, that holds only for integers from -half
// to half-1.
func (c *conversion) usual() (kinds codecs.KindSet, half uint64) {
	switch t := c.Type; {
	case c.hasJSON:
	case t.Is(sqltype.JSONB):
		kinds = codecs.AnyKind.Values()
	case t.Is(sqltype.Bool):
		kinds = codecs.Kinds(codecs.Bool)
	case t.Is(sqltype.Int8):
		kinds = codecs.Kinds(codecs.Int)
	case t.IsInteger():
		kinds, half = codecs.Kinds(codecs.Int), 1<<(t.Bits()-1)
	case t.Is(sqltype.Float8):
		kinds = codecs.Kinds(codecs.Float)
	case t.IsText() && !t.Sized:
		kinds = codecs.Kinds(codecs.String)
	case c.keepsNumbers && !c.Inferred && (c.unit == codecs.UnstatedUnit || c.unit == codecs.Milliseconds):
		kinds, half = codecs.Kinds(codecs.Int), -firstSecond*1000
	}
	if !c.notNull {
		kinds |= codecs.Kinds(codecs.Missing, codecs.Null)
	}
	return kinds, half
}

// value converts a cell that is not a usual one.
func (c *conversion) value(v codecs.Value) (_ codecs.Value, err error) {
	if c.hasJSON && !v.IsNull() && (!c.Type.Array || strings.HasPrefix(v.Str, "[")) {
		if v, err = embeddedJSON(c.Type, v); err != nil || v.IsNull() && !c.notNull {
			return v, err
		}
	}
	switch t := c.Type; {
	case v.IsNull():
		return v, sqlstate.Errorf(sqlstate.NotNullViolation, "null value violates not-null constraint")
	case c.Inferred && !c.holds(v):
		return v, mismatch(t, v)
	case t.Array && v.Kind == codecs.Array:
		return c.array(v)
	default:
		return c.scalar(t, v)
	}
}

func mismatch(t sqltype.Type, v codecs.Value) error {
	return sqlstate.Errorf(sqlstate.InvalidTextRepresentation, "%.80s is not a value of type %s",
		codecs.AppendJSON(nil, v), t)
}

func (c *conversion) scalar(t sqltype.Type, v codecs.Value) (codecs.Value, error) {
	switch {
	case v.IsNull(), t.Is(sqltype.JSONB), t.Is(sqltype.Bytea) && v.Kind == codecs.Bytes:
		return v, nil
	case v.Kind == codecs.String:
		return c.text(t, v)
	case v.IsNumber() && t.IsNumber():
		return c.number(t, v)
	case v.IsNumber() && t.IsTime():
		return c.timeOfNumber(t, v)
	case t.IsText() && v.Kind != codecs.Bytes, t.Is(sqltype.Bool), t.Is(sqltype.OID):
		return t.Parse(c.keep(codecs.AppendJSON(c.texts, v)))
	}
	return v, mismatch(t, v)
}

// keep returns what has been appended to c.texts, as a text that is valid until the next batch.
func (c *conversion) keep(longer []byte) string {
	added := longer[len(c.texts):]
	c.texts = longer
	return unsafe.String(unsafe.SliceData(added), len(added))
}

func (c *conversion) text(t sqltype.Type, v codecs.Value) (codecs.Value, error) {
	switch {
	case t.IsText():
		return t.FitText(v.Str, false)
	case t.Is(sqltype.Bytea) && !strings.HasPrefix(v.Str, `\x`):
		longer, err := base64.StdEncoding.AppendDecode(c.texts, []byte(v.Str))
		if err != nil {
			return v, mismatch(t, v)
		}
		return codecs.BytesValue(c.keep(longer)), nil
	case t.Array || !temporal.HasDate(t.Base.Logical()):
		return t.Parse(v.Str)
	}
	p, ok := parseTime(v.Str)
	switch inUTC := strings.HasSuffix(v.Str, "Z"); {
	case !ok:
		return c.otherNotation(t, v)
	case t.Base == sqltype.Date:
		if len(v.Str) == len(time.DateOnly) {
			return v, nil
		}
	case t.Base == sqltype.TimestampTZ && p.Form != temporal.Instant && c.zone != time.UTC:
		zoned := temporal.Type{Logical: codecs.LogicalTimestamp, Zone: c.zone}
		return t.Parse(zoned.Cast(v).Str)
	case p.Digits > 6, t.Base == sqltype.Timestamp && p.Form == temporal.Instant && !inUTC:
		// Postgres rounds the former, and ignores the offset of the latter.
	case p.Digits == 6 && !p.Loose && inUTC && !t.Sized && v.Str[11:13] < "24" && v.Str[17] < '6':
		return v, nil
	default:
		return c.timestamp(t, v, time.Unix(p.Seconds, p.Nanos))
	}
	return t.Parse(v.Str)
}

// otherNotation reads a text that is not in ISO 8601 as a value of a type with a date. It accepts what Postgres does,
// and then what the event time of a spec does.
func (c *conversion) otherNotation(t sqltype.Type, v codecs.Value) (codecs.Value, error) {
	number, isNumber := codecs.ParseNumber(strings.TrimSpace(v.Str))
	isNumber = isNumber && (c.isEventTime || c.inLine)
	// Postgres would take some of these numbers for dates: 1767600101 is the first of January 176760.
	if isNumber && codecs.PlausibleUnit(number) == cmp.Or(c.unit, codecs.Milliseconds) {
		return c.timeOfNumber(t, number)
	}
	at, err := sqltime.ParseIn(t.Base.Logical(), v.Str, c.zone)
	if err == nil && !offsetAfterName.MatchString(v.Str) {
		return t.FitTime(at)
	}
	if isNumber {
		if _, refused := (codecs.Instants{Unit: c.unit}).Of(v); refused == nil {
			return c.timeOfNumber(t, number)
		}
	}
	if plain, ok := codecs.PlainTime(v.Str); ok {
		at, err = sqltime.ParseIn(t.Base.Logical(), plain, c.zone)
	}
	if err != nil {
		return v, err
	}
	return t.FitTime(at)
}

// offsetAfterName matches the zone GMT+0100 of JavaScript, which Postgres takes for 100 hours west of Greenwich.
var offsetAfterName = regexp.MustCompile(`(GMT|UTC)[+-]\d{4}`)

// timestamp returns a time as a value of a type with a date. v is the cell that it comes from.
func (c *conversion) timestamp(t sqltype.Type, v codecs.Value, at time.Time) (codecs.Value, error) {
	if at.Unix() < firstSecond || at.Unix() >= endSecond {
		return v, mismatch(t, v)
	}
	longer := at.UTC().AppendFormat(c.texts, time.RFC3339)
	point := len(longer) - len("Z")
	longer = append(strconv.AppendInt(longer[:point], int64(1e6+at.Nanosecond()/1000), 10), 'Z')
	longer[point] = '.'
	switch text := c.keep(longer); {
	case t.Base == sqltype.Date && at.Unix()%(24*60*60) != 0: // the number probably counts days
		return v, mismatch(t, v)
	case t.Base == sqltype.Date:
		return codecs.StringValue(text[:len(time.DateOnly)]), nil
	case t.Sized && strings.Trim(text[len(time.DateTime)+1+t.Size:], "0") != "Z":
		return t.Parse(text)
	default:
		return codecs.StringValue(text), nil
	}
}

func (c *conversion) timeOfNumber(t sqltype.Type, v codecs.Value) (codecs.Value, error) {
	if !v.IsFinite() || v.Kind != codecs.Int && c.unit == codecs.UnstatedUnit && !sqltype.Digits(v).IsWhole() &&
		codecs.PlausibleUnit(v) != codecs.Milliseconds {
		return v, mismatch(t, v) // a fraction suggests seconds
	}
	if t.Base == sqltype.Date && v.Kind == codecs.Int && v.Int() < 1e8 && codecs.ApparentUnit(v) == codecs.Dates {
		return t.Parse(c.keep(strconv.AppendInt(c.texts, v.Int(), 10)))
	}
	of := temporal.Type{Logical: t.Base.Logical()}
	if !temporal.HasDate(of.Logical) {
		if x, ok := of.Read(v); ok {
			return t.Parse(of.Text(x).Str)
		}
		return v, mismatch(t, v)
	}
	if v.Kind == codecs.Int && c.unit == codecs.UnstatedUnit {
		return c.timestamp(t, v, time.UnixMilli(v.Int()).Add(time.Duration(v.Detail().Nanos())))
	}
	places := [...]int{
		codecs.UnstatedUnit: 3, codecs.Seconds: 6, codecs.Milliseconds: 3, codecs.Microseconds: 0, codecs.Nanoseconds: -3,
	}
	micros := sqltype.Digits(v).Shift(places[c.unit]).Round(0).Big()
	micros.Add(micros, big.NewInt(v.Detail().Nanos()/1000))
	if !micros.IsInt64() {
		return v, mismatch(t, v)
	}
	return c.timestamp(t, v, time.UnixMicro(micros.Int64()))
}

func (c *conversion) number(t sqltype.Type, v codecs.Value) (codecs.Value, error) {
	switch {
	case t.Base == sqltype.Float8, !v.IsFinite() && !t.IsInteger():
		return codecs.FloatValue(v.AsFloat()), nil
	case !v.IsFinite():
		return v, mismatch(t, v)
	}
	text := c.keep(codecs.AppendJSON(c.texts, v)) // with the digits that the record has
	if t.IsInteger() && v.Kind != codecs.Int {
		exact, err := sqltype.Of(sqltype.Numeric).Parse(text)
		if err != nil || !sqltype.Digits(exact).IsWhole() {
			return v, mismatch(t, v)
		}
		text = sqltype.Digits(exact).Round(0).String()
	}
	if t.Base == sqltype.Numeric && codecs.IsDecimalText(text) {
		return t.FitNumeric(codecs.Value{Kind: codecs.Decimal, Str: text})
	}
	return t.Parse(text)
}

func (c *conversion) array(v codecs.Value) (_ codecs.Value, err error) {
	a, regular := c.Type.Cells(v)
	if !regular {
		return v, mismatch(c.Type, v)
	}
	for i, cell := range a.Elements {
		if a.Elements[i], err = c.scalar(c.Type.Element(), cell); err != nil {
			return v, err
		}
		a.Elements[i] = c.Type.Element().KeepDetail(a.Elements[i], cell)
	}
	return c.Type.Pack(a), nil
}
