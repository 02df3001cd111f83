package protocols

import (
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	"leat/internal/testenv"
	"leat/tests/nodetest"
)

// sharedNode is a node that the team "shop" shares with others. Its connections lead to a port without a server.
type sharedNode struct {
	*nodetest.Node
	t       *testing.T
	sqlPort int
}

const rootToken, shopToken = "r00tsecret", "sh0psecret"

func startSharedNode(t *testing.T) sharedNode {
	port := testenv.Ports(t, 2)
	closed := fmt.Sprintf("127.0.0.1:%d", port+1)
	n := sharedNode{t: t, sqlPort: port}
	n.Node = launchWith(t, t.TempDir(), []string{"LEAT_TOKENS=" + rootToken + ":" + shopToken + "@user=sally+admin=shop."},
		"--sql-port", strconv.Itoa(port), "--postgres", "hr=postgres://leat@"+closed+"/hr,shop=postgres://leat@"+closed+"/shop",
		"--kafka", "hr=kafka://"+closed, "--files", "lake="+t.TempDir(), "--webhook-allow", closed)
	n.URL = n.Ready(t)
	n.want(rootToken, "POST /sql", `CREATE TABLE shop.prices (id int, cents int)`, `"ok":true`)
	return n
}

// call makes a call such as "POST /sql" and returns the answer. The call "psql" uses the protocol of Postgres.
func (n sharedNode) call(token, call, body string) string {
	if call == "psql" {
		return askSQLPort(n.t, n.sqlPort, "password="+token, body)
	}
	method, path, _ := strings.Cut(call, " ")
	return namingCall{method: method, path: path, body: body}.send(n.t, n.URL, token)
}

func (n sharedNode) want(token, call, body, text string) {
	n.t.Helper()
	if got := n.call(token, call, body); !strings.Contains(got, text) {
		n.t.Errorf("%s %s gives %s, want %s", call, body, got, text)
	}
}

func folderWith(path, text string) string {
	body, _ := json.Marshal(map[string]any{"files": []any{map[string]string{"path": path, "text": text}}})
	return string(body)
}

func pricesSpec(name, fields string) string {
	return fmt.Sprintf(`{"name":%q,"source":{"topic":"shop.prices"}%s}`, name, fields)
}

const lacksScope = "The token lacks the scope query"

func TestPrefixCoversWhatQueriesWrite(t *testing.T) {
	t.Parallel()
	n := startSharedNode(t)
	n.want(shopToken, "POST /queries", pricesSpec("shop.old", ""), `"ok":true`)
	n.want(shopToken, "psql", `CREATE MATERIALIZED VIEW shop.view AS TABLE shop.prices`, "[]")
	for _, c := range []struct{ field, option string }{
		{`"sink":{"postgres":"hr","table":"salaries"}`, `sink.postgres = 'hr', sink.table = 'salaries'`},
		{`"sink":{"postgres":"hr","table":"shop.t"}`, `sink.postgres = 'hr', sink.table = 'shop.t'`},
		{`"sink":{"postgres":"unknown","table":"t"}`, `sink.postgres = 'unknown', sink.table = 't'`},
		{`"sink":{"kafka":"hr","topic":"shop.t"}`, `sink.kafka = 'hr', sink.topic = 'shop.t'`},
		{`"sink":{"files":"lake","path":"hr"}`, `sink.files = 'lake', sink.path = 'hr'`},
		{`"sink":{"kv":"hr.ns","key":"id"}`, `sink.kv = 'hr.ns', sink.key = 'id'`},
		{`"sink":{"topic":"hr.t"}`, `sink.topic = 'hr.t'`},
		{`"on_error":{"topic":"hr.t"}`, `on_error.topic = 'hr.t'`},
		{`"late":{"topic":"hr.t"}`, `late.topic = 'hr.t'`},
	} {
		for _, input := range []string{`"source":{"topic":"shop.prices"}`, `"sql":"TABLE shop.prices"`, `"source":{"query":"shop.view"}`} {
			spec := func(name string) string { return fmt.Sprintf(`{"name":%q,%s,%s}`, name, input, c.field) }
			for _, path := range []string{"", "/validate", "/preview", "/run"} {
				n.want(shopToken, "POST /queries"+path, spec("shop.new"), lacksScope)
			}
			n.want(shopToken, "PUT /queries/shop.new", spec("shop.new"), lacksScope)
			for _, state := range []string{"keep", "rebuild"} {
				n.want(shopToken, "PUT /queries/shop.old?state="+state, spec("shop.old"), lacksScope)
			}
			for _, name := range []string{"shop.new", "shop.old"} {
				n.want(shopToken, "POST /definitions?prefix=shop.", folderWith("queries/q.json", spec(name)), lacksScope)
			}
		}
		for _, name := range []string{"shop.new", "shop.view"} {
			create := "CREATE OR REPLACE MATERIALIZED VIEW " + name + " WITH (" + c.option + ") AS TABLE shop.prices"
			n.want(shopToken, "POST /sql", create, `"forbidden"`)
			n.want(shopToken, "psql", create, "42501")
			n.want(shopToken, "POST /definitions?prefix=shop.&dry_run=1", folderWith("q.sql", create), lacksScope)
		}
	}
	n.want(shopToken, "POST /queries", pricesSpec("shop.new", `,"sink":{"postgres":"shop","table":"t"}`), `"ok":true`)
}

