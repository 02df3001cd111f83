package queries

import (
	"encoding/binary"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"leat/codecs"
	"leat/codecs/formats"
	"leat/codecs/formatstest"
	"leat/connectors"
	"leat/queries/plan"
	"leat/queries/querytest"
)

const (
	microsType = `{"type":"long","logicalType":"timestamp-micros"}`
	nanosType  = `{"type":"long","logicalType":"timestamp-nanos"}`
	stopType   = `{"type":"record","name":"Stop","fields":[{"name":"at","type":` + microsType + `},{"name":"x","type":"double"}]}`
	tripFields = `{"name":"id","type":"long"},{"name":"at","type":` + microsType + `},{"name":"stop","type":` + stopType + `},` +
		`{"name":"stops","type":{"type":"array","items":"Stop"}},{"name":"times","type":{"type":"array","items":` + microsType + `}}`

	tripMicros = 1_700_000_000_123_456
)

func avroRecordOf(fields string) string {
	return `{"type":"record","name":"Trip","fields":[` + fields + `]}`
}

func avroLong(v int64) []byte { return binary.AppendVarint(nil, v) }

// tripRecord returns a record of tripFields with one element in each array, and its stop.
func tripRecord() (trip, stop []byte) {
	at := avroLong(tripMicros)
	stop = binary.LittleEndian.AppendUint64(slices.Clone(at), math.Float64bits(math.Inf(-1)))
	return slices.Concat([]byte{2}, at, stop, []byte{2}, stop, []byte{0, 2}, at, []byte{0}), stop
}

func TestPassedAndComputedFields(t *testing.T) {
	t.Parallel()
	trip, stop := tripRecord()
	at, rounded, infinite := avroLong(tripMicros), avroLong(tripMicros-456), stop[len(stop)-8:]
	spec := func(value, more string) string {
		return `"source":{"topic":"in"},"select":{"v":"` + value + `"}` + more
	}
	sql := func(value, more string) string { return `"sql":"SELECT ` + value + ` AS v FROM \"in\" ` + more + `"` }
	grouped := func(call string) string {
		return spec("a", `,"group_by":["id"],"window":{"tumbling":"1h"},"emit":"changes","aggregate":{"a":"`+call+`"}`)
	}
	const stops = `,"unnest":{"path":"stops","as":"s"}`
	const table = `"source":{"topic":"in","table":{"key":"id"}}`
	for _, c := range []struct {
		query, field string
		want         []byte
	}{
		{spec("stop.at", ""), microsType, at},
		{spec("at ?? 0", ""), microsType, at},
		{spec("map(stops, #.x)[0]", ""), `"double"`, infinite},
		{spec("stops[0]", ""), stopType, stop},
		{spec("id > 0 ? at : nil", ""), microsType, at},
		{spec("filter(stops, #.at > 0)[0]", ""), stopType, stop},
		{spec("at", ""), nanosType, avroLong(tripMicros * 1000)},
		{spec("at", ""), `"long"`, avroLong(tripMicros / 1000)},
		{spec("s", stops), stopType, stop},
		{spec("s.at", stops), microsType, at},
		{spec("s.x", stops), `"double"`, infinite},
		{spec("t", `,"unnest":{"path":"times","as":"t"}`), microsType, at},
		{`"source":{"topic":"in","event_time":"at"},"select":{"v":"at"}`, microsType, at},
		{`"with":{"s":{` + spec("stops", "") + `}},"source":{"query":"s"},"unnest":{"path":"v","as":"e"},"select":{"v":"e.at"}`, microsType, at},
		{spec("at + 0", ""), microsType, rounded},
		{spec("int(at)", ""), microsType, rounded},
		{spec("floor(at)", ""), microsType, rounded},
		{spec("round(at)", ""), microsType, rounded},
		{spec("-map(stops, #.x)[0]", ""), `["null","double"]`, []byte{0}},
		{spec("abs(map(stops, #.x)[0])", ""), `["null","double"]`, []byte{0}},
		{grouped("max(at)"), microsType, at},
		{grouped("max_by(at, at)"), microsType, at},
		{grouped("last(at)"), microsType, at},
		{sql("stop->'at'", ""), microsType, at},
		{sql("stop->'x'", ""), `"double"`, infinite},
		{sql("stops[1]", ""), stopType, stop},
		{sql("times[1]", ""), microsType, at},
		{sql("s", ", unnest(stops) s"), stopType, stop},
		{sql("t", ", unnest(times) t"), microsType, at},
		{sql("at", "") + `,"tables":{"in":{"event_time":"at"}}`, microsType, at},
		{sql("jsonb_build_object('at', at, 'x', stop->'x')", ""), stopType, stop},
		{sql("date_trunc('milliseconds', at)", ""), microsType, rounded},
		{sql("at::timestamptz(3)", ""), microsType, rounded},
		{sql("timestamptz '2023-11-14 22:13:20.123456Z'", ""), microsType, at},
	} {
		t.Run(c.query, func(t *testing.T) {
			wantWritten(t, trip, c.query, `{"name":"v","type":`+c.field+`}`, c.want)
		})
	}
	t.Run("a name that is no identifier", func(t *testing.T) {
		wantWritten(t, trip, `"source":{"topic":"in"},"select":{"a b":"stop","c":"at"}`,
			`{"name":"a_b","type":`+stopType+`},{"name":"c","type":`+microsType+`}`, slices.Concat(stop, at))
	})
	t.Run("a record with its element", func(t *testing.T) {
		wantWritten(t, trip, `"source":{"topic":"in"}`+stops, tripFields+`,{"name":"s","type":"Stop"}`, slices.Concat(trip, stop))
	})
	t.Run("distinct on", func(t *testing.T) {
		wantWritten(t, trip, sql("DISTINCT ON (id) at", "ORDER BY id, at DESC"),
			`{"name":"v","type":`+microsType+`},{"name":"withdrawn","type":["null","boolean"]}`, append(slices.Clone(at), 0))
	})
	t.Run("a table", func(t *testing.T) {
		wantWritten(t, trip, table, tripFields+`,{"name":"withdrawn","type":["null","boolean"]}`, append(trip, 0))
	})
}

