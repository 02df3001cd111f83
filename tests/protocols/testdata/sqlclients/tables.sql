CREATE TABLE orders (
  region varchar(8), id bigint, amount numeric(10,2) NOT NULL, at timestamptz, tags text[], sizes int[], detail jsonb,
  paid boolean, PRIMARY KEY (id, region));
CREATE TABLE shop.visits ("Page" text, seconds float8, day date, visitor uuid);
INSERT INTO orders VALUES
  ('north', 1, 10.50, '2026-01-05 09:00Z', '{new,gift}', '{1,2}', '{"a": 1}', true),
  ('north', 2, 4.25, '2026-01-05 09:07Z', '{}', NULL, NULL, false),
  ('south', 3, 7, '2026-01-06 10:00Z', NULL, '{3}', '[1]', NULL);
CREATE VIEW paid AS SELECT id, amount FROM orders WHERE paid;
CREATE MATERIALIZED VIEW totals AS SELECT region, count(*) AS n, sum(amount) AS total FROM orders GROUP BY region;
