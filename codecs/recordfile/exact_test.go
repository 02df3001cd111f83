package recordfile

import (
	"bytes"
	"errors"
	"io"
	"slices"
	"strings"
	"testing"

	"leat/codecs/avrocodec/container"
	"leat/codecs/formats"
)

// TestAmbiguousNumbers follows each hint that the error names.
func TestAmbiguousNumbers(t *testing.T) {
	t.Parallel()
	for text, want := range map[string][3]string{
		"i;q\nA;1.204\nC;7\n":          {"1.204", "1204", `"1.204"`},
		"i;q\nA;1,204\n":               {"1204", "1.204", `"1,204"`},
		"i\tq\nA\t1.204\n":             {"1.204", "1204", `"1.204"`},
		"i\tq\nA\t1,204\n":             {"1204", "1.204", `"1,204"`},
		"i;q\nA;1.234\nB;1,5\nC;1.5\n": {"1.234", "1234", `"1.234"`},
		"q\n1.204\n":                   {"1.204", "1204", `"1.204"`},
		"i,q\nA,12.000\nC,7\n":         {"12.000", "12000", `"12.000"`},
		"i,q\nA,\"1,204\"\n":           {"1204", "1.204", `"1,204"`},
	} {
		rows, err := read(t, text, Options{Name: "x.csv"})
		advice := "add --decimal . to read it as " + want[0] + ", --decimal , to read it as " + want[1] + ", or --text q"
		if rows != nil || err == nil || !strings.Contains(err.Error(), advice) {
			t.Errorf("%q: %q, %v", text, rows, err)
		}
		for i, h := range []Hints{{Decimal: '.'}, {Decimal: ','}, {Text: []string{"q"}}} {
			rows, err = read(t, text, Options{Name: "x.csv", Hints: h})
			if err != nil || !strings.HasSuffix(rows[0], `"q":`+want[i]+"}") {
				t.Errorf("%q with %+v: %q, %v", text, h, rows, err)
			}
		}
	}
}

// TestTotals follows each hint that the error names.
func TestTotals(t *testing.T) {
	t.Parallel()
	for text, isSum := range map[string]bool{
		"i,q\nA,7\nB,2\nTotal,9\n":              true,
		"i;n;q\nA;1;7,5\nB;1;2\nSumme:;;9,50\n": true,
		"i,q\nShell,7\nBP,2\nTotal,5\n":         false,
		"i,q\nA,7\nB,2\nTotal,9\nC,1\n":         false,
		"i,year\nShell,2026\nTotal,2026\n":      false,
	} {
		rows, err := read(t, text, Options{Name: "x.csv"})
		if (err != nil) != isSum || isSum && (rows != nil || !strings.Contains(err.Error(), "--skip-line 4 to leave it out, or --text i")) {
			t.Errorf("%q: %q, %v", text, rows, err)
		}
		for want, h := range map[int]Hints{2: {SkipLines: []int{4}}, 3: {Text: []string{"i"}}} {
			if rows, err = read(t, text, Options{Name: "x.csv", Hints: h}); isSum && (err != nil || len(rows) != want) {
				t.Errorf("%q with %+v: %q, %v", text, h, rows, err)
			}
		}
	}
}

func TestBrokenJSONIsNotReadAsLines(t *testing.T) {
	t.Parallel()
	for text, records := range map[string]int{ // -1 for an error
		"[\n  {\n    \"a\": NaN\n  }\n]\n":      -1,
		`[{"a": NaN}, {"a": 1}]`:                -1,
		"[{'a': 1},\n {'a': 2}]\n":              -1,
		"[{\"a\": 1}\n {\"a\": 2}]\n":           -1,
		"[\n  NaN,\n  1\n]\n":                   -1,
		"{\n  \"a\": NaN\n}\n":                  -1,
		"{\n  \"a\": 1\n}\n{\n  \"a\": NaN\n}":  -1,
		"[INFO] started\n[{broken\n[\n{\n":      4,
		"{\"a\":\n{\"a\":1}\n":                  2,
		"[{\"a\": NaN}]\n[{\"a\": 1}]\n[{}]\n ": 3,
	} {
		got, err := read(t, text, Options{})
		if (err != nil) != (records < 0) || err == nil && len(got) != records {
			t.Errorf("%q: %q, %v", text, got, err)
		}
	}
}

