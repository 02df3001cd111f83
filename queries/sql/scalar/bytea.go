package scalar

import (
	"crypto/md5"
	"crypto/sha256"
	"crypto/sha512"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"hash"
	"slices"
	"strings"
	"unicode/utf8"

	"leat/codecs"
	"leat/queries/sql/sqlstate"
	"leat/queries/sql/sqltype"
)

var byteaFunctions = []function{
	{name: "md5", takes: "text | bytea", gives: "text", safe: true, work: runeWork, doc: "Hashes. `md5` is hexadecimal.",
		eval: mapText(func(text string) string {
			sum := md5.Sum([]byte(text))
			return hex.EncodeToString(sum[:])
		})},
	{name: "sha224 sha256 sha384 sha512", takes: "bytea", gives: "bytea", eval: prepare(sha), safe: true, work: runeWork},
	{name: "encode", takes: "bytea text", gives: "text", eval: binary(encodeBytea), work: callWork,
		doc: "To and from the formats `hex`, `base64` and `escape`."},
	{name: "decode", takes: "text text", gives: "bytea", eval: binary(decodeBytea), work: callWork},
	{name: "convert_to", takes: "text text", gives: "bytea", eval: binary(convertEncoding),
		doc: "To and from the encoding `UTF8`."},
	{name: "convert_from", takes: "bytea text", gives: "text", eval: binary(convertEncoding)},
	{name: "get_byte", takes: "bytea int4", gives: "int4", eval: bitsAt(8), doc: "The byte or bit at an index from 0."},
	{name: "get_bit", takes: "bytea int8", gives: "int4", eval: bitsAt(1)},
}

func sha(call *Expr) (evaluator, error) {
	begin := map[string]func() hash.Hash{
		"sha224": sha256.New224, "sha256": sha256.New, "sha384": sha512.New384, "sha512": sha512.New,
	}[call.Name]
	return infallible(func(v codecs.Value) codecs.Value {
		h := begin()
		h.Write([]byte(v.Str))
		return codecs.BytesValue(string(h.Sum(nil)))
	}), nil
}

func unknownEncoding(name string) error {
	return sqlstate.Errorf(sqlstate.InvalidParameterValue, "unrecognized encoding: %s", codecs.Excerpt(name)).
		WithHint("Use hex, base64 or escape.")
}

func encodeBytea(v, format codecs.Value) (codecs.Value, error) {
	const bytesPerLine = 57
	var text []byte
	data := []byte(v.Str)
	switch strings.ToLower(format.Str) {
	case "hex":
		text = hex.AppendEncode(text, data)
	case "base64":
		for line := range slices.Chunk(data, bytesPerLine) {
			text = base64.StdEncoding.AppendEncode(text, line)
			if len(line) == bytesPerLine {
				text = append(text, '\n')
			}
		}
	case "escape":
		for _, c := range data {
			switch {
			case c == 0 || c >= utf8.RuneSelf:
				text = fmt.Appendf(text, `\%03o`, c)
			case c == '\\':
				text = append(text, c, c)
			default:
				text = append(text, c)
			}
		}
	default:
		return v, unknownEncoding(format.Str)
	}
	return codecs.StringValue(string(text)), nil
}

func decodeBytea(v, format codecs.Value) (codecs.Value, error) {
	switch strings.ToLower(format.Str) {
	case "hex":
		return sqltype.ParseHex(v.Str)
	case "base64":
		return fromBase64(strings.ReplaceAll(strings.ReplaceAll(v.Str, " ", ""), "\t", ""))
	case "escape":
		return sqltype.ParseEscaped(v.Str)
	}
	return v, unknownEncoding(format.Str)
}

func convertEncoding(v, encoding codecs.Value) (codecs.Value, error) {
	switch name := encoding.Str; {
	case !strings.EqualFold(name, "utf8") && !strings.EqualFold(name, "utf-8"):
		return v, sqlstate.Errorf(sqlstate.FeatureNotSupported, "encoding %s is not supported", codecs.Excerpt(name)).
			WithHint("Use UTF8.")
	case v.Kind == codecs.String:
		return codecs.BytesValue(v.Str), nil
	}
	return sqltype.Of(sqltype.Text).Parse(v.Str)
}

// bitsAt reads a bytea as a list of numbers with so many bits, where the lowest bit of a byte is the first.
func bitsAt(width int) binary {
	return func(v, index codecs.Value) (codecs.Value, error) {
		i, n := intOr(index, 0), len(v.Str)*8/width
		if i < 0 || i >= n {
			return v, sqlstate.Errorf(sqlstate.ArraySubscriptError, "index %d out of valid range, 0..%d", i, n-1)
		}
		return codecs.IntValue(int64(v.Str[i*width/8]) >> (i * width % 8) & (1<<width - 1)), nil
	}
}
