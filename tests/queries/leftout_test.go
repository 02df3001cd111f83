package queries

import (
	"slices"
	"strings"
	"testing"

	"leat/codecs/formats"
	"leat/codecs/formatstest"
	"leat/queries/manage"
	"leat/queries/manage/change"
	"leat/queries/querytest"
	"leat/queries/spec/sqltable"
	"leat/queries/sql/sqltype"
)

const withErrors = `"on_error":{"topic":"q.errors"}`

func (s *sourceScene) wantFailure(name string, parts ...string) {
	s.t.Helper()
	settle()
	status := s.status(name)
	if status.State != stateFailed || slices.ContainsFunc(parts, func(p string) bool { return !strings.Contains(status.Error, p) }) {
		s.t.Fatalf("%s is %s with the error %q, want a failure with %q", name, status.State, status.Error, parts)
	}
}

func (s *sourceScene) wantRunning(name string, deadLetters int64) {
	s.t.Helper()
	settle()
	status := s.status(name)
	if status.State != stateRunning || status.Rebuild != nil || status.Rows.DeadLettered+status.Rows.FailedPanes != deadLetters {
		s.t.Errorf("%s has the status %+v, want it to run with %d dead letters", name, status, deadLetters)
	}
}

// TestInferredColumnsWiden: records that contradict the inferred columns give the rows that a fresh run gives.
func TestInferredColumnsWiden(t *testing.T) {
	t.Parallel()
	const total = "SELECT sum(v) AS total, count(*) AS n FROM t"
	for name, c := range map[string]struct {
		statement, with string
		first, later    []string
		want            string
	}{
		"a fraction":        {total, "", []string{`{"v":10}`, `{"v":25}`}, []string{`{"v":19.5}`, `{"v":1}`}, `{"total":55.5,"n":4}`},
		"a long integer":    {total, "", []string{`{"v":1}`}, []string{`{"v":18446744073709551616}`}, `{"total":18446744073709551617,"n":2}`},
		"a long fraction":   {total, "", []string{`{"v":0.5}`}, []string{`{"v":1234567890123456.78}`}, `{"total":1234567890123457.28,"n":2}`},
		"an earlier long":   {total, "", []string{`{"v":12345678901234567}`}, []string{`{"v":0.5}`}, `{"total":12345678901234567.5,"n":2}`},
		"before the sample": {total, "", append([]string{`{"v":0.5}`}, slices.Repeat([]string{`{"v":1}`}, 1000)...), nil, `{"total":1000.5,"n":1001}`},
		"two columns": {"SELECT sum(v) + sum(w) AS s FROM t", "", []string{`{"v":1,"w":1}`}, []string{`{"v":0.5,"w":0.25}`},
			`{"s":2.75}`},
		"a rounded sum": {"SELECT round(sum(v), 2) AS s FROM t", "", []string{`{"v":10}`}, []string{`{"v":19.5}`, `{"v":0.254}`},
			`{"s":29.75}`},
		"a time among dates": {"SELECT count(*) AS n FROM t WHERE v > '2026-03-05'", "", []string{`{"v":"2026-03-05"}`},
			[]string{`{"v":"2026-03-05 09:30:00"}`}, `{"n":1}`},
		"a text among dates": {"SELECT v FROM t ORDER BY k DESC LIMIT 1", "", []string{`{"k":1,"v":"2026-03-05"}`},
			[]string{`{"k":2,"v":"soon"}`}, `{"v":"soon"}`},
		"a text among numbers": {"SELECT count(v) AS n FROM t", "", []string{`{"v":1}`}, []string{`{"v":"a"}`}, `{"n":2}`},
		"a stage": {"SELECT sum(v) AS total FROM s", `"with":{"s":{"source":{"topic":"t"},"select":{"v":"v"}}}`,
			[]string{`{"v":1}`}, []string{`{"v":0.5}`}, `{"total":1.5}`},
		"a star that is read": {"SELECT count(*) AS n FROM (SELECT DISTINCT * FROM t) d", "", []string{`{"v":1}`},
			[]string{`{"v":1,"w":null}`, `{"v":1,"w":1}`}, `{"n":2}`},
	} {
		t.Run(name, func(t *testing.T) {
			withOrders(t, func(t *testing.T, s *sourceScene) {
				s.fill("t", c.first...)
				s.create(sqlSpec("q", c.statement, strings.Fields(c.with)...))
				s.produce("t", c.later...)
				s.wantRunning("q", 0)
				s.wantTable("q", c.want)
			})
		})
	}
}

