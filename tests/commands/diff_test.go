package commands

import (
	"fmt"
	"strings"
	"testing"
)

func TestDiffAfterNewField(t *testing.T) {
	t.Parallel()
	d := newDeployment(t)
	d.want(0, "", "topic", "create", "clicks", "--partitions", "1")
	d.want(0, "", "produce", "clicks", `{"page":"a","userId":1}`)
	d.want(0, "", "sql", `CREATE VIEW pages AS SELECT page FROM clicks;
		CREATE MATERIALIZED VIEW n AS SELECT count(page) FROM clicks`)
	d.want(0, "", "export", "DIR")
	d.want(0, "", "produce", "clicks", `{"ad":"spring","userId":2,"page":"b"}`)
	d.want(0, "lacks (ad); SQL can read them here", "diff", "DIR")

	// While a rebuild is pending, apply repeats the steps for everything that the view reads.
	d.want(0, "", "query", "pause", "n")
	d.write("sql/n.sql", "CREATE MATERIALIZED VIEW n AS SELECT max(page) FROM clicks")
	d.want(0, "applied 1", "apply", "DIR")
	d.want(0, "no changes", "apply", "DIR")
	d.want(0, "spring", "sql", "SELECT max(ad) FROM clicks")

	exported := d.files("sql")["clicks.sql"]
	for _, edited := range []string{
		strings.Replace(exported, "bigint", "numeric", 1),
		strings.Replace(exported, "text", "text NOT NULL", 1),
		strings.Replace(exported, "text", "text,\n  more text", 1),
		`CREATE TABLE clicks (page text, "userId" bigint)`,
	} {
		d.write("sql/clicks.sql", edited)
		d.want(4, "lacks (ad); declaring the table hides them", "diff", "DIR")
	}
}

func TestDiffChecksLimits(t *testing.T) {
	t.Parallel()
	d := newDeployment(t)
	d.want(0, "", "sql", "CREATE TABLE old (v int)")
	for i := range 78 { // they leave room for 31 partitions
		d.write(fmt.Sprintf("topics/t%d.json", i), `{"partitions": 256}`)
	}
	const total = "limit of 20000"
	for _, c := range []struct{ path, text, problem string }{
		{"topics/new.json", `{"partitions": 32}`, total},
		{"topics/old.json", `{"partitions": 33}`, total},
		{"a.sql", "CREATE TABLE fresh (v int) WITH (partitions = 32)", total},
		{"a.sql", "CREATE TABLE old (v int) WITH (partitions = 33)", total},
		{"queries/q.json", `{"name": "q", "source": {"topic": "t0"}, "sink": {"topic": "out"}}`, total},
		{"a.sql", "CREATE TABLE old (v int) WITH (partitions = 257)", "DIR/a.sql:1: "},
	} {
		d.write(c.path, c.text)
		d.want(1, c.problem, "diff", "DIR")
		d.write(c.path, "")
	}
	d.write("topics/old.json", `{"partitions": 33}`)
	d.want(1, "quota_exceeded", "apply", "DIR")
	d.write("topics/old.json", `{"partitions": 32}`)
	d.want(4, "create topic t0\n", "diff", "DIR")
	d.want(4, "alter topic old", "diff", "DIR")
}

func TestExportWithLimitedToken(t *testing.T) {
	t.Parallel()
	server := launchWith(t, t.TempDir(), []string{"LEAT_TOKENS=root:team@admin=shop."}).Ready(t)
	d := deployment{t, t.TempDir(), map[string]string{"LEAT_SERVER": server, "LEAT_TOKEN": "root"}}
	d.want(0, "", "sql", ordersFile+`CREATE TABLE pay (v int); CREATE MATERIALIZED VIEW other AS TABLE pay;
		CREATE TABLE shop.alias (v int) WITH (topic = 'pay'); CREATE MATERIALIZED VIEW shop.reads AS TABLE pay;
		CREATE MATERIALIZED VIEW shop.writes WITH (sink.topic = 'out') AS TABLE shop.orders`)
	if got := leat(t, "", d.environment, "export", t.TempDir(), "--prefix", "shop."); got.err != "" {
		t.Errorf("an export with all rights prints %s", got.err)
	}
	d.environment["LEAT_TOKEN"] = "team"
	d.want(0, "leaves out 3 of the tables and queries", "export", "DIR/all", "--prefix", "shop.")
	d.want(0, "the token is limited", "export", "DIR/one", "--prefix", "shop.orders")
}

