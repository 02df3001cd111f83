package tochar

import (
	"fmt"
	"math"
	"math/big"
	"strconv"
	"strings"

	"leat/codecs"
	"leat/codecs/decimal"
	"leat/queries/sql/sqlstate"
)

// Number is a template for numbers. It is immutable.
type Number struct {
	items         []item
	has           map[string]bool // by keyword
	places        string          // its 9s and 0s, and the point
	whole, scale  int             // the number of digits before and after the point
	shift         int             // the number of digits after V, which are among the whole ones
	signIsLeading bool            // S comes before the last whole digit
}

var numberKeywords = strings.Fields("9 0 . , B C D EEEE FM G L MI PL PR RN SG S TH V")

// conflicts has for a keyword those that must not come before it.
var conflicts = map[string]string{"9": "PR", "0": "PR", ".": ". V", "V": ".", "S": "S PL MI SG PR", "MI": "S",
	"PL": "S", "SG": "S", "PR": "S PL MI SG", "EEEE": "B FM S PR MI PL SG RN V"}

// CompileNumber parses a template.
func CompileNumber(template string) (*Number, error) {
	items, err := split(template, func(text string) (item, string) { return cutKeyword(text, numberKeywords...) })
	t := &Number{items: items, has: map[string]bool{}}
	for i := range items {
		it := &items[i]
		if at := strings.Index("DG", it.key); at >= 0 && it.key != "" {
			it.key = ".,"[at : at+1]
		}
		for other := range strings.FieldsSeq(conflicts[it.key] + " EEEE") {
			if t.has[other] && it.key != "" {
				return nil, sqlstate.Errorf(sqlstate.SyntaxError, "a template cannot have %q after %q", it.text, other)
			}
		}
		t.has[it.key] = true
		if !startsWith(it.key, "90.") {
			continue
		}
		t.places += it.key
		switch {
		case it.key == ".":
		case t.has["."]:
			t.scale++
		case t.has["V"]:
			t.whole, t.shift = t.whole+1, t.shift+1
		default:
			t.whole, t.signIsLeading = t.whole+1, t.has["S"]
		}
	}
	return t, err
}

// Format writes a number. A float has no more than so many digits if it has a fraction; for other types that is 0.
func (t *Number) Format(v codecs.Value, floatDigits int) string {
	if t.IsScientific() {
		return t.scientific(v, floatDigits > 0)
	}
	number, negative := strings.CutPrefix(t.rounded(v, floatDigits), "-")
	cells := t.cells(number)
	before, after := t.signs(negative)
	cut := len(cells) < len(t.places) && (!t.has["FM"] || !v.IsFinite())
	var out strings.Builder
	shown := false // the last place has a digit
	for _, it := range t.items {
		switch {
		case !startsWith(it.key, "90."):
			out.WriteString(t.symbol(&it, number, negative, shown))
			continue
		case cells == "" && cut: // Postgres ends the text where NaN or the digits of a float end
			return out.String()
		case cells == "":
			shown = false
			continue
		case cells[0] == ' ':
			out.WriteString(t.blank())
		default:
			out.WriteString(before + cells[:1])
			before, shown = "", cells[0] != '.'
		}
		if cells = cells[1:]; cells == "" && !cut {
			out.WriteString(after)
		}
	}
	return out.String()
}

// IsScientific reports whether the template writes an exponent.
func (t *Number) IsScientific() bool { return t.has["EEEE"] }

func (t *Number) blank() string {
	if t.has["FM"] {
		return ""
	}
	return " "
}

func powerOfTen(n int) *big.Int { return new(big.Int).Exp(big.NewInt(10), big.NewInt(int64(n)), nil) }

func fixed(f float64, scale int) string {
	return strings.Replace(strings.TrimPrefix(strconv.FormatFloat(f, 'f', scale, 64), "+"), "Inf", "Infinity", 1)
}

// rounded returns the digits of a number, or # in all places if they do not fit.
func (t *Number) rounded(v codecs.Value, floatDigits int) (text string) {
	scale := t.scale
	if floatDigits == 0 && v.IsFinite() {
		n, _ := v.Digits()
		text = n.Mul(decimal.FromBig(powerOfTen(t.shift))).Round(scale).String()
	} else {
		f := v.AsFloat() * math.Pow10(t.shift)
		if floatDigits > 0 {
			scale = max(0, min(scale, floatDigits-len(fixed(math.Abs(f), 0))))
		}
		text = fixed(f, scale)
	}
	unsigned := strings.TrimPrefix(text, "-")
	if whole, _, _ := strings.Cut(unsigned, "."); len(whole) > t.whole && !t.has["RN"] {
		return strings.TrimSuffix(text, unsigned) + strings.Repeat("#", t.whole) + "." + strings.Repeat("#", scale)
	}
	return text
}

// cells returns a character for each place up to the last one that is shown. Places before the number are spaces.
func (t *Number) cells(number string) string {
	whole, _, hasPoint := strings.Cut(number, ".")
	cells := padding(" ", whole, t.whole) + number
	cells = cells[:min(len(cells), len(t.places))]
	if t.has["FM"] && hasPoint {
		cells = cells[:min(len(cells), max(len(strings.TrimRight(cells, "0")), strings.LastIndex(t.places, "0")+1))]
	}
	if zero := strings.Index(t.places[:t.whole], "0"); zero >= 0 {
		return cells[:zero] + strings.ReplaceAll(cells[zero:], " ", "0")
	}
	if whole == "0" && !strings.HasSuffix(cells, ".") {
		return strings.Replace(cells, "0.", " .", 1)
	}
	return cells
}

