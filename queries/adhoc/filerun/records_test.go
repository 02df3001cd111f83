package filerun

import (
	"bytes"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"

	"leat/codecs/avrocodec"
	"leat/codecs/avrocodec/container"
	"leat/codecs/recordfile"
	"leat/connectors"
	"leat/queries/engine"
	"leat/queries/spec"
)

const (
	fileSchema = `{"type":"record","name":"R","fields":[{"name":"k","type":"string"},{"name":"v","type":"int"}]}`
	readSchema = `{"type":"record","name":"R","fields":[{"name":"key","type":"string","aliases":["k"]},{"name":"v","type":"double"},{"name":"w","type":"int","default":7}]}`
)

// containerOf is a container file of rows in JSON.
func containerOf(t *testing.T, rows ...string) []byte {
	t.Helper()
	return containerWith(t, fileSchema, rows...)
}

func containerWith(t *testing.T, text string, rows ...string) []byte {
	t.Helper()
	schema, err := avrocodec.ParseSchema(text, nil)
	if err != nil {
		t.Fatal(err)
	}
	var file bytes.Buffer
	w, err := container.NewWriter(&file, text, container.Deflate, [16]byte{1})
	if err != nil {
		t.Fatal(err)
	}
	e := avrocodec.NewEncoder(schema)
	for _, row := range rows {
		record, err := e.AppendJSON(nil, []byte(row))
		if err == nil {
			err = w.Append(record)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	return file.Bytes()
}

// fileRows are the result rows of a spec over one file.
func fileRows(t *testing.T, spec string, file []byte, base64 bool) ([]string, error) {
	t.Helper()
	var rows []string
	_, err := Run(t.Context(), Config{
		Spec: []byte(spec), Clock: stillClock{}, Partitions: 2, SinkKinds: connectors.SinkKinds(),
		Inputs: []Input{{Base64: base64, Open: func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(file)), nil }}},
		Output: engine.Output{Results: func(row []byte) error {
			rows = append(rows, string(row))
			return nil
		}},
	})
	return rows, err
}

// TestRunOverContainers: records of a container file are converted from its schema to that of the spec. The file may be
// compressed, and errors in it end the run.
func TestRunOverContainers(t *testing.T) {
	t.Parallel()
	var lines []string
	for i := range 5000 {
		lines = append(lines, fmt.Sprintf(`{"k":"k%d","v":%d}`, i%3, i))
	}
	file := containerOf(t, lines...)
	sums := []string{`{"k":"k0","n":1667,"s":4165833}`, `{"k":"k1","n":1667,"s":4167500}`, `{"k":"k2","n":1666,"s":4164167}`}
	spec := func(source string, more string) string {
		return `{"name":"q","source":{"topic":"in"` + source + `},` + more + `}`
	}
	grouped := `"group_by":["k"],"window":{"tumbling":"1h"},"aggregate":{"n":"count()","s":"sum(v)"},"select":{"k":"k","n":"n","s":"s"}`
	for _, c := range []struct {
		name, spec string
		file       []byte
		want       []string
		err        string
	}{
		{"plain", spec("", grouped), file, sums, ""},
		{"packed", spec("", grouped), zip(t, string(file)), sums, ""},
		{"a subject, which nobody knows here", spec(`,"format":"avro","schema":"in-value:3"`, grouped), file, sums, ""},
		{"with a sink", spec("", grouped+`,"sink":{"topic":"out","format":"protobuf"}`), file, sums, ""},
		{"as another schema", spec(`,"schema":`+readSchema, `"filter":"v > 4998.0","select":{"key":"key","v":"v","w":"w"}`), file, []string{`{"key":"k1","v":4999,"w":7}`}, ""},
		{"a field that is not there", spec("", `"filter":"x > 1"`), file, nil, `no field "x" in the schema`},
		{"another format", spec(`,"format":"protobuf"`, grouped), file, nil, `the format is "protobuf", but the schema of the file is for the format "avro"`},
		{"another format with a schema", spec(`,"schema":"syntax = \"proto3\"; message R { string k = 1; int64 v = 2; }"`, grouped), file, nil, `the file has the format "avro"`},
		{"cut short", spec("", grouped), file[:len(file)-100], nil, "cut short"},
		{"a broken head", spec("", grouped), file[:30], nil, `open the input of topic "in": the header of the Avro container file`},
	} {
		got, err := fileRows(t, c.spec, c.file, false)
		if c.err == "" && (err != nil || !slices.Equal(got, c.want)) || c.err != "" && (err == nil || !strings.Contains(err.Error(), c.err)) {
			t.Errorf("%s: %v, %q, want %q %s", c.name, err, got, c.want, c.err)
		}
	}
}

