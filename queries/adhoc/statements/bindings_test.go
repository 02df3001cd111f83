package statements

import (
	"strings"
	"testing"
	"testing/synctest"
)

func withOrders(t *testing.T, name string, test func(*node)) {
	t.Run(name, func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			n := start(t, Limits{})
			n.want(`CREATE TABLE o (id int PRIMARY KEY, buyer int); INSERT INTO o VALUES (1, 7), (2, 8);
				CREATE TABLE b (buyer int PRIMARY KEY, credit int); INSERT INTO b VALUES (7, 500), (8, 400);
				CREATE TABLE c (credit int, grade text); INSERT INTO c VALUES (500, 'good')`, "INSERT 0 1")
			test(n)
		})
	})
}

func (n *node) answer(script string) string {
	n.t.Helper()
	text, err := n.outcome(n.t.Context(), Request{SQL: script})
	if err != nil {
		n.t.Fatalf("%s: %v", script, err)
	}
	return text
}

// TestViewsKeepTheirMeaning adds a column to o. The view, a query over it, and a view made from SHOW CREATE all have to
// give the rows from before.
func TestViewsKeepTheirMeaning(t *testing.T) {
	t.Parallel()
	const both = " FROM o JOIN b USING (buyer)"
	for _, c := range []struct{ view, column, shown string }{
		{"AS SELECT id, credit" + both, "other", "SELECT id, credit FROM"},
		{"AS SELECT id, credit /* é */, 2*credit AS d" + both, "credit", "b.credit /* é */, 2* b.credit AS"},
		{"AS SELECT buyer FROM b WHERE EXISTS (SELECT FROM o WHERE id * 500 = credit)", "credit", "= b.credit"},
		{"AS SELECT x FROM b, LATERAL (SELECT credit + id AS x FROM o) s", "credit", "b.credit + id"},
		{"AS SELECT sum(credit) OVER w" + both + " WINDOW w AS (ORDER BY credit)", "credit", "BY b.credit"},
		{"AS WITH s AS (TABLE o) SELECT credit FROM s JOIN b USING (buyer)", "credit", "b.credit"},
		{"AS SELECT count(*), id / 10 AS tens FROM o GROUP BY tens", "tens", "GROUP BY 2"},
		{"AS SELECT id FROM (SELECT o.*" + both + " ORDER BY credit LIMIT 1) s", "credit", "BY b.credit"},
		{"(id, buyer, allowed) AS SELECT o.*, b.credit" + both, "other", "o.id, o.buyer, b.credit"},
		{"(other) AS TABLE o", "other", "SELECT o.id, o.buyer FROM o"},
		{"AS SELECT z FROM (SELECT*" + both + ") s (x, y, z)", "other", "SELECT o.buyer, o.id, b.credit, o.other FROM"},
		{"AS WITH s (x, y, z) AS (SELECT *, 5 FROM o) SELECT z FROM s", "other", "o.id, o.buyer, 5"},
		{"AS SELECT o.*, credit" + both + " ORDER BY 3 LIMIT 1", "other", "o.buyer, credit"},
		{"AS SELECT o.*, b.credit" + both, "credit", "o.buyer, b.credit"},
		{"AS SELECT *" + both, "credit", "o.buyer, o.id, b.credit"},
		{"AS SELECT *, count(*) FROM (TABLE o) s GROUP BY id, buyer", "other", "s.id, s.buyer, count"},
		{"AS TABLE b UNION ALL TABLE o", "other", "ALL SELECT o.id, o.buyer FROM o"},
		{"AS SELECT credit FROM b WHERE (1, buyer) IN (SELECT * FROM o)", "other", "o.id, o.buyer FROM"},
		{"AS SELECT id FROM o WHERE ROW(o.*) = (1, 7)", "other", "(o.id, o.buyer)"},
		{"AS SELECT * FROM o NATURAL JOIN b WHERE id > 0", "credit", "o JOIN b USING (buyer) WHERE"},
		{"AS SELECT * FROM o NATURAL FULL JOIN (TABLE b) s", "credit", "o FULL JOIN (TABLE b) s USING (buyer)"},
		{"AS SELECT id, grade FROM o NATURAL JOIN c", "credit", "JOIN c ON true"},
		{"AS SELECT *" + both + " LEFT JOIN c USING (credit) WHERE credit > 0", "credit", "ON b.credit = c.credit WHERE"},
	} {
		withOrders(t, c.view, func(n *node) {
			want := n.answer("CREATE VIEW v " + c.view + "; CREATE MATERIALIZED VIEW m AS TABLE v; TABLE m ORDER BY 1")
			n.answer("ALTER TABLE o ADD " + c.column + " int; UPDATE o SET " + c.column + " = id")
			n.want("TABLE v ORDER BY 1", want)
			n.want("TABLE m ORDER BY 1", want)
			_, shown, _ := strings.Cut(n.answer("SHOW CREATE VIEW v"), "CREATE VIEW v ")
			if !strings.Contains(shown, c.shown) {
				n.t.Errorf("SHOW CREATE has %q, want it to contain %q", shown, c.shown)
			}
			n.wantNamed(Request{SQL: "SELECT definition FROM pg_views WHERE viewname = 'v'"}, c.shown)
			n.want("CREATE VIEW again "+shown+"; TABLE again ORDER BY 1", want)
			n.want("DROP VIEW again; DROP TABLE o", "2BP01 at o")
		})
	}
}

