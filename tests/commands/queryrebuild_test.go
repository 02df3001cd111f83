package commands

import "testing"

func TestUnchangedRebuildNeedsConsentToALoss(t *testing.T) {
	t.Parallel()
	d := newDeployment(t)
	d.write("q.json", `{"name":"q","sql":"TABLE t","sink":{"topic":"sent"}}`)
	d.want(0, "INSERT", "sql", "CREATE TABLE t (v int); INSERT INTO t VALUES (7)")
	d.want(0, "", "query", "create", "-f", "DIR/q.json")
	d.await("SELECT sum(v) FROM sent", "sum\n7")
	d.want(0, "to do it anyway, use --allow-loss", "query", "edit", "q", "-f", "DIR/q.json", "--rebuild")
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
	d.want(0, "has the new spec", "query", "edit", "q", "-f", "DIR/q.json", "--replace")
	d.want(0, "", "query", "resume", "q")
	d.await("SELECT sum(v) FROM sent", "sum\n107")
}

// TestApplyHandsOverDependents: the sink of a dependent gets each row once, whichever of the two definitions change.
func TestApplyHandsOverDependents(t *testing.T) {
	t.Parallel()
	d := newDeployment(t)
	apply := func(limit, factor string) {
		d.write("all.sql", `CREATE TABLE t (v int); CREATE MATERIALIZED VIEW high AS SELECT v FROM t WHERE v > `+limit+`;
			CREATE MATERIALIZED VIEW alert WITH (sink.topic = 'sent') AS SELECT v * `+factor+` AS v FROM high;`)
		d.want(0, "", "apply", "DIR")
	}
	apply("5", "1")
	d.want(0, "INSERT", "sql", "INSERT INTO t VALUES (7), (3), (1)")
	d.await("SELECT sum(v) FROM sent", "sum\n7")
	apply("2", "1")
	d.want(0, "INSERT", "sql", "INSERT INTO t VALUES (4)")
	d.await("SELECT sum(v) FROM sent", "sum\n11")
	apply("0", "100")
	d.want(0, "INSERT", "sql", "INSERT INTO t VALUES (2)")
	d.await("SELECT sum(v) FROM sent", "sum\n211")
}
