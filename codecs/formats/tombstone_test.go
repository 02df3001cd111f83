package formats_test

import (
	"testing"

	"leat/codecs"
	"leat/codecs/codecstest"
	"leat/codecs/formats"
	"leat/codecs/formatstest"
)

// TestTombstonesFromKafka: a value without bytes would decode as a Protobuf message with only defaults.
func TestTombstonesFromKafka(t *testing.T) {
	t.Parallel()
	registry := formatstest.New()
	id := registry.Put("t-value", "PROTOBUF", `syntax = "proto3"; message M { int64 n = 1; }`)
	f, err := formats.New(registry).TranslatedSource(t.Context(), codecs.FormatSpec{Topic: "t"})
	if err != nil {
		t.Fatal(err)
	}
	d := f.Decoder(codecstest.Paths(t, "n"))
	defaults := append(framed(id), 0)
	want(t, decode(t, d, defaults, nil, []byte{8, 7}), "0", "the record has no value", "7")
	want(t, decode(t, d, nil, nil), "the record has no value", "the record has no value")
}
