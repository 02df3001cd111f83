package commands

import "testing"

func TestExportOfAViewWhoseTableHasGainedAColumn(t *testing.T) {
	t.Parallel()
	const view = "CREATE VIEW v (id, allowed) AS\nSELECT *, 500 FROM t;\n"
	d, empty := newDeployment(t), newDeployment(t)
	empty.dir = d.dir
	d.want(0, "ALTER TABLE", "sql", "CREATE TABLE t (id int); "+view+"ALTER TABLE t ADD discount int")
	d.want(0, "", "export", "DIR")
	d.want(0, "no changes", "diff", "DIR")
	empty.want(0, "applied", "apply", "DIR")
	empty.want(0, "id,allowed\n1,500\n", "sql", "-o", "csv", "INSERT INTO t VALUES (1, 3); TABLE v")
	d.write("sql/v.sql", view)
	d.want(4, `warning: view "v" has the same SELECT as before, but now refers to other columns`, "diff", "DIR")
}
