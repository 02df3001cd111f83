package commands

import (
	"os"
	"path/filepath"
	"testing"
)

func TestRecomputedResults(t *testing.T) {
	t.Parallel()
	d := newDeployment(t)
	d.write("q.json", `{"name":"q","sql":"TABLE t"}`)
	d.want(0, "INSERT", "sql", "CREATE TABLE t (v int); INSERT INTO t VALUES (7), (8)")
	d.want(0, "", "query", "create", "-f", "DIR/q.json")
	d.await("SELECT sum(v) FROM q", "sum\n15")
	d.write("q.json", `{"name":"q","sql":"SELECT v * 100 AS v FROM t"}`)
	d.want(0, "", "query", "edit", "q", "-f", "DIR/q.json", "--replace")
	d.await("SELECT sum(v) FROM q", "sum\n1500")
	d.want(0, "7\n8\n", "query", "results", "q")
	d.want(0, "700\n800\n", "query", "results", "q", "--recomputed")
	d.want(0, "1 row", "query", "results", "q", "--recomputed", "--offset", "1", "--to", "DIR/rows.csv")
	if text, err := os.ReadFile(filepath.Join(d.dir, "rows.csv")); err != nil || string(text) != "v\r\n800\r\n" {
		t.Errorf("the file has %q, %v", text, err)
	}
	d.want(2, "does not go with", "query", "results", "q", "--recomputed", "--follow")
}
