package codecs

import (
	"slices"
	"strings"

	"leat/codecs/decimal"
	"leat/codecs/internal/jsontext"
)

// Decimals returns v with Decimals in place of the numbers that can only be decimals by the type. The canonical key of
// a value does not tell them from other numbers.
func (t *Type) Decimals(v Value) Value {
	switch {
	case v.Kind == Object || v.Kind == Array:
		d := decimalWriter{src: viewBytes(v.Str)}
		if end := d.value(t, jsontext.SkipSpace(d.src, 0), 0); end >= 0 && d.from > 0 {
			v.Str = viewString(append(d.dst, d.src[d.from:]...))
		}
	case t.onlyDecimals() && v.IsNumber() && v.IsFinite():
		if n, ok := v.Digits(); ok {
			return DecimalValue(n)
		}
	}
	return v
}

// IsDecimalText is a quick test of a number in JSON. If it is true, the text is also that of the number as a Decimal.
func IsDecimalText(text string) bool {
	return len(text) <= decimal.MaxWhole && strings.IndexByte(text, 'e') < 0 && strings.IndexByte(text, 'E') < 0 &&
		(text[0] != '-' || strings.Trim(text, "-0.") != "")
}

// HasDecimals reports whether Decimals can change a value.
func (t *Type) HasDecimals() bool { return t.hasDecimals(map[*Type]bool{}) }

func (t *Type) hasDecimals(seen map[*Type]bool) bool {
	if t == nil || seen[t] {
		return false
	}
	seen[t] = true
	return t.onlyDecimals() || t.Items.hasDecimals(seen) || t.Values.hasDecimals(seen) ||
		slices.ContainsFunc(t.Fields, func(f TypeField) bool { return f.Type.hasDecimals(seen) })
}

func (t *Type) onlyDecimals() bool { return t.Cells()&(AnyInt|Kinds(Float, Decimal)) == Kinds(Decimal) }

// member returns the type of a member of an object, nil if it is unknown.
func (t *Type) member(name []byte) *Type {
	for i := range t.Fields {
		if t.Fields[i].Name == string(name) {
			return t.Fields[i].Type
		}
	}
	return t.Values
}

// decimalWriter marks the decimals in JSON text.
type decimalWriter struct {
	src, dst []byte
	from     int // dst has the text before it
	fault    jsontext.Fault
}

// value reads the value at src[at], and returns the index after it, or -1 for invalid JSON.
func (d *decimalWriter) value(t *Type, at, depth int) int {
	if t == nil || at >= len(d.src) || depth == jsontext.MaxDepth {
		return jsontext.Skip(d.src, at, depth, &d.fault)
	}
	switch c := d.src[at]; {
	case c == '[' || c == '{':
		return jsontext.Each(d.src, at, depth, &d.fault, func(name []byte, _, at int) int {
			if c == '{' {
				return d.value(t.member(name), at, depth+1)
			}
			return d.value(t.Items, at, depth+1)
		})
	case c != '-' && c-'0' > 9 || !t.onlyDecimals() || jsontext.IsMarked(d.src, at):
		return jsontext.Skip(d.src, at, depth, &d.fault)
	}
	end, form, bits := jsontext.Number(d.src, at, &d.fault)
	if end < 0 {
		return end
	}
	if text := viewString(d.src[at:end]); IsDecimalText(text) {
		d.dst, d.from = append(append(d.dst, d.src[d.from:at]...), jsontext.DecimalMark), at
	} else if n, ok := NumberValue(form, bits, text).Digits(); ok {
		d.dst = AppendElement(append(d.dst, d.src[d.from:at]...), DecimalValue(n))
		d.from = end
	}
	return end
}
