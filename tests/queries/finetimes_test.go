package queries

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"leat/codecs"
	"leat/codecs/formats"
)

// TestMicrosecondsOfRecords: three trades are within one millisecond, and two of them at the same time.
func TestMicrosecondsOfRecords(t *testing.T) {
	t.Parallel()
	const (
		in      = `"source":{"topic":"in"},`
		ids     = `,"select":{"v":"id"}`
		grouped = in + `"emit":"changes","max_state_bytes":1000000,`
		half    = `2026-01-05T09:00:00.000500Z`
	)
	cases := [][2]string{
		{in + `"filter":"at > '` + half + `'"` + ids, `{"v":1} {"v":3}`},
		{in + `"filter":"'` + half + `' >= at"` + ids, `{"v":2}`},
		{in + `"filter":"at in ['2026-01-05T09:00:00.0001Z']"` + ids, `{"v":2}`},
		{in + `"filter":"at == 1767603600000.1"` + ids, `{"v":2}`},
		{in + `"filter":"at == 1767603600000 && at == at + 0"` + ids, `{"v":1} {"v":2} {"v":3}`},
		{in + `"filter":"at < due"` + ids, `{"v":2}`},
		{grouped + `"aggregate":{"n":"count_distinct(at)","a":"min_by(id, at)","b":"max(at)"}`, `{"n":2,"a":2,"b":1767603600000.9}`},
		{grouped + `"group_by":["at"],"aggregate":{"n":"count()"}`, `{"at":1767603600000.1,"n":1} {"at":1767603600000.9,"n":2}`},
		{`"join":{"left":{"topic":"in"},"right":{"topic":"in"},"on":[["at","at"]],"window":{"within":"1m"}},"emit":"changes",` +
			`"filter":"left.id < right.id","select":{"l":"left.id","r":"right.id"}`, `{"l":1,"r":3}`},
		{`"sql":"SELECT count(DISTINCT at) AS n, min(at) AS a FROM \"in\""`, `{"n":2,"a":"2026-01-05T09:00:00.000100Z"}`},
		{`"sql":"SELECT id FROM \"in\" WHERE at > '` + half + `'"`, `{"id":1} {"id":3}`},
		{`"sql":"SELECT due - at AS d FROM \"in\" WHERE id = 2"`, `{"d":"PT0.0004S"}`},
		{`"sql":"SELECT at FROM \"in\" WHERE id = 2","tables":{"in":{"event_time":"at"}}`, `{"at":"2026-01-05T09:00:00.000100Z"}`},
	}
	for format, schema := range map[string]string{
		codecs.FormatAvro: avroRecordOf(`{"name":"id","type":"long"},{"name":"at","type":` + microsType + `},` +
			`{"name":"due","type":["null",` + microsType + `]}`),
		codecs.FormatProtobuf: `syntax = "proto3"; import "google/protobuf/timestamp.proto";
			message T { int64 id = 1; google.protobuf.Timestamp at = 2; google.protobuf.Timestamp due = 3; }`,
	} {
		synctest.Test(t, func(t *testing.T) {
			s := newPassScene(t, format, schema)
			for i, micros := range []int{900, 100, 900} {
				s.produceRow(fmt.Sprintf(`{"id":%d,"at":"2026-01-05T09:00:00.000%dZ","due":"%s"}`, i+1, micros, half))
			}
			for i, c := range cases {
				s.create(fmt.Sprintf(`{"name":"q%d",%s}`, i, c[0]))
			}
			s.start("keys", grouped+`"group_by":["at"],"aggregate":{"n":"count()"},"select":{"at":"at"}`, `,"keep_types":true`)
			s.start("latest", grouped+`"aggregate":{"at":"max(at)"}`, `,"keep_types":true`)
			time.Sleep(time.Minute)
			settle()
			for i, c := range cases {
				if got := strings.Join(s.sortedResults(fmt.Sprint("q", i)), " "); got != c[1] {
					t.Errorf("%s: %s gives %s, want %s", format, c[0], got, c[1])
				}
			}
			first, last := s.written("keys", 2), s.written("latest", 1)
			if bytes.Equal(first[0], first[1]) || !bytes.HasSuffix(last[0], first[0]) && !bytes.HasSuffix(last[0], first[1]) {
				t.Errorf("%s: the sinks have the keys %x and the maximum %x", format, first, last)
			}
		})
	}
}

