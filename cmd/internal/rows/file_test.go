package rows

import (
	"bytes"
	"testing"

	"leat/codecs/avrocodec/container"
	"leat/codecs/formats"
)

// TestAvroSinkKeepsRecords: a record of the file's schema goes in as it is, because its row
// has times in milliseconds only; one of another schema is encoded again.
func TestAvroSinkKeepsRecords(t *testing.T) {
	t.Parallel()
	schemaOf := func(logical string) *formats.Codec {
		format, err := formats.AvroCodec(`{"type":"record","name":"R","fields":[{"name":"at","type":{"type":"long","logicalType":"` + logical + `"}}]}`)
		if err != nil {
			t.Fatal(err)
		}
		return format
	}
	micros, millis := schemaOf("timestamp-micros"), schemaOf("timestamp-millis")
	rows := &FramedReader{ctx: t.Context()}
	var file bytes.Buffer
	sink, err := NewAvroFile(&file, micros, container.Null, rows)
	if err != nil {
		t.Fatal(err)
	}
	record := []byte{0x8e, 0xa5, 0x7f} // 1,042,759 µs
	for _, written := range []*formats.Codec{micros, millis} {
		if rows.rows, err = formats.New(nil).RowReader(t.Context(), "t", written); err != nil {
			t.Fatal(err)
		}
		row, reason := rows.Row(record)
		if reason != "" {
			t.Fatal(reason)
		}
		if reason, err := sink.Add(row); reason != "" || err != nil {
			t.Fatal(reason, err)
		}
	}
	if err := sink.Close(); err != nil {
		t.Fatal(err)
	}
	in, err := container.NewReader(&file)
	if err != nil {
		t.Fatal(err)
	}
	if got, err := in.Next(); err != nil || !bytes.Equal(got, record) {
		t.Errorf("the record is % x, not % x, %v", got, record, err)
	}
	got, err := in.Next()
	if row, reason := micros.Row(got); err != nil || reason != "" || string(row) != `{"at":1042759}` {
		t.Errorf("milliseconds are %s, %s, %v", row, reason, err)
	}
}
