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
	"leat/log"
	"leat/log/bus"
	"leat/queries/output"
	"leat/queries/querytest"
	"leat/queries/querytest/fetchtest"
	"leat/queries/sink/records"
	"leat/queries/stored/catalogue"
)

// withReadings runs a test with a topic of each format, whose records have a time with microseconds and floats.
func withReadings(t *testing.T, test func(s *passScene)) {
	for format, schema := range map[string]string{
		codecs.FormatAvro: avroRecordOf(`{"name":"id","type":"long"},{"name":"at","type":` + microsType + `},` +
			`{"name":"x","type":"double","default":0},{"name":"xs","type":{"type":"array","items":"double"},"default":[]}`),
		codecs.FormatProtobuf: `syntax = "proto3"; import "google/protobuf/timestamp.proto";
			message T { int64 id = 1; google.protobuf.Timestamp at = 2; double x = 3; repeated double xs = 4; }`,
	} {
		t.Run(format, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { test(newPassScene(t, format, schema)) })
		})
	}
}

// wantResultsOfEach creates the queries q0, q1 and so on from their members, and compares their sorted results.
func (s *passScene) wantResultsOfEach(cases [][2]string) {
	s.t.Helper()
	for i, c := range cases {
		if strings.Contains(c[0], `"aggregate"`) {
			c[0] += `,"max_state_bytes":1000000`
		}
		s.create(named(fmt.Sprint("q", i), c[0]))
	}
	time.Sleep(time.Minute)
	settle()
	for i, c := range cases {
		if got := strings.Join(s.sortedResults(fmt.Sprint("q", i)), " "); got != c[1] {
			q, _ := s.catalogue.Find(fmt.Sprint("q", i))
			dead := querytest.Records(s.t, s.bus, output.Dead.Topic(q.ID), 0)
			s.t.Errorf("%s gives %s, want %s; %+v, %q", c[0], got, c[1], s.status(q.Name).Rows, dead)
		}
	}
}

func TestJSONHasTheTypesOfTheSchema(t *testing.T) {
	t.Parallel()
	withReadings(t, func(s *passScene) {
		const in, row = `"source":{"topic":"in"},`, `{"id":1,"at":"2026-01-01T00:00:00.0005Z"}`
		s.produceRow(row)
		querytest.Append(s.t, s.bus, 0, row, `{"id":2,"at":1767225600000,"x":1,"later":true}`, `{"id":3,"at":0,"x":"abc"}`)
		s.wantResultsOfEach([][2]string{
			{in + `"group_by":["at"],"aggregate":{"n":"count()"}`, `{"at":1767225600000,"n":1} {"at":1767225600000.5,"n":2}`},
			{in + `"group_by":["at"],"aggregate":{"n":"count()"},"select":{"y":"year(at)","n":"n"}`, `{"y":2026,"n":1} {"y":2026,"n":2}`},
			{in + `"filter":"at > '2026-01-01T00:00:00Z'","select":{"x":"x"}`, `{"x":0} {"x":0}`},
			{in + `"filter":"id > 1"`, `{"id":2,"at":1767225600000,"x":1,"xs":[]}`},
		})
		if got := s.status("q2").Rows.DeadLettered; got != 1 {
			s.t.Errorf("%d dead letters", got)
		}
	})
}

func TestTableKeysHaveMicroseconds(t *testing.T) {
	t.Parallel()
	withReadings(t, func(s *passScene) {
		for i, micros := range []int{900, 100, 900, 0} {
			s.produceRow(fmt.Sprintf(`{"id":%d,"at":"2026-01-05T09:00:00.000%03dZ"}`, i+1, micros))
		}
		var deleted log.Block
		deleted.Add([]byte("k"), []byte(`{"id":5,"at":"2026-01-05T09:00:00.0005Z"}`))
		deleted.Add([]byte("k"), nil)
		if err := s.bus.AppendBlock("in", 0, deleted); err != nil {
			s.t.Fatal(err)
		}
		const (
			table = `"source":{"topic":"in","table":{"key":"at"}}`
			stage = `"with":{"a":{"source":{"topic":"in","until":"end"},"filter":"id in [1, 2, 3, 4]"}},"source":{"query":"a","table":{"key":"at"}}`
			sum   = `,"aggregate":{"n":"sum(id)"}`
			both  = `,"select":{"id":"id","at":"at"}`
			rows  = `{"id":2,"at":1767603600000.1} {"id":3,"at":1767603600000.9} {"id":4,"at":1767603600000}`
		)
		s.wantResultsOfEach([][2]string{
			{table + both, rows},
			{table + sum, `{"n":9}`},
			{stage + both, rows},
			{stage + sum, `{"n":9}`},
			{`"source":{"query":"q0"}` + sum, `{"n":9}`},
			{`"source":{"topic":"in","table":{"key":["id","at"]}},"aggregate":{"n":"count()"}`, `{"n":4}`},
			{table + `,"filter":"at > '2026-01-05T09:00:00.0005Z'"`, `{"id":3,"x":0,"xs":[],"at":1767603600000.9}`},
			{table + `,"filter":"id == 3","select":{"ms":"epoch_ms(at)","h":"hour(at)","s":"format_time(at, 'HH:mm')"}`,
				`{"ms":1767603600000,"h":9,"s":"09:00"}`},
			{table + `,"aggregate":{"at":"max(at)","n":"count_distinct(at)"}`, `{"at":1767603600000.9,"n":3}`},
			{`"join":{"left":{"query":"q0"},"right":{"topic":"in","table":{"key":"id"}},"on":[["at","at"]]},` +
				`"aggregate":{"n":"sum(right.id)"}`, `{"n":10}`},
		})
	})
}

