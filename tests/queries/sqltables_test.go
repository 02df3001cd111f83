package queries

import (
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"

	"leat/codecs"
	"leat/codecs/formats"
	"leat/codecs/formatstest"
	"leat/connectors"
	"leat/internal/fault"
	"leat/log"
	"leat/queries/manage"
	"leat/queries/manage/change"
	"leat/queries/querytest"
	"leat/queries/source/store"
	"leat/queries/spec"
	"leat/queries/spec/sqltable"
	"leat/queries/sql/sqltype"
	"leat/queries/stored/authz"
)

// sqlSpec returns a spec with a statement and further fields.
func sqlSpec(name, statement string, members ...string) string {
	return named(name, strings.Join(append(members, `"sql":`+strconv.Quote(statement)), ","))
}

// withOrders runs a test with a manager and the topic orders.
func withOrders(t *testing.T, test func(*testing.T, *sourceScene), options ...func(*manage.ManagerConfig)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := querytest.Bus(t, nil)
		options = append(options, func(c *manage.ManagerConfig) { c.Sinks = b.Sinks() })
		s := &sourceScene{managed: startManager(t, b, "one", options...)}
		defer func() { s.stop() }()
		s.fill("orders", `{"id":1,"k":"a","v":20,"t":1000}`, `{"id":2,"k":"a","v":5,"t":2000}`, `{"id":3,"k":"b","v":1,"t":3000}`)
		test(t, s)
	})
}

func (s *sourceScene) produce(topic string, records ...string) {
	for _, r := range records {
		s.check(s.bus.Append(topic, 0, []byte(r)))
	}
}

func (s *sourceScene) wantRows(name string, want ...string) {
	s.t.Helper()
	querytest.WantRows(s.t, name, s.rowsOf(name), want...)
}

func (s *sourceScene) wantColumns(name, want string) {
	s.t.Helper()
	settle()
	var columns []string
	for _, c := range s.status(name).SQL.Columns {
		columns = append(columns, c.Name+" "+c.Type)
	}
	if got := strings.Join(columns, ", "); got != want {
		s.t.Errorf("%s has the columns %s, want %s", name, got, want)
	}
}

func (s *sourceScene) wantError(err error, part string) {
	s.t.Helper()
	if err == nil || !strings.Contains(err.Error(), part) {
		s.t.Errorf("the error is %v, want %s", err, part)
	}
}

// declare stores a table or a view as CREATE does, but does not wait for rebuilds.
func (s *sourceScene) declare(d sqltable.Definition, replace bool) error {
	_, err := s.Changes.Redefine(s.t.Context(), change.Redefinition{
		Name: d.Name, Replace: replace,
		Declare: func(*sqltable.Definition) (*sqltable.Definition, error) { return &d, nil },
	})
	return err
}

func (s *sourceScene) declareView(name, statement string) {
	s.check(s.declare(sqltable.Definition{Name: name, Kind: sqltable.View, Select: statement}, true))
}

func TestDeclaredTable(t *testing.T) {
	withOrders(t, func(t *testing.T, s *sourceScene) {
		d := sqltable.Definition{Name: "prices", Kind: sqltable.Declared, Key: []string{"at"}, Columns: []sqltable.Column{
			{Name: "at", Type: sqltype.Of(sqltype.TimestampTZ)}, {Name: "netprice", Type: sqltype.Of(sqltype.Int4)},
		}}
		for options, want := range map[string]string{
			`{"evnt_time":"at"}`: `did you mean "event_time"`, `{"event_time":"ta"}`: "42703", `{"max_ahead":"x"}`: "42P16",
		} {
			wrong := d
			s.check(json.Unmarshal([]byte(options), &wrong.Options))
			s.wantError(s.declare(wrong, false), want)
		}
		s.check(s.declare(d, false))
		s.wantError(s.declare(d, false), "42P07")
		_, err := s.Changes.Validate(t.Context(), []byte(sqlSpec("q", "SELECT netprice FROM prices")))
		s.check(err)
		s.produce("prices", `{"at":0,"netPrice":1}`, `{"at":"1970-01-01 01:00+01","netPrice":2}`, `{"at":1000,"netPrice":4}`)
		s.create(sqlSpec("q", "SELECT at, netprice FROM prices", `"sink":{"topic":"out","key":"at"}`))
		var deletion log.Block
		deletion.Add(d.RecordKey([]codecs.Value{codecs.StringValue("1970-01-01T00:00:01.000000Z")}), nil)
		s.check(s.bus.AppendBlock("prices", 0, deletion))
		s.wantTable("q", `{"at":"1970-01-01T00:00:00.000000Z","netprice":2}`)

		s.wantError(s.SQL.Undeclare(t.Context(), "prices"), "2BP01")
		s.must(s.Changes.Delete)
		d.Name = "orders"
		s.check(s.declare(d, false))
		s.check(s.SQL.Undeclare(t.Context(), "prices"))
		s.check(s.SQL.Undeclare(t.Context(), "orders"))
		if got := s.Tables.TableNames(t.Context()); !slices.Equal(got, []string{"in", "orders", "out"}) {
			t.Errorf("the tables are %v", got)
		}
	})
}