func TestPrefixCoversNamesWithADot(t *testing.T) {
	t.Parallel()
	n := startSharedNode(t)
	for name, want := range map[string]bool{"hr.count": false, "Shop.count": false, "shops.count": false, "shop.a.b": true, "count": true} {
		create := `CREATE MATERIALIZED VIEW "` + name + `" AS TABLE shop.prices`
		for _, c := range [][2]string{
			{"POST /queries/validate", pricesSpec(name, "")}, {"POST /queries", pricesSpec(name, "")},
			{"PUT /queries/" + name, pricesSpec(name, "")}, {"PUT /queries/" + name + "?state=rebuild", pricesSpec(name, "")},
			{"POST /sql", create}, {"psql", create},
		} {
			got := n.call(shopToken, c[0], c[1])
			if accepted := strings.Contains(got, `"ok":true`) || got == "[]"; accepted != want || !want && !strings.Contains(got, lacksScope) {
				t.Errorf("%s %s gives %s", c[0], c[1], got)
			}
			n.call(rootToken, "DELETE /queries/"+name, "")
		}
	}
}

// TestStoredQueriesThatATokenCannotCreate: the token keeps all access that does not make the query write.
func TestStoredQueriesThatATokenCannotCreate(t *testing.T) {
	t.Parallel()
	n := startSharedNode(t)
	const sink = `,"sink":{"postgres":"hr","table":"salaries"}`
	n.want(rootToken, "POST /queries", pricesSpec("shop.q", sink), `"ok":true`)
	n.want(rootToken, "POST /queries", pricesSpec("hr.q", ""), `"ok":true`)
	n.want(rootToken, "POST /sql", `CREATE VIEW shop.v AS TABLE shop.prices;
		CREATE MATERIALIZED VIEW shop.m WITH (sink.postgres = 'hr', sink.table = 't') AS TABLE shop.v`, `"ok":true`)
	const resent = "the query already has this spec"
	for _, c := range [][3]string{
		{"GET /queries/shop.q", "", `"state":"running"`},
		{"POST /queries", pricesSpec("shop.q", sink), resent},
		{"POST /queries/validate", pricesSpec("shop.q", sink), resent},
		{"PUT /queries/shop.q?state=rebuild&allow_loss=1", pricesSpec("shop.q", sink), `"rebuilding":false`},
		{"POST /definitions?prefix=shop.", folderWith("queries/q.json", pricesSpec("shop.q", sink)), `"ok":true`},
		{"POST /definitions?prefix=shop.&prune=1", folderWith("queries/q.json", pricesSpec("shop.r", sink)), lacksScope},
		{"POST /queries/validate", `{"name":"reader","source":{"query":"shop.q"}}`, `"ok":true`},
		{"PUT /queries/shop.q?state=keep", pricesSpec("shop.q", `,"filter":"id > 0"`+sink), lacksScope},
		{"POST /queries/shop.q/restart", "", lacksScope},
		{"POST /queries/shop.q/pause", "", `"ok":true`},
		{"POST /queries/shop.q/resume", "", lacksScope},
		{"POST /queries/shop.q/retry", "", lacksScope},
		{"DELETE /queries/shop.q", "", `"ok":true`},
		{"POST /queries", pricesSpec("hr.q", ""), resent},
		{"PUT /queries/hr.q?state=keep", pricesSpec("hr.q", `,"filter":"id > 0"`), lacksScope},
		{"psql", `CREATE OR REPLACE MATERIALIZED VIEW hr.q AS SELECT id FROM shop.prices`, lacksScope},
		{"POST /sql", `CREATE OR REPLACE VIEW shop.v AS SELECT id, 0 AS cents FROM shop.prices`, "ask an administrator"},
		{"POST /queries/hr.q/restart", "", `"ok":true`},
	} {
		n.want(shopToken, c[0], c[1], c[2])
	}
}

