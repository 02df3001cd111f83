-- The questions in SQL for Leat, with the columns of the specs. They are derived from TPC Benchmark H of the Transaction
-- Processing Performance Council. As there, tables are only listed and subqueries are correlated, so the planner has to
-- find the joins and their order.

CREATE MATERIALIZED VIEW tpch_sql_q1 AS
SELECT l_returnflag, l_linestatus, sum(l_quantity) AS pieces, sum(l_extendedprice) AS gross,
  sum(l_extendedprice * (1 - l_discount)) AS net, sum(l_extendedprice * (1 - l_discount) * (1 + l_tax)) AS with_tax,
  avg(l_quantity) AS avg_pieces, avg(l_extendedprice) AS avg_price, avg(l_discount) AS avg_discount, count(*) AS lines
FROM lineitem WHERE l_shipdate <= '1998-09-02' GROUP BY 1, 2;

CREATE MATERIALIZED VIEW tpch_sql_q2 AS
SELECT s_acctbal AS balance, s_name AS supplier, n_name AS nation, p_partkey AS part, p_mfgr AS maker,
  s_address AS address, s_phone AS phone, s_comment AS comment
FROM nation, part, partsupp, region, supplier
WHERE ps_partkey = p_partkey AND ps_suppkey = s_suppkey AND s_nationkey = n_nationkey AND n_regionkey = r_regionkey
  AND r_name = 'EUROPE' AND p_size = 15 AND p_type LIKE '%BRASS'
  AND ps_supplycost = (
    SELECT min(ps_supplycost) FROM nation, partsupp, region, supplier
    WHERE ps_partkey = p_partkey AND ps_suppkey = s_suppkey AND s_nationkey = n_nationkey AND n_regionkey = r_regionkey
      AND r_name = 'EUROPE')
ORDER BY balance DESC, nation, supplier, part LIMIT 100;

CREATE MATERIALIZED VIEW tpch_sql_q3 AS
SELECT o_orderkey AS orderkey, o_orderdate AS ordered, o_shippriority AS priority,
  sum(l_extendedprice * (1 - l_discount)) AS revenue
FROM customer, lineitem, orders
WHERE l_orderkey = o_orderkey AND o_custkey = c_custkey
  AND c_mktsegment = 'BUILDING' AND o_orderdate < '1995-03-15' AND l_shipdate > '1995-03-15'
GROUP BY 1, 2, 3 ORDER BY revenue DESC, ordered, orderkey LIMIT 10;

CREATE MATERIALIZED VIEW tpch_sql_q4 AS
SELECT o_orderpriority, count(*) AS orders FROM orders
WHERE o_orderdate >= '1993-07-01' AND o_orderdate < '1993-10-01'
  AND EXISTS (SELECT 1 FROM lineitem WHERE l_orderkey = o_orderkey AND l_receiptdate > l_commitdate)
GROUP BY 1;

CREATE MATERIALIZED VIEW tpch_sql_q5 AS
SELECT n_name AS nation, sum(l_extendedprice * (1 - l_discount)) AS revenue
FROM customer, lineitem, nation, orders, region, supplier
WHERE l_orderkey = o_orderkey AND o_custkey = c_custkey AND l_suppkey = s_suppkey AND s_nationkey = n_nationkey
  AND n_regionkey = r_regionkey AND c_nationkey = s_nationkey
  AND r_name = 'ASIA' AND o_orderdate >= '1994-01-01' AND o_orderdate < '1995-01-01'
GROUP BY 1;

CREATE MATERIALIZED VIEW tpch_sql_q6 AS
SELECT sum(l_extendedprice * l_discount) AS discounts FROM lineitem
WHERE l_shipdate >= '1994-01-01' AND l_shipdate < '1995-01-01' AND l_discount BETWEEN 0.05 AND 0.07 AND l_quantity < 24;

CREATE MATERIALIZED VIEW tpch_sql_q7 AS
SELECT a.n_name AS origin, b.n_name AS destination, extract(year FROM l_shipdate) AS year,
  sum(l_extendedprice * (1 - l_discount)) AS revenue
FROM customer, lineitem, nation a, nation b, orders, supplier
WHERE l_suppkey = s_suppkey AND s_nationkey = a.n_nationkey
  AND l_orderkey = o_orderkey AND o_custkey = c_custkey AND c_nationkey = b.n_nationkey
  AND l_shipdate BETWEEN '1995-01-01' AND '1996-12-31'
  AND (a.n_name = 'FRANCE' AND b.n_name = 'GERMANY' OR a.n_name = 'GERMANY' AND b.n_name = 'FRANCE')
GROUP BY 1, 2, 3;

CREATE MATERIALIZED VIEW tpch_sql_q8 AS
SELECT extract(year FROM o_orderdate) AS year,
  sum(CASE a.n_name WHEN 'BRAZIL' THEN l_extendedprice * (1 - l_discount) ELSE 0 END)
    / sum(l_extendedprice * (1 - l_discount)) AS share