func TestKindsOfTables(t *testing.T) {
	registry := formatstest.New()
	withOrders(t, func(t *testing.T, s *sourceScene) {
		s.fill("Events", querytest.Avro(t, registry.Put("Events-value", "AVRO", eventV1), eventV1, `{"t":1,"k":"a","v":1,"old":""}`))
		s.fill("changes", `{"op":"c","after":{"id":1,"v":1}}`, `{"op":"c","after":{"id":2,"v":2}}`, `{"op":"d","before":{"id":1}}`)
		s.fill("compacted")
		var records log.Block
		records.Add([]byte("x"), []byte(`{"v":1}`))
		records.Add([]byte("x"), []byte(`{"v":2}`))
		s.check(s.bus.Compact("compacted"))
		s.check(s.bus.AppendBlock("compacted", 0, records))
		const newest = `"source":{"topic":"orders","table":{"key":"k"}},"select":{"k":"k","v":"v"}`
		s.create(named("orders", newest))
		for _, c := range []struct{ from, members, want string }{
			{"events WHERE t = '1970-01-01 00:00:00.001Z'", "", "1"}, {"compacted", "", "2"},
			{"compacted", `"tables":{"compacted":{"table":false}}`, "3"},
			{"changes", `"tables":{"changes":{"envelope":"debezium","key":"id"}}`, "2"},
			{"orders", "", "26"}, {"query.orders", "", "6"}, {"orders", `"with":{"Orders":{` + newest + `}}`, "6"},
			{"o", `"tables":{"o":{"topic":"orders","filter":"id > 1"}}`, "6"},
			{"orders JOIN query.orders n USING (k, v) JOIN s USING (k, v)", `"with":{"s":{"source":{"query":"orders"}}}`, "6"},
		} {
			s.create(sqlSpec("q", "SELECT sum(v) AS v FROM "+c.from, slices.DeleteFunc([]string{c.members}, func(m string) bool {
				return m == ""
			})...))
			if got := s.tableOf("q"); !slices.Equal(got, []string{`{"v":` + c.want + `}`}) {
				t.Errorf("%s with %s gives %s, want %s", c.from, c.members, got, c.want)
			}
			s.wantWarnings("q")
			s.must(s.Changes.Delete)
		}
	}, func(c *manage.ManagerConfig) { c.Formats = formats.New(registry) })
}

// TestSQLFollowsAMigration: a change of a type that only SQL distinguishes reaches the query and its readers.
func TestSQLFollowsAMigration(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		v := store.Column{Name: "v", Type: store.Int, Declared: "integer"}
		s := newSourceScene(t, idKey, idColumn, v, store.Column{Name: "f", Type: store.Float, Declared: "real"})
		s.commit(`1={"id":1,"v":7,"f":"NaN"}`)
		s.create(sqlSpec("w", "SELECT * FROM shop.t"))
		s.create(sqlSpec("q", "SELECT v / 2 AS half, f + 1 AS f FROM w"))
		s.create(named("r", fromW+`,"select":{"half":"v / 2"}`))
		s.wantColumns("w", "id bigint, v integer, f real")
		s.wantColumns("q", "half integer, f double precision")
		s.wantTable("q", `{"half":3,"f":"NaN"}`)
		s.wantTable("r", `{"half":3.5}`)
		wantFault(t, s.send(s.Changes.Rebuild, sqlSpec("w", "SELECT id, v, f::text FROM shop.t")), codeHasReaders, nil, "42883")

		v.Declared = "bigint"
		s.describe(idKey, idColumn, v, store.Column{Name: "f", Type: store.Float, Declared: "real"})
		s.commit(`1={"id":1,"v":6000000000,"f":1}`)
		s.wantColumns("w", "id bigint, v bigint, f real")
		s.wantTable("q", `{"half":3000000000,"f":2}`)
	})
}