// wantWritten checks the record that a query over tripFields writes to a schema with some fields.
func wantWritten(t *testing.T, trip []byte, query, fields string, want []byte) {
	synctest.Test(t, func(t *testing.T) {
		s := newPassScene(t, codecs.FormatAvro, avroRecordOf(tripFields))
		s.register("q-out", avroRecordOf(fields))
		s.produce(trip)
		s.start("q", query, `,"schema":"q-out-value"`)
		if got := s.written("q", 1)[0]; !slices.Equal(got, want) {
			t.Errorf("got %x, want %x", got, want)
		}
	})
}

func TestSQLGeneratesSchemasForNestedRecords(t *testing.T) {
	t.Parallel()
	const stop = `{"at":1700000000123,"x":"-Infinity"}`
	for _, c := range [][2]string{
		{`SELECT stop AS v FROM "in"`, stop},
		{`SELECT stops AS v FROM "in"`, "[" + stop + "]"},
		{`SELECT stops[1] AS v FROM "in"`, stop},
		{`SELECT stop->'at' AS v FROM "in"`, "1700000000123"},
		{`SELECT v FROM "in", unnest(stops) v`, stop},
		{`SELECT b.stop AS v FROM "in" a LEFT JOIN "in" b ON a.id = b.id`, stop},
		{`SELECT stop AS v FROM "in" UNION ALL SELECT stops[1] FROM "in"`, stop},
	} {
		for _, format := range []string{codecs.FormatAvro, codecs.FormatProtobuf} {
			t.Run(format+" "+c[0], func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					s := newPassScene(t, codecs.FormatAvro, avroRecordOf(tripFields))
					trip, _ := tripRecord()
					s.produce(trip)
					s.create(fmt.Sprintf(`{"name":"q","sql":%q,"sink":{"topic":"out","format":%q}}`, c[0], format))
					if got := s.firstRow("out"); !strings.HasPrefix(got, `{"v":`+c[1]) {
						t.Errorf("got %s, want %s", got, c[1])
					}
				})
			})
		}
	}
}

