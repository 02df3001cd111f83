package formats

import (
	"bytes"
	"errors"
	"io"
	"strings"
	"testing"

	"leat/codecs"
	"leat/codecs/avrocodec"
	"leat/codecs/avrocodec/container"
)

// TestShape: a schema that is made for rows holds each of them.
func TestShape(t *testing.T) {
	t.Parallel()
	rows := []string{
		`{"id":9223372036854775807,"x":1,"tags":[],"o":{"a":1},"none":null,"labels":{"a/b":{"n":1},"c":"d","e":{"n":"x","m":[2]}}}`,
		`{"id":-1,"x":1.5,"tags":["a",null],"o":{"a":"text","b":[{"c":true}]},"none":null,"log.level":"info"}`,
		`{"id":0,"x":null,"tags":["b"],"none":null}`,
		`{"id":18446744073709551615,"x":null,"tags":[],"none":null,"long":123456789012345678901234567890}`,
	}
	want := []string{
		`{"id":9223372036854775807,"x":1,"tags":[],"o":{"a":1,"b":null},"none":null,"labels":{"a/b":{"n":1,"m":null},"c":"d","e":{"n":"x","m":[2]}},"log_level":null,"long":null}`,
		`{"id":-1,"x":1.5,"tags":["a",null],"o":{"a":"text","b":[{"c":true}]},"none":null,"labels":null,"log_level":"info","long":null}`,
		`{"id":0,"x":null,"tags":["b"],"o":null,"none":null,"labels":null,"log_level":null,"long":null}`,
		`{"id":18446744073709551615,"x":null,"tags":[],"o":null,"none":null,"labels":null,"log_level":null,"long":123456789012345678901234567890}`,
	}
	var shape Shape
	for _, row := range rows {
		if err := shape.Add([]byte(row)); err != nil {
			t.Fatal(err)
		}
	}
	if names := strings.Join(shape.Names(), " "); names != "id x tags o none labels log.level long" {
		t.Errorf("the members are %s", names)
	}
	var file bytes.Buffer
	out, err := shape.NewRowFile(&file, "rows", container.Zstandard, [16]byte{1})
	for i := 0; err == nil && i < len(rows); i++ {
		err = out.Append([]byte(rows[i]))
	}
	if err == nil {
		err = out.Close()
	}
	if err != nil {
		t.Fatal(err)
	}
	wantRowsInFile(t, &file, want)
}

func wantRowsInFile(t *testing.T, file io.Reader, want []string) {
	t.Helper()
	in, err := container.NewReader(file)
	if err != nil {
		t.Fatal(err)
	}
	decoder := avrocodec.NewDecoder(in.Schema(), []codecs.Path{{}})
	for i := range want {
		record, err := in.Next()
		if err != nil {
			t.Fatal(err)
		}
		var into codecs.Columns
		if bad := decoder.Decode([][]byte{record}, &into); len(bad) > 0 {
			t.Fatal(bad[0].Reason)
		}
		if got := string(codecs.AppendJSON(nil, into.Cols[0].Value(0))); got != want[i] {
			t.Errorf("row %d is %s, want %s", i, got, want[i])
		}
	}
	if _, err := in.Next(); !errors.Is(err, io.EOF) {
		t.Error(err)
	}
}

func TestShapeRefuses(t *testing.T) {
	t.Parallel()
	var shape Shape
	for row, want := range map[string]string{
		`[1]`: "not a JSON object", `{"a":`: "not valid JSON",
	} {
		if err := shape.Add([]byte(row)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", row, err)
		}
	}
	if len(shape.Names()) > 0 {
		t.Errorf("rows that are refused count: %q", shape.Names())
	}
	var wide strings.Builder
	for i := range maxShapeMembers + 1 {
		wide.WriteString(`,"m` + strings.Repeat("x", i%7) + string(codecs.AppendJSON(nil, codecs.IntValue(int64(i)))) + `":1`)
	}
	if err := shape.Add([]byte("{" + wide.String()[1:] + "}")); err == nil || !strings.Contains(err.Error(), "different fields") {
		t.Errorf("%v", err)
	}
}

// TestLongIntegersBesideFractions: a file for a shape keeps their digits, and one for a type refuses them.
func TestLongIntegersBesideFractions(t *testing.T) {
	t.Parallel()
	for _, values := range []string{
		"0.5 1", "0.5 12345678901234567", "-9007199254740993 0.5 null", "0.5 18446744073709551615 9007199254740993",
		"0.5 123456789012345678901234567890 18446744073709551615 9007199254740993", "[0.5,12345678901234567]",
	} {
		var shape Shape
		var rows []string
		for value := range strings.FieldsSeq(values) {
			rows = append(rows, `{"v":`+value+`}`)
			if err := shape.Add([]byte(rows[len(rows)-1])); err != nil {
				t.Fatal(err)
			}
		}
		var file bytes.Buffer
		exact, err := shape.NewRowFile(&file, "rows", container.Null, [16]byte{1})
		typed, typedErr := NewRowFile(io.Discard, "rows", shape.Type(), container.Null, [16]byte{1})
		err = errors.Join(err, typedErr)
		for i := 0; err == nil && i < len(rows); i++ {
			err, typedErr = exact.Append([]byte(rows[i])), errors.Join(typedErr, typed.Append([]byte(rows[i])))
		}
		if err != nil || exact.Close() != nil {
			t.Fatal(values, err)
		}
		short := values == "0.5 1"
		if (typedErr != nil) == short || bytes.Contains(file.Bytes(), []byte(`"long"`)) == short {
			t.Errorf("%s: %v, file %q", values, typedErr, file.Bytes())
		}
		wantRowsInFile(t, &file, rows)
	}
}
