package main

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

	// A pending rebuild makes a run repeat the steps of all that the view reads.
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
	d.write("topics/old.json", `{"partitions": 32}`)
	d.want(4, "alter topic old", "diff", "DIR")
}

func TestExportWithLimitedToken(t *testing.T) {
	t.Parallel()
	server := launchWith(t, t.TempDir(), []string{"LEAT_TOKENS=root:team@admin=shop."}).Ready(t)
	d := deployment{t, t.TempDir(), map[string]string{"LEAT_SERVER": server, "LEAT_TOKEN": "root"}}
	d.want(0, "", "sql", ordersFile+`CREATE TABLE pay (v int); CREATE MATERIALIZED VIEW other AS TABLE pay;
		CREATE TABLE shop.alias (v int) WITH (topic = 'pay'); CREATE MATERIALIZED VIEW shop.reads AS TABLE pay;
		CREATE MATERIALIZED VIEW shop.writes WITH (sink.topic = 'out') AS TABLE shop.orders`)
	if got := leat(t.Context(), "", d.environment, "export", t.TempDir(), "--prefix", "shop."); got.err != "" {
		t.Errorf("an export with all rights prints %s", got.err)
	}
	d.environment["LEAT_TOKEN"] = "team"
	d.want(0, "leaves out 3 of the tables and queries", "export", "DIR/all", "--prefix", "shop.")
	d.want(0, "the token is limited", "export", "DIR/one", "--prefix", "shop.orders")
}
