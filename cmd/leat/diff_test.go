package main

import (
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
