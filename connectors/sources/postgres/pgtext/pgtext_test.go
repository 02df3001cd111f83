package pgtext

import (
	"encoding/base64"
	"strings"
	"testing"

	"leat/codecs"
	"leat/codecs/jsoncodec"
	"leat/codecs/recordkey"
	"leat/queries/source/store"
)

func scalar(t store.Type) Type { return Type{Type: t} }

func array(t store.Type) Type { return Type{Type: t, Array: true, Delimiter: ','} }

func nested(depth int) string { return strings.Repeat("[", depth) + strings.Repeat("]", depth) }

// The tests of package introspect convert what a server writes for further types.
var values = []struct {
	Type
	text, want string // want is "" if it is the text as a string
}{
	{scalar(store.Bool), "f", "false"},
	{scalar(store.Float), "-0", "-0"},
	{scalar(store.Float), "-Infinity", ""},
	{scalar(store.Decimal), "NaN", ""},
	{scalar(store.Decimal), "-" + strings.Repeat("9", 308) + ".10", "-" + strings.Repeat("9", 308) + ".10"},
	{scalar(store.Decimal), strings.Repeat("9", 309), ""},
	{scalar(store.Decimal), "0." + strings.Repeat("9", 401), ""},
	{scalar(store.Timestamp), "0001-01-01 00:00:00+00", `"0001-01-01T00:00:00.000000Z"`},
	{scalar(store.Timestamp), "9999-12-31 23:59:59.999999", `"9999-12-31T23:59:59.999999Z"`},
	{scalar(store.Timestamp), "10000-01-01 00:00:00+00", ""},
	{scalar(store.Timestamp), "0044-03-15 12:00:00+00 BC", ""},
	{scalar(store.Timestamp), "0044-03-15 12:00:00.5 BC", ""},
	{scalar(store.Timestamp), "2026-03-05 09:30:00+01", ""},
	{scalar(store.Timestamp), "-infinity", ""},
	{scalar(store.Bytes), `\x`, `""`},
	{scalar(store.Bytes), `\x` + strings.Repeat("61", 500),
		`"` + base64.StdEncoding.EncodeToString([]byte(strings.Repeat("a", 500))) + `"`},
	{scalar(store.Text), "a\"\n\x01é", `"a\"\n\u0001é"`},
	{scalar(store.Text), "\xffa\"\xc3", "\"\uFFFDffa\\\"\uFFFDc3\""},
	{scalar(store.JSON), " {\"a b\" :\r1.10,\n\"c\": [ ]} ", `{"a b":1.10,"c":[]}`},
	{scalar(store.JSON), nested(codecs.MaxRecordDepth - 1), nested(codecs.MaxRecordDepth - 1)},
	{scalar(store.JSON), nested(codecs.MaxRecordDepth), ""},
	{scalar(store.JSON), "[1e400]", ""},
	{scalar(store.JSON), `"\ud800"`, `"\"\\ud800\""`},
	{array(store.JSON), "{" + nested(codecs.MaxRecordDepth-1) + "}", `["` + nested(codecs.MaxRecordDepth-1) + `"]`},
	{array(store.Int), "{}", "[]"},
	{array(store.Int), "[-1:0][1:1]={{1},{NULL}}", "[[1],[null]]"},
	{array(store.Text), `{"",NULL,"NULL","a\\\"{,}",b=c}`, `["",null,"NULL","a\\\"{,}","b=c"]`},
	{array(store.Bool), "{t,f}", "[true,false]"},
	{array(store.Int), "{1", ""},
}

func TestValues(t *testing.T) {
	decoder, buffer := jsoncodec.New([]codecs.Path{{}}), make([]byte, 0, 4096)
	for _, v := range values {
		if v.want == "" {
			v.want = `"` + v.text + `"`
		}
		text := []byte(v.text)
		row := append(AppendValue([]byte(`{"a":`), v.Type, text), '}')
		if string(row) != `{"a":`+v.want+"}" {
			t.Errorf("%q as %v is %s, want %s", v.text, v.Type, row, v.want)
		}
		if bad := decoder.Decode([][]byte{row}, &codecs.Columns{}); len(bad) > 0 {
			t.Errorf("%s cannot be decoded: %v", row, bad)
		}
		// Refusing JSON formats a reason.
		if n := testing.AllocsPerRun(5, func() { AppendValue(buffer, v.Type, text) }); n > 0 && v.Type.Type != store.JSON {
			t.Errorf("%q as %v takes %v allocations", v.text, v.Type, n)
		}
	}
}

