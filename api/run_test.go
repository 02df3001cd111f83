package api

import (
	"strings"
	"testing"
)

func TestRunReturnsAllRowsOrNone(t *testing.T) {
	t.Parallel()
	s := serve(t, func(c *Config) { c.Limits.ResponseBytes = 1 << 20 })
	s.want(200, "", "POST", "/sql", `CREATE TABLE t (k int, pad text);
		INSERT INTO t SELECT i, repeat('x', 100) FROM generate_series(1, 12000) i`)
	s.want(200, `{"ok":true,"rows":[{"n":12000}],"counts":{"in":12000,"used":12000,"filtered":0,"late":0,"dead_lettered":0,`+
		`"late_windows":0,"out":1},"late":[],"dead_letters":[],"truncated":false}`,
		"POST", "/queries/run", "\ufeff// all rows\r\n"+`{"source":{"topic":"t"},"aggregate":{"n":"count()"}}`)
	a := s.do("POST", "/queries/run", strings.NewReader(`{"source":{"topic":"t"},"filter":"k <= 6000"}`))
	if rows := strings.Count(a.body, `"pad"`); a.status != 200 || rows != 6000 {
		t.Errorf("status %d with %d rows", a.status, rows)
	}
	if e := s.wantError(422, "statement_failed", "POST", "/queries/run", `{"source":{"topic":"t"}}`); e["sqlstate"] != "54000" {
		t.Errorf("the error is %v", e)
	}
	s.wantError(422, "statement_failed", "POST", "/queries/run?timeout_ms=20",
		`{"sql":"SELECT count(*) FROM t a, t b WHERE a.k + b.k > 7"}`)
	s.wantError(422, "row_failed", "POST", "/queries/run", `{"source":{"topic":"t"},"filter":"pad * 2 > 1","on_error":"stop"}`)
	s.wantError(404, "unknown_topic", "POST", "/queries/run", `{"source":{"topic":"missing"}}`)
	s.wantError(400, "invalid_parameter", "POST", "/queries/run?timeout_ms=0", `{"source":{"topic":"t"}}`)
	if e := s.wantError(400, "invalid_query", "POST", "/queries/run", `{"source":{"topic":"t"},"where":1}`); e["pointer"] != "/where" {
		t.Errorf("the error is %v", e)
	}
}

func TestRunNeedsTheScopesOfASelect(t *testing.T) {
	t.Parallel()
	s := serve(t, func(c *Config) {
		c.Tokens = tokens(t, "root:board@read=app.:asker@query=app.:writer@produce:viewer@view")
	})
	s.want(200, "", "POST", "/sql", `CREATE TABLE pay (k int); CREATE TABLE app.t (k int); CREATE VIEW app.v AS TABLE pay;
		CREATE MATERIALIZED VIEW app.m AS TABLE pay`, "Authorization: Bearer root")
	const stage = `{"with":{"s":{"source":{"topic":"pay"},"group_by":["k"]}},`
	for _, c := range []struct{ spec, allowed string }{
		{`{"source":{"topic":"app.t"},"group_by":["k"]}`, "board asker"},
		{`{"sql":"TABLE app.t"}`, "board asker"},
		{spec: `{"source":{"topic":"pay"}}`},
		{spec: `{"source":{"topic":"missing"}}`},
		{spec: `{"source":[{"topic":"app.t"},{"topic":"pay"}],"group_by":["k"]}`},
		{spec: `{"source":{"query":"app.m"}}`},
		{spec: `{"sql":"TABLE pay"}`},
		{spec: `{"sql":"TABLE app.v"}`},
		{spec: `{"sql":"TABLE app.t","tables":{"app.t":{"topic":"pay"}}}`},
		{spec: stage + `"source":{"query":"s"}}`},
		{spec: stage + `"sql":"TABLE s"}`},
		{spec: stage + `"sql":"SELECT unknown FROM s"}`},
		{spec: `{"source":{"topic":"app.t"},"lookup":{"kv":"app.n","key":"k","as":"v"}}`},
	} {
		for _, token := range []string{"board", "asker", "writer", "viewer"} {
			want := 403
			if strings.Contains(c.allowed, token) {
				want = 200
			}
			if a := s.do("POST", "/queries/run", strings.NewReader(c.spec), "Authorization: Bearer "+token); a.status != want {
				t.Errorf("%s as %s: %d %s", c.spec, token, a.status, a.body)
			}
		}
	}
}
