package rows

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/sr"

	"leat/codecs/avrocodec"
	"leat/codecs/codecstest"
	"leat/codecs/formats"
	"leat/codecs/recordfile"
	"leat/tests/nodetest"
)

func TestMain(m *testing.M) { nodetest.Main(m) }

// A record with a fingerprint in front is read by the version of the subject that has it,
// a deleted one too, or by the schema that was named for records without a frame.
func TestRowsBehindFingerprints(t *testing.T) {
	t.Parallel()
	server := nodetest.Tested.Start(t, t.TempDir())
	c := nodetest.Dial(t, server.URL)
	registry, err := sr.NewClient(sr.URLs(server.URL))
	if err != nil {
		t.Fatal(err)
	}
	for _, text := range []string{codeOnly, optionalCity} {
		if _, err := registry.CreateSchema(t.Context(), "airports-value", sr.Schema{Schema: text}); err != nil {
			t.Fatal(err)
		}
	}
	if err := registry.DeleteSchema(t.Context(), "airports-value", 1, sr.SoftDelete); err != nil {
		t.Fatal(err)
	}
	framed := func(text, value string) []byte {
		schema, err := avrocodec.ParseSchema(text, nil)
		if err != nil {
			t.Fatal(err)
		}
		return append(codecstest.AppendSingleObject(nil, schema.Fingerprint()), value...)
	}
	named, err := formats.AvroCodec(requiredCity)
	if err != nil {
		t.Fatal(err)
	}
	unknown := framed(flightInline, "\x06JFK")
	for _, tt := range []struct {
		what, row, reason string
		topic             string
		bare              *formats.Codec
		record            []byte
	}{
		{what: "the newest", topic: "airports", record: framed(optionalCity, "\x06JFK\x02\x04NY"), row: `{"code":"JFK","city":"NY"}`},
		{what: "a deleted one", topic: "airports", record: framed(codeOnly, "\x06JFK"), row: `{"code":"JFK"}`},
		{what: "the named one", topic: "airports", bare: named, record: framed(requiredCity, "\x06JFK\x04NY"), row: `{"code":"JFK","city":"NY"}`},
		{what: "no frame", topic: "airports", record: []byte("\x06JFK\x00"), row: `{"code":"JFK","city":null}`},
		{what: "one that is not there", topic: "airports", record: unknown, reason: `which the topic's subject does not have`},
		{what: "no subject", topic: "others", record: unknown, reason: `which the topic's subject does not have`},
		{what: "cut off", topic: "airports", record: framed(codeOnly, "\x06J"), reason: "1 bytes are left"},
	} {
		rows, err := NewReader(t.Context(), c.Schemas(), tt.topic, tt.bare)
		if err != nil {
			t.Fatalf("%s: %v", tt.what, err)
		}
		for range 2 { // asked for, and known
			row, reason := rows.Row(tt.record)
			if string(row) != tt.row || !strings.Contains(reason, tt.reason) || (reason == "") != (tt.reason == "") {
				t.Errorf("%s: %s, %q", tt.what, row, reason)
			}
		}
	}
}

const (
	codeOnly     = `{"type":"record","name":"Airport","fields":[{"name":"code","type":"string"}]}`
	requiredCity = `{"type":"record","name":"Airport","fields":[{"name":"code","type":"string"},{"name":"city","type":"string"}]}`
	optionalCity = `{"type":"record","name":"Airport","fields":[{"name":"code","type":"string"},{"name":"city","type":["null","string"],"default":null}]}`
	flightInline = `{"type":"record","name":"Flight","fields":[{"name":"origin","type":"string"}]}`
)

func TestExportKeepsMicrosecondsAndNaN(t *testing.T) {
	t.Parallel()
	const row = `{"d":"NaN","at":"2026-01-05T09:00:00.000900Z"}`
	schema, _ := formats.AvroCodec(`{"type":"record","name":"R","fields":[{"name":"d","type":"double"},
		{"name":"at","type":{"type":"long","logicalType":"timestamp-micros"}}]}`)
	record, _ := schema.AppendRecord(nil, []byte(row))
	c := nodetest.Dial(t, nodetest.Tested.Start(t, t.TempDir()).URL)
	reader, err := NewReader(t.Context(), c.Schemas(), "t", schema)
	if err != nil {
		t.Fatal(err)
	}
	file, err := os.Create(filepath.Join(t.TempDir(), "t.parquet"))
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	out, err := NewParquetFileOf(file, reader)
	if err != nil {
		t.Fatal(err)
	}
	decoded, _ := reader.Row(record)
	if _, err := out.Add(decoded); errors.Join(err, out.Close()) != nil {
		t.Fatal("the file is not written")
	}
	in, err := recordfile.Open(io.NewSectionReader(file, 0, 1<<20), recordfile.Options{}.For(nil))
	if err != nil {
		t.Fatal(err)
	}
	if got, err := in.Next(); string(got) != row {
		t.Errorf("%s, %v", got, err)
	}
}
