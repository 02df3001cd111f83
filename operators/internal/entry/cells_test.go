package entry

import (
	"bytes"
	"strings"
	"testing"

	"leat/codecs"
)

// TestCells: cells are encoded like single values, and decoded to what they were.
func TestCells(t *testing.T) {
	t.Parallel()
	values := []codecs.Value{
		{}, codecs.NullValue(), codecs.BoolValue(true), codecs.IntValue(-7), codecs.FloatValue(0.5),
		{Kind: codecs.Int, Num: 100, Str: "1e2"}, codecs.IntValue(8), codecs.IntValue(9),
		{Kind: codecs.Uint, Num: 1 << 63}, {Kind: codecs.Decimal, Str: "1.25"},
		codecs.BytesValue("b"), codecs.ObjectValue("{}"),
	}
	for _, n := range []int{0, 1, 127, 128, 300, 16383, 16384} {
		values = append(values, codecs.StringValue(strings.Repeat("x", n)))
	}
	var from, into codecs.Columns
	from.Reset(1, 1)
	for _, v := range values {
		from.Cols[0].Set(0, v)
		encoded := AppendCells(nil, &from, []int{0, 0}, 0)
		if want := AppendValue(AppendValue(nil, v), v); !bytes.Equal(encoded, want) {
			t.Errorf("a value of kind %s is encoded as %.20x, want %.20x", v.Kind, encoded, want)
		}
		if sizes, rows := []int{0}, []int32{0}; AddCellSizes(sizes, &from.Cols[0], rows) {
			got, places := make([]byte, 2*sizes[0]), []int{0}
			PutCells(got, places, &from.Cols[0], rows)
			PutCells(got, places, &from.Cols[0], rows)
			if !bytes.Equal(got, encoded) {
				t.Errorf("a value of kind %s is put as %.20x, want %.20x", v.Kind, got, encoded)
			}
		}
		into.Reshape(3, 2) // with the cells of the value before
		sources, places := [][]byte{encoded, nil}, []int{0, 0}
		for c := range into.Cols {
			column := &into.Cols[c]
			ReadCells(column, 1, sources, places, codecs.Null)
			if column.Value(1) != v || column.Value(2) != codecs.NullValue() || column.Value(0) != (codecs.Value{}) {
				t.Errorf("column %d is wrong for a value of kind %s with %d bytes", c, v.Kind, len(v.Str))
			}
		}
	}
}
