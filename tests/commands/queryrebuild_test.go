package commands

import "testing"

func TestUnchangedRebuildNeedsConsentToALoss(t *testing.T) {
	t.Parallel()
	d := newDeployment(t)
	d.write("q.json", `{"name":"q","sql":"TABLE t","sink":{"topic":"sent"}}`)
	d.want(0, "INSERT", "sql", "CREATE TABLE t (v int); INSERT INTO t VALUES (7)")
	d.want(0, "", "query", "create", "-f", "DIR/q.json")
	d.await("SELECT sum(v) FROM sent", "sum\n7")
	d.want(0, "to rebuild it anyway, add --allow-loss", "query", "edit", "q", "-f", "DIR/q.json", "--rebuild")
	d.want(0, "a second time", "query", "edit", "q", "-f", "DIR/q.json", "--rebuild", "--allow-loss")
	d.await("SELECT sum(v) FROM sent", "sum\n14")
}

func TestReplaceRepeatsNoRow(t *testing.T) {
	t.Parallel()
	d := newDeployment(t)
	d.write("q.json", `{"name":"q","sql":"TABLE t","sink":{"topic":"sent"}}`)
	d.want(0, "INSERT", "sql", "CREATE TABLE t (v int); INSERT INTO t VALUES (7)")
	d.want(0, "", "query", "create", "-f", "DIR/q.json")
	d.await("SELECT sum(v) FROM sent", "sum\n7")
	d.want(0, "is not being rebuilt", "query", "edit", "q", "-f", "DIR/q.json", "--replace")
	d.want(0, "", "query", "pause", "q")
	d.want(0, "INSERT", "sql", "INSERT INTO t VALUES (1)")
	d.write("q.json", `{"name":"q","sql":"SELECT v * 100 AS v FROM t","sink":{"topic":"sent"}}`)
	d.want(0, "is being replaced", "query", "edit", "q", "-f", "DIR/q.json", "--replace")
	d.want(0, "", "query", "resume", "q")
	d.await("SELECT sum(v) FROM sent", "sum\n107")
}
