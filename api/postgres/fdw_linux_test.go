package postgres

import (
	"fmt"
	"net"
	"testing"

	"leat/internal/testenv"
)

// TestForeignDataWrapper reads Leat through postgres_fdw.
func TestForeignDataWrapper(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	pg, n := connect(t, testenv.StartPostgres(t, "fsync=off").Address), start(t, "")
	if pg.ask(`SELECT count(*) FROM pg_available_extensions WHERE name = 'postgres_fdw'`) != "[[1]]" {
		testenv.Missing(t, "postgres_fdw", "apt-get install -y postgresql")
	}
	leat := connect(t, n.url(""))
	leat.want(createTotals+`; CREATE TABLE shop.items (id int PRIMARY KEY, name varchar(9) NOT NULL, price numeric(8,2),
			seen timestamptz, tags text[], more jsonb, span interval);
		INSERT INTO shop.items SELECT i, 'n''\' || i, i / 4.0, '2026-01-05 09:00+01', '{a,b}', '{"a":1}', '1 day'
			FROM generate_series(1, 250) i`, "[]")
	host, port, _ := net.SplitHostPort(n.address)
	pg.want(fmt.Sprintf(`CREATE EXTENSION postgres_fdw; SET timezone = UTC;
		CREATE SERVER leat FOREIGN DATA WRAPPER postgres_fdw OPTIONS (host '%s', port '%s', dbname 'leat');
		CREATE USER MAPPING FOR CURRENT_USER SERVER leat;
		IMPORT FOREIGN SCHEMA public EXCEPT (other) FROM SERVER leat INTO public;
		IMPORT FOREIGN SCHEMA shop LIMIT TO (items) FROM SERVER leat INTO public OPTIONS (import_default 'true')`,
		host, port), "[]")
	for _, c := range [][2]string{
		{`TABLE totals ORDER BY region`, "[[east 5] [west 7]]"},
		{`SELECT * FROM items WHERE id = 2`, `[[2 n'\2 0.50 2026-01-05 08:00:00+00 {a,b} {"a": 1} 1 day]]`},
		{`SELECT id FROM items WHERE name LIKE '%\\1_' AND price > 4.5 AND id IN (18, 19) AND seen > '2026-01-01'
			AND more ->> 'a' = '1' AND 'a' = ANY (tags) AND name <> 'it''s'`, "[[19]]"},
		{`SELECT id FROM items ORDER BY price DESC LIMIT 1 OFFSET 1`, "[[249]]"},
		{`SELECT count(*), count(DISTINCT id % 2), sum(id) FILTER (WHERE id < 3), max(price) FROM items`, "[[250 2 3 62.50]]"},
		{`SELECT region, sum(price) FROM orders JOIN items USING (id) GROUP BY 1 HAVING sum(amount) > 5`, "[[west 0.50]]"},
		{`SELECT count(o), count(i) FROM orders o FULL JOIN items i USING (id)`, "[[2 250]]"},
		{`SELECT (SELECT amount FROM orders WHERE id = k) FROM generate_series(1, 2) k`, "[[5] [7]]"},
		// The cursor is read again after several fetches.
		{`SELECT (SELECT count(*) FROM items WHERE id + random() / 2 > k) FROM unnest('{0.9, 200.9}'::float8[]) k`, "[[250] [50]]"},
		{`BEGIN; SAVEPOINT a; SELECT 1 / (id - 1) FROM orders`, "22012"},
		{`ROLLBACK TO a; SELECT count(*) FROM orders`, "[[2]]"},
		{`RELEASE a; COMMIT; BEGIN; TABLE orders; ROLLBACK`, "[]"},
		{`INSERT INTO orders VALUES (3, 'east', 1); UPDATE orders SET amount = 2 WHERE id = 3`, "[]"},
		{`SELECT sum FROM totals WHERE region = 'east'`, "[[7]]"},
		{`BEGIN; DELETE FROM orders; INSERT INTO orders VALUES (9, 'east', 1); ROLLBACK; SELECT sum(id) FROM orders`, "[[6]]"},
		{`BEGIN; INSERT INTO orders VALUES (4, 'west', 1); SAVEPOINT a; INSERT INTO orders VALUES (5, 'west', 1), (1, '', 1)`, "23505"},
		{`ROLLBACK TO a; COMMIT; SELECT sum(id) FROM orders`, "[[10]]"},
		{`ANALYZE items; SELECT reltuples FROM pg_class WHERE relname = 'items'`, "[[250]]"},
		{`BEGIN ISOLATION LEVEL SERIALIZABLE; TABLE orders`, "has to be READ ONLY"},
	} {
		pg.want(c[0], c[1])
	}
}
