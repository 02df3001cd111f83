-- The questions as views for Postgres. Each has the same columns as the spec of its name.

create view sold as select *, l_extendedprice * (1 - l_discount) as net from lineitem;

create view q1 as
select l_returnflag, l_linestatus, sum(l_quantity) as pieces, sum(l_extendedprice) as gross, sum(net) as net,
  sum(net * (1 + l_tax)) as with_tax, avg(l_quantity) as avg_pieces, avg(l_extendedprice) as avg_price,
  avg(l_discount) as avg_discount, count(*) as lines
from sold where l_shipdate <= '1998-09-02' group by 1, 2;

create view q2 as
select balance, supplier, nation, part, maker, address, phone, comment from (
  select s_acctbal as balance, s_name as supplier, n_name as nation, p_partkey as part, p_mfgr as maker,
    s_address as address, s_phone as phone, s_comment as comment,
    rank() over (partition by p_partkey order by ps_supplycost) as place
  from part join partsupp on ps_partkey = p_partkey join supplier on s_suppkey = ps_suppkey
    join nation on n_nationkey = s_nationkey join region on r_regionkey = n_regionkey
  where r_name = 'EUROPE' and p_size = 15 and p_type like '%BRASS') offers
where place = 1 order by balance desc, nation, supplier, part limit 100;

create view q3 as
select o_orderkey as orderkey, o_orderdate as ordered, o_shippriority as priority, sum(net) as revenue
from customer join orders on o_custkey = c_custkey join sold on l_orderkey = o_orderkey
where c_mktsegment = 'BUILDING' and o_orderdate < '1995-03-15' and l_shipdate > '1995-03-15'
group by 1, 2, 3 order by revenue desc, ordered, orderkey limit 10;

create view q4 as
select o_orderpriority, count(*) as orders from orders
where to_char(o_orderdate, 'YYYY Q') = '1993 3'
  and o_orderkey in (select l_orderkey from lineitem where l_receiptdate > l_commitdate)
group by 1;

create view q5 as
select n_name as nation, sum(net) as revenue
from sold join orders on o_orderkey = l_orderkey join customer on c_custkey = o_custkey
  join supplier on s_suppkey = l_suppkey join nation on n_nationkey = s_nationkey
  join region on r_regionkey = n_regionkey
where c_nationkey = s_nationkey and r_name = 'ASIA' and extract(year from o_orderdate) = 1994 group by 1;

create view q6 as
select sum(l_extendedprice * l_discount) as discounts from lineitem
where extract(year from l_shipdate) = 1994 and l_discount between 0.05 and 0.07 and l_quantity < 24;

create view q7 as
select a.n_name as origin, b.n_name as destination, extract(year from l_shipdate) as year, sum(net) as revenue
from sold join supplier on s_suppkey = l_suppkey join nation a on a.n_nationkey = s_nationkey
  join orders on o_orderkey = l_orderkey join customer on c_custkey = o_custkey
  join nation b on b.n_nationkey = c_nationkey
where (a.n_name, b.n_name) in (('FRANCE', 'GERMANY'), ('GERMANY', 'FRANCE'))
  and extract(year from l_shipdate) in (1995, 1996)
group by 1, 2, 3;

create view q8 as
select extract(year from o_orderdate) as year,
  coalesce(sum(net) filter (where a.n_name = 'BRAZIL'), 0) / sum(net) as share
from sold join part on p_partkey = l_partkey join supplier on s_suppkey = l_suppkey
  join nation a on a.n_nationkey = s_nationkey join orders on o_orderkey = l_orderkey
  join customer on c_custkey = o_custkey join nation b on b.n_nationkey = c_nationkey
  join region on r_regionkey = b.n_regionkey
where p_type = 'ECONOMY ANODIZED STEEL' and r_name = 'AMERICA' and extract(year from o_orderdate) in (1995, 1996)
group by 1;

create view q9 as
select n_name as nation, extract(year from o_orderdate) as year, sum(net - ps_supplycost * l_quantity) as profit
from sold join part on p_partkey = l_partkey join partsupp on (ps_partkey, ps_suppkey) = (l_partkey, l_suppkey)
  join orders on o_orderkey = l_orderkey join supplier on s_suppkey = l_suppkey
  join nation on n_nationkey = s_nationkey
where p_name like '%green%' group by 1, 2;

create view q10 as
select c_custkey as customer, c_name as name, c_acctbal as balance, n_name as nation, c_address as address,
  c_phone as phone, c_comment as comment, sum(net) as returned
from sold join orders on o_orderkey = l_orderkey join customer on c_custkey = o_custkey
  join nation on n_nationkey = c_nationkey
where l_returnflag = 'R' and to_char(o_orderdate, 'YYYY Q') = '1993 4'
group by c_custkey, n_name order by returned desc, c_custkey limit 20;

create view q11 as
with stock as (
  select ps_partkey as part, sum(ps_supplycost * ps_availqty) as worth
  from partsupp join supplier on s_suppkey = ps_suppkey join nation on n_nationkey = s_nationkey
  where n_name = 'GERMANY' group by 1)
