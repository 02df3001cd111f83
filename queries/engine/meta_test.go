package engine

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"leat/codecs"
	"leat/codecs/avrocodec"
	"leat/codecs/formats"
	"leat/codecs/formatstest"
	"leat/codecs/protocodec"
	"leat/internal/testenv"
	"leat/log"
	"leat/queries/plan"
	"leat/queries/querytest"
	"leat/queries/querytest/fakebus"
)

// The records of TestMetaLikeFields. Fields trace, at, o and p repeat the header Trace, the append time, the offset and
// the partition.
const (
	metaAvro = `{"type":"record","name":"R","fields":[{"name":"k","type":"string"},{"name":"v","type":"long"},
		{"name":"trace","type":["null","string"],"default":null},{"name":"at","type":"long"},{"name":"o","type":"long"},{"name":"p","type":"int"},
		{"name":"items","type":{"type":"array","items":"string"}}]}`
	metaProto = `syntax = "proto3"; message R { string k = 1; int64 v = 2; optional string trace = 3; int64 at = 4; int64 o = 6; int32 p = 7;
		repeated string items = 5; }`
)

// metaQueries read T, the append time, H, the header, O, the offset, P, the partition, and K, the key, at every place
// for an expression. A join has sides: R is the header of the right one.
var metaQueries = []string{
	`{"source":{"topic":"in","until":"end","filter":"H != 'b'"},"filter":"T % 3 != 0","select":{"h":"H","t":"T - v","up":"upper(H)","o":"O","p":"P","key":"K"}}`,
	`{"source":{"topic":"in","until":"end","event_time":"T"},"group_by":[{"h":"H"},"k"],"window":{"tumbling":10},"aggregate":{"n":"count()","s":"sum(T - v)","m":"max(H)"}}`,
	`{"source":{"topic":"in","until":"end","event_time":"T + v","max_out_of_orderness":3},"group_by":["k"],"window":{"hopping":20,"every":10},"aggregate":{"h":"count_distinct(H)"}}`,
	`{"source":{"topic":"in","until":"end","unnest":{"path":"items","as":"item"}},"filter":"item != H","select":{"i":"item","h":"H","t":"T","o":"O * 2 + P"}}`,
	`{"source":{"topic":"in","until":"end"},"filter":"any(items, # == H) or K == 'y'","select":{"k":"k"}}`,
	`{"join":{"on":[["H","H"]],"window":{"tumbling":10},"left":{"topic":"in","until":"end","event_time":"T"},
		"right":{"topic":"in","until":"end","event_time":"T","filter":"v < 3"}},"filter":"R != 'c'","select":{"r":"R","o":"left.O - right.O","p":"right.P","l":"left.k","v":"right.v","rk":"right.K"}}`,
}

// metaRecord encodes a row in a format.
func metaRecord(t *testing.T, format string) func(row string) []byte {
	encode := func(_, row []byte) ([]byte, error) { return row, nil }
	switch format {
	case codecs.FormatAvro:
		s, err := avrocodec.ParseSchema(metaAvro, nil)
		if err != nil {
			t.Fatal(err)
		}
		encode = avrocodec.NewEncoder(s).AppendJSON
	case codecs.FormatProtobuf:
		s, err := protocodec.ParseSchema(t.Context(), metaProto, nil)
		if err != nil {
			t.Fatal(err)
		}
		m, err := s.Message("")
		if err != nil {
			t.Fatal(err)
		}
		encode = protocodec.NewEncoder(m).AppendJSON
	}
	return func(row string) []byte {
		record, err := encode(nil, []byte(row))
		if err != nil {
			t.Fatal(err)
		}
		return record
	}
}