func TestApplySchemaFiles(t *testing.T) {
	t.Parallel()
	d := newDeployment(t)
	const (
		money = `syntax = "proto3"; message Money { int64 cents = 1; }`
		user  = `{"type": "record", "name": "User", "namespace": "a", "fields": [{"name": "home", "type": "Place"}]}`
	)
	d.write("subjects/orders-value.proto", `syntax = "proto3"; import "lib/price.proto";
			import "google/protobuf/timestamp.proto"; message Order { Price price = 1; google.protobuf.Timestamp at = 2; }`,
		"subjects/lib/price.proto", `syntax = "proto3"; import "money.proto"; message Price { Money net = 1; }`,
		"subjects/lib/money.proto", money, "subjects/users-value.AVSC", "\ufeff// a comment\r\n"+user,
		"subjects/lib/place.avsc", `{"type": "enum", "name": "a.Place", "symbols": ["here"]}`,
		"topics/orders.jsonc", "{} // a comment", "topics/users.json", "{}",
		"queries/q.jsonc", `{"name": "q", /* a comment */ "sql": "SELECT home FROM users"}`,
		"a.sql", "CREATE VIEW prices AS SELECT price FROM orders")
	d.want(0, "applied 6", "apply", "DIR")
	if got := leat(t, "", d.environment, "diff", d.dir, "--prune"); got.out+got.err != "no changes\n" {
		t.Errorf("diff prints %s%s", got.out, got.err)
	}
	before := d.files(".")
	for _, c := range []struct {
		path, text, want string
		exit             int
	}{
		{"subjects/users-value.AVSC", strings.Replace(user, "Place", "int", 1), "incompatible", 1},
		{"subjects/x.avsc", "{", "DIR/subjects/x.avsc:1: ", 1},
		{"subjects/lib/money.proto", "", `imports "money.proto", which is not in the folder`, 1},
		{"subjects/lib/money.proto", `import "orders-value.proto";`, "import each other", 1},
		{"subjects/orders-value.avsc", user, "is also defined in", 1},
		{"subjects/lib/unused.proto", money, "no schema imports it", 0},
		{"topics/users.jsonc", `{"partitions": 2}`, "is also defined in topics/users.json", 1},
		{"topics/x.yaml", "partitions: 2", `"topics/x.yaml" is left out`, 0},
		{"x.proto", money, `"x.proto" is left out`, 0},
		{"x.jsonc", "{}", `"x.jsonc" is left out`, 0},
		{".x.sql", "CREATE SCHEMA x", "because it is hidden", 0},
	} {
		d.write(c.path, c.text)
		d.want(c.exit, c.want, "diff", "DIR")
		d.write(c.path, before[c.path])
	}
	d.write("subjects/lib/money.proto", strings.Replace(money, "}", "string unit = 2; }", 1))
	d.want(0, "alter subject orders-value\napplied 1", "apply", "DIR")
	d.write("subjects/lib/money.proto", money)
	d.want(0, "version 2 stays the newest", "diff", "DIR")
	d.write("notes.txt", "text")
	for _, command := range []string{"diff", "apply"} {
		if got := leat(t, "", d.environment, command, d.dir, "-o", "json"); !strings.Contains(got.out, "notes.txt") {
			t.Errorf("%s prints %s", command, got.out)
		}
	}
	d.want(0, "", "export", "DIR/.out")
	newDeployment(t).want(0, "applied", "apply", d.dir+"/.out")
}

func TestDiffIsEmptyAfterAnUnchangedEdit(t *testing.T) {
	t.Parallel()
	d := newDeployment(t)
	d.environment["EDITOR"] = "true"
	d.write("a.sql", heatTable+"CREATE MATERIALIZED VIEW hot AS SELECT v FROM heat WHERE v > 90")
	d.want(0, "applied", "apply", "DIR")
	for _, flag := range []string{"--rebuild=false", "--rebuild"} {
		d.want(0, "", "query", "edit", "hot", flag)
		d.want(0, "no changes", "diff", "DIR")
	}
}