select * from stock where worth * 1000 > (select sum(worth) from stock);

create view q12 as
select l_shipmode as mode, count(*) filter (where o_orderpriority in ('1-URGENT', '2-HIGH')) as urgent,
  count(*) filter (where o_orderpriority not in ('1-URGENT', '2-HIGH')) as others
from lineitem join orders on o_orderkey = l_orderkey
where l_shipmode in ('MAIL', 'SHIP') and l_shipdate < l_commitdate and l_commitdate < l_receiptdate
  and extract(year from l_receiptdate) = 1994
group by 1;

create view q13 as
with counted as (
  select o_custkey, count(*) as n from orders where o_comment not like '%special%requests%' group by 1)
select coalesce(n, 0) as orders, count(*) as customers
from customer left join counted on o_custkey = c_custkey group by 1;

create view q14 as
select 100 * coalesce(sum(net) filter (where p_type like 'PROMO%'), 0) / sum(net) as percent
from sold join part on p_partkey = l_partkey where to_char(l_shipdate, 'YYYY-MM') = '1995-09';

create view q15 as
with sales as (
  select l_suppkey, sum(net) as revenue, rank() over (order by sum(net) desc) as place
  from sold where to_char(l_shipdate, 'YYYY Q') = '1996 1' group by 1)
select s_suppkey as supplier, s_name as name, s_address as address, s_phone as phone, revenue
from sales join supplier on s_suppkey = l_suppkey where place = 1;

create view q16 as
select p_brand as brand, p_type as type, p_size as size, count(distinct ps_suppkey) as suppliers
from part join partsupp on ps_partkey = p_partkey left join supplier on s_suppkey = ps_suppkey
where coalesce(s_comment, '') not like '%Customer%Complaints%' and p_brand <> 'Brand#45'
  and p_type not like 'MEDIUM POLISHED%' and p_size in (3, 9, 14, 19, 23, 36, 45, 49)
group by 1, 2, 3;

create view q17 as
select sum(l_extendedprice) / 7 as avg_yearly
from (select *, avg(l_quantity) over (partition by l_partkey) as usual from lineitem) lines
  join part on p_partkey = l_partkey
where p_brand = 'Brand#23' and p_container = 'MED BOX' and l_quantity * 5 < usual;

create view q18 as
select c_name as name, c_custkey as customer, o_orderkey as orderkey, o_orderdate as ordered, o_totalprice as price,
  sum(l_quantity) as pieces
from lineitem join orders on o_orderkey = l_orderkey join customer on c_custkey = o_custkey
group by c_custkey, o_orderkey having sum(l_quantity) > 300 order by price desc, ordered, orderkey limit 100;

create view q19 as
select sum(net) as revenue
from sold join part on p_partkey = l_partkey
  join (values ('Brand#12', array['SM CASE', 'SM BOX', 'SM PACK', 'SM PKG'], 5, 1),
               ('Brand#23', array['MED BAG', 'MED BOX', 'MED PKG', 'MED PACK'], 10, 10),
               ('Brand#34', array['LG CASE', 'LG BOX', 'LG PACK', 'LG PKG'], 15, 20))
    as kind (brand, containers, largest, fewest) on brand = p_brand
where p_container = any (containers) and p_size between 1 and largest and l_quantity between fewest and fewest + 10
  and l_shipmode in ('AIR', 'AIR REG') and l_shipinstruct = 'DELIVER IN PERSON';

create view q20 as
select s_name as name, s_address as address from supplier join nation on n_nationkey = s_nationkey
where n_name = 'CANADA' and s_suppkey in (
  select ps_suppkey
  from partsupp join part on p_partkey = ps_partkey join lineitem on (l_partkey, l_suppkey) = (ps_partkey, ps_suppkey)
  where p_name like 'forest%' and extract(year from l_shipdate) = 1994
  group by ps_partkey, ps_suppkey having ps_availqty * 2 > sum(l_quantity));

create view q21 as
with blamed as (
  select l_orderkey as orderkey from lineitem group by 1
  having count(distinct l_suppkey) > 1 and count(distinct l_suppkey) filter (where l_receiptdate > l_commitdate) = 1)
select s_name as supplier, count(*) as delays
from blamed join lineitem on l_orderkey = orderkey join orders on o_orderkey = orderkey
  join supplier on s_suppkey = l_suppkey join nation on n_nationkey = s_nationkey
where l_receiptdate > l_commitdate and o_orderstatus = 'F' and n_name = 'SAUDI ARABIA'
group by 1 order by delays desc, supplier limit 100;

create view q22 as
with chosen as (select * from customer where left(c_phone, 2) in ('13', '17', '18', '23', '29', '30', '31'))
select left(c_phone, 2) as code, count(*) as customers, sum(c_acctbal) as balance
from chosen left join orders on o_custkey = c_custkey
where o_orderkey is null and c_acctbal > (select avg(c_acctbal) from chosen where c_acctbal > 0) group by 1;
