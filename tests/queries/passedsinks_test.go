package queries

import (
	"encoding/binary"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"leat/codecs"
	"leat/codecs/formats"
	"leat/codecs/formatstest"
	"leat/log/bus"
	"leat/queries/manage"
	"leat/queries/output"
	"leat/queries/querytest"
	"leat/queries/stored/catalogue"
)

func TestPassedValuesInParquet(t *testing.T) {
	t.Parallel()
	const at = `"2023-11-14T22:13:20.123456Z"`
	for _, c := range [][3]string{
		{`"source":{"topic":"in"}`, ``, `"at":` + at + `,"stop":{"at":` + at},
		{`"source":{"topic":"in"}`, `,"partition_by":["id"]`, `"times":[` + at + `]}`},
		{`"source":{"topic":"in"}`, `,"format":"ndjson"`, `"stop":{"at":1700000000123.456,"x":"-Infinity"}`},
		{`"source":{"topic":"in","table":{"key":"at"}}`, ``, `"at":` + at + `,"stop":{"at":` + at},
		{`"sql":"SELECT at, times, stop FROM \"in\""`, ``, `{"at":` + at + `,"times":[` + at + `],"stop":{"at":1700000000123,`},
	} {
		synctest.Test(t, func(t *testing.T) {
			l, registry := newLake(t), formatstest.New()
			registry.Put("in-value", "AVRO", avroRecordOf(tripFields))
			trip, _ := tripRecord()
			b := querytest.Bus(t, []string{string(trip)})
			m := l.start(t, b, withCopies(b), func(c *manage.ManagerConfig) { c.Formats = formats.New(registry) })
			defer m.stop()
			m.create(`{"name":"q",` + c[0] + `,"sink":{"files":"lake","every":"1s"` + c[1] + `}}`)
			time.Sleep(time.Minute)
			if got := l.rows(t); len(got) != 1 || !strings.Contains(got[0], c[2]) || strings.Contains(got[0], "_rest") {
				t.Errorf("%s: got %s", c, got)
			}
		})
	}
}

// TestWarningsOfTruncatedTimes: only the results of a spec of revision 1 lack microseconds.
func TestWarningsOfTruncatedTimes(t *testing.T) {
	t.Parallel()
	const inResults = ` are truncated to milliseconds in the results`
	synctest.Test(t, func(t *testing.T) {
		s := newPassScene(t, codecs.FormatAvro, avroRecordOf(tripFields))
		s.create(`{"name":"w","source":{"topic":"in"}}`)
		s.create(`{"name":"v","sql":"SELECT id, at FROM \"in\""}`)
		s.create(`{"name":"newer","source":{"topic":"in"}}`)
		q, _ := s.catalogue.Find("w")
		old := q.Entry
		old.PlanRevision = 1
		put := func(t *bus.Txn, _ *catalogue.IDs) (bool, error) { return false, catalogue.Put(t, old) }
		if err := s.catalogue.Change(t.Context(), put); err != nil {
			t.Fatal(err)
		}
		for i, c := range [][2]string{
			{`"source":{"query":"w"}`, `"at", "stop", "stops", "times"` + inResults},
			{`"source":{"query":"w"},"select":{"a":"stop.at"}`, `"stop.at"` + inResults},
			{`"source":{"query":"w"},"filter":"at > 0","select":{"a":"id"}`, ``},
			{`"source":{"query":"v"}`, ``},
			{`"source":{"query":"newer"}`, ``},
			{`"sql":"SELECT at FROM w"`, `"at"` + inResults},
			{`"sql":"SELECT at FROM v"`, ``},
			{`"sql":"SELECT at FROM \"in\""`, ``},
		} {
			got := s.warningsOf(fmt.Sprintf(`{"name":"q%d",%s,"sink":{"topic":"o%[1]d","format":"avro","keep_types":true}}`, i, c[0]))
			if !strings.Contains(got, c[1]) || strings.Contains(got, "are truncated") != (c[1] != "") {
				t.Errorf("%s: %s", c, got)
			}
		}
	})
}

// sinkRows decodes the records of the topic "out".
func (s *passScene) sinkRows() (rows []string) {
	time.Sleep(time.Minute)
	settle()
	reader, err := formats.New(s.registry).RowReader(s.t.Context(), "out", nil)
	if err != nil {
		s.t.Fatal(err)
	}
	for _, r := range querytest.Records(s.t, s.bus, "out", 0) {
		row, reason := reader.Row([]byte(r[len("-="):]))
		rows = append(rows, string(row)+reason)
	}
	return rows
}

func enumRecord(symbols string) string {
	return avroRecordOf(`{"name":"e","type":["null",{"type":"enum","name":"E","symbols":[` + symbols + `]}]},` +
		`{"name":"r","type":{"type":"record","name":"R","fields":[{"name":"all","type":{"type":"array","items":"E"}}]}}`)
}

