package protocodec

import (
	"encoding/binary"
	"fmt"
	"slices"
	"strconv"

	"google.golang.org/protobuf/reflect/protoreflect"

	"leat/codecs"
	"leat/codecs/internal/datum"
	"leat/codecs/internal/varint"
)

// Encoder encodes rows as messages of one type without framing. It is the inverse of Decoder and uses the same mapping
// of types (docs/queries/types.md). Values must match the type of the field exactly: a number with a fraction is not
// an int32, and a string is not a number. Only float fields are set to the nearest value.
//
// Members that are missing or null are not set. Members without a field in the type are an error, and so are two
// members of the same oneof. The names and notations of Protobuf's JSON mapping are also accepted: names in
// lowerCamelCase, strings for 64-bit integers and for NaN and the infinities, times in RFC 3339, and durations like
// "1.5s".
//
// Fields are written in the order of their numbers, and the entries of maps in the order of the row. Safe for
// concurrent use.
type Encoder struct {
	root *message
}

// NewEncoder returns an encoder for messages of the type m.
func NewEncoder(m *Message) *Encoder { return &Encoder{root: m.root} }

// AppendJSON appends a row, given as JSON text. On an error, which is a *codecs.MemberError, it returns dst unchanged.
func (e *Encoder) AppendJSON(dst, text []byte) ([]byte, error) {
	v, err := datum.Parse(text)
	if err == nil {
		var out []byte
		w := writer{depth: 1}
		if out, err = w.appendMessage(dst, e.root, v); err == nil {
			return out, nil
		}
	}
	return dst, err
}

// writer encodes one row.
type writer struct {
	depth int // current nesting depth of messages
}

// enter adds levels to the nesting depth. It returns an error if the depth is then greater than maxDepth.
func (w *writer) enter(levels int) *codecs.MemberError {
	if w.depth += levels; w.depth > maxDepth {
		return wrong("messages nested more than %d deep", maxDepth)
	}
	return nil
}

func wrong(format string, args ...any) *codecs.MemberError {
	return &codecs.MemberError{Reason: fmt.Sprintf(format, args...)}
}

func misplaced(v datum.Datum, schema string) *codecs.MemberError {
	return wrong("%s where the schema has %s", v.Value.Kind, schema)
}

// appendMessage writes the fields of a message.
func (w *writer) appendMessage(dst []byte, t *message, v datum.Datum) ([]byte, *codecs.MemberError) {
	switch t.special {
	case timestamp, duration:
		return w.appendTime(dst, t, v)
	case wrapper:
		f := &t.fields[0]
		if v.Value.IsNull() {
			return nil, misplaced(v, t.name)
		}
		return w.appendSingle(dst, f, v)
	case anyValue:
		return w.appendValue(dst, t, v)
	case list:
		if v.Value.Kind == codecs.Array {
			return w.appendList(dst, &t.fields[0], datum.Elements(v.Value.Str))
		}
	case object:
		if v.Value.Kind == codecs.Object {
			return w.appendMap(dst, &t.fields[0], datum.Members(v.Value.Str))
		}
	default:
		if v.Value.Kind == codecs.Object && t.any != nil {
			return w.appendAny(dst, t, datum.Members(v.Value.Str))
		}
		if v.Value.Kind == codecs.Object {
			return w.appendMembers(dst, t, datum.Members(v.Value.Str))
		}
		return w.appendParts(dst, t, v)
	}
	return nil, misplaced(v, t.name)
}

func (w *writer) appendMembers(dst []byte, t *message, members []datum.Member) ([]byte, *codecs.MemberError) {
	if t.special != general {
		return nil, wrong("a row cannot be written as the well-known type %s", t.name)
	}
	values := new(datum.Scratch).Fields(len(t.fields))
	for i := range members {
		place, known := t.byName[members[i].Name]
		if !known {
			if place, known = t.byJSONName[members[i].Name]; !known {
				return nil, t.unknown(members[i].Name)
			}
		}
		values[place] = members[i].Datum
	}
	set := make([]int, t.oneofs)
	for _, place := range t.inOrder() {
		f := &t.fields[place]
		v := f.restoreFloat(values[place])
		if f.isUnset(v) || w.staysUnset(f, v) {
			if f.required {
				return nil, wrong("missing, and the schema requires it").Within(codecs.Step{Member: f.name})
			}
			continue
		}
		if f.oneof >= 0 {
			if other := set[f.oneof]; other > 0 {
				return nil, wrong("it cannot be set together with %q, which is in the same oneof",
					t.fields[other-1].name).Within(codecs.Step{Member: f.name})
			}
			set[f.oneof] = place + 1
		}
		var err *codecs.MemberError
		if dst, err = w.appendField(dst, f, v); err != nil {
			return nil, err.Within(codecs.Step{Member: f.name})
		}
	}
	return dst, nil
}