func TestEditOfSQLWithWindows(t *testing.T) {
	withOrders(t, func(t *testing.T, s *sourceScene) {
		windows := func(value, where string) string {
			return sqlSpec("q", "SELECT k, window_end AS until, "+value+" AS v FROM tumble(orders, t, '10s') WHERE "+where+
				" GROUP BY 1, 2", `"tables":{"orders":{"event_time":"t"}},"allowed_lateness":"1s"`)
		}
		const row = `{"k":"a","until":"1970-01-01T00:00:10.000000Z","v":%d}`
		s.create(windows("max(v)", "v > 1"))
		settle()
		open, err := s.Previews.OpenWindows(t.Context(), "q", 10)
		s.check(err)
		querytest.WantRows(t, "the open windows", open.Rows, fmt.Sprintf(row, 20))
		const outline = "&{[{k text group} {until timestamp with time zone window_end} {v bigint max}] [orders] [] fixed true}"
		if got := fmt.Sprint(s.status("q").SQL); got != outline {
			t.Errorf("the status has %s", got)
		}
		wider := strings.Replace(windows("max(v)", "v > 1"), "10s", "20s", 1)
		wantFault(t, s.send(s.Changes.Edit, wider), codeIncompatible, nil, "/sql")
		s.check(s.send(s.Changes.Edit, windows("2 * max(v)", "v > 1")))
		s.produce("orders", `{"k":"a","v":2,"t":10500}`, `{"k":"a","v":30,"t":1}`, `{"v":2,"t":12000}`)
		s.wantRows("q", fmt.Sprintf(row, 60))
		for _, other := range []string{"min(v)", "max(id)", "max(v + 1)"} { // another call, so its value is unknown
			s.check(s.send(s.Changes.Edit, windows(other, "v < 50")))
			settle()
			open, err = s.Previews.OpenWindows(t.Context(), "q", 10)
			if err != nil || strings.Count(fmt.Sprintf("%s", open.Rows), `"v":null`) != 2 {
				t.Errorf("with %s, the open windows are %s, %v", other, open.Rows, err)
			}
		}

		const joined = "SELECT count(*) AS n FROM orders a JOIN orders b USING (id) WHERE a.v > "
		s.create(sqlSpec("j", joined+"1"))
		s.check(s.send(s.Changes.Edit, sqlSpec("j", strings.ToLower(joined)+"1 -- the same", `"tables":{"orders":{"idle_timeout":"1s"}}`)))
		wantFault(t, s.send(s.Changes.Edit, sqlSpec("j", joined+"2")), codeIncompatible, nil, "/sql")
		s.wantTable("j", `{"n":2}`)
	})
}

// TestEditOfSQLWithTheSameExplanation has edits that EXPLAIN does not show, and that the state does not fit.
func TestEditOfSQLWithTheSameExplanation(t *testing.T) {
	withOrders(t, func(t *testing.T, s *sourceScene) {
		for i, c := range []struct{ text, before, after string }{
			{"SELECT a.k, max(%s.v) FROM orders a JOIN orders b ON a.v < b.v GROUP BY 1", "a", "b"},
			{"SELECT k, name FROM orders JOIN (VALUES ('a', '%s')) names (k, name) USING (k)", "Ada", "Anna"},
		} {
			name := fmt.Sprint("q", i)
			s.create(sqlSpec(name, fmt.Sprintf(c.text, c.before)))
			wantFault(t, s.send(s.Changes.Edit, sqlSpec(name, fmt.Sprintf(c.text, c.after))), codeIncompatible, nil, "/sql")
		}
	})
}