// TestResultsHaveMicroseconds: other queries, in both languages, see the times as the first one does.
func TestResultsHaveMicroseconds(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, "", func(t *testing.T) {
		s := newPassScene(t, codecs.FormatProtobuf, `syntax = "proto3"; import "google/protobuf/timestamp.proto";
			import "google/protobuf/duration.proto";
			message T { google.protobuf.Timestamp at = 1; repeated google.protobuf.Duration ds = 2; google.protobuf.Duration d = 3; }`)
		const row = `{"at":1767603600000.123456,"ds":[-0.5,2,-1.000001],"d":1.5}`
		s.produceRow(`{"at":"2026-01-05T09:00:00.000123456Z","ds":["-0.0005s","0.002s","-0.001000001s"],"d":"0.0015s"}`)
		const first = `"source":{"query":"q0"}`
		s.wantResultsOfEach([][2]string{
			{wholeRows, row},
			{first, row},
			{first + `,"select":{"at":"at","ms":"at + 0","d":"ds[0]"}`, `{"at":1767603600000.123456,"ms":1767603600000,"d":-0.5}`},
			{first + `,"filter":"at > '2026-01-05T09:00:00.0001Z'","select":{"d":"d"}`, `{"d":1.5}`},
			{`"join":{"left":{"query":"q0"},"right":{"topic":"in"},"on":[["at","at"]],"window":{"within":"1m"}},` +
				`"emit":"changes","select":{"d":"right.d"}`, `{"d":1.5}`},
			{`"sql":"SELECT at, d FROM q0"`, `{"at":"2026-01-05T09:00:00.000123Z","d":1}`},
		})
		s.start("direct", wholeRows, "")
		s.start("passed", first, "")
		s.send()
		if got, want := s.written("passed", 1), s.written("direct", 1); !bytes.Equal(got[0], want[0]) {
			t.Errorf("the sink of a reader has %x, want %x", got, want)
		}
	})
}

// produceRow encodes a row with the schema of the scene, and appends it.
func (s *passScene) produceRow(row string) {
	s.t.Helper()
	codec, err := formats.AvroCodec(s.schema)
	if s.format == codecs.FormatProtobuf {
		codec, err = formats.ProtobufCodec(s.schema, "")
	}
	if err != nil {
		s.t.Fatal(err)
	}
	record, err := codec.AppendRecord(nil, []byte(row))
	if err != nil {
		s.t.Fatal(err)
	}
	s.produce(record)
}

// TestFractionsOfDurations: the mean and the sum of durations below a millisecond are not 0.
func TestFractionsOfDurations(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newPassScene(t, codecs.FormatProtobuf,
			`syntax = "proto3"; import "google/protobuf/duration.proto"; message T { google.protobuf.Duration d = 1; }`)
		for _, d := range []string{"0.00075s", "0.00075s", "0.001s", "-0.00025s"} {
			s.produceRow(`{"d":"` + d + `"}`)
		}
		s.create(`{"name":"q","source":{"topic":"in"},"emit":"changes","max_state_bytes":1000000,` +
			`"aggregate":{"mean":"avg(d)","total":"sum(d)","n":"count_distinct(d)"}}`)
		time.Sleep(time.Minute)
		if got := strings.Join(s.sortedResults("q"), " "); got != `{"mean":0.5625,"total":2,"n":3}` {
			t.Error(got)
		}
	})
}