// isUnset reports whether f is not set by v, because v is missing, or is null and the type of f cannot represent null.
func (f *field) isUnset(v datum.Datum) bool {
	if v.Value.Kind == codecs.Null && !f.list && !f.isMap {
		return !f.takesNull()
	}
	return v.Value.IsNull()
}

func (f *field) takesNull() bool {
	return f.enum != nil && f.enum.isNull || f.msg != nil && f.msg.special == anyValue
}

// inOrder returns the indexes of the fields in the order of their numbers.
func (t *message) inOrder() []int {
	places := make([]int, len(t.fields))
	for i := range places {
		places[i] = i
	}
	slices.SortFunc(places, func(a, b int) int { return int(t.fields[a].number) - int(t.fields[b].number) })
	return places
}

func (t *message) unknown(name string) *codecs.MemberError {
	names := make([]string, len(t.fields))
	for i := range t.fields {
		names[i] = t.fields[i].name
	}
	return codecs.NoMember(name, t.name, names)
}

func (w *writer) appendField(dst []byte, f *field, v datum.Datum) ([]byte, *codecs.MemberError) {
	switch {
	case f.list && v.Value.Kind == codecs.Array:
		return w.appendList(dst, f, datum.Elements(v.Value.Str))
	case f.list:
		return nil, misplaced(v, "a list")
	case f.isMap && v.Value.Kind == codecs.Object:
		return w.appendMap(dst, f, datum.Members(v.Value.Str))
	case f.isMap:
		return nil, misplaced(v, "a map")
	}
	return w.appendSingle(dst, f, v)
}

// appendSingle appends the value of a field that is neither a list nor a map. It appends nothing if the value is the
// default and f has no presence.
func (w *writer) appendSingle(dst []byte, f *field, v datum.Datum) ([]byte, *codecs.MemberError) {
	if f.wire != wireBytes && f.wire != wireGroup {
		bits, err := f.bits(v)
		switch {
		case err != nil:
			return nil, err
		case bits == 0 && !f.explicit:
			return dst, nil
		}
		return appendNumber(appendTag(dst, f, f.wire), f.wire, bits), nil
	}
	if !f.explicit && v.Value.Kind == codecs.String && v.Value.Str == "" {
		return dst, nil
	}
	return w.appendOne(dst, f, v)
}

// appendOne appends one value of f with its tag.
func (w *writer) appendOne(dst []byte, f *field, v datum.Datum) ([]byte, *codecs.MemberError) {
	switch {
	case f.msg != nil:
		return w.appendInside(dst, f, v)
	case f.wire == wireBytes:
		raw, err := f.raw(v)
		if err != nil {
			return nil, err
		}
		dst = binary.AppendUvarint(appendTag(dst, f, wireBytes), uint64(len(raw)))
		return append(dst, raw...), nil
	}
	bits, err := f.bits(v)
	if err != nil {
		return nil, err
	}
	return appendNumber(appendTag(dst, f, f.wire), f.wire, bits), nil
}

// appendInside appends a nested message with its tag.
func (w *writer) appendInside(dst []byte, f *field, v datum.Datum) ([]byte, *codecs.MemberError) {
	levels := 1
	if f.wire == wireGroup {
		levels = groupLevels
	}
	if err := w.enter(levels); err != nil {
		return nil, err
	}
	defer func() { w.depth -= levels }()
	if f.wire != wireGroup {
		return w.appendSized(dst, f, func(dst []byte) ([]byte, *codecs.MemberError) { return w.appendMessage(dst, f.msg, v) })
	}
	out, err := w.appendMessage(appendTag(dst, f, wireGroup), f.msg, v)
	if err != nil {
		return nil, err
	}
	return appendTag(out, f, wireEnd), nil
}