func TestProblemsOfSQL(t *testing.T) {
	withOrders(t, func(t *testing.T, s *sourceScene) {
		const all, keyed = "SELECT k, v FROM orders", `"tables":{"orders":{"key":"id"}}`
		for _, c := range []struct{ spec, pointer, text string }{
			{sqlSpec("q", "SELECT * FROM ordres"), "/sql", `Did you mean "orders"?`},
			{sqlSpec("q", `SELECT * FROM "in"`), "/sql", `"tables": {"in": {"columns"`},
			{sqlSpec("q", all, `"filter":"v > 1"`), "/filter", "write WHERE"},
			{sqlSpec("q", all, `"event_time":"t"`), "/event_time", "belongs to a table"},
			{sqlSpec("q", all, `"tables":{"orders":{"columns":{"k":"string"}}}`), "/tables/orders/columns/k", "Use text"},
			{sqlSpec("q", all, `"tables":{"orders":{"idle_timeout":"x"}}`), "/tables/orders/idle_timeout", "idle_timeout"},
			{sqlSpec("q", all, `"tables":{"orders":{"filter":"v >"}}`), "/tables/orders/filter", ""},
			{sqlSpec("q", all, keyed, `"emit":"final"`), "/emit", "never final"},
			{sqlSpec("q", all, keyed, `"sink":{"topic":"out","key":"k"}`), "/sink/key", "SELECT"},
			{sqlSpec("q", all, `"sink":{"topic":"orders"}`), "/sink/topic", "read or written"},
			{sqlSpec("q", "TABLE s", `"with":{"s":{"source":{"topic":"nope"}}}`), "/with/s/source/topic", "no topic"},
			{named("q", `"with":{"w":{"sql":"SELECT 1"}},`+fromW), "/with/w/sql", "WITH w AS"},
			{named("q", `"sql":[]`), "/sql", "has to be a string"},
		} {
			_, err := s.Changes.Validate(t.Context(), []byte(c.spec))
			wantFault(t, err, spec.CodeInvalid, c.pointer, c.text)
		}
		const line = ` "'\u00e9\"', nope FROM orders"]}`
		_, err := s.Changes.Validate(t.Context(), []byte(`{"name":"q","sql":["SELECT\n1,",`+"\n"+line))
		p := fault.As(err).Detail["problems"].([]spec.Problem)[0]
		if p.Line != 2 || p.Column != strings.Index(line, "nope")+1 || p.SQL.Line != 3 || p.SQL.Column != 7 || p.SQL.State != "42703" {
			t.Errorf("the problem is %+v, %+v", p, p.SQL)
		}
	})
}

// TestAccessToTables: no way of naming a table bypasses the permission check, or reveals whether the table exists.
func TestAccessToTables(t *testing.T) {
	withOrders(t, func(t *testing.T, s *sourceScene) {
		s.declareView("inner_view", "TABLE orders")
		s.create(sqlSpec("inner_query", "TABLE orders"))
		ctx := authz.WithAccess(t.Context(), func(_ string, touched authz.Touched) error {
			if slices.ContainsFunc(touched.Topics, func(name string) bool { return !strings.HasPrefix(name, "in") }) {
				return fault.New(fault.Forbidden, "forbidden", "not covered")
			}
			return nil
		})
		for _, from := range []string{"orders", "ordres", "topic.orders", "inner_view", "inner_query", "kv.secret", "inside"} {
			_, _, _, err := s.Changes.Create(ctx, []byte(sqlSpec("q", "TABLE "+from, `"tables":{"inside":{"topic":"orders"}}`)))
			wantFault(t, err, "forbidden", "/sql")
		}
		if got := s.Tables.TableNames(ctx); !slices.Equal(got, []string{"in", "inner_view"}) {
			t.Errorf("the tables are %v", got)
		}
		got := authz.TouchedBySpec([]byte(sqlSpec("q", "TABLE s", `"with":{"s":{"source":{"topic":"a"}}},"sink":{"topic":"b"}`)), connectors.SinkKinds())
		if !slices.Equal(got.Topics, []string{"a", "b"}) {
			t.Errorf("a statement over a stage touches %v", got)
		}
	})
}

func TestSinkOfConstants(t *testing.T) {
	withOrders(t, func(t *testing.T, s *sourceScene) {
		s.create(sqlSpec("w", "SELECT 1 AS x", `"sink":{"topic":"out"}`))
		settle()
		s.create(sqlSpec("q", "SELECT x + 1 AS x FROM out"))
		s.wantRows("q", `{"x":2}`)
	})
}

// TestEventTimesOfResults: windows over a query or a stage close by the watermark if it passes its event time on.
func TestEventTimesOfResults(t *testing.T) {
	withOrders(t, func(t *testing.T, s *sourceScene) {
		s.create(sqlSpec("w", "SELECT t AS at, v FROM orders", `"tables":{"orders":{"event_time":"t"}}`))
		for _, from := range []string{"w", "s"} {
			s.create(sqlSpec("q", "SELECT max(v) AS v FROM tumble("+from+", at, '2s') GROUP BY window_start",
				`"with":{"s":{"source":{"topic":"orders","event_time":"t"},"select":{"at":"t","v":"v"}}}`))
			s.wantRows("q", `{"v":20}`)
			s.must(s.Changes.Delete)
		}
	})
}
