package sqltype

import (
	"encoding/base64"
	"slices"
	"strconv"
	"strings"

	"leat/codecs"
	"leat/queries/sql/internal/jsonb"
	"leat/queries/sql/sqlstate"
)

// The value of an array is a codecs.Array, which is nested if there are several dimensions. Its elements are written as
// in the JSON of results. Its type has the lower bound. An array of jsonb has one dimension, and does not tell JSON's
// null from SQL's.

// MaxDimensions is how many dimensions an array may have.
const MaxDimensions = 6

// Array is an array that has been taken apart.
type Array struct {
	Lengths  []int // by dimension; their product is the number of elements
	Elements []codecs.Value
}

// FirstSubscript returns the subscript of the first element in an array of the type.
func (t Type) FirstSubscript() int {
	if t.Vector {
		return 0
	}
	return 1
}

// List returns the Array of one dimension with some elements.
func List(elements []codecs.Value) Array { return Array{[]int{len(elements)}, elements} }

// Unpack takes a value of an array type apart. Null and an empty array have no dimensions.
func (t Type) Unpack(v codecs.Value) Array {
	a, _ := t.Cells(v)
	for i, cell := range a.Elements {
		a.Elements[i] = t.FromCell(cell.WithoutDetail()).WithDetail(cell.Detail())
	}
	return a
}

// Cells is like Unpack, but leaves the elements as they are written. regular is false if v is nested unevenly.
func (t Type) Cells(v codecs.Value) (a Array, regular bool) {
	isArray := func(v codecs.Value) bool { return v.Kind == codecs.Array }
	for level := []codecs.Value{v}; ; level, a.Elements = a.Elements, nil {
		length := 0
		for i, row := range level {
			for _, cell := range row.Parts() {
				a.Elements = append(a.Elements, cell)
			}
			if i == 0 {
				length = len(a.Elements)
			}
			if !isArray(row) || len(a.Elements) != (i+1)*length || len(a.Lengths) == MaxDimensions {
				return Array{}, false
			}
		}
		if length == 0 {
			return Array{}, true
		}
		a.Lengths = append(a.Lengths, length)
		if t.Base == JSONB || !slices.ContainsFunc(a.Elements, isArray) {
			return a, true
		}
	}
}

// FromCell returns the value of an element as it is written in an array of the type.
func (t Type) FromCell(v codecs.Value) codecs.Value {
	switch t = t.Element(); {
	case v.IsNull():
	case t.Base == Bytea:
		data, _ := base64.StdEncoding.DecodeString(v.Str)
		return codecs.BytesValue(string(data))
	case t.IsNumber() && v.Kind == codecs.String:
		v, _ = t.Parse(v.Str)
	case t.Base == Numeric:
		v, _ = t.FitNumeric(v)
	case t.IsFloat() && v.Str == "-0": // JSON reads it as an integer
		v, _ = t.Parse(v.Str)
	case t.Base == Float4:
		return codecs.FloatValue(float64(float32(v.AsFloat())))
	case t.Base == Float8:
		return codecs.FloatValue(v.AsFloat())
	}
	return v
}

// ToCell reverses FromCell, except that Bytes are left for codecs.AppendElement to write.
func (t Type) ToCell(v codecs.Value) codecs.Value {
	switch t = t.Element(); {
	case t.Base == JSONB:
		return jsonb.ToPart(v)
	case !v.IsFinite():
		return codecs.StringValue(t.Format(v))
	case t.Base == Float4 && v.IsNumber():
		shortest, _ := strconv.ParseFloat(t.Format(v), 64)
		return codecs.FloatValue(shortest)
	}
	return v
}

// Pack reverses Unpack.
func (t Type) Pack(a Array) codecs.Value {
	return codecs.ArrayValue(string(a.appendTo(nil, "[]", func(dst []byte, v codecs.Value) []byte {
		return codecs.AppendElement(dst, t.ToCell(v).WithDetail(v.Detail()))
	})))
}

// Row returns the part of an array that has the index i, from 0, in the first dimension.
func (a Array) Row(i int) Array {
	size := len(a.Elements) / a.Lengths[0]
	return Array{a.Lengths[1:], a.Elements[i*size : (i+1)*size]}
}

