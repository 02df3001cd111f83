//go:build linux

package main

import (
	"maps"
	"slices"
	"strings"
	"testing"
)

func TestFormatRows(t *testing.T) {
	t.Parallel()
	const printed = `BenchmarkFormats/json 4 5 ns/op 1.5 Mevents/core-s 7 B/op
BenchmarkFormats/avro 4 5 ns/op 3 Mevents/core-s 7 B/op
BenchmarkFormats/avro_by_hand 4 5 ns/op 6 Mevents/core-s 7 B/op
BenchmarkFormats/protobuf 4 5 ns/op 2 Mevents/core-s 7 B/op
BenchmarkFormats/protobuf_by_hand 4 5 ns/op 8 Mevents/core-s 7 B/op
ok
BenchmarkFormats/avro_by_hamba 4 5 ns/op 0.5 Mevents/core-s 7 B/op
BenchmarkFormats/protobuf_by_dynamicpb 4 5 ns/op 0.25 Mevents/core-s 7 B/op
`
	first := formatRound([]byte(printed))
	second := maps.Clone(first)
	second["avro"] = 4.5e6
	got, err := formatRows([]map[string]float64{first, second, first})
	if err != nil {
		t.Fatal(err)
	}
	want := []row{
		{what: "engine alone, the same query, Avro", rate: "3.00 M events/s per core", against: "0.50 of a loop written by hand, 6.0 of one around hamba/avro"},
		{what: "engine alone, the same query, Protobuf", rate: "2.00 M events/s per core", against: "0.25 of a loop written by hand, 8.0 of one around dynamicpb"},
	}
	if !slices.Equal(got, want) {
		t.Errorf("%+v", got)
	}
	delete(second, "avro by hamba")
	if _, err := formatRows([]map[string]float64{first, second}); err == nil || !strings.Contains(err.Error(), `"avro by hamba"`) {
		t.Errorf("without a figure: %v", err)
	}
}