// signs returns what stands directly before and after the digits.
func (t *Number) signs(negative bool) (before, after string) {
	switch {
	case t.has["MI"] || t.has["SG"]:
		return "", ""
	case t.signIsLeading:
		return either(negative, "-", "+"), ""
	case t.has["S"]:
		return "", either(negative, "-", "+")
	case t.has["PR"]:
		return either(negative, "<", t.blank()), either(negative, ">", t.blank())
	}
	return either(negative, "-", t.blank()), ""
}

func either(first bool, a, b string) string {
	if first {
		return a
	}
	return b
}

// symbol returns the text of an item that is not a place.
func (t *Number) symbol(it *item, number string, negative, afterDigit bool) string {
	switch it.key {
	case "":
		return it.text
	case ",":
		return either(afterDigit, ",", t.blank())
	case "L":
		return " "
	case "MI":
		return either(negative, "-", t.blank())
	case "PL":
		return either(negative, t.blank(), "+")
	case "SG":
		return either(negative, "-", "+")
	case "TH":
		if !negative && !t.has["."] && !t.has["RN"] && startsWith(number, digits) {
			return cased(ordinalSuffix(number), it.text)
		}
	case "RN":
		const width = 15
		n, _ := strconv.ParseInt(number, 10, 64)
		if negative || n < 1 || n > 3999 {
			return strings.Repeat("#", width)
		}
		text := cased(roman(n), it.text)
		return padding(t.blank(), text, width) + text
	}
	return ""
}

func (t *Number) scientific(v codecs.Value, isFloat bool) string {
	switch {
	case !v.IsFinite():
		return " " + strings.Repeat("#", t.whole) + "." + strings.Repeat("#", t.scale+len("e+00"))
	case isFloat || v.AsFloat() == 0:
		return fmt.Sprintf("% .*e", t.scale, v.AsFloat())
	}
	n, _ := v.Digits()
	mantissa := new(big.Rat).SetFrac(n.Unscaled(), powerOfTen(n.Exponent()+n.Scale()))
	return fmt.Sprintf("%s%se%+03d", either(n.Sign() < 0, "", " "), mantissa.FloatString(t.scale), n.Exponent())
}

// Parse reads a numeric. Like Postgres, it skips most characters that do not fit. An empty template gives null.
func (t *Number) Parse(text string) (v codecs.Value, err error) {
	if len(t.items) == 0 {
		return codecs.NullValue(), nil
	}
	if t.has["EEEE"] || t.has["RN"] || t.has["V"] {
		return v, sqlstate.Errorf(sqlstate.FeatureNotSupported, "EEEE, RN and V are not supported for input").
			WithHint("Cast the text to numeric.")
	}
	r := numberReader{Number: t, rest: text}
	for _, it := range t.items {
		switch it.key {
		case "9", "0", ".":
			r.place()
		case ",":
			if !t.has["FM"] {
				r.rest = strings.TrimPrefix(r.rest, ",")
			}
		case "MI", "PL", "SG":
			if !r.readSign(either(it.key == "MI", "-", either(it.key == "PL", "+", "+-"))) {
				r.skipOther(1)
			}
		case "L", "TH":
			r.skipOther(len(it.key))
		case "":
			r.rest = withoutFirst(r.rest)
		}
	}
	n, ok := decimal.Parse(r.sign + r.number)
	if whole, _, _ := strings.Cut(r.number, "."); len(strings.TrimLeft(whole, "0")) > t.whole {
		return v, sqlstate.Errorf(sqlstate.NumericValueOutOfRange, "numeric field overflow")
	}
	if !ok {
		return v, sqlstate.Errorf(sqlstate.InvalidTextRepresentation, "invalid input syntax for type numeric: %s",
			codecs.Excerpt(text))
	}
	return codecs.DecimalValue(n), nil
}

type numberReader struct {
	*Number
	rest, sign, number string
}

func (r *numberReader) readSign(signs string) bool {
	if r.sign != "" || !startsWith(r.rest, signs) {
		return false
	}
	r.sign, r.rest = either(r.rest[0] == '+', "+", "-"), r.rest[1:]
	return true
}

// skipOther skips up to n characters that cannot be part of a number.
func (r *numberReader) skipOther(n int) {
	for ; n > 0 && !startsWith(r.rest, digits+".,+-"); n-- {
		r.rest = withoutFirst(r.rest)
	}
}

func (r *numberReader) place() {
	r.rest = strings.TrimPrefix(r.rest, " ")
	if r.number == "" {
		r.readSign(either(r.has["PR"], "+-<", "+-"))
	}
	_, fraction, hasPoint := strings.Cut(r.number, ".")
	switch {
	case startsWith(r.rest, digits) && (!hasPoint || len(fraction) < r.scale),
		startsWith(r.rest, ".") && r.has["."] && !hasPoint:
		r.number, r.rest = r.number+r.rest[:1], r.rest[1:]
		if r.has["S"] {
			r.readSign("+-")
		}
	case (r.has["MI"] || r.has["PL"] || r.has["SG"]) && r.readSign("+-"):
	default:
		r.rest = withoutFirst(r.rest)
	}
}
