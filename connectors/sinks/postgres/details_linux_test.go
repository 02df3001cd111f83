package postgres_test

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"strings"
	"testing"

	"leat/codecs/formats"
	"leat/codecs/formatstest"
	"leat/connectors/sinks/postgres"
	"leat/queries/engine"
	"leat/queries/plan"
	"leat/queries/querytest"
	"leat/queries/querytest/sinktest"
	"leat/queries/sink"
)

// testDetails: columns get the microseconds and the floats that the JSON of results lacks.
func testDetails(t *testing.T, database *schema) {
	registry := formatstest.New()
	registry.Put("avro", "AVRO", detailedAvro)
	registry.Put("proto", "PROTOBUF", `syntax = "proto3"; import "google/protobuf/duration.proto";
		message M { google.protobuf.Duration d = 1; }`)
	records := map[string][]string{}
	for _, micros := range []string{"756", "757"} {
		records["avro"] = append(records["avro"], querytest.Avro(t, 1, detailedAvro,
			`{"at":"1969-12-31T23:59:59.100`+micros+`Z","clocks":["01:02:03.000004"],"x":"NaN","xs":["-Infinity"]}`))
	}
	for _, nanos := range []int64{-1_500_000, 750_000, 2_000_000} {
		d := binary.AppendUvarint([]byte{16}, uint64(nanos))
		records["proto"] = append(records["proto"], string(append([]byte{0, 0, 0, 0, 2, 0, 10, byte(len(d))}, d...)))
	}
	const at, rest = "1969-12-31 23:59:59.1", "+00|{01:02:03.000004}|NaN|{-Infinity}"
	const both, intervals = at + "00756" + rest + "\n" + at + "00757" + rest, "-00:00:00.0015\n00:00:00.00075\n00:00:00.002"
	for i, c := range []struct{ source, columns, members, want string }{
		{"avro", "", "", both},
		{"avro", "", `,"key":"at","keep_types":false`, at + rest},
		{"avro", "", `,"key":"at"`, both},
		{"avro", "at timestamp(3), clocks bigint[], x text, xs jsonb", "", at + `|{3723000}|NaN|["-Infinity"]` + "\n" + at + `|{3723000}|NaN|["-Infinity"]`},
		{"avro", "at timestamp, clocks time[], x int, xs float4[]", "", ""},
		{"proto", "", `,"keep_types":false`, "-2\n0\n2"},
		{"proto", "", "", intervals},
		{"proto", "d interval", "", intervals},
	} {
		table := fmt.Sprint("t", i)
		if c.columns != "" {
			database.Query(t, "create table "+table+" ("+c.columns+")")
		}
		b := querytest.Bus(t, records[c.source])
		names := plan.Names{Topics: b, Formats: formats.New(registry), SinkKinds: sink.Kinds{postgres.Kind}}
		p, warnings, problems := names.Compile(t.Context(), fmt.Appendf(nil, `{"name":"q","source":{"topic":"in",
			"schema":%q,"until":"end"},"sink":{"postgres":"warehouse","table":%q%s}}`, c.source, table, c.members))
		if len(problems) > 0 || strings.Contains(fmt.Sprint(warnings), "are truncated") != (c.want == at+rest) {
			t.Fatal(c, warnings, problems)
		}
		sinktest.RunQuery(t, b, p, engine.Options{})
		ctx, done := context.WithCancel(t.Context())
		if err := tablePump(b, p, database.connections, done).Run(ctx); !errors.Is(err, context.Canceled) {
			t.Fatal(err)
		}
		if got := database.Query(t, "select * from "+table+" order by 1"); got != c.want {
			t.Errorf("%+v: got %s", c, got)
		}
	}
}

const detailedAvro = `{"type":"record","name":"R","fields":[
	{"name":"at","type":{"type":"long","logicalType":"timestamp-micros"}},
	{"name":"clocks","type":{"type":"array","items":{"type":"long","logicalType":"time-micros"}}},
	{"name":"x","type":"double"},{"name":"xs","type":{"type":"array","items":"float"}}]}`
