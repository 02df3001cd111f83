package otlp

import (
	"bytes"
	"encoding/base64"
	"encoding/hex"
	"encoding/json/jsontext"
	"errors"
	"io"
	"math"
	"slices"
	"strconv"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/reflect/protoreflect"

	"leat/internal/fault"
)

// FromJSON converts a request in JSON to Protobuf. reserve is called for the memory of the result. Unlike ProtoJSON,
// OTLP has its IDs in hexadecimal. Unknown fields are ignored, unless the request has no others.
func (s Signal) FromJSON(text []byte, reserve func(bytes int64) error) ([]byte, error) {
	c := &converter{reserve: reserve, step: len(text) + spare}
	c.in = jsontext.NewDecoder(bytes.NewBuffer(text), jsontext.AllowDuplicateNames(true), jsontext.AllowInvalidUTF8(true))
	request := signals()[s].request
	known, unknown, err := c.message(request)
	if err == nil {
		if _, end := c.in.ReadToken(); !errors.Is(end, io.EOF) {
			err = errors.New("there is more text after it")
		}
	}
	switch {
	case fault.As(err) != nil:
		return nil, err
	case err != nil:
		return nil, damaged("%s", strings.TrimPrefix(err.Error(), "jsontext: "))
	case unknown && !known: // success would hide that all of it is lost
		return nil, damaged("it has no field %q", request.Fields().Get(0).JSONName())
	}
	return c.out, nil
}

// converter is the state of FromJSON.
type converter struct {
	in      *jsontext.Decoder
	out     []byte
	reserve func(int64) error
	step    int // by which out grows
	name    []byte
}

// spare is more than a tag and a number take.
const spare = 32

// room makes out large enough for a tag and a value of size bytes.
func (c *converter) room(size int) error {
	if cap(c.out)-len(c.out) >= size+spare {
		return nil
	}
	capacity := max(cap(c.out)+c.step, len(c.out)+size+spare)
	if err := c.reserve(int64(capacity - cap(c.out))); err != nil {
		return err
	}
	c.out = append(make([]byte, 0, capacity), c.out...)
	return nil
}

// message converts an object, and reports whether it has known and unknown fields.
func (c *converter) message(d protoreflect.MessageDescriptor) (known, unknown bool, err error) {
	if err := c.open('{', "an object"); err != nil {
		return false, false, err
	}
	for c.in.PeekKind() != '}' {
		quoted, err := c.in.ReadValue()
		if err != nil {
			return false, false, err
		}
		c.name, _ = jsontext.AppendUnquote(c.name[:0], quoted) // a name that is not UTF-8 is unknown
		field := d.Fields().ByJSONName(string(c.name))
		if field == nil {
			field = d.Fields().ByName(protoreflect.Name(c.name))
		}
		known, unknown = known || field != nil, unknown || field == nil
		switch {
		case field == nil || c.in.PeekKind() == 'n':
			err = c.in.SkipValue()
		case field.IsList():
			err = c.list(field)
		default:
			err = c.value(field)
		}
		if err != nil {
			return false, false, err
		}
	}
	_, err = c.in.ReadToken()
	return known, unknown, err
}

func (c *converter) open(kind jsontext.Kind, what string) error {
	token, err := c.in.ReadToken()
	if err == nil && token.Kind() != kind {
		return c.mistake(what)
	}
	return err
}

// mistake returns the error for the last value.
func (c *converter) mistake(wanted string) error {
	if at := c.in.StackPointer(); at != "" {
		return damaged("%s has to be %s", fault.Clip(string(at), 300), wanted)
	}
	return damaged("it has to be %s", wanted)
}

func (c *converter) list(field protoreflect.FieldDescriptor) error {
	err := c.open('[', "an array")
	for err == nil && c.in.PeekKind() != ']' {
		err = c.value(field)
	}
	if err == nil {
		_, err = c.in.ReadToken()
	}
	return err
}

