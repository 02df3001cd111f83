package filerun

import (
	"bytes"
	"compress/gzip"
	"io"
	"strings"
	"testing"

	"leat/codecs"
	"leat/codecs/parquetfile"
	"leat/codecs/recordfile"
)

func parquetOf(t *testing.T, rows ...string) string {
	t.Helper()
	var schema parquetfile.Schema
	schema.Learn([]byte(rows[0]))
	return parquetWith(t, &schema, rows...)
}

func parquetWith(t *testing.T, schema *parquetfile.Schema, rows ...string) string {
	t.Helper()
	var file bytes.Buffer
	w := parquetfile.NewWriter(&file, schema, parquetfile.Options{})
	for _, row := range rows {
		if err := w.Append([]byte(row)); err != nil {
			t.Fatal(err)
		}
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	return file.String()
}

func TestEveryFormatAsTable(t *testing.T) {
	t.Parallel()
	rows := []string{`{"k":"a","v":5}`, `{"k":"b","v":7}`, `{"k":"a","v":9}`}
	lines := strings.Join(rows, "\n")
	var packed bytes.Buffer
	w := gzip.NewWriter(&packed)
	if _, err := io.WriteString(w, lines); err != nil || w.Close() != nil {
		t.Fatal("the file is not compressed")
	}
	files := map[string]string{
		"t.ndjson": lines, "t.json": "[" + strings.Join(rows, ",") + "]", "t.csv": "k,v\na,5\nb,7\na,9\n",
		"t.tsv": "k\tv\na\t5\nb\t7\na\t9\n", "t.avro": string(containerOf(t, rows...)), "t.parquet": parquetOf(t, rows...),
		"t.ndjson.gz": packed.String(),
		// A frame of Zstandard with one block that is not compressed.
		"t.ndjson.zst": "\x28\xb5\x2f\xfd\x20" + string([]byte{byte(len(lines)), byte(len(lines)<<3 | 1), byte(len(lines) >> 5), 0}) + lines,
	}
	const sum = `"aggregate":{"sum":"sum(v)"}`
	for spec, want := range map[string]string{
		`"source":{"topic":"t","table":{"key":"k"}},` + sum:        `{"sum":16}`,
		`"source":{"topic":"t","table":{"key":["k","v"]}},` + sum:  `{"sum":21}`,
		`"source":{"topic":"t","table":{"key":"upper(k)"}},` + sum: `{"sum":16}`,
		`"join":{"on":[["k","k"]],"left":{"topic":"t","table":{"key":"k"}},"right":{"topic":"t","table":{"key":"k"}}},` +
			`"aggregate":{"sum":"sum(left.v + right.v)"}`: `{"sum":32}`,
		`"join":{"on":[["k","k"]],"left":{"topic":"t","event_time":"v"},"right":{"topic":"t","event_time":"v",` +
			`"table":{"ttl":"1h"}}},"filter":"left.v == 9","select":{"v":"right.v"}`: `{"v":9}`,
	} {
		for name, content := range files {
			one := input("t", content)
			one.Name = name
			several := Input{Files: []recordfile.File{{Name: name, Size: int64(len(content)), Open: func() (io.ReadCloser, error) {
				return seekable{strings.NewReader(content)}, nil
			}}}}
			for _, in := range []Input{one, several} {
				got, err := runOver(t.Context(), `{"name":"q",`+spec+`}`, 1, in)
				if err != nil || strings.Join(got.rows, "") != want {
					t.Errorf("%s over %s gives %v, want %s: %v", spec, name, got.rows, want, err)
				}
			}
		}
	}
}

// TestChangesInEveryFormat follows the advice for an aggregate that takes changes for a stream.
func TestChangesInEveryFormat(t *testing.T) {
	t.Parallel()
	const schema = `{"type":"record","name":"R","fields":[{"name":"k","type":"string"},{"name":"v","type":"int"},
		{"name":"_op","type":"string"},{"name":"_offset","type":"long"}]}`
	rows := []string{`{"k":"a","v":5,"_op":"upsert","_offset":0}`, `{"k":"b","v":7,"_op":"upsert","_offset":1}`,
		`{"k":"a","v":0,"_op":"delete","_offset":2}`}
	const sum = `,"aggregate":{"sum":"sum(v)"}`
	for spec, want := range map[string]string{ // "" for a refusal
		`"source":{"topic":"t"}` + sum:                            "",
		`"source":{"topic":"t","table":{"key":"k"}}` + sum:        `{"sum":7}`,
		`"source":{"topic":"t","table":false}` + sum:              `{"sum":12}`,
		`"source":{"topic":"t"},"filter":"_op == 'upsert'"` + sum: `{"sum":12}`,
		`"source":{"topic":"t"},"select":{"v":"v"}`:               `{"v":5}{"v":7}{"v":0}`,
	} {
		for format, content := range map[string]string{
			"NDJSON": strings.Join(rows, "\n"), "Avro": string(containerWith(t, schema, rows...)), "Parquet": parquetOf(t, rows...),
		} {
			got, err := runOver(t.Context(), `{"name":"q",`+spec+`}`, 1, input("t", content))
			if strings.Join(got.rows, "") != want || (err != nil) != (want == "") ||
				err != nil && !strings.Contains(err.Error(), `"table": {"key"`) {
				t.Errorf("%s over %s gives %v, want %s: %v", spec, format, got.rows, want, err)
			}
		}
	}
}

func TestNaNOfParquet(t *testing.T) {
	t.Parallel()
	var schema parquetfile.Schema
	schema.Declare(&codecs.Type{Fields: []codecs.TypeField{{Name: "x", Type: codecs.ScalarType(codecs.Kinds(codecs.Float))}}})
	content := parquetWith(t, &schema, `{"x":1.5}`, `{"x":"NaN"}`)
	for spec, want := range map[string]string{
		`"source":{"topic":"t"}`: `{"x":1.5}{"x":"NaN"}`,
		`"source":{"topic":"t"},"aggregate":{"n":"count(x)","sum":"sum(x)"}`: `{"n":2,"sum":"NaN"}`,
		`"sql":"SELECT count(x) AS n, sum(x) FROM t"`:                        `{"n":2,"sum":"NaN"}`,
	} {
		got, err := runOver(t.Context(), `{"name":"q",`+spec+`}`, 1, input("t", content))
		if err != nil || strings.Join(got.rows, "") != want {
			t.Errorf("%s gives %v, want %s: %v", spec, got.rows, want, err)
		}
	}
}

// TestTimesOfParquet: the times of a file are compared by value, also after a stage and in a join.
func TestTimesOfParquet(t *testing.T) {
	t.Parallel()
	column := func(name string, l codecs.Logical) codecs.TypeField {
		return codecs.TypeField{Name: name, Type: &codecs.Type{Kinds: codecs.Kinds(codecs.String), Logical: l}}
	}
	var schema parquetfile.Schema
	schema.Declare(&codecs.Type{Fields: []codecs.TypeField{column("day", codecs.LogicalDate), column("at", codecs.LogicalTimestamp)}})
	content := parquetWith(t, &schema, `{"day":"2026-03-05","at":"2026-03-05T00:00:00Z"}`, `{"day":"2026-03-06","at":"2026-03-05T09:30:00Z"}`)
	const table, day = `{"topic":"t","table":{"key":"day"}}`, `,"select":{"day":"day"}`
	for spec, want := range map[string]string{
		`"source":{"topic":"t"},"filter":"at > '2026-03-05 09:00'"` + day:                                    `{"day":"2026-03-06"}`,
		`"with":{"a":{"source":{"topic":"t"}}},"source":{"query":"a"},"filter":"day == at"` + day:            `{"day":"2026-03-05"}`,
		`"join":{"on":[["day","at"]],"left":` + table + `,"right":` + table + `},"select":{"at":"right.at"}`: `{"at":"2026-03-05T00:00:00.000000Z"}`,
	} {
		got, err := runOver(t.Context(), `{"name":"q",`+spec+`}`, 1, input("t", content))
		if err != nil || strings.Join(got.rows, "") != want {
			t.Errorf("%s gives %v, want %s: %v", spec, got.rows, want, err)
		}
	}
}

type seekable struct{ *strings.Reader }

func (seekable) Close() error { return nil }