// TestRunWarns: there is a warning for fields that do not match the schema of the spec.
func TestRunWarns(t *testing.T) {
	t.Parallel()
	schema := strings.Replace(readSchema, `"double"`, `"boolean"`, 1)
	for path, want := range map[string]string{
		"key": "",
		"v":   `topic "in": the schema of the file does not fit the schema of the spec, so the fields that differ are read as written: field "v" of R: int cannot be read as boolean`,
	} {
		var warned spec.Warnings
		_, err := Run(t.Context(), Config{
			Spec: []byte(`{"name":"q","source":{"topic":"in","schema":` + schema + `},"select":{"x":"` + path + `"}}`), Clock: stillClock{},
			Inputs: []Input{{Open: func() (io.ReadCloser, error) {
				return io.NopCloser(bytes.NewReader(containerOf(t, `{"k":"a","v":1}`))), nil
			}}},
			Output: engine.Output{Warned: func(w spec.Warnings) { warned = w }},
		})
		if got := strings.Join(warned, "; "); err != nil || got != want {
			t.Errorf("%s: %q, want %q, %v", path, got, want, err)
		}
	}
}

// TestRunHasNotices: the notices about a spec are reported here, too.
func TestRunHasNotices(t *testing.T) {
	t.Parallel()
	var warned spec.Warnings
	_, err := Run(t.Context(), Config{
		Spec:   []byte(`{"name":"q","source":{"topic":"in"},"window":{"tumbling":30},"aggregate":{"n":"count()"}}`),
		Clock:  stillClock{},
		Inputs: []Input{{Open: func() (io.ReadCloser, error) { return io.NopCloser(strings.NewReader(`{"v":1}`)), nil }}},
		Output: engine.Output{Warned: func(w spec.Warnings) { warned = w }, Results: func([]byte) error { return nil }},
	})
	if want := `"tumbling": 30 is in milliseconds; seconds are written "30s"`; err != nil || strings.Join(warned, "; ") != want {
		t.Errorf("%q, %v", warned, err)
	}
}

func TestRunFailsBeforeAWrongRow(t *testing.T) {
	t.Parallel()
	_, err := Run(t.Context(), Config{
		Spec:   []byte(`{"name":"q","source":{"topic":"in","event_time":"t"},"window":{"tumbling":"1h"},"aggregate":{"n":"count()"}}`),
		Clock:  stillClock{},
		Inputs: []Input{{Open: func() (io.ReadCloser, error) { return io.NopCloser(strings.NewReader(`{"t":1767603600}`)), nil }}},
		Output: engine.Output{Results: func(row []byte) error {
			t.Errorf("the run has written %s", row)
			return nil
		}},
	})
	if err == nil || !strings.Contains(err.Error(), `"event_time_unit": "s"`) {
		t.Error(err)
	}
}

// TestRunHasNotes: what is ambiguous in a table is reported, and hints decide it.
func TestRunHasNotes(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		hints        recordfile.Hints
		rows, warned string
		err          string
	}{
		{recordfile.Hints{}, `{"v":"1"} {"v":"shut"} {"v":"2"}`, "add --null shut", ""},
		{recordfile.Hints{Null: []string{"shut"}}, `{"v":1} {"v":null} {"v":2}`, "", ""},
		{recordfile.Hints{Text: []string{"w"}}, "", "", "--text w: there is no table with this column"},
	} {
		var warned spec.Warnings
		var rows []string
		_, err := Run(t.Context(), Config{
			Spec: []byte(`{"name":"q","source":{"topic":"in"},"select":{"v":"v"}}`), Clock: stillClock{}, Hints: c.hints,
			Inputs: []Input{{Name: "in.csv", Open: text("a,v\nx,1\ny,shut\nz,2\n")}},
			Output: engine.Output{
				Warned:  func(w spec.Warnings) { warned = w },
				Results: func(row []byte) error { rows = append(rows, string(row)); return nil },
			},
		})
		if got := strings.Join(rows, " "); got != c.rows || !strings.Contains(strings.Join(warned, ""), c.warned) ||
			c.warned == "" && warned != nil || (err != nil) != (c.err != "") || err != nil && !strings.Contains(err.Error(), c.err) {
			t.Errorf("%+v: %s, %q, %v", c.hints, got, warned, err)
		}
	}
}

// TestRunOverBytes reads binary records in lines, which need not be UTF-8.
func TestRunOverBytes(t *testing.T) {
	t.Parallel()
	spec := `{"name":"q","source":{"topic":"in","schema":` + fileSchema + `}}`
	got, err := fileRows(t, spec, []byte("\x02a\x80\x02\n\x02b\x04\n"), false)
	if want := []string{`{"k":"a","v":128}`, `{"k":"b","v":2}`}; err != nil || !slices.Equal(got, want) {
		t.Errorf("%v, %q", err, got)
	}
}

// TestRunOverBase64 reads binary records, one a line.
func TestRunOverBase64(t *testing.T) {
	t.Parallel()
	spec := `{"name":"q","source":{"topic":"in","schema":` + fileSchema + `}}`
	got, err := fileRows(t, spec, []byte("AmEC\nAmIE\n"), true)
	if want := []string{`{"k":"a","v":1}`, `{"k":"b","v":2}`}; err != nil || !slices.Equal(got, want) {
		t.Errorf("%v, %q", err, got)
	}
	if _, err := fileRows(t, spec, []byte("AmEC\n*\n"), true); err == nil || !strings.Contains(err.Error(), "line 2: illegal base64 data") {
		t.Error(err)
	}
}
