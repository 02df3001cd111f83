SELECT n.nspname, c.relname, relkind, relnatts, relreplident, amname, pg_table_is_visible(c.oid), c.oid::regclass,
  pg_get_userbyid(relowner), relnamespace::regnamespace, relowner::regrole, obj_description(c.oid, 'pg_class')
FROM pg_catalog.pg_class c JOIN pg_namespace n ON n.oid = relnamespace LEFT JOIN pg_am ON pg_am.oid = relam
WHERE nspname OPERATOR(pg_catalog.~) '^(public|shop)$' COLLATE pg_catalog.default ORDER BY 1, 2;

SELECT attrelid::regclass::text, attnum, attname, format_type(atttypid, atttypmod), atttypid, atttypmod, attlen, attndims,
  attnotnull, attbyval, attalign, attstorage, attcollation, nullif(attidentity, ''), atttypid::regtype,
  (SELECT pg_get_expr(adbin, adrelid) FROM pg_attrdef WHERE adrelid = attrelid AND adnum = attnum AND atthasdef)
FROM pg_attribute WHERE attnum > 0 AND attrelid IN
  ('Orders'::regclass, 'shop."Kinds"'::regclass, 'public.paid'::regclass, 'totals'::regclass, 'orders_pkey'::regclass)
ORDER BY 1, 2;

SELECT oid, typname, typlen, typtype, typcategory, typarray, typstorage, format_type(oid, -1), format_type(oid, NULL),
  typinput = 'pg_catalog.array_in'::regproc
FROM pg_type WHERE typname ~ '^_?(bool|int[248]|float.|numeric|text|(var|bp|)char|name|oid|bytea|date|interval|uuid)$'
  OR typname ~ '^_?(time(stamp)?(tz)?|jsonb|reg(class|type|namespace|role|proc)|record|unknown)$' ORDER BY 1;

SELECT indexrelid::regclass, indisprimary, indkey, indkey[0], indkey[1:], array_dims(indkey), array_lower(indkey, 1),
  array_upper(indkey, 1), array_position(indkey, 1::int2), 2 = ANY (indkey), pg_get_indexdef(indexrelid),
  pg_get_indexdef(indexrelid, 0, true), pg_get_indexdef(indexrelid, 1, false), pg_get_constraintdef(k.oid), conkey
FROM pg_index LEFT JOIN pg_constraint k ON conindid = indexrelid AND contype = 'p'::char
WHERE indrelid = ANY (ARRAY['orders', 'totals']::regclass[]) ORDER BY 2;

SELECT attname, part, (part).n, place FROM pg_attribute JOIN (
  SELECT indrelid, information_schema._pg_expandarray(indkey) AS part, generate_subscripts(indkey, 1) AS place
  FROM pg_index) i ON attrelid = indrelid AND attnum = (i.part).x
WHERE attrelid = to_regclass('orders') ORDER BY n;

SELECT * FROM information_schema._pg_expandarray(ARRAY['a', 'b']);

SELECT * FROM information_schema.columns WHERE table_name IN ('orders', 'Kinds') ORDER BY table_name, ordinal_position;

SELECT * FROM information_schema.tables WHERE table_type = 'BASE TABLE' AND table_schema !~ '_' ORDER BY 2, 3;

SELECT * FROM information_schema.table_constraints NATURAL JOIN information_schema.key_column_usage
WHERE table_schema = current_schema ORDER BY ordinal_position;

SELECT * FROM information_schema.schemata WHERE schema_name = 'shop';

SELECT * FROM pg_tables LEFT JOIN pg_indexes USING (schemaname, tablename) WHERE schemaname !~ '_' ORDER BY 1, 2;

SELECT name, definition ~ 'FROM orders', has_any_column_privilege(user, format('%I.%I', schemaname, name), 'select'),
  has_schema_privilege(schemaname, 'usage, create'), has_column_privilege(name, 1::int2, 'SELECT')
FROM (SELECT schemaname, viewname, definition FROM pg_views
  UNION SELECT schemaname, matviewname, definition FROM pg_matviews) v(schemaname, name)
WHERE schemaname = ANY (current_schemas(false)) ORDER BY 1;

SELECT table_name, table_schema IN (SELECT btrim(path[k])
  FROM string_to_array(current_setting('search_path'), ',') path, generate_series(1, 2) k)
FROM information_schema.tables WHERE table_name IN ((parse_ident(' Shop . "Kinds"'))[2], 'paid') ORDER BY 1;

WITH RECURSIVE inner_types(id, element, level) AS (
  SELECT oid, typelem, 0 FROM pg_type WHERE oid = ANY ('{1016,16}'::oid[])
  UNION ALL SELECT oid, typelem, level + 1 FROM inner_types JOIN pg_type ON oid = element)
SELECT id::regtype, level FROM inner_types ORDER BY 1;

WITH RECURSIVE plain AS (SELECT oid FROM pg_am WHERE amname = 'heap' UNION ALL SELECT 7) SELECT * FROM plain ORDER BY 1;

SELECT relname, polname, ARRAY(SELECT enumlabel FROM pg_enum WHERE enumtypid = c.oid), (SELECT count(*) FROM pg_sequence),
  json_build_object('kind', relkind) ->> 'kind'
