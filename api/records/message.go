package records

import (
	"bytes"
	"encoding/base64"
	"slices"
	"strconv"
	"unicode/utf8"

	"leat/api/transport"
	"leat/codecs"
	"leat/log"
)

// Form is the form of records in responses.
type Form struct {
	Base64 bool // key and value as base64; else as text, and also as base64 if they are not UTF-8
	Timed  bool // with the append time of every record, not only of those with headers
	// Decoder is nil unless key and value are JSON values.
	Decoder *Decoder
}

// ReadForm reads the parameters, except for decode.
func ReadForm(req *transport.Request) (f Form, err error) {
	encoding, err := req.Params.Choice("encoding", "", "b64", "text")
	if err == nil {
		f.Timed, err = req.Params.Flag("time")
	}
	f.Base64 = encoding == "b64"
	return f, err
}

// Append appends one message.
func (f Form) Append(dst []byte, r log.Record, partition int32) []byte {
	dst = append(dst, `{"offset":`...)
	dst = strconv.AppendInt(dst, int64(r.Offset), 10)
	dst = append(dst, `,"partition":`...)
	dst = strconv.AppendInt(dst, int64(partition), 10)
	switch {
	case f.Decoder != nil:
		dst = f.Decoder.appendValue(dst, r)
		dst = f.Decoder.appendKey(dst, r.Key)
	case f.Base64:
		dst = appendBase64(dst, `,"value_b64":"`, r.Value)
		if r.Key != nil {
			dst = appendBase64(dst, `,"key_b64":"`, r.Key)
		}
	default:
		dst = codecs.AppendJSONText(append(dst, `,"value":`...), r.Value)
		if !utf8.Valid(r.Value) {
			dst = appendBase64(dst, `,"value_b64":"`, r.Value)
		}
		dst = appendTextKey(dst, r.Key)
	}
	if ms := r.TimestampMs(); ms != r.TimeMs {
		dst = append(dst, `,"timestamp_ms":`...)
		dst = strconv.AppendInt(dst, ms, 10)
	}
	if f.Timed || r.Headers != nil {
		dst = append(dst, `,"time_ms":`...)
		dst = strconv.AppendInt(dst, r.TimeMs, 10)
	}
	if r.Headers != nil {
		dst = appendHeaders(dst, r)
	}
	return append(dst, '}')
}

// appendBase64 appends a member whose value is in base64. start ends with the opening quote of the value.
func appendBase64(dst []byte, start string, value []byte) []byte {
	return append(base64.StdEncoding.AppendEncode(append(dst, start...), value), '"')
}

// appendTextKey appends the field "key" unless key is nil, and also "key_b64" if it is not UTF-8.
func appendTextKey(dst, key []byte) []byte {
	if key == nil {
		return dst
	}
	dst = codecs.AppendJSONText(append(dst, `,"key":`...), key)
	if !utf8.Valid(key) {
		dst = appendBase64(dst, `,"key_b64":"`, key)
	}
	return dst
}

// appendHeaders appends the headers as an object. If one of them is not text, is null or has the name of another, all
// follow as a list of base64.
func appendHeaders(dst []byte, r log.Record) []byte {
	dst = append(dst, `,"headers":{`...)
	null := r.Attributes.Origin().NullHeaders
	plain := len(null) == 0
	var room [8][]byte
	names := room[:0]
	for name, value := range r.Headers.All() {
		if slices.ContainsFunc(names, func(other []byte) bool { return bytes.EqualFold(name, other) }) {
			plain = false
			continue
		}
		if len(names) > 0 {
			dst = append(dst, ',')
		}
		names, plain = append(names, name), plain && utf8.Valid(name) && utf8.Valid(value)
		dst = append(codecs.AppendJSONText(dst, name), ':')
		dst = codecs.AppendJSONText(dst, value)
	}
	dst = append(dst, '}')
	if plain {
		return dst
	}
	place := 0
	dst = append(dst, `,"headers_b64":[`...)
	for name, value := range r.Headers.All() {
		if place > 0 {
			dst = append(dst, ',')
		}
		dst = base64.StdEncoding.AppendEncode(append(dst, `["`...), name)
		if slices.Contains(null, place) {
			dst = append(dst, `",null]`...)
		} else {
			dst = append(base64.StdEncoding.AppendEncode(append(dst, `","`...), value), `"]`...)
		}
		place++
	}
	return append(dst, ']')
}

// Size returns the number of bytes that Append appends without a Decoder.
func (f Form) Size(r log.Record, partition int32) int {
	size := func(text []byte) int { return codecs.JSONTextSize(text) - len(`""`) }
	if f.Base64 {
		size = func(bytes []byte) int { return base64.StdEncoding.EncodedLen(len(bytes)) }
	}
	n := size(r.Value) + size(r.Key)
	if !f.Base64 && !utf8.Valid(r.Key) {
		n += len(`,"key_b64":""`) + base64.StdEncoding.EncodedLen(len(r.Key))
	}
	if !f.Base64 && !utf8.Valid(r.Value) {
		n += len(`,"value_b64":""`) + base64.StdEncoding.EncodedLen(len(r.Value))
	}
	r.Value = nil
	if r.Key != nil {
		r.Key = []byte{}
	}
	var room [256]byte
	return n + len(f.Append(room[:0], r, partition))
}