// value converts one value of a field.
func (c *converter) value(field protoreflect.FieldDescriptor) error {
	if err := c.room(0); err != nil {
		return err
	}
	c.out = protowire.AppendTag(c.out, field.Number(), wireType(field.Kind()))
	if field.Message() != nil {
		return c.delimited(func() error {
			_, _, err := c.message(field.Message())
			return err
		})
	}
	raw, err := c.in.ReadValue()
	if err != nil {
		return err
	}
	if wireType(field.Kind()) != protowire.BytesType {
		return c.number(field, raw)
	}
	if raw.Kind() != '"' {
		return c.mistake("a string")
	}
	if err := c.room(len(raw)); err != nil {
		return err
	}
	return c.delimited(func() error {
		start := len(c.out)
		c.out, _ = jsontext.AppendUnquote(c.out, raw) // it repairs UTF-8
		if field.Kind() == protoreflect.StringKind {
			return nil
		}
		decode, wanted := base64.RawStdEncoding.AppendDecode, "base64"
		text := bytes.TrimRight(slices.Clone(c.out[start:]), "=")
		if idBytes(field) > 0 {
			decode, wanted = hex.AppendDecode, "hexadecimal"
		} else if bytes.ContainsAny(text, "-_") {
			decode = base64.RawURLEncoding.AppendDecode
		}
		if c.out, err = decode(c.out[:start], text); err != nil {
			return c.mistake(wanted)
		}
		return nil
	})
}

// delimited puts the length before what write appends. The varint is padded, so that nothing has to be moved.
func (c *converter) delimited(write func() error) error {
	const width = 5
	at := len(c.out)
	c.out = append(c.out, make([]byte, width)...)
	if err := write(); err != nil {
		return err
	}
	size := len(c.out) - at - width
	for i := range width {
		c.out[at+i] = byte(size>>(7*i)) | 0x80
	}
	c.out[at+width-1] &= 0x7F
	return nil
}

// number converts a number, a boolean or an enum. Each may also be in a string.
func (c *converter) number(field protoreflect.FieldDescriptor, raw jsontext.Value) error {
	text := string(bytes.Trim(raw, `"`))
	if field.Enum() != nil && raw.Kind() == '"' {
		if v := field.Enum().Values().ByName(protoreflect.Name(text)); v != nil {
			text = strconv.Itoa(int(v.Number()))
		}
	}
	bits, ok := bitsOf(field.Kind(), text)
	switch wire := wireType(field.Kind()); {
	case !ok:
		return c.mistake("of the type " + field.Kind().String())
	case wire == protowire.Fixed64Type:
		c.out = protowire.AppendFixed64(c.out, bits)
	case wire == protowire.Fixed32Type:
		c.out = protowire.AppendFixed32(c.out, uint32(bits))
	default:
		c.out = protowire.AppendVarint(c.out, bits)
	}
	return nil
}

// bitsOf returns a value as it is on the wire.
func bitsOf(kind protoreflect.Kind, text string) (bits uint64, ok bool) {
	switch {
	case kind == protoreflect.BoolKind && text == "true":
		return 1, true
	case kind == protoreflect.BoolKind:
		return 0, text == "false"
	case kind == protoreflect.DoubleKind || strings.ContainsAny(text, ".eE"):
		f, err := strconv.ParseFloat(text, 64)
		if err != nil || kind == protoreflect.DoubleKind {
			return math.Float64bits(f), err == nil
		}
		text = strconv.FormatFloat(f, 'f', -1, 64) // an integer like 1e3
	}
	size := 64
	switch kind {
	case protoreflect.Uint32Kind, protoreflect.Fixed32Kind:
		size = 32
		fallthrough
	case protoreflect.Uint64Kind, protoreflect.Fixed64Kind:
		n, err := strconv.ParseUint(text, 10, size)
		return n, err == nil
	case protoreflect.Int32Kind, protoreflect.Sint32Kind, protoreflect.EnumKind:
		size = 32
	}
	n, err := strconv.ParseInt(text, 10, size)
	if kind == protoreflect.Sint32Kind {
		return protowire.EncodeZigZag(n), err == nil
	}
	return uint64(n), err == nil
}
