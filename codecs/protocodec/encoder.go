package protocodec

import (
	"encoding/binary"
	"fmt"
	"strconv"

	"google.golang.org/protobuf/reflect/protoreflect"

	"leat/codecs"
	"leat/codecs/internal/datum"
)

// Encoder encodes rows as messages of one type without framing. It is the inverse of Decoder and uses the same mapping
// of types (docs/queries/types.md). Values must match the type of the field exactly: a number with a fraction is not
// an int32. Only float and double fields are set to the nearest value.
//
// Members that are missing or null are not set. Members without a field in the type are an error, and so are two
// members of the same oneof. ProtoJSON is accepted too: JSON names, numbers in quotes, URL-safe base64, times in RFC
// 3339, durations like "1.5s", and a FieldMask as one string.
//
// Fields are written in the order of their numbers, and the entries of maps in the order of the row. Not safe for
// concurrent use.
type Encoder struct {
	root *message
	w    writer
}

// NewEncoder returns an encoder for messages of the type m.
func NewEncoder(m *Message) *Encoder { return &Encoder{root: m.root} }

// IgnoreUnknown makes the encoder leave out a field that a message lacks, if ignores is true for the kind of its value.
func (e *Encoder) IgnoreUnknown(ignores func(codecs.Kind) bool) { e.w.ignores = ignores }

// PreferPlain makes the name of a field take precedence over the JSON name of another. Decoders return the former.
func (e *Encoder) PreferPlain() { e.w.plain = true }

// RefuseLostNulls makes null an error in a field without presence, where readers would get the zero value.
func (e *Encoder) RefuseLostNulls() { e.w.refusesLostNull = true }

// RefuseUnfilled says whether it is an error if an object has no member for such a field.
func (e *Encoder) RefuseUnfilled(refuse bool) { e.w.refusesUnfilled = refuse }

// AppendJSON appends a row, given as JSON text. On an error, which is a *codecs.MemberError, it returns dst unchanged.
func (e *Encoder) AppendJSON(dst, text []byte) ([]byte, error) {
	w := &e.w
	defer w.row.Release()
	row, err := w.row.Parse(text)
	if err == nil {
		var out []byte
		w.depth = 1
		w.lengths.reset()
		if out, err = w.appendMessage(dst, e.root, w.row.Datum(row)); err == nil {
			return w.lengths.complete(out), nil
		}
	}
	return dst, err
}

// writer encodes one row at a time.
type writer struct {
	row     datum.Tape
	lengths lengths
	depth   int                    // current nesting depth of messages
	ignores func(codecs.Kind) bool // see IgnoreUnknown; nil = no field

	plain           bool // see PreferPlain
	refusesLostNull bool
	refusesUnfilled bool
}

// enter adds levels to the nesting depth. It returns an error if the depth is then greater than maxDepth. The
// caller subtracts them again, except after an error, which ends the row.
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
			return w.appendList(dst, &t.fields[0], v.Node)
		}
	case object:
		if v.Value.Kind == codecs.Object {
			return w.appendMap(dst, &t.fields[0], v.Node)
		}
	default:
		if v.Value.Kind == codecs.Object && t.any != nil {
			return w.appendAny(dst, t, v.Node)
		}
		if v.Value.Kind == codecs.Object {
			return w.appendMembers(dst, t, v.Node, nil)
		}
		return w.appendParts(dst, t, v)
	}
	return nil, misplaced(v, t.name)
}

// appendUsual is a shortcut for appendOne, for the usual values of a row that need no conversion and have no detail.
// For all others it does nothing, and done is false. omitsDefault leaves out a default value, as appendSingle does.
func (w *writer) appendUsual(
	dst []byte, f *field, at datum.Node, omitsDefault bool,
) (_ []byte, done bool, err *codecs.MemberError) {
	row := &w.row
	switch kind, bits := row.Kind(at), row.Bits(at); {
	case !row.IsPlain(at):
	case kind == codecs.String && f.isString():
		if text := row.Text(at); text != "" || !omitsDefault {
			dst = append(binary.AppendUvarint(appendTag(dst, f, wireBytes), uint64(len(text))), text...)
		}
		return dst, true, nil
	case kind == codecs.Object && f.kind == protoreflect.MessageKind && !f.msg.isWellKnown() && w.depth < maxDepth:
		dst, length := w.lengths.begin(dst, f)
		w.depth++
		if dst, err = w.appendMembers(dst, f.msg, at, nil); err == nil {
			w.lengths.end(dst, length)
		}
		w.depth--
		return dst, true, err
	case kind == codecs.Int && f.kind == protoreflect.Int64Kind,
		kind == codecs.Int && f.kind == protoreflect.Int32Kind && int64(bits) == int64(int32(bits)),
		kind == codecs.Float && f.kind == protoreflect.DoubleKind,
		kind == codecs.Bool && f.kind == protoreflect.BoolKind:
		if bits != 0 || !omitsDefault {
			dst = appendNumber(appendTag(dst, f, f.wire), f.wire, bits)
		}
		return dst, true, nil
	}
	return dst, false, nil
}

