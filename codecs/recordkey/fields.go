package recordkey

import (
	"strconv"
	"unicode/utf8"

	"leat/codecs"
	"leat/codecs/exact"
)

// AppendReadings appends the values that the key may give to the fields of a row at some paths. Each reading is one
// value for each path, and the likeliest comes first: the key 1 is the number 1 or else the text "1". A key with
// members gives its values by name, and an array by position. fits is false if the key does not seem to be made of
// these fields.
func (k Key) AppendReadings(dst []codecs.Value, paths []codecs.Path) (readings []codecs.Value, fits bool) {
	from := len(dst)
	switch {
	case k.form == absent || len(paths) == 0:
		return dst, false
	case k.value.Kind == codecs.Object:
		if dst = k.appendMembers(dst, paths); len(dst) == from && k.framed {
			dst = k.renamed().appendMembers(dst, paths)
		}
		fits = len(dst) > from
	case k.value.Kind == codecs.Array && len(paths) > 1:
		each(k.value, func(_ string, v codecs.Value) { dst = append(dst, v) })
		if len(dst) != from+len(paths) {
			return dst[:from], false
		}
		return dst, true
	case len(paths) == 1:
		if v, is := scalarOf(k.text); is && k.form == plain {
			if k.exact {
				v = exact.Numbers(v)
			}
			dst = append(dst, v)
		}
		fits = k.form != plain || utf8.ValidString(k.text) && (k.text == "" || k.text[0] != 0)
	}
	if len(paths) > 1 {
		return dst, fits
	}
	dst = append(dst, k.value)
	if k.form != plain { // the field may be a text that looks like JSON
		dst = append(dst, codecs.StringValue(k.text))
	}
	return dst, fits
}

// appendMembers appends the readings by the names of members, if the key has all the fields.
func (k Key) appendMembers(dst []codecs.Value, paths []codecs.Path) []codecs.Value {
	from := len(dst)
	for _, path := range paths {
		v := k.field(path.Steps())
		if v.IsNull() {
			return dst[:from]
		}
		dst = append(dst, v)
	}
	if k.form == untyped {
		for _, v := range dst[from:] {
			if v.Kind != codecs.String {
				v = codecs.StringValue(string(codecs.AppendJSON(nil, v)))
			}
			dst = append(dst, v)
		}
	}
	return dst
}

// field returns the value that a key with members has for a field of the row.
func (k Key) field(steps []codecs.Step) codecs.Value {
	v := valueIn(k.value, steps)
	switch {
	case v.Kind != codecs.Missing || len(steps) == 0:
	case steps[0].Member == "payload" && len(steps) > 1: // the row is beside its schema
		return k.field(steps[1:])
	case steps[0].Member == "_id": // Debezium writes the _id of a MongoDB document as JSON text in the field "id"
		if id := valueIn(k.value, []codecs.Step{{Member: "id"}}); id.Kind == codecs.String {
			if id, ok := parseJSON(id.Str); ok {
				return valueIn(id, steps[1:])
			}
		}
	}
	return v
}

// scalarOf returns the number or the bool that a text stands for.
func scalarOf(text string) (v codecs.Value, is bool) {
	if whole, ok := parseDigits(text); ok {
		return codecs.IntValue(whole), true
	}
	if text == "true" || text == "false" {
		return codecs.BoolValue(text == "true"), true
	}
	if text == "" {
		return v, false
	}
	return codecs.ParseNumber(text)
}

// parseDigits reads an integer that may have a plus sign or leading zeros.
func parseDigits(text string) (whole int64, ok bool) {
	for i := range len(text) { // strconv allocates its errors, and most keys that are no numbers would get one
		if c := text[i]; (c < '0' || c > '9') && (i > 0 || c != '-' && c != '+') {
			return 0, false
		}
	}
	whole, err := strconv.ParseInt(text, 10, 64)
	return whole, err == nil
}