func key(t []Type, texts ...string) string {
	var parts [][]byte
	for _, text := range texts {
		parts = append(parts, []byte(text))
	}
	return string(AppendKey([]byte("x"), t, parts)[1:])
}

func TestKeys(t *testing.T) {
	for _, c := range []struct {
		Type
		text, alone, beside string
	}{
		{scalar(store.Int), "-1", "-1", "-1"},
		{scalar(store.Text), `a"da`, `a"da`, `"a\"da"`},
		{scalar(store.Text), "", `""`, `""`},
		{scalar(store.Text), "[1]", `"[1]"`, `"[1]"`},
		{scalar(store.Bool), "t", "true", "true"},
		{scalar(store.Decimal), "100", "100", "100"},
		{scalar(store.Decimal), "100.00", "100", "100"},
		{scalar(store.Decimal), "0.50", "0.5", "0.5"},
		{scalar(store.Decimal), "NaN", "NaN", `"NaN"`},
		{scalar(store.Decimal), "1.0000000000000000010", `"1.000000000000000001"`, `"1.000000000000000001"`},
		{scalar(store.Float), "-0", "0", "0"},
		{scalar(store.Bytes), `\x00ff`, "AP8=", `"AP8="`},
		{scalar(store.Bytes), `\x`, `""`, `""`},
		{scalar(store.Timestamp), "2026-03-05 09:30:00+00", "2026-03-05T09:30:00.000000Z", `"2026-03-05T09:30:00.000000Z"`},
		{array(store.Int), "{1,2}", `"{1,2}"`, `"{1,2}"`},
	} {
		if got := key([]Type{c.Type}, c.text); got != c.alone {
			t.Errorf("the key for %q is %s, want %s", c.text, got, c.alone)
		}
		if got := key([]Type{scalar(store.Int), c.Type}, "7", c.text); got != "[7,"+c.beside+"]" {
			t.Errorf("the key for 7 and %q is %s, want %s in it", c.text, got, c.beside)
		}
	}
}

// TestDistinctKeys has keys that readers would take for the same if they were stored as they are.
func TestDistinctKeys(t *testing.T) {
	for of, texts := range map[store.Type][]string{
		store.Text: {"", " ", `""`, "a", `"a"`, ` "a"`, `"\u0061"`, "1", "01", "1.0", "[1,2]", "[1, 2]", `{"id":1}`,
			"Struct{id=1}", `{"schema":null,"payload":"a"}`, "\xff", "\xfe", "\uFFFD"},
		store.Decimal: {"1", "1.00000000000000000001", "1.00000000000000000002", "100000000000000000001",
			"100000000000000000002", strings.Repeat("1", 400), strings.Repeat("1", 399) + "2"},
		store.JSON: {"1", `"1"`, `{"a": 1.00000000000000000001}`, `{"a": 1}`},
	} {
		names := map[string]string{}
		for _, text := range texts {
			for _, k := range []string{key([]Type{scalar(of)}, text), key([]Type{scalar(of), scalar(of)}, text, text)} {
				name := string(recordkey.Parse(k).AppendName(nil))
				if other, taken := names[name]; taken || k == "" {
					t.Errorf("%q has the key %s, which is read like that of %q", text, k, other)
				}
				names[name] = text
			}
		}
	}
}

func BenchmarkRow(b *testing.B) {
	types := []Type{scalar(store.Int), scalar(store.Text), scalar(store.Decimal), scalar(store.Timestamp)}
	texts := [][]byte{[]byte("123456"), []byte("Ada Lovelace"), []byte("19.90"), []byte("2026-03-05 09:30:00.123+00")}
	var row []byte
	for b.Loop() {
		row = AppendKey(row[:0], types[:1], texts[:1])
		for i, t := range types {
			row = AppendValue(row, t, texts[i])
		}
	}
}