// auditedChanges returns the changes in the audit log, such as "sally create query q".
func (n sharedNode) auditedChanges() (changes []string) {
	for line := range strings.Lines(n.Logs.String()) {
		var fields map[string]any
		if json.Unmarshal([]byte(line), &fields) != nil || fields["action"] == nil {
			continue
		}
		words := []any{fields["token_user"], fields["action"]}
		for _, key := range []string{"query", "view", "renamed_from"} {
			if fields[key] != nil {
				words = append(words, key, fields[key])
			}
		}
		changes = append(changes, strings.TrimSpace(fmt.Sprintln(words...)))
	}
	return changes
}

func TestChangesOfQueriesAreAudited(t *testing.T) {
	t.Parallel()
	n := startSharedNode(t)
	hook := fmt.Sprintf(`,"sink":{"webhook":"http://127.0.0.1:%d/h00ksecret"}`, n.sqlPort+1)
	const apply = "POST /definitions?prefix=shop.&prune=1"
	calls := [][3]string{
		{"POST /queries/validate", pricesSpec("q", hook), ""},
		{"POST /queries", pricesSpec("q", `,"filter":"("`), ""},
		{"POST /queries", pricesSpec("q", hook), "create query q"},
		{"POST /queries", pricesSpec("q", hook), ""},
		{"PUT /queries/q?state=keep", pricesSpec("q", `,"filter":"id > 0"`+hook), "edit query q"},
		{"PUT /queries/q?state=replace", pricesSpec("q", `,"filter":"id > 1"`+hook), "replace query q"},
		{"PUT /queries/q", pricesSpec("q", `,"filter":"id > 1"`+hook), ""},
		{"PUT /queries/q", pricesSpec("q", hook), "edit query q"},
		{"PUT /queries/q?state=rebuild&allow_loss=1", pricesSpec("q", hook), "rebuild query q"},
		{"POST /queries/q/pause", "", "pause query q"},
		{"POST /queries/q/resume", "", "resume query q"},
		{"POST /queries/q/restart?allow_loss=1", "", "restart query q"},
		{"DELETE /queries/q", "", "drop query q"},
		{"PUT /queries/q", pricesSpec("q", ""), "create query q"},
		{apply + "&dry_run=1", folderWith("queries/q.json", pricesSpec("shop.a", hook)), ""},
		{apply, folderWith("queries/q.json", pricesSpec("shop.a", hook)), "create query shop.a"},
		{apply, folderWith("queries/q.json", pricesSpec("shop.b", hook)), "rename query shop.b renamed_from shop.a"},
		{apply, folderWith("a.sql", "CREATE MATERIALIZED VIEW shop.c AS TABLE shop.prices"), "drop query shop.b,create query shop.c"},
	}
	for _, call := range []string{"POST /sql", "POST /sql?format=csv", "psql"} {
		calls = append(calls, [][3]string{
			{call, `CREATE VIEW shop.v AS TABLE shop.prices; CREATE MATERIALIZED VIEW m AS TABLE shop.v`, "create view shop.v,create query m"},
			{call, `CREATE MATERIALIZED VIEW IF NOT EXISTS m AS TABLE shop.v`, ""},
			{call, `CREATE OR REPLACE MATERIALIZED VIEW m AS SELECT id FROM shop.v`, "replace query m"},
			{call, `CREATE OR REPLACE VIEW shop.v AS SELECT * FROM shop.prices WHERE id > 0`, "replace view shop.v,rebuild query m"},
			{call, `DROP VIEW shop.v CASCADE`, "drop query m,drop view shop.v"},
		}...)
	}
	var want []string
	for _, c := range calls {
		n.call(shopToken, c[0], c[1])
		for change := range strings.FieldsFuncSeq(c[2], func(r rune) bool { return r == ',' }) {
			want = append(want, "sally "+change)
		}
	}
	n.call(shopToken, "DELETE /broker/topics/shop.last", "")
	testenv.Succeeds(t, "the log has the last call", func() error { return n.Logged("shop.last") })
	if got := n.auditedChanges(); !slices.Equal(got, want) {
		t.Errorf("the audit log has\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
	if logs := n.Logs.String(); strings.Contains(logs, shopToken) || strings.Contains(logs, "h00ksecret") {
		t.Errorf("the log has a secret:\n%s", logs)
	}
}