// firstRow decodes the first record of a topic.
func (s *passScene) firstRow(topic string) string {
	settle()
	records := querytest.Records(s.t, s.bus, topic, 0)
	reader, err := formats.New(s.registry).RowReader(s.t.Context(), topic, nil)
	if err != nil || len(records) == 0 {
		s.t.Fatalf("%d records, %v", len(records), err)
	}
	row, reason := reader.Row([]byte(records[0][len("-="):]))
	return string(row) + reason
}

// The details of a row do not count towards its size.
func TestLongRowsWithDetails(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ times, micros int64 }{{20_000, tripMicros}, {55_000, tripMicros}} {
		_, stop := tripRecord()
		array := func(micros int64) []byte {
			return slices.Concat(avroLong(c.times), slices.Repeat(avroLong(micros), int(c.times)), []byte{0})
		}
		wantWritten(t, slices.Concat([]byte{2, 2}, stop, []byte{0}, array(tripMicros)),
			`"source":{"topic":"in"},"select":{"v":"times"}`, `{"name":"v","type":{"type":"array","items":`+microsType+`}}`, array(c.micros))
	}
}

func TestTimesKeepTheirUnitWhenTheyBecomeNullable(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newPassScene(t, codecs.FormatAvro, avroRecordOf(tripFields))
		s.register("out", s.schema)
		trip, stop := tripRecord()
		s.produce(trip)
		s.create(`{"name":"q","join":{"left":{"topic":"in"},"right":{"topic":"in"},"on":[["id","id"]],"window":{"within":"1h"}},` +
			`"emit":"changes","select":{"at":"left.at","stop":"left.stop","times":"right.times"},"sink":{"topic":"out","format":"avro"}}`)
		settle()
		at, notNull := avroLong(tripMicros), []byte{2}
		want := slices.Concat(notNull, at, notNull, stop, notNull, []byte{2}, at, []byte{0})
		if got := querytest.Records(t, s.bus, "out", 0); len(got) != 1 || !strings.HasSuffix(got[0], string(want)) {
			t.Errorf("got %x, want %x", got, want)
		}
	})
}

// TestDetailsAreDecodedForSinks: times always have their details, and the output has them if the sink can store them.
func TestDetailsAreDecodedForSinks(t *testing.T) {
	t.Parallel()
	registry := formatstest.New()
	registry.Put("in-value", "AVRO", avroRecordOf(tripFields))
	names := plan.Names{Topics: querytest.Bus(t, nil), Formats: formats.New(registry), SinkKinds: connectors.SinkKinds()}
	const sink = `,"sink":{"topic":"out","format":"avro"}`
	for members, want := range map[string]bool{
		`"source":{"topic":"in"}`:                                                                false,
		`"source":{"topic":"in"},"filter":"id > 0"` + sink:                                       true,
		`"source":{"topic":"in","table":{"key":"id"}}` + sink:                                    true,
		`"source":{"topic":"in"},"window":{"tumbling":"1h"},"aggregate":{"a":"last(at)"}` + sink: true,
	} {
		p, _, problems := names.Compile(t.Context(), []byte(`{"name":"q",`+members+`}`))
		if len(problems) > 0 {
			t.Fatal(problems)
		}
		var cells codecs.Columns
		trip, _ := tripRecord()
		p.Sources[0].Format.Decoder([]codecs.Path{codecs.MemberPath("at")}).Decode([][]byte{trip}, &cells)
		if detail := cells.Cols[0].Value(0).Detail(); detail == 0 || p.Sources[0].Details != want {
			t.Errorf("%s: the detail is %d, and the output has details: %t", members, detail, p.Sources[0].Details)
		}
	}
}
