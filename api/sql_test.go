package api

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"leat/client"
	"leat/codecs"
	"leat/connectors"
	"leat/internal/testenv"
	"leat/queries/adhoc/statements"
	"leat/queries/manage"
	"leat/queries/querytest"
	"leat/queries/querytest/fakebus"
	"leat/queries/sql/sqlstate"
	"leat/queries/sql/sqltype"
)

// newExecutor returns an executor with topics of its own, whose continuous queries do not run.
func newExecutor(t testing.TB) *statements.Executor {
	b := querytest.Bus(t, nil)
	m := manage.NewManager(manage.ManagerConfig{
		Topics: b, Docs: b, Sinks: b.Sinks(), Spaces: &fakebus.Spaces{}, Clock: querytest.Clock{},
		SinkKinds: connectors.SinkKinds(), Moments: b,
	})
	return statements.New(statements.Config{Queries: m, Log: b.SQL()})
}

func TestSQLAnswers(t *testing.T) {
	t.Parallel()
	s := serve(t, func(c *Config) { c.Limits.ResponseBytes = 1 << 20 })
	s.want(200, `{"ok":true,"columns":[{"name":"a","type":"integer"},{"name":"a","type":"real","member":"a#2"}],`+
		`"rows":[{"a":1,"a#2":"NaN"}]}`, "POST", "/sql", `SELECT 1 a, real 'NaN' a`)
	s.want(200, "a,b,c\n,\"\",\"\"\",\"\n", "POST", "/sql?format=csv", `SELECT 0; SELECT NULL a, '' b, '",' c`)
	s.want(200, "{\"a\":1}\n[]\n", "POST", "/sql?format=ndjson&notices=line", `SELECT 1 a`)
	s.wantError(400, "invalid_parameter", "POST", "/sql?format=csv&notices=line", `SELECT 1`)
	e := s.wantError(400, "invalid_sql", "POST", "/sql", "SELECT 'é';\nSELECT 'ü', x")
	if got := fmt.Sprintln(e["sqlstate"], e["position"], e["line"], e["column"], e["completed"]); got != "42703 25 2 13 1\n" {
		t.Errorf("the error is %v", e)
	}
	s.wantError(422, "statement_failed", "POST", "/sql?format=ndjson", `SELECT 1 / i FROM generate_series(-1, 1) i`)
	s.wantError(400, "invalid_sql", "POST", "/sql", `-- nothing`)
	s.wantError(400, "invalid_json", "POST", "/sql", `{"query": "SELECT 1"}`)
	s.want(200, "", "POST", "/sql", `SELECT repeat('x', 1000) FROM generate_series(1, 500)`)
	s.wantError(400, "invalid_sql", "POST", "/sql", `SELECT repeat('x', 1000) FROM generate_series(1, 2000)`)
	testenv.Eventually(t, "the memory of the answers is free", func() bool { return s.server.Usage().AnswerBytes == 0 })
}

// TestSQLAnswerStartsOver: the answer has rows when the field is found, and is then written again with its column.
func TestSQLAnswerStartsOver(t *testing.T) {
	t.Parallel()
	s := serve(t, func(*Config) {})
	s.want(200, "", "POST", "/sql", `CREATE TABLE wide (id int, old int, text text) WITH (topic = 'in');
		CREATE TABLE narrow (id int, text text) WITH (topic = 'in');
		INSERT INTO narrow SELECT i, repeat('x', 1000) FROM generate_series(1, 4000) i;
		INSERT INTO wide VALUES (1, 7, 'x');
		INSERT INTO narrow SELECT 0, 'x' FROM generate_series(1, 1000)`)
	a := s.do("POST", "/sql", strings.NewReader(`SELECT 1; SELECT * FROM "in" WHERE id = 1`))
	var got struct {
		Columns []any
		Rows    []struct{ Old any }
	}
	if err := json.Unmarshal([]byte(a.body), &got); err != nil || strings.Count(string(a.body), `"columns"`) != 2 ||
		len(got.Columns) != 3 || fmt.Sprint(got.Rows) != "[{<nil>} {7}]" {
		t.Errorf("the answer is %.500s, %v", a.body, err)
	}
}

