package functions

import (
	"cmp"
	"fmt"
	"strings"
	"time"
	"unicode"

	"leat/codecs"
	"leat/codecs/decimal"
	"leat/codecs/temporal"
)

// toDecimal converts numbers and texts without rounding. With a decimal mark, "," or ".", texts are read as people
// write prices.
func toDecimal(x, mark codecs.Value) (codecs.Value, error) {
	if x.Kind != codecs.String {
		n, err := digitsOf(x)
		if err != nil {
			return codecs.Value{}, err
		}
		return decimalOf(n)
	}
	switch {
	case mark.Kind == codecs.Missing:
		if n, ok := decimal.Parse(x.Str); ok {
			return codecs.DecimalValue(n), nil
		}
		return codecs.Value{}, fmt.Errorf("%s is not a decimal number%s", codecs.Excerpt(x.Str), TextHint(x))
	case mark.Str != "," && mark.Str != ".":
		return codecs.Value{}, fmt.Errorf(`the decimal mark must be "," or ".", not %s`, codecs.Excerpt(mark.Str))
	}
	if n, ok := parsePrice(x.Str, mark.Str); ok {
		return codecs.DecimalValue(n), nil
	}
	return codecs.Value{}, fmt.Errorf("%s is not a number with the decimal mark %q", codecs.Excerpt(x.Str), mark.Str)
}

// NumberHint returns how to convert an operand that is a string to a number. It returns "" unless both operands are
// numbers or can be converted.
func NumberHint(a, b codecs.Value) string {
	first, second := TextHint(a), TextHint(b)
	if first == "" && !a.IsNumber() || second == "" && !b.IsNumber() {
		return ""
	}
	return cmp.Or(first, second)
}

// TextHint returns how to convert a string with a time or a number to a number; "" for other values.
func TextHint(v codecs.Value) string {
	switch {
	case v.Kind != codecs.String:
		return ""
	case !IsTimeText(v):
		return decimalHint(v.Str)
	}
	hint := "; epoch_ms(x) converts " + codecs.Excerpt(v.Str) + " to milliseconds"
	if _, err := (codecs.Instants{}).Text(v.Str); lacksZone(err) {
		hint += ` if the source has a "time_zone"`
	}
	return hint
}

// IsTimeText reports whether v is a time in text.
func IsTimeText(v codecs.Value) bool {
	if v.Kind != codecs.String || len(v.Str) < len("2024-3-5") || !strings.ContainsAny(v.Str[1:], "-/") {
		return false
	}
	_, err := codecs.Instants{Zone: time.UTC}.Text(v.Str)
	return err == nil
}

// decimalHint returns how to convert a string to a number; "" if it has none.
func decimalHint(text string) string {
	if _, ok := decimal.Parse(text); ok {
		return "; decimal(x) converts " + codecs.Excerpt(text) + " to a number"
	}
	if _, ok := (temporal.Type{Logical: codecs.LogicalInterval}).Read(codecs.StringValue(text)); ok && text[0] == 'P' {
		return "; epoch_ms(x) is the length of an interval from a table in milliseconds"
	}
	return priceHint(text)
}

// Hint returns how to convert a value that is of none of the kinds that an argument may have; "" if there is no
// function for it.
func (a *Arg) Hint(v codecs.Value) string {
	switch {
	case a.Kinds&KindText != 0 && a.Kinds&KindNumber&^KindInt == 0 && v.IsNumber():
		return "; string(x) converts it to text"
	case a.Kinds&KindText == 0 && a.Kinds&KindNumber != 0 && v.Kind == codecs.String:
		return TextHint(v)
	case a.Kinds&KindInt != 0 && v.Kind == codecs.Bool && !a.IsTime:
		return "; x ? 1 : 0 converts it to a number"
	}
	return ""
}

// priceHint returns how to convert a price to a number; "" for other strings.
func priceHint(text string) string {
	for _, mark := range []string{",", "."} {
		if n, ok := parsePrice(text, mark); ok {
			return fmt.Sprintf("; decimal(x, %q) reads it as %s", mark, n)
		}
	}
	return ""
}

// parsePrice reads a number as people write it, like "1.204,50 €" with the mark ",": with a currency at either end, and
// its digits in groups.
func parsePrice(text, mark string) (n decimal.Number, ok bool) {
	if len(text) > 4*decimal.MaxDigits {
		return n, false
	}
	exponent := magnitude(text)
	if exponent != "" { // the word may be abbreviated, as in 3,5 Mio. €
		text = text[:strings.LastIndexAny(text, "0123456789")+1]
	}
	text = strings.TrimFunc(text, besideNumber)
	sign := ""
	if rest, negative := cutMinus(text); negative { // before or after the currency
		sign, text = "-", strings.TrimLeftFunc(rest, besideNumber)
	} else {
		text = strings.TrimLeftFunc(strings.TrimPrefix(text, "+"), besideNumber)
	}
	whole, fraction, marked := strings.Cut(text, mark)
	digits, ok := joinGroups(whole)
	if !ok && (whole != "" || strings.Trim(fraction, "0123456789") != "") {
		return n, false
	}
	if strings.Trim(fraction, "-\u2013\u2014") != "" { // 5,- is 5
		digits += "." + fraction
	}
	if marked && fraction == "" || strings.ContainsAny(digits, "eE+-") {
		return n, false
	}
	return decimal.Parse(sign + digits + exponent)
}

// magnitude returns the exponent for the word after a number, as in $1.2 million and €110.5M. It returns "" for other
// words, such as currencies.
func magnitude(text string) (exponent string) {
	behind := text[strings.LastIndexAny(text, "0123456789")+1:]
	word := strings.TrimLeftFunc(behind, unicode.IsSpace)
	if end := strings.IndexFunc(word, func(r rune) bool { return !unicode.IsLetter(r) }); end >= 0 {
		word = word[:end]
	}
	switch strings.ToLower(word) {
	case "k", "thousand", "tsd":
		return "e3"
	case "m", "mn", "mln", "mio", "million", "millions":
		return "e6"
	case "b", "bn", "mrd", "mld", "billion", "billions":
		return "e9"
	}
	return ""
}

func cutMinus(text string) (rest string, negative bool) {
	if rest, negative = strings.CutPrefix(text, "-"); negative {
		return rest, true
	}
	return strings.CutPrefix(text, "\u2212")
}

func besideNumber(r rune) bool {
	return unicode.IsLetter(r) || unicode.IsSpace(r) || unicode.Is(unicode.Sc, r)
}

// joinGroups removes the separators between groups of digits. The last group has three, the others two or three.
func joinGroups(text string) (digits string, ok bool) {
	groups := strings.FieldsFunc(text, func(r rune) bool {
		return strings.ContainsRune(".,'\u2019", r) || unicode.IsSpace(r)
	})
	last := len(groups) - 1
	for i, group := range groups {
		switch n := len(group); {
		case last == 0, n == 3, n == 2 && i < last, n == 1 && i == 0:
			digits += group
		default:
			return "", false
		}
	}
	return digits, digits != ""
}
