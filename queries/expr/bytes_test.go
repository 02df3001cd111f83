package expr

import (
	"testing"

	"leat/codecs"
	"leat/dataflow"
)

// bytesScope has one column with the bytes of an element.
type bytesScope struct{ Settings }

func (s bytesScope) Field(path codecs.Path) (int, Type, error) { return 0, s.Type(path), nil }

func (bytesScope) Type(codecs.Path) Type {
	return Type{Of: codecs.ScalarType(codecs.Kinds(codecs.Bytes)), Kinds: KindAny}
}

func TestBytesAndDecimalsInContainers(t *testing.T) {
	for text, want := range map[string]string{
		"md5(e)":                                `"900150983cd24fb0d6963f7d28e17f72"`,
		"toHex(e)":                              `"616263"`,
		"e == bytes('abc')":                     "true",
		"get({d: decimal('0.10')}, 'd') * 3":    "0.30000000000000004",
		"merge({d: decimal('0.10')}, {}).d * 3": "0.30000000000000004",
		"values({d: decimal('0.10')})":          "[0.10]",
	} {
		e, err := Parse(text, bytesScope{})
		if err != nil {
			t.Fatal(err)
		}
		b := &dataflow.Batch{}
		b.Columns.Reset(1, 1)
		b.Columns.Cols[0].Set(0, codecs.StringValue("YWJj"))
		v, err := e.Value().Eval(b, 0)
		if got := string(codecs.AppendJSON(nil, v)); err != nil || got != want {
			t.Errorf("%s is %s, %v, want %s", text, got, err, want)
		}
	}
}