func TestWideningRepeatsNoRow(t *testing.T) {
	withOrders(t, func(t *testing.T, s *sourceScene) {
		s.fill("t", `{"v":1}`)
		s.create(sqlSpec("q", "SELECT * FROM t", `"sink":{"topic":"out"}`))
		s.create(sqlSpec("reader", "SELECT sum(v) AS total FROM q"))
		s.produce("t", `{"v":2.5}`)
		s.wantColumns("q", "v double precision")
		s.produce("t", `{"v":3,"note":"new"}`)
		s.wantRunning("q", 0)
		s.wantColumns("q", "v double precision, note text")
		s.wantRowsOnce(`{"v":1}`, `{"v":2.5}`, `{"v":3,"note":"new"}`)
		s.wantTable("reader", `{"total":6.5}`)
	})
}

// TestWideningStops: a query that cannot be replaced stops at the record, and each remedy lets it go on.
func TestWideningStops(t *testing.T) {
	t.Parallel()
	const total = "WITH every AS (SELECT * FROM t) SELECT sum(v) AS total FROM every"
	accept := func(s *sourceScene) { s.changeTo(change.Cheapest, sqlSpec("q", total, withErrors)) }
	declare := func(s *sourceScene) {
		s.check(s.declare(sqltable.Definition{
			Name: "t", Kind: sqltable.Declared, Columns: []sqltable.Column{{Name: "v", Type: sqltype.Of(sqltype.Int8)}},
		}, false))
	}
	for name, c := range map[string]struct {
		record, why string
		trims       bool
		remedy      func(*sourceScene)
	}{
		"deleted records":  {`{"v":0.5}`, "on_error", true, accept},
		"no sum of a text": {`{"v":"a"}`, "CREATE TABLE", false, declare},
	} {
		t.Run(name, func(t *testing.T) {
			withOrders(t, func(t *testing.T, s *sourceScene) {
				s.fill("t", `{"v":1}`)
				s.create(sqlSpec("q", total))
				s.produce("t", `{"v":2,"unread":true}`)
				s.wantRunning("q", 0)
				if c.trims {
					s.check(s.bus.Trim("t", 0, 1))
				}
				s.produce("t", c.record, `{"v":4}`)
				s.wantFailure("q", "offset 2", c.why)
				s.wantTable("q", `{"total":3}`)
				c.remedy(s)
				s.wantRunning("q", 1)
				s.wantTable("q", `{"total":7}`)
			})
		})
	}
}

// TestWideningKeepsMeaning: a query stops rather than read its earlier records as text or jsonb.
func TestWideningKeepsMeaning(t *testing.T) {
	t.Parallel()
	const instant, count = `"2026-01-01T10:00:00Z"`, "SELECT count(*) AS n FROM "
	for name, c := range map[string]struct {
		statement, reader string
		declared          sqltype.Base
		first, later      string
		want              string
	}{
		"a filter":  {count + "t WHERE v >= '2026-01-01 12:00'", "", sqltype.TimestampTZ, instant, `""`, `{"n":0}`},
		"a maximum": {"SELECT max(v) AS v FROM t", "", sqltype.Date, `"2026-03-05"`, `"soon"`, `{"v":"2026-03-05"}`},
		"an order":  {"SELECT v FROM t ORDER BY v DESC LIMIT 1", "", sqltype.Int8, "150", `"many"`, `{"v":150}`},
		"a union": {"SELECT v FROM (SELECT v FROM t UNION ALL SELECT v FROM t) u ORDER BY v LIMIT 1", "", sqltype.Int8,
			"150", `"many"`, `{"v":150}`},
		"distinct": {"SELECT count(DISTINCT v) AS n FROM t", "", sqltype.TimestampTZ, instant, `""`, `{"n":1}`},
		"a reader": {"SELECT * FROM t", count + "q WHERE v >= '2026-01-01 12:00'", sqltype.TimestampTZ, instant, `""`, `{"n":0}`},
	} {
		t.Run(name, func(t *testing.T) {
			withOrders(t, func(t *testing.T, s *sourceScene) {
				s.fill("t", `{"v":`+c.first+`}`)
				s.create(sqlSpec("q", c.statement))
				last := "q"
				if c.reader != "" {
					last = "reader"
					s.create(sqlSpec(last, c.reader))
				}
				s.produce("t", `{"v":`+c.later+`}`)
				s.wantFailure("q", "offset 1", "compare and sort differently", "CREATE TABLE")
				s.check(s.declare(sqltable.Definition{
					Name: "t", Kind: sqltable.Declared, Columns: []sqltable.Column{{Name: "v", Type: sqltype.Of(c.declared)}},
				}, false))
				s.wantRunning("q", 1)
				s.wantTable(last, c.want)
			})
		})
	}
}