// converted returns the rows of a file after they have been encoded and decoded, and the first error.
func converted(t *testing.T, file string, o Options, codec *formats.Codec) (rows []string, err error) {
	t.Helper()
	r, err := Open(strings.NewReader(file), o.For(codec))
	if err != nil {
		t.Fatal(err)
	}
	c, err := NewConverter(r, codec)
	for err == nil {
		var record []byte
		if record, err = r.Next(); err == nil {
			record, err = c.Convert(record)
		}
		if err == nil {
			row, _ := codec.Row(record)
			rows = append(rows, string(row))
		}
	}
	if errors.Is(err, io.EOF) {
		err = nil
	}
	return rows, err
}

func TestWordsDoNotBecomeZero(t *testing.T) {
	t.Parallel()
	codec, err := formats.ProtobufCodec(`syntax = "proto3"; message R { double d = 1; int32 i = 2; optional int32 o = 3; }`, "")
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		row, want string // want is "" for an error
		null      []string
	}{
		{"NaN,1,NaN", `{"d":"NaN","i":1}`, nil},
		{"-inf,1,NA", `{"d":"-Infinity","i":1}`, nil},
		{"Infinity,1,2", `{"d":"Infinity","i":1,"o":2}`, nil},
		{"NA,1,2", "", nil},
		{"1,NaN,2", "", nil},
		{"1,1,inf", "", nil},
		{"NA,1,2", `{"d":0,"i":1,"o":2}`, []string{"NA"}},
	} {
		rows, err := converted(t, "d,i,o\n"+c.row+"\n", Options{Name: "x.csv", Hints: Hints{Null: c.null}}, codec)
		if strings.Join(rows, "") != c.want || (err == nil) != (c.want != "") {
			t.Errorf("%s: %q, %v", c.row, rows, err)
		}
	}
	rows, err := read(t, "v\n1.5\ninf\nNaN\n", Options{Name: "x.csv"})
	if !slices.Equal(rows, []string{`{"v":1.5}`, `{"v":"Infinity"}`, `{"v":"NaN"}`}) {
		t.Errorf("without a schema: %q, %v", rows, err)
	}
}

func TestAvroFileForAnotherSchema(t *testing.T) {
	t.Parallel()
	const schema = `{"type":"record","name":"R","fields":[{"name":"d","type":"double"},
		{"name":"at","type":{"type":"long","logicalType":"timestamp-micros"}}]}`
	const row = `{"d":"NaN","at":"2026-01-05T09:00:00.000900Z"}`
	from, _ := formats.AvroCodec(schema)
	to, _ := formats.ProtobufCodec(`syntax = "proto3"; import "google/protobuf/timestamp.proto";
		message R { double d = 1; google.protobuf.Timestamp at = 2; }`, "")
	record, _ := from.AppendRecord(nil, []byte(row))
	var file bytes.Buffer
	w, err := container.NewWriter(&file, schema, container.Null, [16]byte{})
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(w.Append(record), w.Close()); err != nil {
		t.Fatal(err)
	}
	r, err := Open(&file, Options{}.For(to))
	if err != nil {
		t.Fatal(err)
	}
	c, _ := NewConverter(r, to)
	record, _ = r.Next()
	got, err := c.Convert(record)
	if want, _ := to.AppendRecord(nil, []byte(row)); err != nil || !bytes.Equal(got, want) {
		t.Errorf("% x, %v; want % x", got, err, want)
	}
	decoded, _ := from.Row(record)
	if again, err := from.Strict().AppendRecord(nil, decoded); !bytes.Equal(again, record) {
		t.Errorf("%s is another record: %v", decoded, err)
	}
	c, _ = NewConverter(r, formats.JSONCodec())
	if got, err = c.Convert(record); string(got) != `{"d":"NaN","at":1767603600000.9}` {
		t.Errorf("as JSON: %s, %v", got, err)
	}
}