FROM customer, lineitem, nation a, nation b, orders, part, region, supplier
WHERE l_partkey = p_partkey AND l_suppkey = s_suppkey AND s_nationkey = a.n_nationkey
  AND l_orderkey = o_orderkey AND o_custkey = c_custkey AND c_nationkey = b.n_nationkey AND b.n_regionkey = r_regionkey
  AND p_type = 'ECONOMY ANODIZED STEEL' AND r_name = 'AMERICA' AND o_orderdate BETWEEN '1995-01-01' AND '1996-12-31'
GROUP BY 1;

CREATE MATERIALIZED VIEW tpch_sql_q9 AS
SELECT n_name AS nation, extract(year FROM o_orderdate) AS year,
  sum(l_extendedprice * (1 - l_discount) - ps_supplycost * l_quantity) AS profit
FROM lineitem, nation, orders, part, partsupp, supplier
WHERE l_partkey = p_partkey AND l_partkey = ps_partkey AND l_suppkey = ps_suppkey AND l_orderkey = o_orderkey
  AND l_suppkey = s_suppkey AND s_nationkey = n_nationkey AND p_name LIKE '%green%'
GROUP BY 1, 2;

CREATE MATERIALIZED VIEW tpch_sql_q10 AS
SELECT c_custkey AS customer, c_name AS name, c_acctbal AS balance, n_name AS nation, c_address AS address,
  c_phone AS phone, c_comment AS comment, sum(l_extendedprice * (1 - l_discount)) AS returned
FROM customer, lineitem, nation, orders
WHERE l_orderkey = o_orderkey AND o_custkey = c_custkey AND c_nationkey = n_nationkey
  AND l_returnflag = 'R' AND o_orderdate >= '1993-10-01' AND o_orderdate < '1994-01-01'
GROUP BY 1, 2, 3, 4, 5, 6, 7 ORDER BY returned DESC, customer LIMIT 20;

CREATE MATERIALIZED VIEW tpch_sql_q11 AS
SELECT ps_partkey AS part, sum(ps_supplycost * ps_availqty) AS worth
FROM nation, partsupp, supplier WHERE ps_suppkey = s_suppkey AND s_nationkey = n_nationkey AND n_name = 'GERMANY'
GROUP BY 1
HAVING sum(ps_supplycost * ps_availqty) > 0.001 * (
  SELECT sum(ps_supplycost * ps_availqty)
  FROM nation, partsupp, supplier WHERE ps_suppkey = s_suppkey AND s_nationkey = n_nationkey AND n_name = 'GERMANY');

CREATE MATERIALIZED VIEW tpch_sql_q12 AS
SELECT l_shipmode AS mode, count(*) FILTER (WHERE o_orderpriority IN ('1-URGENT', '2-HIGH')) AS urgent,
  count(*) FILTER (WHERE o_orderpriority NOT IN ('1-URGENT', '2-HIGH')) AS others
FROM lineitem, orders
WHERE l_orderkey = o_orderkey AND l_shipmode IN ('MAIL', 'SHIP') AND l_shipdate < l_commitdate
  AND l_commitdate < l_receiptdate AND l_receiptdate >= '1994-01-01' AND l_receiptdate < '1995-01-01'
GROUP BY 1;

CREATE MATERIALIZED VIEW tpch_sql_q13 AS
SELECT orders, count(*) AS customers FROM (
  SELECT count(o_orderkey) AS orders
  FROM customer LEFT JOIN orders ON o_custkey = c_custkey AND o_comment NOT LIKE '%special%requests%'
  GROUP BY c_custkey) per_customer
GROUP BY 1;

CREATE MATERIALIZED VIEW tpch_sql_q14 AS
SELECT 100 * sum(CASE WHEN p_type LIKE 'PROMO%' THEN l_extendedprice * (1 - l_discount) ELSE 0 END)
  / sum(l_extendedprice * (1 - l_discount)) AS percent
FROM lineitem, part WHERE l_partkey = p_partkey AND l_shipdate >= '1995-09-01' AND l_shipdate < '1995-10-01';

CREATE MATERIALIZED VIEW tpch_sql_q15 AS
WITH sales AS (
  SELECT l_suppkey, sum(l_extendedprice * (1 - l_discount)) AS revenue
  FROM lineitem WHERE l_shipdate >= '1996-01-01' AND l_shipdate < '1996-04-01' GROUP BY 1)
SELECT s_suppkey AS supplier, s_name AS name, s_address AS address, s_phone AS phone, revenue
FROM sales, supplier WHERE l_suppkey = s_suppkey AND revenue = (SELECT max(revenue) FROM sales);

CREATE MATERIALIZED VIEW tpch_sql_q16 AS
SELECT p_brand AS brand, p_type AS type, p_size AS size, count(DISTINCT ps_suppkey) AS suppliers
FROM part, partsupp
WHERE ps_partkey = p_partkey AND p_brand <> 'Brand#45' AND p_type NOT LIKE 'MEDIUM POLISHED%'
  AND p_size IN (3, 9, 14, 19, 23, 36, 45, 49)
  AND ps_suppkey NOT IN (SELECT s_suppkey FROM supplier WHERE s_comment LIKE '%Customer%Complaints%')