// TestMetaLikeFields: header() and append_time give what fields with the same values do, in every format and at every
// place for an expression, however the records are read.
func TestMetaLikeFields(t *testing.T) {
	t.Parallel()
	seed := testenv.Seed(t)
	for _, format := range []string{codecs.FormatJSON, codecs.FormatAvro, codecs.FormatProtobuf} {
		rng := rand.New(rand.NewPCG(seed, 1))
		registry := formatstest.New()
		switch format {
		case codecs.FormatAvro:
			registry.Put("in-value", "AVRO", metaAvro)
		case codecs.FormatProtobuf:
			registry.Put("in-value", "PROTOBUF", metaProto)
		}
		b := fakebus.New()
		if err := b.CreateTopic("in", 2); err != nil {
			t.Fatal(err)
		}
		fillMeta(t, b, rng, metaRecord(t, format))
		names := plan.Names{Topics: b, Formats: formats.New(registry)}
		for i, query := range metaQueries {
			options := Options{BatchRows: 2 + rng.IntN(40), EpochRows: 5 + rng.IntN(100), Workers: 1 + rng.IntN(3), Backlog: 1,
				ReadSeed: rng.Uint64()}
			run := func(h, right, at, offset, partition, key string) []string {
				text := strings.NewReplacer("H", h, "R", right, "T", at, "O", offset, "P", partition, "K", key).Replace(strings.Replace(query, "{", `{"name":"q",`, 1))
				p, _, problems := names.Compile(t.Context(), []byte(text))
				if len(problems) > 0 {
					t.Fatalf("%s, %s: %v", format, text, problems)
				}
				config := trialConfig(b, p, options)
				config.ID = fmt.Sprint("q", i, at)
				got, err := RunTrial(t.Context(), config, nil)
				if err != nil {
					t.Fatal(err)
				}
				lines := []string{fmt.Sprintf("%+v", got.Rows)}
				for _, rows := range [][]string{texts(got.Results), texts(got.Late), texts(got.DeadLetters)} {
					slices.Sort(rows)
					lines = append(lines, rows...)
				}
				return lines
			}
			fields := run("trace", "right.trace", "at", "o", "p", "k")
			meta := run(`header('TRACE')`, `right.header('trace')`, "append_time", "offset()", "partition()", "key()")
			if !slices.Equal(meta, fields) {
				t.Errorf("%s, query %d:\n%s\nand with fields\n%s", format, i, strings.Join(meta, "\n"), strings.Join(fields, "\n"))
			}
			if len(fields) < 5 {
				t.Errorf("%s, query %d gives %d rows", format, i, len(fields))
			}
		}
	}
}

// fillMeta appends records in batches with random append times.
func fillMeta(t *testing.T, b *fakebus.Bus, rng *rand.Rand, encode func(row string) []byte) {
	at, next := int64(1000), [2]int{}
	for range 60 {
		partition := rng.IntN(2)
		at += rng.Int64N(5)
		b.SetTime(at)
		var block log.Block
		for range 1 + rng.IntN(8) {
			trace, headers := "", log.Headers(nil).Set([]byte("other"), []byte("x"))
			if rng.IntN(3) > 0 {
				value := string("abcd"[rng.IntN(4)])
				trace, headers = fmt.Sprintf(`"trace":%q,`, value), headers.Set([]byte("Trace"), []byte(value))
			} else if rng.IntN(2) == 0 {
				headers = nil
			}
			key := "xyz"[rng.IntN(3)]
			block.AddWithHeaders(headers, []byte{key}, encode(fmt.Sprintf(`{%s"k":"%c","v":%d,"at":%d,"o":%d,"p":%d,"items":["a","%c"]}`,
				trace, key, rng.IntN(6), at, next[partition], partition, "bcd"[rng.IntN(3)])))
			next[partition]++
		}
		if err := b.AppendBlock("in", int32(partition), block); err != nil {
			t.Fatal(err)
		}
	}
}

// TestAppendTimeField: a record's own field append_time comes first, so that queries mean what they did.
func TestAppendTimeField(t *testing.T) {
	t.Parallel()
	b := querytest.Bus(t, []string{`{"append_time":"mine"}`, `{"append_time":null}`, `{}`})
	got := runTrial(t, b, `{"name":"q","source":{"topic":"in","until":"end"},"select":{"t":"append_time","h":"header(\"x\")"}}`, Options{})
	querytest.WantRows(t, "results", got.Results, `{"t":"mine","h":null}`, `{"t":null,"h":null}`, `{"t":0,"h":null}`)
}
