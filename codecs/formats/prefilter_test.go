package formats_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"leat/codecs"
	"leat/codecs/codecstest"
	"leat/codecs/formats"
	"leat/codecs/formatstest"
)

// multiplesOf returns a prefilter for the whole record and a field with a number.
func multiplesOf(n *uint64) codecs.Prefilter {
	return codecs.Prefilter{Deferred: []int{0}, Candidates: func(cells *codecs.Columns) (rows []int32) {
		for row, number := range cells.Cols[1].Nums {
			if number%*n == 0 {
				rows = append(rows, int32(row))
			}
		}
		return rows
	}}
}

func TestPrefilter(t *testing.T) {
	t.Parallel()
	symbol := strings.Repeat("S", 900)
	for kind, schema := range map[string]string{
		"AVRO": `{"type":"record","name":"R","fields":[{"name":"n","type":"long"},
			{"name":"tags","type":{"type":"array","items":{"type":"enum","name":"E","symbols":["` + symbol + `"]}}}]}`,
		"PROTOBUF": `syntax = "proto3"; message R { int64 n = 1; repeated E tags = 2; } enum E { ` + symbol + ` = 0; }`,
	} {
		registry := formatstest.New()
		id := registry.Put("in-value", kind, schema)
		record := func(n, tags int) []byte {
			row := fmt.Sprintf(`{"n":%d,"tags":[%s]}`, n, strings.Join(slices.Repeat([]string{`"` + symbol + `"`}, tags), ","))
			if kind == "AVRO" {
				return encode(t, framed(id), schema, row)
			}
			return encodeMessage(t, append(framed(id), 0), schema, row)
		}
		f := source(t, formats.New(registry), codecs.FormatSpec{Topic: "in"})
		paths, divisor := append(codecstest.Paths(t, "", "n"), codecs.RecordType), uint64(10)
		d := f.(codecs.PrefilteringFormat).PrefilteredDecoder(paths, multiplesOf(&divisor))

		damaged := record(5, 1)
		batch := [][]byte{record(1, 1), record(10, 0), record(3, 2000), damaged[:len(damaged)-1], nil, record(4, 0)}
		all := decode(t, f.Decoder(paths), batch...)
		if !strings.Contains(all[2], "as JSON text") {
			t.Fatalf("%s: the long record is %.80s", kind, all[2])
		}
		want(t, decode(t, d, batch...), `null 1 "R"`, all[1], all[2], all[3], all[4], `null 4 "R"`)

		divisor = 1
		decode(t, d, slices.Repeat(batch[:1], 300)...)
		divisor = 10
		want(t, decode(t, d, batch...), all...) // the filter has dropped too little
		decode(t, d, slices.Repeat(batch[5:], 20_000)...)
		want(t, decode(t, d, batch[:1]...), `null 1 "R"`)
	}
}
