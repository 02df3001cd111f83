// Package jsonb has the operations on the values of SQL's type jsonb.
//
// A value is the codecs.Value that a decoder of JSON gives, except that JSON's null, which is not SQL's, is Null().
// Since values come from records unchanged, members may be in any order, of several with one name the last counts, and
// numbers may have any notation. Errors have a SQLSTATE.
package jsonb

import (
	"cmp"
	"encoding/binary"
	"encoding/json"
	"slices"
	"strings"

	"leat/codecs"
	"leat/queries/sql/sqlstate"
)

// Null returns JSON's null. No other value of the type is Bytes.
func Null() codecs.Value { return codecs.BytesValue("null") }

// IsNull reports whether v is JSON's null.
func IsNull(v codecs.Value) bool { return v.Kind == codecs.Bytes }

// FromPart returns a member or an element as a value of its own.
func FromPart(v codecs.Value) codecs.Value {
	if v.IsNull() {
		return Null().WithDetail(v.Detail())
	}
	return v
}

// ToPart reverses FromPart.
func ToPart(v codecs.Value) codecs.Value {
	if IsNull(v) {
		return codecs.NullValue().WithDetail(v.Detail())
	}
	return v
}

func isScalar(v codecs.Value) bool { return v.Kind != codecs.Object && v.Kind != codecs.Array }

// kindOf returns the position of a value's kind in the order of jsonb.
func kindOf(v codecs.Value) byte {
	if v.IsNumber() {
		return 2
	}
	return [...]byte{codecs.String: 1, codecs.Bool: 3, codecs.Array: 4, codecs.Object: 5}[v.Kind]
}

// TypeOf returns the name of a value's kind.
func TypeOf(v codecs.Value) string {
	return [...]string{"null", "string", "number", "boolean", "array", "object"}[kindOf(v)]
}

func byName(a, b codecs.Tree) int {
	return cmp.Or(cmp.Compare(len(a.Name), len(b.Name)), strings.Compare(a.Name, b.Name))
}

// ordered sorts members as Postgres stores them, shorter names first, and keeps the last of each name.
func ordered(members []codecs.Tree) []codecs.Tree {
	slices.Reverse(members)
	slices.SortStableFunc(members, byName)
	return slices.CompactFunc(members, func(a, b codecs.Tree) bool { return a.Name == b.Name })
}

// Parts returns the elements of an array, or the members of an object in Postgres's order, without their own parts.
func Parts(v codecs.Value) (parts []codecs.Tree) {
	for name, part := range v.Parts() {
		parts = append(parts, codecs.Tree{Name: name, Value: part})
	}
	if v.Kind == codecs.Object {
		return ordered(parts)
	}
	return parts
}

// walk visits a tree from the top. visit may change the parts.
func walk(t *codecs.Tree, visit func(*codecs.Tree)) {
	visit(t)
	for i := range t.Parts {
		walk(&t.Parts[i], visit)
	}
}

// normalize orders the members of an object. It drops the text of an object or array, so that appendTree writes the
// parts.
func normalize(t *codecs.Tree) {
	if t.Kind == codecs.Object {
		t.Parts = ordered(t.Parts)
	}
	if !isScalar(t.Value) {
		t.Str = ""
	}
}

func treeOf(v codecs.Value) codecs.Tree {
	t := ToPart(v).Tree()
	walk(&t, normalize)
	return t
}

// appendTree appends the text of a Value or, with printed, the one that Postgres writes.
func appendTree(dst []byte, t *codecs.Tree, printed bool) []byte {
	switch {
	case printed && isScalar(t.Value):
		return appendScalar(dst, t.Value)
	case isScalar(t.Value) || t.Str != "":
		return codecs.AppendElement(dst, ToPart(t.Value))
	}
	comma, colon := ",", ":"
	if printed {
		comma, colon = ", ", ": "
	}
	dst = append(dst, brackets(t)[0])
	for i := range t.Parts {
		if i > 0 {
			dst = append(dst, comma...)
		}
		if t.Kind == codecs.Object {
			dst = append(codecs.AppendJSONString(dst, t.Parts[i].Name), colon...)
		}
		if part := t.Parts[i].Value; !printed && !isScalar(part) && part.Str == "" {
			dst = codecs.AppendElement(dst, part) // without a text, this writes only its detail
		}
		dst = appendTree(dst, &t.Parts[i], printed)
	}
	return append(dst, brackets(t)[1])
}

func brackets(t *codecs.Tree) string {
	if t.Kind == codecs.Object {
		return "{}"
	}
	return "[]"
}