func (a Array) appendTo(dst []byte, brackets string, element func([]byte, codecs.Value) []byte) []byte {
	switch {
	case len(a.Elements) == 0:
		return append(dst, brackets...)
	case len(a.Lengths) == 0:
		return element(dst, a.Elements[0])
	}
	dst = append(dst, brackets[0])
	for i := range a.Lengths[0] {
		dst = append(a.Row(i).appendTo(dst, brackets, element), ',')
	}
	return append(dst[:len(dst)-1], brackets[1])
}

// CheckDimensions returns an error if an array of the type cannot have so many dimensions.
func (t Type) CheckDimensions(n int) error {
	switch {
	case n > MaxDimensions:
		return sqlstate.Errorf(sqlstate.ProgramLimitExceeded, "an array can have at most %d dimensions", MaxDimensions)
	case n > 1 && t.Base == JSONB:
		return sqlstate.Errorf(sqlstate.FeatureNotSupported, "an array of jsonb can have only one dimension").
			WithHint("Use jsonb_build_array.")
	}
	return nil
}

var elementEscapes = strings.NewReplacer(`"`, `\"`, `\`, `\\`)

func (t Type) formatArray(v codecs.Value) string {
	return string(t.Unpack(v).appendTo(nil, "{}", func(dst []byte, v codecs.Value) []byte {
		if v.IsNull() {
			return append(dst, "NULL"...)
		}
		text := t.Element().Format(v)
		if text == "" || strings.EqualFold(text, "null") || strings.ContainsAny(text, Spaces+`{},"\`) {
			text = `"` + elementEscapes.Replace(text) + `"`
		}
		return append(dst, text...)
	}))
}

func (t Type) parseArray(text string) (v codecs.Value, err error) {
	r := arrayReader{rest: text}
	if r.skip("[") && strings.Contains(text, "]=") {
		return v, sqlstate.Errorf(sqlstate.FeatureNotSupported, "arrays with bounds are not supported").
			WithHint("Leave out the part up to =. Subscripts begin at 1.")
	}
	dimensions := 0
	for r.rest = text; r.skip("{"); {
		dimensions++
	}
	if err = t.CheckDimensions(dimensions); err != nil {
		return v, err
	}
	r.rest, r.Lengths = strings.Trim(text, Spaces), slices.Repeat([]int{-1}, dimensions)
	if dimensions == 0 || !r.row(0) || r.rest != "" {
		return v, sqlstate.Errorf(sqlstate.InvalidTextRepresentation, "malformed array literal: %s", codecs.Excerpt(text)).
			WithHint("Write '{1,2}' or ARRAY[1,2].")
	}
	for i, e := range r.Elements {
		if e.IsNull() {
			continue
		}
		if r.Elements[i], err = t.Element().Parse(e.Str); err != nil {
			return v, err
		}
	}
	return t.Pack(r.Array), nil
}

// arrayReader splits the text of an array into those of its elements. A length is -1 until a row has shown it.
type arrayReader struct {
	Array
	rest string
}

func (r *arrayReader) skip(token string) (found bool) {
	r.rest, found = strings.CutPrefix(strings.TrimLeft(r.rest, Spaces), token)
	return found
}

func (r *arrayReader) row(depth int) bool {
	if depth == len(r.Lengths) {
		return r.element()
	}
	if !r.skip("{") {
		return false
	}
	n := 0
	for ; !r.skip("}"); n++ {
		if n > 0 && !r.skip(",") || !r.row(depth+1) {
			return false
		}
	}
	if r.Lengths[depth] < 0 {
		r.Lengths[depth] = n
	}
	return r.Lengths[depth] == n
}

func (r *arrayReader) element() bool {
	var text []byte
	quoted, kept, escaped := r.skip(`"`), 0, false // kept is the length without the white space at the end
	for r.rest != "" && r.rest[0] != '"' && (quoted || !strings.Contains("{},", r.rest[:1])) {
		if quoted || !strings.Contains(Spaces, r.rest[:1]) {
			kept = len(text) + 1
		}
		if r.rest[0] == '\\' && len(r.rest) > 1 {
			r.rest, escaped = r.rest[1:], true
		}
		text, r.rest = append(text, r.rest[0]), r.rest[1:]
	}
	v := codecs.StringValue(string(text[:kept]))
	if !quoted && !escaped && strings.EqualFold(v.Str, "null") {
		v = codecs.NullValue()
	}
	r.Elements = append(r.Elements, v)
	return quoted && r.skip(`"`) || !quoted && kept > 0
}