func TestWideningSuitsReaders(t *testing.T) {
	withOrders(t, func(t *testing.T, s *sourceScene) {
		s.fill("t", `{"v":10}`)
		s.create(sqlSpec("q", "SELECT v FROM t"))
		s.create(sqlSpec("reader", "SELECT round(sum(v), 2) AS s FROM q"))
		s.produce("t", `{"v":19.25}`)
		s.wantRunning("q", 0)
		s.wantTable("reader", `{"s":29.25}`)
	})
}

// TestFailingGroupsStop: a row of a group is left out only with "on_error".
func TestFailingGroupsStop(t *testing.T) {
	t.Parallel()
	const groups = `"source":{"topic":"t","event_time":"t","max_out_of_orderness":"0s"},"group_by":["k"],"aggregate":{"s":"sum(v)"},`
	const running = groups + `"emit":"changes","max_disk_bytes":"1MiB",`
	for name, members := range map[string]string{
		"select":   running + `"select":{"k":"k","r":"6 / s"}`,
		"having":   running + `"having":"6 / s > 0"`,
		"a window": groups + `"window":{"tumbling":10},"select":{"k":"k","r":"6 / s"}`,
		"a table":  `"source":{"topic":"t","table":{"key":"t"}},"group_by":["k"],"aggregate":{"s":"sum(v)"},"select":{"k":"k","r":"6 / s"}`,
		"SQL":      `"sql":"SELECT k, 6 / sum(v) AS r FROM t GROUP BY k"`,
	} {
		t.Run(name, func(t *testing.T) {
			withOrders(t, func(t *testing.T, s *sourceScene) {
				s.fill("t", `{"t":1,"k":"a","v":2}`)
				s.create(named("q", members))
				s.produce("t", `{"t":2,"k":"a","v":-2}`, `{"t":50,"k":"b","v":3}`)
				s.wantFailure("q", "a grouped row", "division by zero", "on_error")
				s.changeTo(change.Cheapest, named("q", members+","+withErrors))
				s.wantRunning("q", 1)
			})
		})
	}
}

func TestSumsBeyond64Bits(t *testing.T) {
	registry := formatstest.New()
	const schema = `{"type":"record","name":"R","fields":[{"name":"x","type":"long"}]}`
	id := registry.Put("t-value", "AVRO", schema)
	withOrders(t, func(t *testing.T, s *sourceScene) {
		s.fill("t", slices.Repeat([]string{querytest.Avro(t, id, schema, `{"x":9000000000000000000}`)}, 3)...)
		s.create(named("q", `"source":{"topic":"t"},"aggregate":{"s":"sum(x)"},"emit":"changes","max_disk_bytes":"1MiB",
			"having":"s > 1","select":{"s":"s","next":"s + 1"}`))
		s.wantTable("q", `{"s":27000000000000000000,"next":27000000000000000001}`)
	}, func(c *manage.ManagerConfig) { c.Formats = formats.New(registry) })
}

// TestJSONBesideASchema: a JSON object is read as JSON, unless the spec names a format.
func TestJSONBesideASchema(t *testing.T) {
	t.Parallel()
	for format, schema := range map[string]string{
		"avro":     `{"type":"record","name":"R","fields":[{"name":"k","type":"string"},{"name":"v","type":"long"}]}`,
		"protobuf": `syntax = "proto3"; message R { string k = 1; int64 v = 2; }`,
	} {
		t.Run(format, func(t *testing.T) {
			registry := formatstest.New()
			registry.Put("t-value", strings.ToUpper(format), schema)
			withOrders(t, func(t *testing.T, s *sourceScene) {
				codec, err := formats.New(registry).Codec(t.Context(), "t-value", 1, "")
				s.check(err)
				encoded, err := codec.AppendRecord(nil, []byte(`{"k":"a","v":1}`))
				s.check(err)
				s.fill("t", string(encoded), `{"k":"b","v":2}`, `{"v":3}`, `{"k":`)
				const fields = `,"select":{"k":"k","v":"v"}`
				s.create(named("spec", `"source":{"topic":"t"}`+fields))
				s.create(sqlSpec("sql", "SELECT k, v FROM t"))
				s.create(named("strict", `"source":{"topic":"t","format":"`+format+`"}`+fields))
				const a, b = `{"k":"a","v":1}`, `{"k":"b","v":2}`
				s.wantRows("sql", a, b, `{"k":null,"v":3}`)
				s.wantRunning("sql", 1)
				if format == "avro" { // it has no default for k
					s.wantRows("spec", a, b)
					s.wantRunning("spec", 2)
				} else {
					s.wantRows("spec", a, b, `{"k":"","v":3}`)
					s.wantRunning("spec", 1)
				}
				s.wantRunning("strict", 3)
			}, func(c *manage.ManagerConfig) { c.Formats = formats.New(registry) })
		})
	}
}
