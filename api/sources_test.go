package api

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"strings"
	"testing"

	"leat/api/transport"
	"leat/connectors/sources/cdc"
	"leat/connectors/sources/cdc/cdctest"
	"leat/internal/taskgroup"
	"leat/queries/node/localstore"
	"leat/queries/node/supervisor"
	"leat/queries/querytest"
	"leat/queries/querytest/fakebus"
	"leat/queries/source"
)

// noSources returns a manager that has no sources and knows no kind of them.
func noSources() *source.Manager {
	b := fakebus.New()
	return source.NewManager(source.Config{Topics: b, Docs: b})
}

// runSources returns a running manager whose sources have a kind. A query reads the topic shop.customers.
func runSources(t *testing.T, kind cdc.Database) *source.Manager {
	b, group := fakebus.New(), taskgroup.New(t.Context())
	m := source.NewManager(source.Config{
		Node: supervisor.Node{Clock: querytest.BubbleClock{}}, Topics: b, Docs: b,
		Kinds:  []source.Kind{cdc.NewKind(kind)},
		Stores: localstore.NewFolder(localstore.Config{Dir: t.TempDir()}),
		Readers: func(topics []string) (names []string, _ error) {
			if strings.Contains(strings.Join(topics, " "), "shop.customers") {
				names = []string{"totals"}
			}
			return names, nil
		},
	})
	group.Go(func(ctx context.Context) { _ = m.Run(ctx) })
	t.Cleanup(group.Close)
	return m
}

// sourceCall is a request with the status of its answer, and a part of that.
type sourceCall struct {
	request, body string
	status        int
	part          string
}

func (s *testServer) sourceCalls(headers []string, calls ...sourceCall) {
	s.t.Helper()
	for _, c := range calls {
		method, path, _ := strings.Cut(c.request, " ")
		if a := s.do(method, path, strings.NewReader(c.body), headers...); a.status != c.status || !strings.Contains(a.body, c.part) {
			s.t.Errorf("%s %s: %d %s, want %d with %s", c.request, c.body, a.status, a.body, c.status, c.part)
		}
	}
}

func TestSourceRoutes(t *testing.T) {
	t.Parallel()
	const spec = `{"name":"shop","postgres":"shop","tables":["orders","customers"]}`
	kind := &cdctest.Kind{}
	s := serve(t, func(c *Config) { c.Sources = runSources(t, kind) })
	s.sourceCalls([]string{"Content-Type: application/x-www-form-urlencoded"}, []sourceCall{ // as curl -d sends it
		{"GET /sources", "", 200, `"sources":[]`},
		{"GET /connections", "", 200, `{"name":"shop","kind":"postgres"}`},
		{"GET /connections/shop/tables", "", 200, `{"name":"orders","rows":1}`},
		{"GET /connections/other/tables", "", 404, "unknown_connection"},
		{"POST /sources/validate", spec, 200, `"sql":"set a limit;"`},
		{"POST /sources/validate", spec, 200, `"notes":[{`},
		{"POST /sources/validate", `{"name":"shop","postgres":"shop","tables":["keyless"]}`, 422, `"message":"no key","sql":"add a key;"`},
		{"POST /sources", `{"name":"shop"`, 400, "invalid_source"},
		{"GET /sources/shop", "", 404, "unknown_source"},
		{"GET /sources/a.b", "", 400, "not a valid source name"},
		{"POST /sources", spec, 201, `"topics":["shop.orders","shop.customers"]`},
		{"POST /sources", spec, 200, `"name":"shop"`},
		{"POST /sources", `{"name":"shop","postgres":"shop","tables":["orders"]}`, 409, "source_exists"},
		{"GET /sources/shop", "", 200, `"spec":` + spec},
		{"GET /sources", "", 200, `"topic":"shop.orders"`},
		{"POST /sources/shop/pause", "", 200, "WAL"},
		{"POST /sources/shop/resume", "", 200, `"warnings":[]`},
		{"POST /sources/shop/copy", "", 200, `"topics":["shop.orders","shop.customers"]`},
		{"POST /sources/shop/copy?table=orders", "", 200, `"topics":["shop.orders"]`},
		{"POST /sources/shop/copy", `{"tables":["customers"]}`, 200, `"topics":["shop.customers"]`},
		{"POST /sources/shop/copy", `{"tables":[]}`, 400, "invalid_member"},
		{"POST /sources/shop/copy", `{"table":"orders"}`, 400, "invalid_member"},
		{"POST /sources/shop/copy?table=nothing", "", 404, "unknown_table"},
		{"PUT /sources/other", spec, 400, "differs from the name in the URL"},
		{"PUT /sources/other", `{"postgres":"crm","tables":["orders"]}`, 201, `"topics":["other.orders"]`},
		{"DELETE /sources/other", "", 200, `"deleted":true`},
		{"DELETE /sources/shop", "", 409, `"readers":["totals"]`},
		{"PUT /sources/shop", `{"postgres":"shop","tables":["orders"]}`, 409, "source_has_readers"},
		{"PUT /sources/shop?force=1", `{"postgres":"shop","tables":["orders"]}`, 200, `"topics":["shop.orders"]`},
	}...)
	kind.Intercept(func(context.Context, string, cdc.Source) error { return errors.New("it is down") })
	s.sourceCalls(nil, []sourceCall{
		{"GET /connections/shop/tables", "", 503, "it is down"},
		{"DELETE /sources/shop", "", 202, `"drop_sql":"drop slot_`},
		{"GET /sources/shop", "", 200, `"state":"deleting"`},
		{"POST /sources", spec, 409, "source_deleting"},
		{"DELETE /sources/shop?keep_slot=1", "", 200, `"drop_sql":"drop slot_`},
		{"GET /sources/shop", "", 404, "unknown_source"},
	}...)
}