FROM pg_class c LEFT JOIN pg_policy ON polrelid = c.oid
WHERE relname = 'orders' AND NOT EXISTS (SELECT FROM pg_inherits WHERE inhrelid = c.oid);

SELECT relname FROM pg_class WHERE oid IN (SELECT 'paid'::regclass UNION SELECT pg_partition_ancestors('orders'));

SELECT current_user, current_catalog, version() LIKE 'PostgreSQL %', 'abc'::"char", (-1)::oid, 0::regclass, 7::regtype,
  'pg_class'::regclass::int, 'DOUBLE  precision[]'::regtype, to_regtype('none_such'), to_regclass('visits'),
  'in ' || 'shop.visits'::regclass, to_jsonb('paid'::regclass), ARRAY['paid'::regclass], '3 4'::int2vector;

SELECT datname, pg_encoding_to_char(encoding),
  (SELECT setting || current_setting(name) FROM pg_settings WHERE name = 'max_index_keys'),
  'ilike' IN (SELECT word FROM pg_get_keywords()) FROM pg_database WHERE datname = current_database();

SELECT floor(extract(epoch FROM at) / 600) * 600 AS "time", region AS metric, avg(amount) FROM orders
WHERE at BETWEEN '2026-01-05T00:00:00.123Z' AND '2026-02-01T00:00:00Z' GROUP BY 1, 2 ORDER BY 1;

SELECT date_trunc('week', "public"."orders"."at" + INTERVAL '1 day') + INTERVAL '-1 day' AS "at", count(*)
FROM "public"."orders" GROUP BY date_trunc('week', "public"."orders"."at" + INTERVAL '1 day') + INTERVAL '-1 day';

SELECT t.*, r.proname, r.proargtypes::regtype[]::text ~ 'internal,oid', pg_get_function_result(r.oid),
  pg_get_function_arguments(t.typinput), t.typsend::text::regproc::oid, t.oid::regtype, pg_type_is_visible(t.oid)
FROM pg_type t LEFT JOIN pg_proc r ON r.oid = t.typreceive
WHERE typname ~ '^_?(bool|int[248]|float.|numeric|text|(var|bp|)char|name|bytea|date|interval|uuid|cstring|void)$'
  OR typname ~ '^_?(time(stamp)?(tz)?|jsonb?|oid|record|unknown|trigger)$' ORDER BY 1;

SELECT * FROM pg_proc WHERE proname ~ '^(array_recv|int8recv|numeric_in|jsonb_send|varchartypmodin|bthandler)$'
  AND prorettype::regtype <> 'trigger'::regtype ORDER BY oid;

SELECT n.nspname, t.typname, t.typtype, t.typcategory, t.typreceive, t.typalign, t.typstorage, t.typlen, c.relname,
  t.oid::regtype, format_type(t.oid, NULL), e.typname, a.typname, c.reltype = t.oid, pg_type_is_visible(t.oid),
  t.oid::regtype::text::regtype = t.oid
FROM pg_type t JOIN pg_namespace n ON n.oid = t.typnamespace LEFT JOIN pg_class c ON c.oid = t.typrelid
  LEFT JOIN pg_type e ON e.oid = t.typelem LEFT JOIN pg_type a ON a.oid = t.typarray
WHERE nspname IN ('public', 'shop') OR t.typname = 'pg_class' ORDER BY 1, 2;

SELECT relname, reltype > 0, relfilenode > 0 FROM pg_class WHERE relnamespace = 'public'::regnamespace ORDER BY 1;

SELECT '{int4,orders,json[]}'::regtype[], ARRAY[20, 114]::oid[]::regtype[], '{paid}'::text[]::regclass[],
  '_int4'::regtype, 'pg_catalog."char"'::regtype, 'public._orders'::regtype, to_regtype('orders_pkey'), NULL::regtype[],
  'float'::regtype, pg_char_to_encoding('utf-8'), pg_char_to_encoding('nothing');

SELECT * FROM pg_timezone_names WHERE name IN ('Asia/Kolkata', 'Pacific/Honolulu', 'UTC') ORDER BY 1;

SELECT relname, relid::regclass, seq_scan >= 0, idx_scan >= 0, heap_blks_hit >= 0
FROM pg_statio_all_tables NATURAL JOIN pg_stat_all_tables WHERE schemaname = 'shop' ORDER BY 1;

SELECT indexrelid::regclass::text, opcname, opcdefault, opcintype::regtype, amname, amhandler, collname
FROM pg_index JOIN pg_opclass o ON o.oid = indclass[0] JOIN pg_am a ON a.oid = opcmethod
  LEFT JOIN pg_collation c ON c.oid = indcollation[0]
WHERE indrelid IN ('orders'::regclass, 'totals'::regclass, 'shop."Kinds"'::regclass) ORDER BY 1;

SELECT name, unit, context, vartype FROM pg_settings
WHERE name IN ('statement_timeout', 'max_index_keys', 'jit', 'IntervalStyle', 'TimeZone') ORDER BY lower(name);