GROUP BY 1, 2, 3;

CREATE MATERIALIZED VIEW tpch_sql_q17 AS
SELECT sum(l_extendedprice) / 7 AS avg_yearly FROM lineitem, part
WHERE l_partkey = p_partkey AND p_brand = 'Brand#23' AND p_container = 'MED BOX'
  AND l_quantity < 0.2 * (SELECT avg(usual.l_quantity) FROM lineitem usual WHERE usual.l_partkey = p_partkey);

CREATE MATERIALIZED VIEW tpch_sql_q18 AS
SELECT c_name AS name, c_custkey AS customer, o_orderkey AS orderkey, o_orderdate AS ordered, o_totalprice AS price,
  sum(l_quantity) AS pieces
FROM customer, lineitem, orders
WHERE l_orderkey = o_orderkey AND o_custkey = c_custkey
  AND o_orderkey IN (SELECT l_orderkey FROM lineitem GROUP BY 1 HAVING sum(l_quantity) > 300)
GROUP BY 1, 2, 3, 4, 5 ORDER BY price DESC, ordered, orderkey LIMIT 100;

CREATE MATERIALIZED VIEW tpch_sql_q19 AS
SELECT sum(l_extendedprice * (1 - l_discount)) AS revenue FROM lineitem, part
WHERE l_partkey = p_partkey AND l_shipmode IN ('AIR', 'AIR REG') AND l_shipinstruct = 'DELIVER IN PERSON'
    AND p_brand = 'Brand#12' AND p_container IN ('SM CASE', 'SM BOX', 'SM PACK', 'SM PKG')
    AND p_size BETWEEN 1 AND 5 AND l_quantity BETWEEN 1 AND 11
  OR l_partkey = p_partkey AND l_shipmode IN ('AIR', 'AIR REG') AND l_shipinstruct = 'DELIVER IN PERSON'
    AND p_brand = 'Brand#23' AND p_container IN ('MED BAG', 'MED BOX', 'MED PKG', 'MED PACK')
    AND p_size BETWEEN 1 AND 10 AND l_quantity BETWEEN 10 AND 20
  OR l_partkey = p_partkey AND l_shipmode IN ('AIR', 'AIR REG') AND l_shipinstruct = 'DELIVER IN PERSON'
    AND p_brand = 'Brand#34' AND p_container IN ('LG CASE', 'LG BOX', 'LG PACK', 'LG PKG')
    AND p_size BETWEEN 1 AND 15 AND l_quantity BETWEEN 20 AND 30;

CREATE MATERIALIZED VIEW tpch_sql_q20 AS
SELECT s_name AS name, s_address AS address FROM nation, supplier
WHERE s_nationkey = n_nationkey AND n_name = 'CANADA' AND s_suppkey IN (
  SELECT ps_suppkey FROM partsupp
  WHERE ps_partkey IN (SELECT p_partkey FROM part WHERE p_name LIKE 'forest%') AND ps_availqty > 0.5 * (
    SELECT sum(l_quantity) FROM lineitem
    WHERE l_partkey = ps_partkey AND l_suppkey = ps_suppkey AND l_shipdate >= '1994-01-01' AND l_shipdate < '1995-01-01'));

CREATE MATERIALIZED VIEW tpch_sql_q21 AS
SELECT s_name AS supplier, count(*) AS delays FROM lineitem late, nation, orders, supplier
WHERE l_orderkey = o_orderkey AND l_suppkey = s_suppkey AND s_nationkey = n_nationkey
  AND l_receiptdate > l_commitdate AND n_name = 'SAUDI ARABIA' AND o_orderstatus = 'F'
  AND EXISTS (SELECT 1 FROM lineitem WHERE l_orderkey = late.l_orderkey AND l_suppkey <> late.l_suppkey)
  AND NOT EXISTS (
    SELECT 1 FROM lineitem
    WHERE l_orderkey = late.l_orderkey AND l_suppkey <> late.l_suppkey AND l_receiptdate > l_commitdate)
GROUP BY 1 ORDER BY delays DESC, supplier LIMIT 100;

CREATE MATERIALIZED VIEW tpch_sql_q22 AS
SELECT left(c_phone, 2) AS code, count(*) AS customers, sum(c_acctbal) AS balance FROM customer
WHERE left(c_phone, 2) IN ('13', '17', '18', '23', '29', '30', '31')
  AND c_acctbal > (
    SELECT avg(c_acctbal) FROM customer
    WHERE left(c_phone, 2) IN ('13', '17', '18', '23', '29', '30', '31') AND c_acctbal > 0)
  AND NOT EXISTS (SELECT 1 FROM orders WHERE o_custkey = c_custkey)
GROUP BY 1;
