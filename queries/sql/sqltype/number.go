package sqltype

import (
	"errors"
	"math"
	"math/big"
	"regexp"
	"strconv"
	"strings"

	"leat/codecs"
	"leat/codecs/decimal"
	"leat/queries/sql/sqlstate"
)

// ErrNumericRange is the error for a numeric that has more digits than package decimal allows.
var ErrNumericRange = sqlstate.Errorf(sqlstate.NumericValueOutOfRange, "value overflows numeric format").
	WithHint("A numeric has at most %d digits before the point and %d after it.", decimal.MaxWhole, decimal.MaxDigits)

// Bits returns the size of an integer or a float.
func (t Type) Bits() int {
	switch t.Base {
	case Int2:
		return 16
	case Int4, Float4:
		return 32
	}
	return 64
}

// Integer returns a value of an integer type, whatever its Kind.
func Integer(v codecs.Value) int64 {
	if v.Kind == codecs.Int {
		return int64(v.Num)
	}
	return rareInteger(v)
}

func rareInteger(v codecs.Value) int64 { return Digits(v).Big().Int64() }

// Digits returns a finite value of type numeric, whatever its Kind.
func Digits(v codecs.Value) decimal.Number {
	n, _ := v.Digits()
	return n
}

func (t Type) textOutOfRange(text string) error {
	return sqlstate.Errorf(sqlstate.NumericValueOutOfRange, `value %s is out of range for type %s`,
		codecs.Excerpt(text), t)
}

func (t Type) parseInteger(text string) (codecs.Value, error) {
	switch i, err := strconv.ParseInt(strings.Trim(text, Spaces), 10, t.Bits()); {
	case err == nil:
		return codecs.IntValue(i), nil
	case errors.Is(err, strconv.ErrRange):
		return codecs.Value{}, t.textOutOfRange(text)
	}
	return codecs.Value{}, t.invalidText(text)
}

func (t Type) parseFloat(text string) (codecs.Value, error) {
	f, err := strconv.ParseFloat(strings.Trim(text, Spaces), t.Bits())
	digits := text
	if at := strings.IndexAny(text, "eE"); at >= 0 {
		digits = text[:at]
	}
	switch {
	case errors.Is(err, strconv.ErrSyntax), strings.Contains(text, "_"):
		return codecs.Value{}, t.invalidText(text)
	case err != nil, f == 0 && strings.ContainsAny(digits, "123456789"):
		return codecs.Value{}, t.textOutOfRange(text)
	}
	return codecs.FloatValue(f), nil
}

var numericText = regexp.MustCompile(`^[-+]?(\d+\.?\d*|\.\d+)([eE][-+]?\d+)?$`)

func (t Type) parseNumeric(text string) (codecs.Value, error) {
	trimmed := strings.Trim(text, Spaces)
	if n, ok := decimal.Parse(trimmed); ok {
		return t.FitNumeric(codecs.DecimalValue(n))
	}
	if numericText.MatchString(trimmed) {
		return codecs.Value{}, ErrNumericRange
	}
	if f, err := strconv.ParseFloat(trimmed, 64); err == nil && !codecs.FloatValue(f).IsFinite() {
		return t.FitNumeric(codecs.FloatValue(f))
	}
	return codecs.Value{}, t.invalidText(text)
}

// FitNumeric returns a finite number of any Kind as a Decimal with the scale of a numeric type. It fails if the number
// exceeds the precision.
func (t Type) FitNumeric(v codecs.Value) (codecs.Value, error) {
	if !v.IsFinite() {
		if t.Sized && math.IsInf(v.Float(), 0) {
			return v, t.fieldOverflow()
		}
		return v, nil
	}
	if v.Kind != codecs.Decimal && v.AsFloat() != 0 { // zero may have a sign
		if text := string(codecs.AppendJSON(make([]byte, 0, 32), v)); codecs.IsDecimalText(text) {
			v = codecs.Value{Kind: codecs.Decimal, Str: text}
		}
	}
	if v.Kind == codecs.Decimal {
		switch whole, fraction, _ := strings.Cut(v.Str, "."); {
		case !t.Sized:
			return v, nil
		case len(whole) > t.Size-t.Scale || len(fraction) > t.Scale:
		case len(fraction) == t.Scale:
			return v, nil
		default:
			v.Str = whole + "." + fraction + strings.Repeat("0", t.Scale-len(fraction))
			return v, nil
		}
	}
	n, ok := v.Digits()
	if t.Sized {
		if n = n.Round(t.Scale); n.Sign() != 0 && n.Exponent() >= t.Size-t.Scale {
			return v, t.fieldOverflow()
		}
	}
	if !ok || !n.Fits() {
		return v, ErrNumericRange
	}
	return codecs.DecimalValue(n), nil
}

func (t Type) fieldOverflow() error {
	return sqlstate.Errorf(sqlstate.NumericValueOutOfRange, "numeric field overflow").
		WithHint("A value of type %s must round to less than 10^%d.", t, t.Size-t.Scale)
}

// formatNumber writes a numeric or a float.
func (t Type) formatNumber(v codecs.Value) string {
	if t.Base == Numeric && v.IsFinite() {
		if fitted, err := t.FitNumeric(v); err == nil {
			return fitted.Str
		}
		return Digits(v).String()
	}
	f, least, limit := v.AsFloat(), 1e-4, 1e15
	if t.Base == Float4 {
		least, limit = float64(float32(least)), 1e6
	}
	switch size := math.Abs(f); {
	case math.IsInf(f, 1):
		return "Infinity"
	case math.IsInf(f, -1):
		return "-Infinity"
	case size >= limit:
		return t.formatLarge(f)
	case size < least && f != 0:
		return strconv.FormatFloat(f, 'e', -1, t.Bits())
	}
	return strconv.FormatFloat(f, 'f', -1, t.Bits())
}

// formatLarge returns the shortest digits that are nearer to a float than to any other. Those of package strconv may be
// exactly half way to a neighbor, as 1e23 is.
func (t Type) formatLarge(f float64) string {
	text := strconv.FormatFloat(f, 'e', -1, t.Bits())
	halfWayBits := uint(53 + 1)
	if t.Base == Float4 {
		halfWayBits = 24 + 1
	}
	for places := max(strings.IndexByte(text, 'e')-strings.IndexAny(text, ".e"), 1); ; places++ {
		if n, _ := new(big.Float).SetPrec(1024).SetString(text); n.MinPrec() != halfWayBits {
			return text
		}
		text = strconv.FormatFloat(f, 'e', places, t.Bits())
	}
}