func TestSinkKeysHaveMicroseconds(t *testing.T) {
	t.Parallel()
	withReadings(t, func(s *passScene) {
		s.produceRow(`{"id":1,"at":"2026-01-05T09:00:00.0009Z"}`)
		s.produceRow(`{"id":2,"at":"2026-01-05T09:00:00Z"}`)
		const members = `"source":{"topic":"in"},"select":{"at":"at"}`
		s.create(named("text", members+`,"sink":{"topic":"text-out","key":"at"}`))
		settle()
		querytest.WantRows(s.t, "text", querytest.Records(s.t, s.bus, "text-out", 0),
			`1767603600000.9={"at":1767603600000.9}`, `1767603600000={"at":1767603600000}`)

		q, _ := s.catalogue.Find("text")
		to := q.Sinks[0] // only the sinks to Kafka have a format of keys
		s.registry.Put("k", "AVRO", avroRecordOf(`{"name":"at","type":`+microsType+`}`))
		to.KeyFormat = codecs.FormatSpec{Name: codecs.FormatAvro, Pin: "2/1/k", Keys: true}
		keys, err := records.NewKeys(s.t.Context(), &to, formats.New(s.registry))
		if err != nil {
			s.t.Fatal(err)
		}
		at := codecs.IntValue(1767603600000).WithDetail(codecs.NanosDetail(900_000))
		keys.Decode([][]byte{append(codecs.AppendDetailed([]byte(`{"at":`), at), '}')})
		if key, err := keys.Key(0); !bytes.HasSuffix(key, avroLong(1767603600000900)) {
			s.t.Errorf("the key is %x: %v", key, err)
		}
	})
}

func TestResultsNameFloats(t *testing.T) {
	t.Parallel()
	withReadings(t, func(s *passScene) {
		s.produceRow(`{"id":1,"at":0,"x":"NaN","xs":[1.5,"-Infinity"]}`)
		const in = `"source":{"topic":"in"}`
		s.wantResultsOfEach([][2]string{
			{in, `{"id":1,"at":0,"x":"NaN","xs":[1.5,"-Infinity"]}`},
			{in + `,"select":{"x":"x","xs":"xs","last":"xs[1]"}`, `{"x":"NaN","xs":[1.5,"-Infinity"],"last":"-Infinity"}`},
			{in + `,"aggregate":{"sum":"sum(x)","all":"collect(x)"}`, `{"sum":"NaN","all":["NaN"]}`},
			{in + `,"group_by":["x"],"aggregate":{"n":"count()"}`, `{"x":"NaN","n":1}`},
			{in + `,"unnest":{"path":"xs","as":"e"},"select":{"e":"e"}`, `{"e":"-Infinity"} {"e":1.5}`},
			{`"source":{"query":"q1"},"aggregate":{"sum":"sum(x)"}`, `{"sum":"NaN"}`},
		})
	})
}

// TestUpgradeOfKeysWithMicroseconds: only the queries whose keys have been cut are computed again.
func TestUpgradeOfKeysWithMicroseconds(t *testing.T) {
	t.Parallel()
	withReadings(t, func(s *passScene) {
		s.produceRow(`{"id":1,"at":"2026-01-05T09:00:00.0009Z"}`)
		const counted, in = `"emit":"changes","aggregate":{"n":"count()"}`, `"source":{"topic":"in"},`
		const byID = `{"topic":"in","table":{"key":"id"}}`
		join := func(on string) string {
			return `"join":{"left":` + byID + `,"right":` + byID + `,"on":[["` + on + `","` + on + `"]]},` + counted
		}
		sql := func(text string) string { return `"sql":"SELECT ` + text + `","tables":{"t":{"topic":"in"}}` }
		cases := []struct {
			members  string
			affected bool
		}{
			{in + `"group_by":["at"],` + counted, true},
			{in + `"group_by":["id"],"emit":"changes","aggregate":{"n":"max(at)"}`, false},
			{in + `"group_by":[{"ms":"epoch_ms(at)"}],` + counted, false},
			{`"with":{"a":{` + in + `"select":{"t":"at"}}},"source":{"query":"a"},"group_by":["t"],` + counted, true},
			{`"source":{"topic":"in","table":{"key":"at"}},` + counted, true},
			{join("at"), true},
			{join("id"), false},
			{sql("at, count(*) FROM t GROUP BY at"), true},
			{sql("id, count(at) FROM t GROUP BY id"), false},
			{sql("count(*) FROM t a JOIN t b USING (at)"), true},
			{sql("count(*) FROM t a JOIN t b ON a.id = b.id AND a.at <= b.at"), false},
		}
		ids := make([]string, len(cases))
		for i, c := range cases {
			s.create(named(fmt.Sprint("q", i), c.members+`,"max_state_bytes":1000000`))
		}
		time.Sleep(time.Minute)
		s.stop()
		for i := range cases {
			q, _ := s.catalogue.Find(fmt.Sprint("q", i))
			e := q.Entry
			ids[i], e.PlanRevision = e.ID, 1
			put := func(t *bus.Txn, _ *catalogue.IDs) (bool, error) { return false, catalogue.Put(t, e) }
			if err := s.catalogue.Change(s.t.Context(), put); err != nil {
				s.t.Fatal(err)
			}
		}
		s.managed = startManager(s.t, s.bus, "two", s.options...)
		time.Sleep(time.Minute)
		for i, c := range cases {
			q, _ := s.catalogue.Find(fmt.Sprint("q", i))
			page, err := fetchtest.Results(s.Logs, q.Name, 0, 10)
			if (q.ID != ids[i]) != c.affected || q.NeedsUpgrade() || err != nil || len(page.Rows) != 1 {
				s.t.Errorf("%s: the version is %s after %s, with the results %s: %v", c.members, q.ID, ids[i], page.Rows, err)
			}
		}
	})
}