// appendScalar writes numbers as numerics, which have no exponent.
func appendScalar(dst []byte, v codecs.Value) []byte {
	v = v.WithoutDetail()
	if v.Kind == codecs.Float && v.IsFinite() || v.IsNumber() && v.Str != "" && !codecs.IsDecimalText(v.Str) {
		if n, ok := v.Digits(); ok {
			return n.Append(dst)
		}
	}
	return codecs.AppendJSON(dst, v)
}

// maxDepth leaves room for the row and an array around a value.
const maxDepth = codecs.MaxRecordDepth - 2

func valueOf(t codecs.Tree) (codecs.Value, error) {
	if isScalar(t.Value) {
		return FromPart(t.Value), nil
	}
	text := appendTree(nil, &t, false)
	if codecs.NestsDeeper(text, maxDepth) {
		return codecs.Value{}, sqlstate.Errorf(sqlstate.ProgramLimitExceeded, "jsonb is nested more than %d deep", maxDepth)
	}
	return codecs.Value{Kind: t.Kind, Str: string(text)}, nil
}

// Build returns the Object or Array with some parts, which it may reorder. SQL's null becomes JSON's.
func Build(kind codecs.Kind, parts []codecs.Tree) (codecs.Value, error) {
	t := codecs.Tree{Value: codecs.Value{Kind: kind}, Parts: parts}
	normalize(&t)
	return valueOf(t)
}

var errBeyondRecord = sqlstate.Errorf(sqlstate.FeatureNotSupported, "this JSON is not supported as jsonb").
	WithHint("Its numbers must fit a numeric, its strings be valid Unicode, and it may be nested %d deep.", maxDepth)

// Parse reads JSON text. Numbers keep all their digits.
func Parse(text string) (v codecs.Value, err error) {
	t, ok := codecs.ParseTree(text)
	if !ok && json.Valid([]byte(text)) {
		return v, errBeyondRecord
	}
	if !ok {
		return v, sqlstate.Errorf(sqlstate.InvalidTextRepresentation, "invalid input syntax for type json: %s",
			codecs.Excerpt(text))
	}
	walk(&t, func(t *codecs.Tree) {
		normalize(t)
		switch {
		case strings.Contains(t.Name, "\x00") || strings.Contains(t.Str, "\x00"):
			err = sqlstate.Errorf(sqlstate.UntranslatableCharacter, `jsonb cannot contain \u0000`)
		case t.IsNumber() && t.Str != "":
			n, ok := t.Digits()
			t.Value = codecs.DecimalValue(n)
			if !ok {
				err = errBeyondRecord
			}
		}
	})
	if err != nil {
		return v, err
	}
	return valueOf(t)
}

// Format returns the text that Postgres writes.
func Format(v codecs.Value) string {
	t := treeOf(v)
	return string(appendTree(nil, &t, true))
}

// Text returns a value as ->> does: a string without its quotes, and SQL's null for JSON's.
func Text(v codecs.Value) codecs.Value {
	if v = ToPart(v); v.IsNull() || v.Kind == codecs.String {
		return v.WithoutDetail()
	}
	return codecs.StringValue(Format(v))
}

// Pretty returns the text with a line for each part. It gives up soon after the text has become longer than most bytes.
func Pretty(v codecs.Value, most int) string {
	t := treeOf(v)
	return string(appendPretty(nil, &t, "\n", most))
}

func appendPretty(dst []byte, t *codecs.Tree, newline string, most int) []byte {
	if isScalar(t.Value) {
		return appendScalar(dst, t.Value)
	}
	dst = append(dst, brackets(t)[0])
	inner := newline + "    "
	for i := 0; i < len(t.Parts) && len(dst) <= most; i++ {
		if i > 0 {
			dst = append(dst, ',')
		}
		dst = append(dst, inner...)
		if t.Kind == codecs.Object {
			dst = append(codecs.AppendJSONString(dst, t.Parts[i].Name), ": "...)
		}
		dst = appendPretty(dst, &t.Parts[i], inner, most)
	}
	return append(append(dst, newline...), brackets(t)[1])
}

// Rank returns Bytes that sort as Postgres sorts jsonb: by kind, then by the number of parts, then part by part. An
// empty array comes before everything else. Ranks are stored in the state of queries, so they must not change.
func Rank(v codecs.Value) codecs.Value {
	var rank []byte
	if t := treeOf(v); t.Kind != codecs.Array || len(t.Parts) > 0 {
		walk(&t, func(t *codecs.Tree) {
			rank = append(codecs.AppendKey(rank, codecs.StringValue(t.Name)), kindOf(t.Value))
			if isScalar(t.Value) {
				rank = codecs.AppendKey(rank, t.Value)
			} else {
				rank = binary.BigEndian.AppendUint32(rank, uint32(len(t.Parts)))
			}
		})
	}
	return codecs.BytesValue(string(rank))
}
