package avrocodec

import (
	"encoding/binary"
	"encoding/hex"
	"slices"
	"strconv"
	"strings"

	"leat/codecs"
	"leat/codecs/internal/datum"
)

// binary encodes values of type bytes or fixed, including their logical types.
func (e *Encoder) binary(dst []byte, n *node, v datum.Datum) ([]byte, *codecs.MemberError) {
	if v.Value.Kind == codecs.String && (n.logical != uuid || len(v.Value.Str) != uuidLength) && e.readsNatively() {
		raw, ok := latin1(v.Value.Str)
		if !ok {
			return nil, wrong("a character above U+00FF, but in Avro's JSON encoding each character is a byte")
		}
		v.Value = codecs.BytesValue(string(raw))
	}
	switch {
	case n.logical == decimal && v.Value.Kind != codecs.Bytes:
		raw, err := e.unscaled(n, v)
		if err != nil {
			return nil, err
		}
		return appendRaw(dst, n, raw), nil
	case n.logical == duration && v.Value.Kind == codecs.Object:
		return e.appendDuration(dst, v.Node)
	case n.logical == uuid && v.Value.Kind == codecs.String:
		raw, ok := parseUUID(v.Value.Str)
		if !ok {
			return nil, wrong("%q is not a UUID", v.Value.Str)
		}
		return append(dst, raw...), nil
	}
	raw, ok := datum.Bytes(v.Value)
	switch {
	case !ok && v.Value.Kind == codecs.String:
		return nil, wrong("a string that is not base64 where the schema has %s", n.describe())
	case !ok:
		return nil, misplaced(n, v)
	case n.kind == fixed && len(raw) != n.size:
		return nil, wrong("%d bytes where %s has %d", len(raw), n.describe(), n.size)
	case n.logical == decimal && len(raw) > maxDecimalBytes:
		return nil, wrong("a decimal of %d bytes, more than %d", len(raw), maxDecimalBytes)
	}
	return appendRaw(dst, n, raw), nil
}

func appendRaw(dst []byte, n *node, raw []byte) []byte {
	if n.kind == bytesType {
		dst = binary.AppendVarint(dst, int64(len(raw)))
	}
	return append(dst, raw...)
}

// unscaled converts a number, or the text of one, to the unscaled value of a decimal of type n. It is an error if the
// number has more digits than the precision and scale of n allow.
func (e *Encoder) unscaled(n *node, v datum.Datum) ([]byte, *codecs.MemberError) {
	text := v.Literal
	switch {
	case text != "":
	case v.Value.Kind == codecs.Int, v.Value.Kind == codecs.Uint, v.Value.Kind == codecs.Decimal:
		text = string(codecs.AppendJSON(nil, v.Value))
	case v.Value.Kind == codecs.Float:
		text = strconv.FormatFloat(v.Value.Float(), 'e', -1, 64)
	case v.Value.Kind == codecs.String:
		text = v.Value.Str
	default:
		return nil, misplaced(n, v)
	}
	number, ok := codecs.Value{Kind: codecs.Decimal, Str: text}.Digits()
	if !ok {
		return nil, wrong("%q is not a decimal number", text)
	}
	if number = number.Trim(); number.Scale() > n.scale {
		return nil, wrong("%s has more than %d digits after the decimal point; round(x, %[2]d) would fit", text, n.scale)
	}
	unscaled := number.Round(n.scale).Unscaled()
	if len(strings.TrimPrefix(unscaled.String(), "-")) > n.digits {
		err := wrong("%s has more digits than a decimal of precision %d and scale %d", text, n.digits, n.scale)
		return nil, err.AsOutOfRange()
	}
	size := datum.SignedSize(unscaled)
	if n.kind == fixed {
		size = n.size
	}
	return datum.TwosComplement(unscaled, size), nil
}

// appendDuration encodes an object with the members months, days and milliseconds. A missing member is 0.
func (e *Encoder) appendDuration(dst []byte, object datum.Node) ([]byte, *codecs.MemberError) {
	var values [len(durationParts)]uint32
	for at := e.row.First(object); at != datum.None; at = e.row.Next(at) {
		step := codecs.Step{Member: e.row.Name(at)}
		part := slices.Index(durationParts[:], step.Member)
		if part < 0 {
			return nil, wrong("a duration has only the fields months, days and milliseconds").Within(step)
		}
		i, ok := datum.Integer(e.row.Datum(at).Value)
		if !ok || i != int64(uint32(i)) {
			return nil, wrong("not a number from 0 to 4294967295").Within(step)
		}
		values[part] = uint32(i)
	}
	for _, v := range values {
		dst = append(dst, byte(v), byte(v>>8), byte(v>>16), byte(v>>24))
	}
	return dst, nil
}

const uuidLength = 36

func parseUUID(text string) ([]byte, bool) {
	if len(text) != uuidLength || text[8] != '-' || text[13] != '-' || text[18] != '-' || text[23] != '-' {
		return nil, false
	}
	raw, err := hex.DecodeString(text[:8] + text[9:13] + text[14:18] + text[19:23] + text[24:])
	return raw, err == nil
}