// appendSized appends the tag of f, a length, and then the bytes that body appends, which have this length.
func (w *writer) appendSized(dst []byte, f *field,
	body func([]byte) ([]byte, *codecs.MemberError)) ([]byte, *codecs.MemberError) {
	dst = appendTag(dst, f, wireBytes)
	from := len(dst)
	dst, err := body(dst)
	if err != nil {
		return nil, err
	}
	var length [varint.MaxBytes]byte
	return slices.Insert(dst, from, binary.AppendUvarint(length[:0], uint64(len(dst)-from))...), nil
}

func (w *writer) appendList(dst []byte, f *field, values []datum.Datum) ([]byte, *codecs.MemberError) {
	for i := range values {
		values[i] = f.restoreFloat(values[i])
		if values[i].Value.IsNull() && !f.takesNull() {
			return nil, misplaced(values[i], f.describe()).Within(codecs.Step{Index: i, IsIndex: true})
		}
	}
	if f.packed && len(values) > 0 {
		return w.appendSized(dst, f, func(dst []byte) ([]byte, *codecs.MemberError) {
			for i := range values {
				bits, err := f.bits(values[i])
				if err != nil {
					return nil, err.Within(codecs.Step{Index: i, IsIndex: true})
				}
				dst = appendNumber(dst, f.wire, bits)
			}
			return dst, nil
		})
	}
	for i := range values {
		var err *codecs.MemberError
		if dst, err = w.appendOne(dst, f, values[i]); err != nil {
			return nil, err.Within(codecs.Step{Index: i, IsIndex: true})
		}
	}
	return dst, nil
}

func (w *writer) appendMap(dst []byte, f *field, members []datum.Member) ([]byte, *codecs.MemberError) {
	key, value := f.msg.entry()
	k, v := &f.msg.fields[key], &f.msg.fields[value]
	if err := w.enter(1); err != nil {
		return nil, err
	}
	defer func() { w.depth-- }()
	for i := range members {
		name, inside := keyOf(k, members[i].Name), v.restoreFloat(members[i].Datum)
		var err *codecs.MemberError
		dst, err = w.appendSized(dst, f, func(dst []byte) ([]byte, *codecs.MemberError) {
			dst, err := w.appendOne(dst, k, name)
			switch {
			case err != nil:
				return nil, wrong("not a valid key for a map with keys of type %s", k.describe())
			case inside.Value.IsNull() && !v.takesNull():
				return nil, misplaced(inside, v.describe())
			}
			return w.appendOne(dst, v, inside)
		})
		if err != nil {
			return nil, err.Within(codecs.Step{Member: members[i].Name})
		}
	}
	return dst, nil
}

// keyOf converts the name of a member to a value of the key field f of a map. The value is null if the name is not a
// valid key.
func keyOf(f *field, name string) datum.Datum {
	switch f.kind {
	case protoreflect.StringKind:
		return datum.Datum{Value: codecs.StringValue(name)}
	case protoreflect.BoolKind:
		if name == "true" || name == "false" {
			return datum.Datum{Value: codecs.BoolValue(name == "true")}
		}
	default:
		if i, err := strconv.ParseInt(name, 10, 64); err == nil && strconv.FormatInt(i, 10) == name {
			return datum.Datum{Value: codecs.IntValue(i), Literal: name}
		}
		if u, err := strconv.ParseUint(name, 10, 64); err == nil && strconv.FormatUint(u, 10) == name {
			return datum.Datum{Value: codecs.UintValue(u), Literal: name}
		}
	}
	return datum.Datum{Value: codecs.NullValue()}
}

func appendTag(dst []byte, f *field, wire wireType) []byte {
	return binary.AppendUvarint(dst, uint64(f.number)<<3|uint64(wire))
}

func appendNumber(dst []byte, wire wireType, bits uint64) []byte {
	switch wire {
	case wireVarint:
		return binary.AppendUvarint(dst, bits)
	case wire32:
		return binary.LittleEndian.AppendUint32(dst, uint32(bits))
	}
	return binary.LittleEndian.AppendUint64(dst, bits)
}

// describe returns the type of one value of f for error messages.
func (f *field) describe() string {
	switch {
	case f.msg != nil:
		return f.msg.name
	case f.enum != nil:
		return f.enum.name
	}
	return f.kind.String()
}