func TestSinksAddNewSymbols(t *testing.T) {
	t.Parallel()
	for _, format := range []string{codecs.FormatAvro, codecs.FormatProtobuf} {
		for _, query := range []string{`"source":{"topic":"in"}`, `"sql":"SELECT * FROM \"in\""`} {
			synctest.Test(t, func(t *testing.T) {
				s := newPassScene(t, codecs.FormatAvro, enumRecord(`"A"`))
				s.create(`{"name":"q",` + query + `,"sink":{"topic":"out","format":"` + format + `","keep_types":true}}`)
				wider := enumRecord(`"A","B","C","D"`)
				id := s.registry.Put("in-value", "AVRO", wider)
				var want []string
				produce := func(pairs ...string) {
					for _, p := range pairs {
						want = append(want, fmt.Sprintf(`{"e":"%c","r":{"all":["%c"]}}`, p[0], p[1]))
						querytest.Append(t, s.bus, 0, querytest.Avro(t, id, wider, want[len(want)-1]))
					}
				}
				produce("AA", "BA", "AC", "AA")
				s.restart("two")
				s.registry.Refuse("not forward compatible")
				produce("CB", "DA", "AA")
				querytest.WantRows(t, format+query+", refused", s.sinkRows(), want[:5]...)
				s.registry.Refuse()
				querytest.WantRows(t, format+query, s.sinkRows(), want...)
				if versions, _ := s.registry.Every("out-value"); len(versions) != 4 {
					t.Errorf("%s, %s: %d versions", format, query, len(versions))
				}
			})
		}
	}
}

func TestTextDoesNotBecomeSymbols(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newPassScene(t, codecs.FormatAvro, avroRecordOf(`{"name":"e","type":"string"}`))
		s.register("out", avroRecordOf(`{"name":"e","type":{"type":"enum","name":"E","symbols":["A"]}}`))
		s.produce([]byte("\x02B"), []byte("\x02A"))
		s.create(`{"name":"q","source":{"topic":"in"},"sink":{"topic":"out","format":"avro"}` + withErrorTopic + `}`)
		querytest.WantRows(t, "rows", s.sinkRows(), `{"e":"A"}`)
	})
}

func TestDurationsInAvro(t *testing.T) {
	t.Parallel()
	for _, query := range []string{`"source":{"topic":"in"}`, `"sql":"SELECT * FROM \"in\""`} {
		synctest.Test(t, func(t *testing.T) {
			s := newPassScene(t, codecs.FormatProtobuf, `syntax = "proto3"; import "google/protobuf/duration.proto";
			message M { google.protobuf.Duration d = 1; repeated google.protobuf.Duration more = 2; }`)
			var want []string
			for _, d := range [][2]int64{{0, 750_000}, {0, -1}, {-1, -999_999_999}, {-2, 0}, {315_576_000_000, 1}} {
				fields := binary.AppendUvarint(append(binary.AppendUvarint([]byte{8}, uint64(d[0])), 16), uint64(d[1]))
				s.produce(slices.Concat([]byte{10, byte(len(fields))}, fields, []byte{18, byte(len(fields))}, fields))
				text := fmt.Sprintf(`{"seconds":%d,"nanos":%d}`, d[0], d[1])
				want = append(want, `{"d":`+text+`,"more":[`+text+`]}`)
			}
			s.create(`{"name":"q",` + query + `,"sink":{"topic":"out","format":"avro","keep_types":true}}`)
			querytest.WantRows(t, query, s.sinkRows(), want...)
		})
	}
}

func TestTooManyDetails(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newPassScene(t, codecs.FormatAvro, avroRecordOf(`{"name":"v","type":{"type":"array","items":"double"}}`))
		nans := func(n int) []byte {
			return slices.Concat(avroLong(int64(n)), slices.Repeat(binary.LittleEndian.AppendUint64(nil, math.Float64bits(math.NaN())), n), []byte{0})
		}
		s.produce(nans(50_000), nans(49_000))
		s.create(`{"name":"q","source":{"topic":"in"},"select":{"a":"v","b":"v"},"sink":{"topic":"out","format":"avro"}}`)
		rows := s.sinkRows()
		q, err := s.catalogue.Find("q")
		if err != nil {
			t.Fatal(err)
		}
		dead := querytest.Records(t, s.bus, output.Dead.Topic(q.ID), 0)
		if len(rows) != 1 || len(dead) != 1 || !strings.Contains(dead[0], "that its sink needs") {
			t.Errorf("%d rows, dead letters %.300q, %+v", len(rows), dead, s.status("q"))
		}
	})
}

func TestSQLArraysInProtobuf(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newPassScene(t, codecs.FormatAvro, avroRecordOf(`{"name":"n","type":"long"}`))
		s.produce(avroLong(0), avroLong(2))
		got := s.warningsOf(`{"name":"q","sql":"SELECT ARRAY[1, nullif(n, 0)] AS a FROM \"in\"","sink":{"topic":"out","format":"protobuf"}` + withErrorTopic + `}`)
		querytest.WantRows(t, "rows", s.sinkRows(), `{"a":[1,2]}`)
		if !strings.Contains(got, `null element in "a"`) || s.status("q").Sinks[0].Skipped != 1 {
			t.Errorf("%s, %+v", got, s.status("q").Sinks)
		}
	})
}

// warningsOf creates a query and returns its warnings.
func (s *passScene) warningsOf(spec string) string {
	s.t.Helper()
	_, warnings, _, err := s.Changes.Create(s.t.Context(), []byte(spec))
	if err != nil {
		s.t.Fatal(err)
	}
	synctest.Wait()
	return strings.Join(warnings, "\n")
}