func (w *writer) appendField(dst []byte, f *field, v datum.Datum) ([]byte, *codecs.MemberError) {
	switch {
	case f.list && v.Value.Kind == codecs.Array:
		return w.appendList(dst, f, v.Node)
	case f.list:
		return nil, misplaced(v, "a list")
	case f.isMap && v.Value.Kind == codecs.Object:
		return w.appendMap(dst, f, v.Node)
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
	var err *codecs.MemberError
	if f.wire == wireGroup {
		if dst, err = w.appendMessage(appendTag(dst, f, wireGroup), f.msg, v); err != nil {
			return nil, err
		}
		dst = appendTag(dst, f, wireEnd)
	} else {
		var length int
		dst, length = w.lengths.begin(dst, f)
		if dst, err = w.appendMessage(dst, f.msg, v); err != nil {
			return nil, err
		}
		w.lengths.end(dst, length)
	}
	w.depth -= levels
	return dst, nil
}

func (w *writer) appendList(dst []byte, f *field, array datum.Node) ([]byte, *codecs.MemberError) {
	row := &w.row
	for i, at := 0, row.First(array); at != datum.None; i, at = i+1, row.Next(at) {
		if row.Kind(at) != codecs.Null || f.takesNull() {
			continue
		}
		if v := f.restoreFloat(row.Datum(at)); v.Value.IsNull() {
			return nil, misplaced(v, f.describe()).Within(codecs.Step{Index: i, IsIndex: true})
		}
	}
	if f.packed && row.Len(array) > 0 {
		return w.appendPacked(dst, f, array)
	}
	for i, at := 0, row.First(array); at != datum.None; i, at = i+1, row.Next(at) {
		var done bool
		var err *codecs.MemberError
		if dst, done, err = w.appendUsual(dst, f, at, false); !done {
			dst, err = w.appendOne(dst, f, f.restoreFloat(row.Datum(at)))
		}
		if err != nil {
			return nil, err.Within(codecs.Step{Index: i, IsIndex: true})
		}
	}
	return dst, nil
}

func (w *writer) appendPacked(dst []byte, f *field, array datum.Node) ([]byte, *codecs.MemberError) {
	dst, length := w.lengths.begin(dst, f)
	for i, at := 0, w.row.First(array); at != datum.None; i, at = i+1, w.row.Next(at) {
		bits, err := f.bits(f.restoreFloat(w.row.Datum(at)))
		if err != nil {
			return nil, err.Within(codecs.Step{Index: i, IsIndex: true})
		}
		dst = appendNumber(dst, f.wire, bits)
	}
	w.lengths.end(dst, length)
	return dst, nil
}

func (w *writer) appendMap(dst []byte, f *field, object datum.Node) ([]byte, *codecs.MemberError) {
	key, value := f.msg.entry()
	if err := w.enter(1); err != nil {
		return nil, err
	}
	for at := w.row.First(object); at != datum.None; at = w.row.Next(at) {
		var length int
		var err *codecs.MemberError
		dst, length = w.lengths.begin(dst, f)
		if dst, err = w.appendEntry(dst, &f.msg.fields[key], &f.msg.fields[value], at); err != nil {
			return nil, err.Within(codecs.Step{Member: w.row.Name(at)})
		}
		w.lengths.end(dst, length)
	}
	w.depth--
	return dst, nil
}

// appendEntry appends the name and the value of a member as the fields of an entry of a map.
func (w *writer) appendEntry(dst []byte, key, value *field, at datum.Node) ([]byte, *codecs.MemberError) {
	dst, err := w.appendOne(dst, key, keyOf(key, w.row.Name(at)))
	if err != nil {
		return nil, wrong("not a valid key for a map with keys of type %s", key.describe())
	}
	dst, done, err := w.appendUsual(dst, value, at, false)
	if done {
		return dst, err
	}
	v := value.restoreFloat(w.row.Datum(at))
	if v.Value.IsNull() && !value.takesNull() {
		return nil, misplaced(v, value.describe())
	}
	return w.appendOne(dst, value, v)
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
