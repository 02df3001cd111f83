package protocodec

import (
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/reflect/protoreflect"

	"leat/codecs"
	"leat/codecs/internal/datum"
)

// wellKnownTypes has the messages that stand for times and decimals.
var wellKnownTypes = map[codecs.WellKnown]struct {
	file   string
	fields []string
}{
	codecs.ProtoTimestamp: {"google/protobuf/timestamp.proto", []string{"seconds", "nanos"}},
	codecs.ProtoDuration:  {"google/protobuf/duration.proto", []string{"seconds", "nanos"}},
	codecs.ProtoDate:      {"google/type/date.proto", []string{"year", "month", "day"}},
	codecs.ProtoTime:      {"google/type/timeofday.proto", []string{"hours", "minutes", "seconds", "nanos"}},
	codecs.ProtoDecimal:   {"confluent/type/decimal.proto", []string{"value", "precision", "scale"}},
}

// WellKnownFor returns the message that stands for the values of t, or "" if there is none.
func WellKnownFor(t *codecs.Type) codecs.WellKnown {
	switch {
	case wellKnownTypes[t.WellKnown].file != "":
		return t.WellKnown
	case t.Logical == codecs.LogicalTimestamp, t.Logical == codecs.LogicalLocalTimestamp:
		return codecs.ProtoTimestamp
	case t.Logical == codecs.LogicalDate:
		return codecs.ProtoDate
	case t.Logical == codecs.LogicalTime:
		return codecs.ProtoTime
	case t.IsDecimal():
		return codecs.ProtoDecimal
	}
	return ""
}

// wellKnown returns "" for other messages, including those of users that only have the same name.
func (m *message) wellKnown() codecs.WellKnown {
	known, found := wellKnownTypes[codecs.WellKnown(m.name)]
	if !found || !slices.EqualFunc(m.fields, known.fields, func(f field, name string) bool { return f.name == name }) {
		return ""
	}
	return codecs.WellKnown(m.name)
}

// appendParts writes a number or a string as a Date, a TimeOfDay, a Decimal or a FieldMask. It refuses other types and
// values.
func (w *writer) appendParts(dst []byte, t *message, v datum.Datum) ([]byte, *codecs.MemberError) {
	if t.isFieldMask() && v.Value.Kind == codecs.String {
		return appendFieldMask(dst, &t.fields[0], v.Value.Str)
	}
	var split func(datum.Datum) []codecs.Value // returns nil for an invalid value
	switch t.wellKnown() {
	case codecs.ProtoDate:
		split = dateParts
	case codecs.ProtoTime:
		split, v = timeParts, v.AsTime(false)
	case codecs.ProtoDecimal:
		split = decimalParts
	}
	if split == nil || v.Value.Kind != codecs.String && !v.Value.IsNumber() {
		return nil, misplaced(v, t.name)
	}
	parts := split(v)
	if parts == nil {
		return nil, wrong("%s is not a valid %s", codecs.Excerpt(string(codecs.AppendJSON(nil, v.Value))), t.name)
	}
	chosen := make([]*field, t.choices)
	for _, place := range t.ordered {
		var err *codecs.MemberError
		if dst, err = w.appendMember(dst, &t.fields[place], datum.Datum{Value: parts[place]}, chosen); err != nil {
			return nil, err.Within(codecs.Step{Member: t.fields[place].name})
		}
	}
	return dst, nil
}

func (m *message) isFieldMask() bool {
	return m.name == "google.protobuf.FieldMask" && len(m.fields) == 1 && m.fields[0].list && m.fields[0].isString()
}

// appendFieldMask writes the paths of a text like "user.displayName,age", whose names are in lowerCamelCase.
func appendFieldMask(dst []byte, paths *field, text string) ([]byte, *codecs.MemberError) {
	if text == "" {
		return dst, nil
	}
	for path := range strings.SplitSeq(text, ",") {
		var name strings.Builder
		for _, c := range path {
			if 'A' <= c && c <= 'Z' {
				name.WriteByte('_')
				c += 'a' - 'A'
			}
			name.WriteRune(c)
		}
		if strings.Contains(path, "_") || !protoreflect.FullName(name.String()).IsValid() {
			return nil, wrong(`%q is not a path in lowerCamelCase, like "user.displayName"`, codecs.Excerpt(path))
		}
		dst = protowire.AppendString(appendTag(dst, paths, wireBytes), name.String())
	}
	return dst, nil
}

func dateParts(v datum.Datum) []codecs.Value {
	ms, ok := datum.Integer(v.Value)
	if v.Value.Kind == codecs.String {
		var err error
		ms, err = codecs.Instants{Zone: time.UTC}.Text(v.Value.Str)
		ok = err == nil
	}
	if !ok || ms%datum.DayMs != 0 || ms < firstTime || ms > lastTime {
		return nil
	}
	year, month, day := time.UnixMilli(ms).UTC().Date()
	return []codecs.Value{codecs.IntValue(int64(year)), codecs.IntValue(int64(month)), codecs.IntValue(int64(day))}
}

func timeParts(v datum.Datum) []codecs.Value {
	ms, ok := datum.Integer(v.Value)
	if v.Value.Kind == codecs.String {
		ms, ok = codecs.ParseTimeOfDay(v.Value.Str)
	}
	if !ok || ms < 0 || ms > datum.DayMs {
		return nil
	}
	return []codecs.Value{
		codecs.IntValue(ms / 3_600_000), codecs.IntValue(ms / 60_000 % 60), codecs.IntValue(ms / 1000 % 60),
		codecs.IntValue(ms%1000*1_000_000 + v.Nanos()),
	}
}

func decimalParts(v datum.Datum) []codecs.Value {
	text := v.Literal
	if v.Value.Kind == codecs.String {
		text = v.Value.Str
	} else if text == "" {
		text = string(codecs.AppendJSON(nil, v.Value))
	}
	number, ok := codecs.Value{Kind: codecs.Decimal, Str: text}.Digits()
	if !ok {
		return nil
	}
	unscaled := number.Unscaled()
	digits := len(strings.TrimPrefix(unscaled.String(), "-"))
	return []codecs.Value{
		codecs.BytesValue(string(datum.TwosComplement(unscaled, datum.SignedSize(unscaled)))),
		codecs.IntValue(int64(digits)), codecs.IntValue(int64(number.Scale())),
	}
}
