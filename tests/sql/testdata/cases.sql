-- Statements that the generator does not make, or seldom. See TestCases.
CREATE TABLE a (id int PRIMARY KEY, x int, s text, n numeric, d date, v interval, l int[], j jsonb);
CREATE TABLE b (id int, x int, f float8);
CREATE TABLE nothing (x int);
CREATE TABLE nobody (x int PRIMARY KEY);
INSERT INTO a VALUES (1, 1, 'p', 1.0, '2024-01-31', '1 mon', '{3,1,2}', '{"k":[2,1]}'),
  (2, 0, 'q', 1.00, '2024-01-31', '30 days', '{}', '{"k":[]}'), (3, NULL, NULL, NULL, NULL, NULL, NULL, NULL),
  (4, 2, 'p', 2.50, '2024-03-01', '1 hour', '{5,NULL}', '{"m":1}');
INSERT INTO b VALUES (1, 1, 1), (1, 1, 1), (2, NULL, 'NaN'), (5, 0, 0.5), (NULL, 2, NULL);
CREATE VIEW named (k, y) AS SELECT id, x + 1 FROM a;

-- Names
SELECT 1 + 1, 'a' AS t, NULL AS u, 1::int8, CASE WHEN true THEN 1 END, (SELECT * FROM nothing), exists(TABLE b);
SELECT public.a.id, q.* FROM public.a, named q (r) WHERE r = a.x;
SELECT * FROM a NATURAL FULL JOIN b;
SELECT u.id, b.f FROM a RIGHT JOIN b USING (id) AS u;
SELECT z.p, z.f FROM (a JOIN b USING (id, x)) z (p);
SELECT -id AS x FROM a ORDER BY x;
SELECT x % 2 AS x, count(*) FROM a GROUP BY x;
SELECT id AS "a.b", x AS "a b", s AS "(key)", n AS window_start FROM a GROUP BY 1, 2, 3, 4;

-- Groups
SELECT 1 AS one, sum(1) OVER () FROM a GROUP BY ROLLUP (1);
SELECT count(*), sum(x), avg(x), array_agg(x), bool_or(x > 0), count(DISTINCT x) AS d, stddev(x) FROM nobody;
SELECT count(*), sum(x), array_agg(x) FROM nothing;
SELECT 1 AS one FROM nothing HAVING true;
SELECT count(*) FROM nothing GROUP BY x;
SELECT count(*) FROM a HAVING false;
SELECT a.id, s, (SELECT count(*) FROM b WHERE b.x = a.x) FROM a LEFT JOIN b USING (id) GROUP BY a.id;
SELECT s, (SELECT max(a.id) + min(b.id) FROM b) AS m FROM a GROUP BY s;
SELECT s FROM a GROUP BY s HAVING exists(SELECT FROM b WHERE b.id = sum(a.id));
SELECT (SELECT count(*) FROM b WHERE b.id = a.id) AS c, count(*) FROM a GROUP BY 1;
SELECT s, x, grouping(s, x), count(*), sum(x) FROM a GROUP BY CUBE (s, x);
SELECT x, count(*) FROM nothing GROUP BY GROUPING SETS (x, (), ());
SELECT 1 AS one, count(*) + 1 AS c FROM a GROUP BY ROLLUP (1);
SELECT n::text AS t FROM (SELECT DISTINCT n FROM a WHERE n > 2) q;
SELECT f, f / 2 AS half, count(*) FROM b GROUP BY f;

