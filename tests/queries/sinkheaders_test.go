package queries

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"leat/internal/testenv"
	"leat/log"
	"leat/queries/querytest"
)

const keepingSink = `"sink":{"topic":"out","key":"key()","keep_headers":true}`

// headedRecord returns a record with headers of the form name=value, or just a name for a null value.
func headedRecord(key []byte, value string, headers ...string) log.Record {
	r, origin := log.Record{Key: key, Value: []byte(value)}, log.Origin{TimestampMs: 5}
	for i, header := range headers {
		name, text, has := strings.Cut(header, "=")
		r.Headers = r.Headers.Append([]byte(name), []byte(text))
		if !has {
			origin.NullHeaders = append(origin.NullHeaders, i)
		}
	}
	r.Attributes = log.AppendAttributes(nil, origin)
	return r
}

func (s *keyScene) wantWritten(want ...log.Record) {
	s.t.Helper()
	text := func(r log.Record) string {
		return fmt.Sprintf("%q %t %q %q %v", r.Key, r.Key == nil, r.Value, r.Headers, r.Attributes.Origin().NullHeaders)
	}
	s.log.Pass(3_600_000)
	time.Sleep(time.Minute) // of the bubble's clock
	frames, err := s.log.Read("out", 0, 0, 1<<24, nil)
	if err != nil {
		s.t.Fatal(err)
	}
	var got, wanted []string
	cursor := frames.Records(0)
	for r, ok := cursor.Next(); ok; r, ok = cursor.Next() {
		got = append(got, text(r))
	}
	for _, r := range want {
		wanted = append(wanted, text(r))
	}
	querytest.WantRows(s.t, "records", got, wanted...)
}

// TestSinkKeepsKeysAndHeaders has queries that all give {"n": n} for each record, and restarts them between records.
func TestSinkKeepsKeysAndHeaders(t *testing.T) {
	t.Parallel()
	const in, n = `"source":{"topic":"in"}`, `,"select":{"n":"n"}`
	sql := func(statement string) string {
		return fmt.Sprintf(`"sql":%q,"tables":{"in":{"columns":{"n":"int","a":"int[]"}}}`, statement)
	}
	for name, members := range map[string]string{
		"filter":   in + `,"filter":"n >= 0"` + n,
		"unnest":   `"source":{"topic":"in","unnest":{"path":"a","as":"e"}},"select":{"n":"e"}`,
		"distinct": in + `,"distinct":{"by":["n"],"within":"1s"}` + n,
		"stages":   `"with":{"a":{` + in + n + `},"b":{"source":{"query":"a"}}},"source":{"query":"b"}`,
		"union": `"with":{"a":{` + in + `,"filter":"n < 0"},"b":{` + in + n + `}},` +
			`"source":[{"query":"a"},{"query":"b"}],"filter":"key() != \"x\" or true"` + n,
		"anti join": `"with":{"a":{` + in + n + `}},"join":{"type":"anti","on":[["n","n"]],"left":{"query":"a"},` +
			`"right":{"topic":"other"},"window":{"within":"1s"}}`,
		"as of": `"join":{"type":"left","on":[["n","n"]],"left":{"topic":"in"},"right":` +
			`{"topic":"other","table":{"ttl":"1h"}}},"select":{"n":"left.n"}`,
		"SQL":        sql(`SELECT n FROM "in" WHERE n >= 0`),
		"SQL unnest": sql(`WITH x AS (SELECT a FROM "in") SELECT e AS n FROM x, unnest(a) e`),
	} {
		withKeys(t, name, func(t *testing.T, s *keyScene) {
			framed := withFrame(s.registry.Put("in-key", "AVRO", `"long"`), "\x80\x80\x01")
			keys := [][]byte{nil, {}, []byte("ada"), {0xff, 0}, []byte(framed)}
			const stale = "__value_schema_id=\x01abc"
			choices := []string{"a=1", "a=2", "A=", "null", "=unnamed", "\x01=\xff\x00", "__key_schema_id=\x01k", stale}
			s.create(named("q", members+","+keepingSink))
			random := testenv.Rand(t)
			var want []log.Record
			for i := range 60 {
				key, headers := keys[i%len(keys)], make([]string, random.IntN(5))
				for k := range headers {
					headers[k] = choices[random.IntN(len(choices))]
				}
				s.append("in", headedRecord(key, fmt.Sprintf(`{"n":%d,"a":[%[1]d]}`, i), headers...))
				headers = slices.DeleteFunc(headers, func(h string) bool { return h == stale })
				want = append(want, headedRecord(key, fmt.Sprintf(`{"n":%d}`, i), headers...))
				if i%25 == 10 {
					s.restart()
				}
			}
			s.wantWritten(want...)
			if versions, _ := s.registry.Every("out-key"); len(versions) != 1 {
				t.Errorf("the subject of the sink's keys has %d versions", len(versions))
			}
		})
	}
}

