package debezium

import (
	"reflect"
	"strings"
	"testing"

	"leat/codecs"
	"leat/codecs/jsoncodec"
)

// lengths notes how many bytes a decoder is given.
type lengths struct {
	codecs.Decoder
	bytes int
}

func (l *lengths) Decode(values [][]byte, into *codecs.Columns) []codecs.RowError {
	for _, v := range values {
		l.bytes += len(v)
	}
	return l.Decoder.Decode(values, into)
}

// TestRepeatedSchemas: cells and errors do not depend on the records before, and a known schema is not parsed.
func TestRepeatedSchemas(t *testing.T) {
	t.Parallel()
	record := func(name, payload string) string {
		return `{"schema":{"name":"` + strings.Repeat(name, 1000) + `"},"payload":` + payload + `}`
	}
	paths := []codecs.Path{
		codecs.NewPath(codecs.Step{Member: "schema"}),
		codecs.NewPath(codecs.Step{Member: "payload"}, codecs.Step{Member: "op"}),
	}
	inner := &lengths{Decoder: jsoncodec.New(paths)}
	decoder := &shortened{inner: inner, column: 0}
	for i, c := range []struct {
		records []string
		quick   bool
	}{
		{[]string{record("a", `{"op":"c"}`)}, false},
		{[]string{record("a", `{"op":"u"}`), record("a", `{}`), `{"op":"d"}`, `{"schema":{ },"payload":{}}`}, true},
		{[]string{record("a", `{"op":"u"},"schema":{"last":"counts"}`)}, true},
		{[]string{record("a", `{"op":"u"}`), record("a", `{"op":broken}`)}, false},
		{[]string{record("a", `null`), record("a", `{"op":"u"}`), record("b", `{"op":"r"}`)}, false},
		{[]string{record("b", `{"op":"c"}`)}, true},
		{[]string{record("\xff", `{"op":"c"}`)}, false},
		{[]string{record("\xff", `{"op":"c"}`)}, false},
	} {
		var values [][]byte
		for _, r := range c.records {
			values = append(values, []byte(r))
		}
		var got, want codecs.Columns
		inner.bytes = 0
		bad, wantBad := decoder.Decode(values, &got), jsoncodec.New(paths).Decode(values, &want)
		if len(bad)+len(wantBad) > 0 && !reflect.DeepEqual(bad, wantBad) {
			t.Errorf("batch %d: errors %v, want %v", i, bad, wantBad)
		}
		for row := range values {
			for column := range paths {
				if got, want := got.Cols[column].Value(row), want.Cols[column].Value(row); got != want {
					t.Errorf("batch %d, row %d: %.40v, want %.40v", i, row, got.Str, want.Str)
				}
			}
		}
		if quick := inner.bytes < 1000; quick != c.quick {
			t.Errorf("batch %d: %d bytes were parsed", i, inner.bytes)
		}
	}
}
