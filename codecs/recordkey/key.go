// Package recordkey reads the keys of records as values. Producers write one key in several ways: Kafka Connect writes
// the row with the id 1 as {"id":1}, as Struct{id=1}, inside an object with its schema, or in Avro.
package recordkey

import (
	"strings"
	"unsafe"

	"leat/codecs"
	"leat/codecs/exact"
	"leat/codecs/internal/jsontext"
)

// Key is the key of a record. The zero Key is that of a record without one.
type Key struct {
	text  string       // as it is stored
	value codecs.Value // text itself if it has no structure
	form  form
	exact bool // see Exact

	framed    bool    // a schema has decoded it
	ambiguous bool    // see IsAmbiguous
	reader    *Reader // nil for a result of Parse, whose name is that of its value
}

// form says how much the text of a key tells about the types of its values.
type form uint8

const (
	absent  form = iota
	plain        // one text, which may stand for a number
	untyped      // Struct{…}, whose members may be texts or numbers
	typed        // JSON, or a format with a schema
)

// Exists reports whether the record has a key.
func (k Key) Exists() bool { return k.form != absent }

// Text returns the key as it is stored.
func (k Key) Text() string { return k.text }

// IsPlain reports whether the key is a text without structure, which is its own name.
func (k Key) IsPlain() bool { return k.form == plain }

// HasMembers reports whether the key names its fields, as the keys of Kafka Connect do.
func (k Key) HasMembers() bool { return k.value.Kind == codecs.Object }

// IsAmbiguous reports whether the key has been decoded, but may be a binary number that only looks framed.
func (k Key) IsAmbiguous() bool { return k.ambiguous }

// Decoded returns the value of a key that has a schema, and Missing for other keys.
func (k Key) Decoded() codecs.Value {
	if !k.framed {
		return codecs.Value{}
	}
	return k.value
}

// Exact returns the key with the long numbers in its name and its readings as decimals, see exact.Numbers.
func (k Key) Exact() Key {
	k.value, k.exact = exact.Numbers(k.value), true
	return k
}

// renamed returns the key with the value of Decoder.Renamed. It must not be used for the name of the key.
func (k Key) renamed() Key {
	if !k.framed {
		return k
	}
	k.value = k.reader.decoder.Renamed(bytesOf(k.text), k.value)
	if k.exact {
		return k.Exact()
	}
	return k
}

// AppendValues appends the values of the key without their names and types, in the order of the names. It is the same
// for {"id":"1"}, Struct{id=1} and 1, which the converters of keys and of headers may write for the same row.
func (k Key) AppendValues(dst []byte) []byte {
	if !k.HasMembers() {
		return AppendName(dst, k.value)
	}
	separator := ""
	each(canonical(k.value), func(_ string, member codecs.Value) {
		dst, separator = AppendName(append(dst, separator...), member), "\x00"
	})
	return dst
}

// Parse reads a key that is text. The result refers to the memory of text.
func Parse(text string) Key {
	k := Key{text: text, value: codecs.StringValue(text), form: plain}
	b := bytesOf(text)
	start := jsontext.SkipSpace(b, 0)
	switch {
	case start == len(b):
	case b[start] == '{' || b[start] == '[' || b[start] == '"':
		if v, ok := parseJSON(text); ok {
			k.value, k.form = withoutSchema(v), typed
		}
	case strings.HasPrefix(text, structPrefix) && strings.HasSuffix(text, "}"):
		if v, ok := parseStruct(text[len(structPrefix) : len(text)-1]); ok {
			k.value, k.form = v, untyped
		}
	}
	return k
}

// withoutSchema returns the payload of {"schema": …, "payload": …}, and any other value as it is.
func withoutSchema(v codecs.Value) codecs.Value {
	if v.Kind != codecs.Object || !strings.Contains(v.Str, `"payload"`) {
		return v
	}
	payload, schema, members := codecs.Value{}, false, 0
	each(v, func(name string, member codecs.Value) {
		members++
		switch name {
		case "payload":
			payload = member
		case "schema":
			schema = member.Kind == codecs.Object || member.Kind == codecs.Null
		}
	})
	if members != 2 || !schema || payload.IsNull() {
		return v
	}
	return payload
}

const structPrefix = "Struct{"

// parseStruct reads the members of Struct{a=1,b=x}, which Connect's StringConverter writes without any escapes. A comma
// ends a value only if a name and "=" follow it.
func parseStruct(members string) (v codecs.Value, ok bool) {
	object := []byte{'{'}
	for members != "" {
		n := nameLength(members)
		if n == 0 {
			return v, false
		}
		name, text := members[:n], members[n+1:]
		members = ""
		for i := range len(text) {
			if text[i] == ',' && nameLength(text[i+1:]) > 0 {
				text, members = text[:i], text[i+1:]
				break
			}
		}
		if len(object) > 1 {
			object = append(object, ',')
		}
		object = append(codecs.AppendJSONString(object, name), ':')
		if _, is := codecs.ParseNumber(text); is || text == "true" || text == "false" {
			object = append(object, text...)
		} else {
			object = codecs.AppendJSONString(object, text)
		}
	}
	return codecs.ObjectValue(string(append(object, '}'))), true
}

// nameLength returns the length of the name before the first "=" of a text, 0 if it does not begin with one.
func nameLength(text string) int {
	n := strings.IndexAny(text, "=, ")
	if n < 0 || text[n] != '=' {
		return 0
	}
	return n
}

func bytesOf(s string) []byte { return unsafe.Slice(unsafe.StringData(s), len(s)) }

func textOf(b []byte) string { return unsafe.String(unsafe.SliceData(b), len(b)) }