func TestSQLNeedsScopes(t *testing.T) {
	t.Parallel()
	var logged testenv.Tail
	s := serve(t, func(c *Config) {
		c.Tokens = tokens(t, "root:reader@query=app.:writer@produce=app.:owner@admin=app.:viewer@view")
		c.Logger = slog.New(slog.NewTextHandler(&logged, nil))
	})
	s.want(200, "", "POST", "/sql", `CREATE TABLE pay (k int PRIMARY KEY); CREATE TABLE app.t (k int PRIMARY KEY);
		CREATE VIEW app.v AS TABLE pay; CREATE MATERIALIZED VIEW app.m AS TABLE pay;
		CREATE MATERIALIZED VIEW both_ AS TABLE pay UNION TABLE app.t`, "Authorization: Bearer root")
	if !strings.Contains(logged.String(), `path=/sql status=200 tables="[pay app.t]"`) {
		t.Errorf("the audit log has %s", logged.String())
	}
	key := 1
	for _, c := range [][2]string{
		{`TABLE app.t`, "reader owner"},
		{`INSERT INTO app.t VALUES (NEW)`, "writer owner"},
		{`INSERT INTO app.t VALUES (1) ON CONFLICT (k) DO UPDATE SET k = excluded.k`, "writer owner"},
		{"COPY app.t FROM STDIN (ON_CONFLICT replace);\n1", "writer owner"},
		{`INSERT INTO app.t VALUES (1) ON CONFLICT DO NOTHING`, "owner"},
		{`INSERT INTO app.t VALUES (1) ON CONFLICT (k) DO UPDATE SET k = 1 WHERE false`, "owner"},
		{`INSERT INTO app.t VALUES (1) ON CONFLICT (k) DO UPDATE SET k = (SELECT max(k) FROM pay)`},
		{`INSERT INTO app.t VALUES (1) ON CONFLICT (k) DO UPDATE SET k = 1 WHERE EXISTS (TABLE app.v)`},
		{`INSERT INTO pay VALUES (1) ON CONFLICT DO NOTHING`},
		{`INSERT INTO app.t VALUES (NEW) RETURNING k`, "owner"},
		{`INSERT INTO app.t VALUES (1) RETURNING (SELECT max(k) FROM pay)`},
		{`DELETE FROM app.t`, "owner"},
		{`TABLE kv."app.n"`, "owner"},
		{`CREATE TABLE app.u (a int)`, "owner"},
		{`DROP TABLE app.u`, "owner"},
		{`CREATE MATERIALIZED VIEW own AS TABLE app.t; DROP MATERIALIZED VIEW own`, "reader owner"},
		{`TABLE pay`}, {`TABLE missing`}, {`TABLE app.v`}, {`TABLE app.m`}, {`EXPLAIN TABLE pay`},
		{`INSERT INTO pay VALUES (1)`}, {`INSERT INTO app.t TABLE pay`}, {`COPY pay FROM STDIN`},
		{`CREATE TABLE app.x (k int) WITH (topic = 'pay')`}, {`CREATE VIEW x AS SELECT 1`},
		{`CREATE MATERIALIZED VIEW app.x AS TABLE pay`},
		{`CREATE MATERIALIZED VIEW app.x WITH (sink.topic = 'pay') AS TABLE app.t`},
		{`DROP TABLE pay`}, {`DROP TABLE missing`}, {`DROP MATERIALIZED VIEW app.m`}, {`DROP TABLE app.t CASCADE`},
	} {
		for _, token := range []string{"viewer", "reader", "writer", "owner"} {
			key++
			text := strings.ReplaceAll(c[0], "NEW", strconv.Itoa(key))
			a := s.do("POST", "/sql", strings.NewReader(text), "Authorization: Bearer "+token)
			if allowed := strings.Contains(c[1], token); allowed && a.status != 200 || !allowed && a.status != 403 {
				t.Errorf("%s as %s: %d %s", c[0], token, a.status, a.body)
			}
		}
	}
}

// TestRefusalNamesTheScopeRead: a dashboard that lacks a table should not be given the scope query for it.
func TestRefusalNamesTheScopeRead(t *testing.T) {
	t.Parallel()
	s := serve(t, func(c *Config) { c.Tokens = tokens(t, "root:board@read=app.:asker@query=app.") })
	s.want(200, "", "POST", "/sql", `CREATE TABLE pay (k int); CREATE MATERIALIZED VIEW m AS TABLE pay`,
		"Authorization: Bearer root")
	for _, c := range [][3]string{
		{"board", `TABLE pay`, "read"}, {"board", `TABLE m`, "read"}, {"asker", `TABLE pay`, "query"},
		{"board", `DROP MATERIALIZED VIEW m`, "query"},
	} {
		a := s.do("POST", "/sql", strings.NewReader(c[1]), "Authorization: Bearer "+c[0])
		if a.status != 403 || !strings.Contains(a.body, "lacks the scope "+c[2]) || a.json(t)["scope"] != c[2] {
			t.Errorf("%s as %s: %d %s", c[1], c[0], a.status, a.body)
		}
	}
}

// longResult returns a megabyte of rows, and then does what its statement says.
type longResult struct {
	*statements.Executor
	cancelled chan struct{}
}

func (l longResult) Execute(ctx context.Context, r statements.Request, to statements.Receiver) error {
	to.Begin(0)
	err := to.Columns([]statements.Column{{Name: "a", Member: "a", Type: sqltype.Of(sqltype.Text)}})
	for i := 0; err == nil && (i < 1000 || r.SQL == "continue"); i++ {
		err = to.Row([]codecs.Value{codecs.StringValue(strings.Repeat("x", 1000))})
	}
	if ctx.Err() != nil {
		close(l.cancelled)
	}
	to.Notice("at the end")
	if r.SQL != "succeed" {
		return sqlstate.Errorf(sqlstate.DivisionByZero, "division by zero")
	}
	return to.Complete("SELECT 1000")
}

func TestStreamedRowsSayHowTheyEnded(t *testing.T) {
	t.Parallel()
	result := longResult{cancelled: make(chan struct{})}
	s := serve(t, func(c *Config) { c.Statements = result })
	c, err := client.New(client.Options{Servers: []string{"http://" + s.address}})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	open := func(sql string) *client.SQLRows {
		rows, err := c.OpenRows(t.Context(), client.Statement{SQL: sql, Timeout: time.Hour}, "csv")
		if err != nil {
			t.Fatal(err)
		}
		return rows
	}
	var text bytes.Buffer
	rows := open("succeed")
	defer rows.Close()
	if n, err := rows.WriteTo(&text); err != nil || n != 2+1000*1001 || !slices.Equal(rows.Notices, []string{"at the end"}) {
		t.Errorf("%d bytes, notices %q, %v", n, rows.Notices, err)
	}
	rows = open("fail")
	defer rows.Close()
	_, err = rows.WriteTo(&text)
	if e, ok := errors.AsType[*client.Error](err); !ok || e.SQLState != sqlstate.DivisionByZero {
		t.Errorf("a failed download gives %v", err)
	}
	if err := open("continue").Close(); err != nil {
		t.Fatal(err)
	}
	<-result.cancelled
}