func TestSinkKeepsPartOfARecord(t *testing.T) {
	t.Parallel()
	const row = `{"n":1}`
	for members, want := range map[string]log.Record{
		`"key":"key()"`:                 headedRecord([]byte("k"), row, "__key_schema_id=1"),
		`"key":"n","keep_headers":true`: headedRecord([]byte("1"), row, "a"),
		`"keep_headers":false`:          headedRecord(nil, row),
	} {
		withKeys(t, members, func(t *testing.T, s *keyScene) {
			s.append("in", headedRecord([]byte("k"), row, "__key_schema_id=1", "a"))
			s.create(named("q", `"source":{"topic":"in"},"sink":{"topic":"out",`+members+`}`))
			s.wantWritten(want)
			s.wantResults(row)
		})
	}
	withKeys(t, "with microseconds in Avro", func(t *testing.T, s *keyScene) {
		const schema = `{"type":"record","name":"V","fields":[{"name":"t","type":{"type":"long","logicalType":"timestamp-micros"}}]}`
		id := s.registry.Put("in-value", "AVRO", schema)
		s.registry.Share("out-value", id)
		r := headedRecord([]byte("k"), withFrame(id, "\x02"), "a=1")
		s.append("in", r)
		s.create(named("q", `"source":{"topic":"in"},"sink":{"topic":"out","format":"avro","key":"key()","keep_headers":true}`))
		s.wantWritten(r)
	})
	withKeys(t, "too long", func(t *testing.T, s *keyScene) {
		s.put("in", strings.Repeat("k", 3<<20), row)
		s.put("in", "k", row)
		s.create(named("q", `"source":{"topic":"in"},`+keepingSink))
		s.wantWritten(headedRecord([]byte("k"), row))
		if rows := s.status("q").Rows; rows.DeadLettered != 1 {
			t.Errorf("rows %+v", rows)
		}
	})
}

func TestSinkKeepsKeysOfATable(t *testing.T) {
	t.Parallel()
	const table = `"source":{"topic":"in","table":true},"filter":"n > 0","select":{"n":"n"}`
	a, b := []byte{0xfe}, []byte{0xff}
	for name, members := range map[string]string{
		"spec":  table,
		"stage": `"with":{"a":{` + table + `}},"source":{"query":"a"}`,
		"top":   table + `,"top":{"by":"n","n":5}`,
		"SQL":   `"sql":"SELECT n FROM \"in\" WHERE n > 0","tables":{"in":{"table":true,"columns":{"n":"int"}}}`,
	} {
		withKeys(t, name, func(t *testing.T, s *keyScene) {
			first, second := headedRecord(b, `{"n":1}`, "h=1"), headedRecord(a, `{"n":2}`, "h=2")
			s.append("in", first)
			s.create(named("q", members+","+keepingSink))
			s.wantWritten(first)
			s.stop()
			s.append("in", second)
			s.append("in", headedRecord(b, `{"n":0}`, "h=3"))
			s.start(t)
			s.wantWritten(first, headedRecord(b, ""), second)

			s.must(s.Changes.Pause)
			s.put("in", string(a), "")
			s.must(s.restartAnyway) // the new run never has the row, so only the sweep can delete it
			s.wantWritten(first, headedRecord(b, ""), second, headedRecord(a, ""))
		})
	}
	withKeys(t, "groups", func(t *testing.T, s *keyScene) {
		s.put("in", string(a), `{}`)
		s.create(named("q", `"source":{"topic":"in"},"group_by":["key()"],"window":{"tumbling":"1s"},`+
			`"aggregate":{"n":"count()"},"select":{"n":"n"},"sink":{"topic":"out","key":"key()"}`))
		s.wantWritten(headedRecord(a, `{"n":1}`))
	})
}

func TestSinkCannotKeep(t *testing.T) {
	t.Parallel()
	const groups = `"source":{"topic":"in","table":true},"group_by":["n"],"aggregate":{"c":"count()"},`
	withKeys(t, "refusals", func(t *testing.T, s *keyScene) {
		s.create(named("first", `"source":{"topic":"in"}`))
		refuses := func(members, want string) {
			_, _, _, err := s.Changes.Create(t.Context(), []byte(named("q", members)))
			if err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("%s: %v, want %s", members, err, want)
			}
		}
		refuses(groups+`"sink":{"topic":"out","key":"key()"}`, "a group has many records")
		refuses(groups+`"sink":{"topic":"out","keep_headers":true}`, "cannot keep the headers")
		refuses(`"join":{"on":[["n","n"]],"left":{"topic":"in"},"right":{"topic":"other"},"window":{"within":"1s"}},`+
			keepingSink, "on each side")
		refuses(`"source":{"topic":"in","table":{"key":"n"}},`+keepingSink, "does not identify")
		refuses(`"source":{"query":"first"},`+keepingSink, "another query")
		refuses(`"source":{"values":[{"n":1}]},`+keepingSink, "constants")
		refuses(`"source":{"topic":"in"},"sink":{"topic":"out","key":"key().id"}`, `give it a name in "select"`)
	})
}
