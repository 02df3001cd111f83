package sqltype

import (
	"encoding/hex"
	"strconv"
	"strings"
	"unicode/utf8"

	"leat/codecs"
	"leat/queries/sql/internal/jsonb"
	"leat/queries/sql/sqlstate"
	"leat/queries/sql/sqltime"
)

// Spaces are the characters that may surround the text of a value.
const Spaces = " \t\n\r\v\f"

// Parse reads a value from the text that Postgres takes for it, and fits it to the modifiers of the type.
func (t Type) Parse(text string) (codecs.Value, error) {
	switch {
	case t.Is(Bool):
		return parseBool(text)
	case t.IsInteger():
		return t.parseInteger(text)
	case t.IsFloat():
		return t.parseFloat(text)
	case t.Is(Numeric):
		return t.parseNumeric(text)
	case t.Is(Bytea):
		return parseBytea(text)
	case t.Is(UUID):
		return parseUUID(text)
	case t.IsTime():
		return t.parseTime(text)
	case t.Is(JSONB):
		return jsonb.Parse(text)
	case t.Is(OID):
		return t.parseOID(text)
	case t.IsTransient():
		return codecs.Value{}, t.errTransient()
	case t.Vector:
		return t.parseArray("{" + strings.Join(strings.Fields(text), ",") + "}")
	case t.Array:
		return t.parseArray(text)
	}
	if !utf8.ValidString(text) || strings.Contains(text, "\x00") {
		return codecs.Value{}, sqlstate.Errorf(sqlstate.CharacterNotInRepertoire, `invalid byte sequence for encoding "UTF8"`)
	}
	return t.FitText(text, false)
}

// Format returns the text that Postgres writes for a value, which is not null.
func (t Type) Format(v codecs.Value) string {
	switch {
	case t.Is(Bool):
		return strconv.FormatBool(v.Bool())[:1]
	case t.IsInteger(), t.Is(OID):
		return strconv.FormatInt(Integer(v), 10)
	case t.IsNumber() && v.IsNumber():
		return t.formatNumber(v)
	case t.Is(Bytea):
		return `\x` + hex.EncodeToString([]byte(v.Str))
	case t.IsTime():
		return sqltime.Format(t.Base.Logical(), v)
	case t.Is(JSONB):
		return jsonb.Format(v)
	case t.IsReference():
		_, name := Referenced(v)
		return name
	case t.Vector:
		return strings.ReplaceAll(strings.Trim(t.formatArray(v), "{}"), ",", " ")
	case t.Array:
		return t.formatArray(v)
	}
	return v.Str
}

func (t Type) invalidText(text string) error {
	return sqlstate.Errorf(sqlstate.InvalidTextRepresentation, `invalid input syntax for type %s: %s`, t.Plain(),
		codecs.Excerpt(text))
}

// FitText gives a text the length of a varchar or char. Unless cut is set, only spaces may be cut off.
func (t Type) FitText(text string, cut bool) (codecs.Value, error) {
	if t.Base == Letter {
		t.Sized, t.Size, cut = true, 1, true
	}
	if !t.Sized || t.Base == Varchar && len(text) <= t.Size {
		return codecs.StringValue(text), nil
	}
	length := 0
	for at := range text {
		if length++; length <= t.Size {
			continue
		}
		if !cut && strings.TrimLeft(text[at:], " ") != "" {
			return codecs.Value{}, sqlstate.Errorf(sqlstate.StringDataRightTruncation, "value too long for type %s", t)
		}
		return codecs.StringValue(text[:at]), nil
	}
	if t.Base == Char {
		text += strings.Repeat(" ", t.Size-length)
	}
	return codecs.StringValue(text), nil
}

func parseBool(text string) (codecs.Value, error) {
	if word := strings.ToLower(strings.Trim(text, Spaces)); word != "" && word != "o" {
		for i, whole := range [...]string{"true", "false", "yes", "no", "on", "off", "1", "0"} {
			if strings.HasPrefix(whole, word) {
				return codecs.BoolValue(i%2 == 0), nil
			}
		}
	}
	return codecs.Value{}, Of(Bool).invalidText(text)
}

func parseBytea(text string) (codecs.Value, error) {
	if digits, ok := strings.CutPrefix(text, `\x`); ok {
		return ParseHex(digits)
	}
	return ParseEscaped(text)
}

// ParseHex reads a bytea from pairs of hexadecimal digits, which may have white space between them.
func ParseHex(text string) (v codecs.Value, err error) {
	var data []byte
	for pairs := range strings.FieldsSeq(text) {
		if data, err = hex.AppendDecode(data, []byte(pairs)); err != nil {
			return v, sqlstate.Errorf(sqlstate.InvalidParameterValue, "invalid hexadecimal data: %s", codecs.Excerpt(text))
		}
	}
	return codecs.BytesValue(string(data)), nil
}

// ParseEscaped reads a bytea from a text in which a backslash is followed by another one or by three octal digits.
func ParseEscaped(text string) (codecs.Value, error) {
	data := make([]byte, 0, len(text))
	for i := 0; i < len(text); i++ {
		c, rest := text[i], text[i+1:]
		if c == '\\' && strings.HasPrefix(rest, `\`) {
			i++
		} else if c == '\\' {
			code, err := strconv.ParseUint(rest[:min(3, len(rest))], 8, 8)
			if err != nil || len(rest) < 3 {
				return codecs.Value{}, Of(Bytea).invalidText(text)
			}
			c, i = byte(code), i+3
		}
		data = append(data, c)
	}
	return codecs.BytesValue(string(data)), nil
}

// parseUUID takes 32 hexadecimal digits, possibly in braces, with an optional hyphen between groups of four.
func parseUUID(text string) (codecs.Value, error) {
	rest := strings.ToLower(text)
	if strings.HasPrefix(rest, "{") && strings.HasSuffix(rest, "}") {
		rest = rest[1 : len(rest)-1]
	}
	usual := make([]byte, 0, 36)
	for group := range 8 {
		if group > 0 {
			rest = strings.TrimPrefix(rest, "-")
		}
		if len(rest) < 4 || group == 7 && len(rest) > 4 || strings.Trim(rest[:4], "0123456789abcdef") != "" {
			return codecs.Value{}, Of(UUID).invalidText(text)
		}
		if 2 <= group && group <= 5 {
			usual = append(usual, '-')
		}
		usual, rest = append(usual, rest[:4]...), rest[4:]
	}
	if string(usual) != text {
		text = string(usual)
	}
	return codecs.StringValue(text), nil
}

// CheckText returns an error unless a text is UTF-8 without a zero.
func CheckText(text string) error {
	_, err := Of(Text).Parse(text)
	return err
}