-- Subqueries
SELECT id, exists(TABLE nobody), exists(SELECT FROM nobody WHERE a.x > 0) AS e, (SELECT count(*) FROM nobody) FROM a;
SELECT id, CASE WHEN id > 1 THEN (SELECT f FROM b WHERE b.id = a.id) END FROM a;
SELECT id, CASE WHEN x <> 0 THEN (SELECT 6 / a.x) END FROM a;
SELECT id, (SELECT a.x FROM a o WHERE o.id = a.id + 2), (SELECT 7 FROM a o WHERE o.id = a.x) AS c FROM a;
SELECT id, (SELECT max(o.d + a.v) FROM a o), (SELECT min(a.n::text || o.s) FROM a o) FROM a;
SELECT id, x IN (SELECT x FROM b) AS p, x NOT IN (TABLE nothing) AS q, x > ALL (SELECT id FROM b WHERE id < 2) AS r FROM a;
SELECT id FROM a WHERE (id, x) NOT IN (SELECT id, x FROM b WHERE id > 0);
SELECT id FROM a WHERE (id, x) >= (SELECT id, x FROM a WHERE id = 2);
SELECT id FROM a WHERE x NOT IN (SELECT x FROM b WHERE b.id = a.id);
SELECT id, array(SELECT b.id FROM b WHERE b.x <= a.x ORDER BY b.id DESC) FROM a;
SELECT id, (WITH c AS (SELECT x FROM b WHERE b.id >= a.id) SELECT count(*) FROM c FULL JOIN c e USING (x)) FROM a;
SELECT a.id, b.f FROM a LEFT JOIN b ON b.id = (SELECT min(id) FROM b o WHERE o.id > a.id);
SELECT id, q.* FROM a LEFT JOIN LATERAL (SELECT a.x + 1 AS y UNION SELECT x FROM b WHERE b.id = a.id) q ON y > 1;
SELECT id, y FROM a, LATERAL (VALUES (a.x), (a.id), (9)) q (y);
SELECT a.id, one, z FROM a LEFT JOIN (SELECT id, 1 AS one, coalesce(x, 9) AS z FROM b) q USING (id);
SELECT * FROM (SELECT max(x) FROM nothing) p FULL JOIN (SELECT min(x) FROM nothing) q ON max = min;
SELECT id FROM a WHERE x <> 0 AND 4 / x > 1;

-- Order
SELECT s, last_value(id) OVER (PARTITION BY s) FROM (SELECT * FROM a ORDER BY s, id DESC) q;
SELECT DISTINCT ON (grouping(x)) x FROM a GROUP BY CUBE (x) ORDER BY grouping(x), x;
SELECT string_agg(id::text, ',') FROM (SELECT id FROM a ORDER BY x DESC) q;
SELECT * FROM (SELECT id FROM a ORDER BY x NULLS FIRST) q LIMIT 2;
SELECT array_agg(column1) FROM (VALUES (3), (1), (2)) q;
SELECT id, array_agg(e * 2) FROM a, unnest(l) e GROUP BY id;
SELECT e, row_number() OVER () FROM unnest(array['z', 'a', 'm']) e;
SELECT id FROM a ORDER BY id DESC OFFSET 1;
SELECT x FROM b ORDER BY x FETCH FIRST 2 ROWS WITH TIES;
SELECT count(*) FROM (TABLE b LIMIT 2) q;
SELECT id FROM a LIMIT 0;
SELECT DISTINCT ON (s) s, id FROM a ORDER BY s, id DESC;
SELECT x FROM b EXCEPT ALL SELECT x FROM a UNION ALL SELECT '7' ORDER BY 1;

-- Window functions and sets
SELECT * FROM (SELECT x, rank() OVER (ORDER BY x), count(*) OVER (ORDER BY x) FROM b) q WHERE rank <= 2;
SELECT * FROM (SELECT x, rank() OVER (ORDER BY x) FROM b) q WHERE rank = 2;
SELECT s, sum(sum(id)) OVER (w ORDER BY s), ntile(2) OVER (ORDER BY s) FROM a GROUP BY s WINDOW w AS ();
SELECT id, count(*) OVER (ORDER BY d DESC RANGE '1 mon 1 day' PRECEDING) FROM a;
SELECT id, unnest(l), generate_series(1, 2) FROM a;
SELECT generate_series(1, generate_series(1, 3));
SELECT * FROM unnest('{1,2,3}'::int[], array['a']) WITH ORDINALITY q (p, r);
SELECT id, value FROM a LEFT JOIN jsonb_array_elements(j->'k') ON true;
SELECT id, e->>0 AS first FROM a, jsonb_array_elements(jsonb_build_array(j->'k')) e;
SELECT id, key, u FROM a, jsonb_each(j), upper(s) u;
SELECT l[1], l[2:] AS rest, j['k'][0], make_interval(days => id) FROM a;

-- With ORDER BY, Postgres applies DISTINCT ON before the set-returning functions that it does not need.
SELECT DISTINCT ON (s) s, unnest(l) FROM a ORDER BY s, id;
SELECT DISTINCT ON (s) s, unnest(l) AS u FROM a ORDER BY s, u;

-- A declared column is not the mark with which Debezium deletes rows.
CREATE TABLE marked (id int PRIMARY KEY, __deleted bool);
INSERT INTO marked VALUES (1, true), (2, false);
SELECT id FROM marked;
