package debezium

import (
	"encoding/base64"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"math/bits"
	"slices"
	"strconv"
	"strings"

	"leat/codecs"
	"leat/codecs/decimal"
	"leat/codecs/internal/jsontext"
)

// This file has the types that Kafka Connect writes as bytes: decimals, bits and geometries.

// appendDecimal appends a decimal that is written as a number, or as the base64 of its digits without the point.
func (c *converter) appendDecimal(dst, text []byte, scale int) ([]byte, bool) {
	digits := view(text)
	if content, ok := c.content(text); ok {
		unscaled, err := base64.StdEncoding.AppendDecode(nil, content)
		if err != nil || len(unscaled) == 0 || len(unscaled) > decimal.MaxDigits || string(unscaled) == unchangedText {
			return dst, false
		}
		digits = decimal.TwosComplement(unscaled).String() + "e" + strconv.Itoa(-scale)
	}
	n, ok := decimal.Parse(digits)
	if !ok {
		return dst, false
	}
	return n.Append(append(dst, jsontext.DecimalMark)), true
}

// appendOwnScale appends a decimal of a column without a fixed scale.
func (c *converter) appendOwnScale(dst, text []byte) ([]byte, bool) {
	if text[0] != '{' {
		return dst, false
	}
	scale, err := strconv.Atoi(view(memberOf(text, "scale")))
	if value := memberOf(text, "value"); err == nil && value != nil {
		return c.appendDecimal(dst, value, scale)
	}
	return dst, false
}

// memberOf returns the text of a member of a valid JSON object, nil if there is none.
func memberOf(object []byte, name string) (value []byte) {
	codecs.EachPart(object, func(own, text []byte) {
		if string(own) == name {
			value = text
		}
	})
	return value
}

// maxPadding is the greatest declared length to which bits are filled with zeros. A column of varying length without a
// limit declares 2^31-1.
const maxPadding = 4096

// appendBits appends bits as a string of 0 and 1, the highest first.
func appendBits(dst, encoded []byte, declared int) ([]byte, bool) {
	b, err := base64.StdEncoding.AppendDecode(nil, encoded)
	if err != nil || string(b) == unchangedText {
		return dst, false
	}
	length := min(len(b), 1)
	for i, one := range b {
		if one != 0 {
			length = 8*i + bits.Len8(one)
		}
	}
	if declared <= maxPadding {
		length = max(length, declared)
	}
	dst = append(dst, '"')
	for i := length - 1; i >= 0; i-- {
		digit := byte('0')
		if i/8 < len(b) {
			digit += b[i/8] >> (i % 8) & 1
		}
		dst = append(dst, digit)
	}
	return append(dst, '"'), true
}

// appendGeometry appends a point as "(x,y)", and other geometries as extended WKB in hexadecimal digits. These are the
// notations of Postgres and PostGIS.
func appendGeometry(dst, text []byte, isPoint bool) ([]byte, bool) {
	var g struct {
		X, Y json.RawMessage
		WKB  []byte
		SRID uint32
	}
	if json.Unmarshal(text, &g) != nil {
		return dst, false
	}
	if isPoint && g.X != nil && g.Y != nil {
		return codecs.AppendJSONString(dst, fmt.Sprintf("(%s,%s)", coordinate(g.X), coordinate(g.Y))), true
	}
	const header, hasSRID = 5, 0x20000000 // the byte order and the type, and a flag in the type
	if len(g.WKB) < header || g.WKB[0] > 1 {
		return dst, false
	}
	var order binary.ByteOrder = binary.BigEndian
	if g.WKB[0] == 1 {
		order = binary.LittleEndian
	}
	if kind := order.Uint32(g.WKB[1:]); g.SRID != 0 && kind&hasSRID == 0 {
		g.WKB = slices.Insert(g.WKB, header, 0, 0, 0, 0)
		order.PutUint32(g.WKB[1:], kind|hasSRID)
		order.PutUint32(g.WKB[header:], g.SRID)
	}
	return codecs.AppendJSONString(dst, strings.ToUpper(hex.EncodeToString(g.WKB))), true
}

// coordinate returns a number in its shortest notation, so that it does not depend on the format of the record.
func coordinate(text []byte) []byte {
	if v, ok := codecs.ParseNumber(view(text)); ok {
		return codecs.AppendJSON(nil, v.Plain())
	}
	return []byte(strings.Trim(view(text), `"`)) // NaN or Infinity
}
