package postgres

import (
	"strings"
	"testing"
)

func TestSubscription(t *testing.T) {
	t.Parallel()
	c := connect(t, start(t, "").url(""))
	rows := c.want(createTotals+`; DECLARE c CURSOR WITH HOLD FOR SELECT * FROM subscribe(totals); FETCH ALL c`,
		`[[upsert ["east"]  east 5] [upsert ["west"]  west 7] [consistent  `)
	offset := strings.Fields(rows[strings.Index(rows, "consistent"):])[1]
	c.want(`DELETE FROM orders WHERE id = 1; COMMIT; FETCH 100 c`, `[[delete ["east"]  east ] [consistent  `)
	c.want(`INSERT INTO orders VALUES (3, 'west', 1); COMMIT; FETCH c`, `[[upsert ["west"]  west 8]]`)
	c.want(`PREPARE resume AS SELECT leat_change, upper(s.region), sum FROM subscribe(totals, $1) s
		WHERE leat_offset IS NULL LIMIT 2; EXECUTE resume('`+offset+`')`, `[[delete EAST ] [upsert WEST 8]]`)
	c.want(`EXECUTE resume('soon')`, "22023")
	c.want(`CREATE MATERIALIZED VIEW odd AS SELECT DISTINCT amount * '-Infinity'::float8 FROM orders;
		DECLARE o CURSOR WITH HOLD FOR SELECT * FROM subscribe(odd); MOVE ALL o; DELETE FROM orders; COMMIT; FETCH o`,
		`[[delete ["-Inf"]  -Infinity]]`)
	c.want(`DECLARE z CURSOR FOR SELECT 1 FROM subscribe(totals) LIMIT 0; FETCH ALL z`, "[]")
	c.want(`SELECT * FROM subscribe(orders)`, "42809")
	for _, refused := range []string{
		`SELECT count(*) FROM subscribe(totals)`, `SELECT * FROM subscribe(totals) ORDER BY 1`,
		`SELECT * FROM subscribe(totals), orders`, `INSERT INTO orders SELECT 1 FROM subscribe(totals)`,
		`CREATE VIEW v AS SELECT * FROM subscribe(totals)`, `CREATE MATERIALIZED VIEW v AS SELECT * FROM subscribe(totals)`,
	} {
		c.want(refused, "0A000")
	}
	c.want(`DECLARE d CURSOR FOR SELECT * FROM subscribe(totals); MOVE ALL d; DROP MATERIALIZED VIEW totals; FETCH d`, "42704")
	c.want(`CREATE MATERIALIZED VIEW totals AS SELECT region, sum(id) FROM orders GROUP BY 1; EXECUTE resume('`+offset+`')`,
		"55000")
}

// TestSlowSubscribers is not parallel, because it measures the process. Each subscriber is owed 200 MB.
func TestSlowSubscribers(t *testing.T) {
	n := start(t, "")
	fetching, copying := connect(t, n.url("")), connect(t, n.url(""))
	fetching.want(createTotals, "[]")
	const wide = `SELECT leat_change, repeat(left(region, 1), 50000) FROM subscribe(totals)`
	before := usedMemory()
	fetching.want(`DECLARE c CURSOR WITH HOLD FOR `+wide, "[]")
	must(copying.Conn().Write(encode(`COPY (` + wide + `) TO STDOUT`)))
	copying.await("consistent")
	fetching.want(`INSERT INTO orders SELECT i, 'z' || i, 1 FROM generate_series(3, 4000) i; COMMIT; SELECT count(*) FROM totals`, "4000")
	copying.await("zzz")
	fetching.want(`MOVE ALL c; FETCH c`, "zzz")
	if used := usedMemory() - before; used > 32<<20 {
		t.Errorf("the view and two subscribers that do not read use %d MiB", used>>20)
	}
	must(0, copying.Conn().Close())
}