func TestStarFollowsItsTables(t *testing.T) {
	t.Parallel()
	for view, want := range map[string]string{
		"AS TABLE o":                    "1|3",
		"(x) AS TABLE o":                "1|3",
		"AS SELECT *, 5 AS five FROM o": "1|3|5",
		"AS SELECT * FROM o, c":         "1|3|500|good",

		"AS TABLE o EXCEPT SELECT * FROM o WHERE id > 1":                           "1|3",
		"AS SELECT *, 5 AS n FROM o UNION ALL SELECT x.*, 6 FROM o x WHERE id > 1": "1|3|5",
	} {
		withOrders(t, view, func(n *node) {
			shown := n.answer("CREATE VIEW v " + view + "; SHOW CREATE VIEW v")
			n.want("ALTER TABLE o ADD other int, DROP buyer; UPDATE o SET other = 3; TABLE v ORDER BY 1 LIMIT 1", want)
			n.want("SHOW CREATE VIEW v", shown)
		})
	}
}

func TestChangeThatWouldRedirectANameIsRefused(t *testing.T) {
	t.Parallel()
	for view, change := range map[string]string{
		"VIEW v (x, y) AS SELECT *, 5 FROM o":                     "DROP buyer",
		"VIEW v (x, y) AS TABLE o":                                "DROP buyer, ADD other int",
		"VIEW v AS SELECT (SELECT max(id + buyer) FROM o) FROM b": "DROP buyer",
		"VIEW v AS SELECT id FROM o NATURAL JOIN b":               "DROP buyer",
		"VIEW v AS SELECT z FROM (o CROSS JOIN c) j (x, y, z)":    "ADD other int",
		"VIEW v AS SELECT credit FROM o, (TABLE c)":               "ADD credit int",
		"MATERIALIZED VIEW v (x, y, z) AS SELECT *, 5 FROM o":     "ADD other int",
		"MATERIALIZED VIEW v AS SELECT id FROM o NATURAL JOIN b":  "ADD credit int",
	} {
		withOrders(t, view, func(n *node) {
			n.answer("CREATE " + view)
			n.wantNamed(Request{SQL: "ALTER TABLE o " + change}, "2BP01", `view "v"`)
		})
	}
}

// TestRowOfAMaterializedViewFollowsItsTable: a * in a row redirects no name, so it does not block a change.
func TestRowOfAMaterializedViewFollowsItsTable(t *testing.T) {
	t.Parallel()
	withOrders(t, "comparison", func(n *node) {
		n.want(`CREATE MATERIALIZED VIEW v AS SELECT x.id FROM o x JOIN o y ON x.id = y.id WHERE ROW(x.*) = ROW(y.*);
			TABLE v ORDER BY 1`, "1; 2")
		n.want("ALTER TABLE o ADD other int; UPDATE o SET other = 3 WHERE id = 1; TABLE v", "1")
		n.want("ALTER TABLE o DROP other; TABLE v ORDER BY 1", "1; 2")
	})
}

func TestViewOverAReplacedView(t *testing.T) {
	t.Parallel()
	withOrders(t, "column list", func(n *node) {
		const inner, outer = "CREATE OR REPLACE VIEW w AS SELECT ", "CREATE OR REPLACE VIEW v (x, y) AS TABLE w"
		n.want(inner+"1 AS a, 2 AS b; "+outer+"; TABLE v", "1|2")
		n.want(inner+"1 AS a, 2 AS renamed; TABLE v", "1|2")
		n.want(inner+"2 AS b, 1 AS a; TABLE v", "1|2")
		n.wantNamed(Request{SQL: inner + "2 AS b, 3 AS c", AllowLoss: true}, `view "v" does not work`)
		n.wantNamed(Request{SQL: "SHOW CREATE VIEW v"}, `-- This view has to be replaced: column "a" does not exist`)
		n.wantNamed(Request{SQL: outer}, "now refers to other columns")
		n.want("TABLE v", "2|3")
		n.want(outer, "CREATE VIEW")
	})
}

func TestViewWithoutRoomForBindingsGetsAWarning(t *testing.T) {
	t.Parallel()
	withOrders(t, "comment", func(n *node) {
		padding, sum := strings.Repeat("x", 254<<10), strings.Repeat("credit + ", 50)
		n.wantNamed(Request{SQL: "CREATE VIEW v AS SELECT /*" + padding + "*/ " + sum + "id FROM o, c"}, "too large")
		n.want("TABLE v ORDER BY 1", "25001; 25002")
	})
}

func TestOutdatedMaterializedViewBlocksNoChange(t *testing.T) {
	t.Parallel()
	withOrders(t, "column list", func(n *node) {
		n.want(`CREATE VIEW w AS SELECT id FROM o;
			CREATE MATERIALIZED VIEW m (x, y) AS SELECT *, 5 FROM w; SELECT sum(y) FROM m`, "10")
		const outdated = "keeps running with the earlier one"
		n.wantNamed(Request{SQL: "CREATE OR REPLACE VIEW w AS TABLE o", AllowLoss: true}, outdated)
		n.wantNamed(Request{SQL: "ALTER TABLE o ADD other int"}, outdated)
	})
}
