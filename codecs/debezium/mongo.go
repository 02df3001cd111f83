package debezium

import (
	"bytes"
	"encoding/base64"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"leat/codecs"
	"leat/codecs/decimal"
	"leat/codecs/internal/jsontext"
	"leat/codecs/temporal"
)

// wrappers are the members by which MongoDB's extended JSON marks a type that is converted, as in {"$oid": "a1"}. Other
// types, such as {"$timestamp": …} and {"$regex": …}, have several parts and remain objects.
var wrappers = []string{
	"$oid", "$date", "$numberLong", "$numberInt", "$numberDouble", "$numberDecimal", "$binary", "$uuid", "$symbol",
	"$undefined",
}

// Wrappers is a set of the members that mark types in MongoDB's extended JSON.
type Wrappers uint16

// WrappersIn returns the wrappers that a text, such as an expression, names.
func WrappersIn(text string) (set Wrappers) {
	for i, name := range wrappers {
		if strings.Contains(text, name) {
			set |= 1 << i
		}
	}
	return set
}

// document returns the converted text of a value in extended JSON, which is valid until c.out is reset.
func (c *converter) document(text []byte) []byte {
	if !bytes.Contains(text, []byte(`"$`)) {
		return text
	}
	r := rewriter{converter: c, src: text, from: len(c.out)}
	return r.result(r.extended(jsontext.Start(text), 0))
}

// quoteNonFinite puts quotes around the doubles NaN, Infinity and -Infinity, which MongoDB's driver writes as words
// that JSON does not have. It returns text itself if there are none.
func quoteNonFinite(text []byte) []byte {
	if !bytes.Contains(text, []byte("NaN")) && !bytes.Contains(text, []byte("Infinity")) {
		return text
	}
	quoted, inString := make([]byte, 0, len(text)+8), false
	for at := 0; at < len(text); {
		part := text[at : at+1]
		switch {
		case inString && text[at] == '\\':
			part = text[at:min(at+2, len(text))]
		case text[at] == '"':
			inString = !inString
		case !inString:
			for _, word := range []string{"NaN", "Infinity", "-Infinity"} {
				if strings.HasPrefix(view(text[at:]), word) {
					quoted, at, part = strconv.AppendQuote(quoted, word), at+len(word), nil
				}
			}
		}
		quoted, at = append(quoted, part...), at+len(part)
	}
	return quoted
}

// extended converts the value at src[at], and returns the index after it, or -1 for invalid JSON.
func (r *rewriter) extended(at, depth int) int {
	if at >= len(r.src) || r.src[at] != '{' && r.src[at] != '[' {
		return jsontext.Skip(r.src, at, depth, &r.fault)
	}
	wrapper, value, count := -1, []byte(nil), 0
	end := jsontext.Each(r.src, at, depth, &r.fault, func(name []byte, _, at int) int {
		count++
		i := slices.Index(wrappers, view(name))
		if i < 0 {
			return r.extended(at, depth+1)
		}
		end := jsontext.Skip(r.src, at, depth+1, &r.fault)
		if end >= 0 {
			wrapper, value = i, r.src[at:end]
		}
		return end
	})
	if end < 0 || wrapper < 0 || r.options.Kept&(1<<wrapper) != 0 || r.copied > at {
		return end
	}
	r.replace(at, end, func(dst []byte) ([]byte, bool) {
		if wrappers[wrapper] == "$binary" {
			return r.appendBinary(dst, value, memberOf(r.src[at:end], "$type"))
		}
		if count > 1 {
			return dst, false
		}
		return r.appendUnwrapped(dst, wrappers[wrapper], value)
	})
	return end
}

// appendUnwrapped appends the value that {wrapper: value} stands for.
func (c *converter) appendUnwrapped(dst []byte, wrapper string, value []byte) ([]byte, bool) {
	if wrapper == "$date" && value[0] == '{' {
		value = bytes.Trim(memberOf(value, "$numberLong"), `"`)
	}
	content, isText := c.content(value)
	switch wrapper {
	case "$undefined":
		return append(dst, "null"...), true
	case "$date":
		if isText {
			t, ok := parseTime(view(content))
			if !ok || t.Form != temporal.Instant {
				return dst, false
			}
			value = strconv.AppendInt(nil, t.Milliseconds(), 10)
		}
		return c.scalar(dst, &column{semantic: semantic{form: instant, digits: 3}}, value, 0)
	case "$numberDecimal":
		if n, ok := decimal.Parse(view(content)); ok {
			return codecs.AppendElement(dst, codecs.DecimalValue(n)), true
		}
	case "$numberLong", "$numberInt", "$numberDouble":
		if _, ok := codecs.ParseNumber(view(content)); ok && isText {
			return append(dst, content...), true
		}
	}
	return append(dst, value...), true // a string; for numbers NaN or Infinity
}

// appendBinary appends bytes in base64, or a UUID as its text. value is the base64 or, in version 2 of extended JSON,
// an object that has the subtype as well.
func (c *converter) appendBinary(dst, value, subtype []byte) ([]byte, bool) {
	if value[0] == '{' {
		value, subtype = memberOf(value, "base64"), memberOf(value, "subType")
	}
	content, ok := c.content(value)
	if s := string(subtype); ok && (s == `"04"` || s == `"4"`) {
		if b, err := base64.StdEncoding.AppendDecode(nil, content); err == nil && len(b) == 16 {
			return fmt.Appendf(dst, `"%x-%x-%x-%x-%x"`, b[:4], b[4:6], b[6:8], b[8:10], b[10:]), true
		}
	}
	return append(dst, value...), ok
}