func TestTokensForSources(t *testing.T) {
	t.Parallel()
	s := serve(t, func(c *Config) {
		c.Sources = runSources(t, &cdctest.Kind{})
		c.Tokens = tokens(t, "r00t@admin:sh0p@admin=shop.:rd@consume=shop:0ne@consume=shop.orders:wr@produce")
	})
	as := func(token string) []string { return []string{"Authorization: Bearer " + token} }
	s.sourceCalls(as("r00t"), sourceCall{"PUT /sources/crm", `{"postgres":"crm","tables":["orders"]}`, 201, ""})
	s.sourceCalls(as("sh0p"), []sourceCall{
		{"GET /sources", "", 200, `"sources":[]`},
		{"GET /connections", "", 200, `[{"name":"shop","kind":"postgres"}]`},
		{"GET /connections/crm/tables", "", 403, "forbidden"},
		{"POST /sources", `{"name":"shop","postgres":"crm","tables":["orders"]}`, 403, "forbidden"},
		{"POST /sources/validate", `{"name":"mine","postgres":"shop","tables":["orders"]}`, 403, "forbidden"},
		{"POST /sources", `{"name":"shop","postgres":"shop","tables":["orders"]}`, 201, ""},
		{"GET /sources/crm", "", 403, "forbidden"},
		{"POST /sources/crm/copy", "", 403, "forbidden"},
		{"DELETE /sources/crm", "", 403, "forbidden"},
	}...)
	s.sourceCalls(as("rd"), sourceCall{"GET /sources/shop", "", 200, ""}, sourceCall{"POST /sources/shop/pause", "", 403, "admin"})
	s.sourceCalls(as("0ne"), sourceCall{"GET /sources/shop", "", 403, "forbidden"})
	s.sourceCalls(as("wr"), sourceCall{"GET /sources", "", 403, "forbidden"})
}

func TestPasswordInASpecIsNeitherAnsweredNorLogged(t *testing.T) {
	t.Parallel()
	var logged lockedBuffer
	s := serve(t, func(c *Config) {
		c.Sources, c.Logger = runSources(t, &cdctest.Kind{}), slog.New(slog.NewJSONHandler(&logged, nil))
	})
	for _, members := range []string{
		`"postgres":"postgres://u:s3cret@h/d"`, `"postgres":"u:s3cret@h"`, `"postgres":"host=h password=s3cret"`,
		`"postgres":{"pass":"s3cret"}`, `"password":"s3cret"`,
	} {
		a := s.do("POST", "/sources", strings.NewReader(`{`+members+`,"name":"a","tables":["t"]}`))
		if a.status != 400 || strings.Contains(a.body+logged.String(), "s3cret") {
			t.Errorf("%s: %d %s\n%s", members, a.status, a.body, logged.String())
		}
	}
	s.do("POST", "/sources", strings.NewReader(`{"name":"shop","postgres":"shop","tables":["orders"]}`))
	if !strings.Contains(logged.String(), `[\"orders\"]`) {
		t.Errorf("the audit log lacks a good spec:\n%s", logged.String())
	}
}

// The examples of that page need a database; TestSourcePage in tests/commands runs them.
func TestSourcePageMentionsAllRoutes(t *testing.T) {
	t.Parallel()
	page, err := os.ReadFile("../docs/sources.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, r := range routeTable(handlers{}) {
		if !aboutSources(&r) {
			continue
		}
		wanted := []string{"`" + r.name() + "`"}
		for _, name := range r.params {
			wanted = append(wanted, strings.TrimSuffix(name, transport.Repeated)+"=")
		}
		for _, want := range wanted {
			if !strings.Contains(string(page), want) {
				t.Errorf("docs/sources.md does not mention %s", want)
			}
		}
	}
}

// TestForeignReadersOfASource: the query "totals" also reads a topic outside the prefix of the token.
func TestForeignReadersOfASource(t *testing.T) {
	t.Parallel()
	s := withTopic(t, func(c *Config) { c.Sources = runSources(t, &cdctest.Kind{}) })
	s.want(201, "", "POST", "/queries", `{"name":"totals","source":{"topic":"t"}}`)
	s.want(201, "", "POST", "/sources", `{"name":"shop","postgres":"shop","tables":["orders","customers"]}`)
	if err := s.server.SetTokens(tokens(t, "root:owner@admin=shop.")); err != nil {
		t.Fatal(err)
	}
	for token, readers := range map[string]string{"root": `"readers":["totals"]`, "owner": `"readers":[]`} {
		s.sourceCalls([]string{"Authorization: Bearer " + token},
			sourceCall{"DELETE /sources/shop", "", 409, readers},
			sourceCall{"PUT /sources/shop", `{"postgres":"shop","tables":["orders"]}`, 409, readers})
	}
}
