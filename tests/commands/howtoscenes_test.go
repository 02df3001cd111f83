package commands

import (
	"strings"

	"leat/internal/howto"
)

func createCommand(spec string) string { return "echo '" + spec + "' | leat query create -f -" }

// totalsSpec returns the spec of a query with groups, with further fields.
func totalsSpec(members string) string {
	return `{"name":"totals","source":{"topic":"in"},"group_by":["k"],"emit":"changes","max_disk_bytes":"1GiB",` + members + `}`
}

const (
	summed       = `"aggregate":{"total":"sum(a)"}`
	totalsCall   = "GET /queries/totals/results"
	totalsResult = "leat query results totals"
	totalsView   = "leat query view totals --format csv"
	createCall   = "POST /queries"
	createSpec   = "leat query create -f SPEC.json"
	runBody      = "leat sql -f SPEC.json"
)

var queryScenes = []adviceScene{
	{advice: howto.Produce, names: "in", setup: "leat topic create in && " + createCommand(totalsSpec(summed+`,"filter":"a > 9"`)),
		call: totalsCall, command: totalsResult, body: `{"k":"x","a":7}`, check: "leat consume in", want: `"a":7`},
	{advice: howto.ShowSteps, names: "totals", call: totalsCall, command: totalsResult, want: `(?is)filter.*out|out.*filter`},
	{advice: howto.RebuildQuery, names: "totals", call: totalsCall, command: totalsResult, body: totalsSpec(summed),
		check: totalsView, want: "x,7"},
	{advice: howto.ReplaceQuery, names: "totals", body: totalsSpec(`"aggregate":{"total":"sum(3 * a)"}`),
		check: totalsView, want: "x,21"},
	{advice: howto.RebuildWithSpec, names: "totals", body: totalsSpec(summed), check: totalsView, want: "x,7"},
	{advice: howto.EditWithSpec, names: "totals",
		body: totalsSpec(summed + `,"filter":"a > 1"`), check: "leat query plan totals", want: "a > 1"},
	{advice: howto.EditQuery, names: "totals", body: totalsSpec(summed + `,"filter":"a > 2"`),
		check: "leat query plan totals", want: "a > 2"},
	{advice: howto.ChangeWithSpec, names: "totals", call: createCall, command: createSpec,
		body:  strings.Replace(totalsSpec(`"aggregate":{"total":"count()"}`), `["k"]`, `["k","a"]`, 1),
		check: totalsView, want: "x,7,1"},
	{advice: howto.ReplaceWithSpec, names: "totals", call: "PUT /queries/totals?state=keep",
		command: "leat query edit totals --from-now -f SPEC.json", body: totalsSpec(summed), check: totalsView, want: "x,7"},
	{advice: howto.MoveQuery, names: "totals 1", body: totalsSpec(`"aggregate":{"total":"sum(2 * a)"}`),
		check: totalsView, want: "x,14"},
	{advice: howto.ShowTopRows, call: createCall, command: createSpec, body: totalsSpec(summed + `,"order_by":"a"`), want: "14"},
	{advice: howto.SkipResults, call: createCall, command: createSpec, body: totalsSpec(summed + `,"offset":10`),
		setup: "for i in $(seq 12); do echo '{\"a\":0,\"k\":\"y'$i'\"}'; done | leat produce in -f - && leat sql 'TABLE totals'",
		want:  `y\d`},
	{advice: howto.ShowSpec, names: "totals", call: "POST /sql", command: runBody,
		body: "SHOW CREATE MATERIALIZED VIEW totals", want: `sum\(2 \* a\)`},
	{advice: howto.PauseQuery, names: "totals", setup: createCommand(`{"name":"reader","source":{"query":"totals"}}`),
		check: "leat query show totals", want: "is paused"},
	{advice: howto.ShowQuery, names: "totals", setup: `leat produce in '{"k":"x","a":1}'`, call: "POST /sql",
		command: runBody, body: "TABLE totals", want: "paused"},
	{advice: howto.ResumeQuery, names: "totals", call: "GET /queries/reader", command: "leat query show reader",
		check: totalsView, want: "x,16"},
	{advice: howto.RunQuery, body: `{"source":{"topic":"in"},"select":{"b":"a * 111"}}`, want: "777"},
	{advice: howto.RestartQuery, names: "once", setup: "leat topic create times --partitions 1 && " +
		createCommand(`{"name":"once","source":{"topic":"times","until":"end"}}`) + ` && leat produce times '{"t":1790001800000}'`,
		call: "GET /queries/once/results", command: "leat query results once", check: "leat query results once -o json", want: "1800"},
	{advice: howto.ShowOpenWindows, names: "hours", setup: createCommand(`{"name":"hours",
		"source":{"topic":"times","event_time":"t","max_out_of_orderness":"0s"},"window":{"tumbling":"1h"},"aggregate":{"n":"sum(42)"}}`),
		call: "GET /queries/hours/results", command: "leat query results hours", want: "42"},
	{advice: howto.ShowLateRows, names: "hours", setup: `leat produce times '{"t":1700000000000}'`,
		call: "GET /queries/hours/results", command: "leat query results hours", want: "1700000000000"},
	{advice: howto.ShowDeadLetters, names: "hours", setup: `leat produce times '{"t":"soon"}'`,
		call: "GET /queries/hours/results", command: "leat query results hours", want: "soon"},
}

var topicScenes = []adviceScene{
	{advice: howto.NoTTL, setup: "leat topic retention '*' --ttl 7d", call: `POST /broker/retention {"topic":"in","max_bytes":9000000}`,
		command: "leat topic retention in --max-bytes 9000000", check: "leat topic describe in -o json", want: `"ttl_ms": 0`},
	{advice: howto.NoMaxBytes, setup: "leat topic retention '*' --max-bytes 9000000", call: `POST /broker/retention {"topic":"in","ttl_ms":0}`,
		command: "leat topic retention in --ttl 0", check: "leat topic describe in -o json", want: `"max_bytes": 0`},
	{advice: howto.InheritLimits, names: "in 3", setup: "leat topic retention in --partition 3 --ttl 1d --max-bytes 8000000",
		call: `POST /broker/retention {"topic":"in","ttl_ms":0,"max_bytes":0}`, command: "leat topic retention in --ttl 0 --max-bytes 0",
		check: "leat topic retention in --ttl 0 --max-bytes 0 >/dev/null", want: "^$"},
	{advice: howto.Repartition, setup: "leat topic create keyed --partitions 1", call: "POST /broker/topics/keyed/produce-ndjson?envelope=1",
		command: "leat produce keyed --envelope -f SPEC.json", body: `{"partition":5,"key":"k","value":{"a":55}}`,
		check: "leat consume keyed", want: `"a":55`},
	{advice: howto.CompactTopic, names: "keyed", setup: "leat topic delete-before keyed --partition 0 --offset 1",
		call: "POST /queries/validate", command: "leat query validate -f SPEC.json",
		body: `{"name":"q","source":{"topic":"keyed","table":true}}`, check: "leat topic describe keyed -o json", want: `"cleanup": "compact"`},
	{advice: howto.Permanent, setup: `echo '"int"' | leat schema register s -f - && leat schema delete s`,
		call: "DELETE /subjects/s", command: "leat schema delete s", check: "leat schema show s 1 --deleted", want: "exit 3"},
	{advice: howto.ProduceFile, names: "file", body: `[{"a":1},{"a":2}]`, check: "leat sql 'SELECT sum(a) FROM file' -o csv", want: "sum\n3"},
	{advice: howto.RegisterSchema, names: "avro-value", body: `{"type":"record","name":"R","fields":[{"name":"a","type":"int"}]}`,
		check: "leat schema list avro", want: "AVRO"},
	{advice: howto.Subject, names: "avro-value", call: "POST /broker/topics/avro/produce", command: "leat produce avro -f SPEC.json",
		body: `{"a":61}`, check: `leat sql "CREATE TABLE IF NOT EXISTS avro () WITH (bad_records = 'skip'); TABLE avro" -o csv`,
		want: "a\n61"},
	{advice: howto.ListTransactions, want: "billing-1"},
	{advice: howto.AbortTransaction, names: "billing-1", check: "leat transactions list -o json", want: `"transactions": \[\]`},
	{advice: howto.ShowCluster, want: "(?i)leader"},
	{advice: howto.ShowAbortedRanges, want: "shard|is ready"},
}

const viewFile = `{"files":[{"path":"v.sql","text":"CREATE VIEW appv AS SELECT 5 AS n"}]}`

const raisedThreshold = "CREATE MATERIALIZED VIEW nowv AS SELECT a, count(*) FROM nows WHERE a > 5 GROUP BY a"

var sqlScenes = []adviceScene{
	{advice: howto.RunSQL, call: createCall, command: createSpec, body: "SELECT 6 * 7 FROM times", want: "42"},
	{advice: howto.CopyCSV, setup: "leat sql 'CREATE TABLE t (a int) WITH (partitions = 1)'", call: "POST /sql COPY t FROM 'f'",
		command: `leat sql "COPY t FROM 'f'"`, body: "31", want: "COPY 1"},
	{advice: howto.ExportCSV, call: "POST /sql COPY t TO STDOUT", command: "leat sql 'COPY t TO STDOUT'", body: "TABLE t", want: `^a\s+31`},
	{advice: howto.AddPartitions, names: "t", call: "POST /sql", command: runBody, body: "ALTER TABLE t SET (partitions = 9)", want: "9"},
	{advice: howto.DeleteTopic, names: "keyed", call: "POST /sql", command: runBody, body: "DROP TABLE keyed",
		check: "leat topic describe keyed", want: "exit 3"},
	{advice: howto.PutKey, names: "n", setup: `leat kv put n k '{"a":1}'`, call: "POST /sql DELETE FROM kv.n",
		command: "leat sql 'DELETE FROM kv.n'", body: "new", check: "leat kv get n k", want: "new"},
	{advice: howto.AllowLoss, setup: "leat sql 'CREATE MATERIALIZED VIEW appv AS SELECT count(*) FROM t; TABLE appv' && " +
		"leat topic delete-before t --partition 0 --offset 1", call: "POST /sql", command: runBody,
		body: "CREATE OR REPLACE MATERIALIZED VIEW appv AS SELECT sum(a) FROM t", check: "leat sql 'TABLE appv' -o csv", want: "(?m)^sum"},
	{advice: howto.Prune, setup: "mkdir DIR && echo 'CREATE VIEW appv AS SELECT 5 AS n' >DIR/v.sql",
		call: "POST /definitions?prefix=app", command: "leat apply DIR --prefix app", body: viewFile, check: "leat sql 'TABLE appv' -o csv", want: "n\n5"},
	{advice: howto.ApplyFiles, setup: "leat sql 'DROP VIEW appv'", call: "POST /sql CREATE OR REPLACE TABLE t (a int)",
		command: "leat sql 'CREATE OR REPLACE TABLE t (a int)'", body: viewFile, check: "leat sql 'TABLE appv' -o csv", want: "n\n5"},
	{advice: howto.FromNow, setup: "leat sql 'CREATE TABLE nows (a int) WITH (partitions = 1); INSERT INTO nows VALUES (3); " +
		"CREATE MATERIALIZED VIEW nowv AS SELECT a, count(*) FROM nows WHERE a > 1 GROUP BY a; TABLE nowv' && " +
		"leat topic delete-before nows --partition 0 --offset 1 && echo '" + raisedThreshold + "' >DIR/v.sql",
		call: "POST /definitions", command: "leat apply DIR", body: `{"files":[{"path":"v.sql","text":"` + raisedThreshold + `"}]}`,
		check: "leat sql 'SHOW CREATE MATERIALIZED VIEW nowv; TABLE nowv' -o csv", want: "(?s)a > 5.*count\n3,1"},
	{advice: howto.Prefix, unprovoked: true, call: "GET /definitions", command: "rm -rf out && leat export out -o json", value: "=app", want: "appv"},
	{advice: howto.Timeout, unprovoked: true, call: "POST /sql", command: runBody, value: "=90000", unit: "ms", body: "SELECT 6 * 7", want: "42"},
}

func shopSpec(tables string) string {
	return `{"name":"shop","postgres":"shop","tables":[` + tables + `]}`
}

var sourceScenes = []adviceScene{
	{advice: howto.ListConnections, call: "GET /connections/x/tables", command: "leat source tables x", want: "shop"},
	{advice: howto.ValidateSource, body: shopSpec(`"a"`), want: `"ok":true|good|can `},
	{advice: howto.CreateSource, call: "POST /sql CREATE SOURCE shop", command: "leat sql 'CREATE SOURCE shop'",
		body: shopSpec(`"a"`), check: "leat sql 'TABLE shop.a' -o csv", want: "id\n7"},
	{advice: howto.ReplaceSource, names: "shop", call: "POST /sources", command: "leat source create -f SPEC.json",
		body: shopSpec(`"a","b"`), check: "leat source show shop", want: "shop.b +following"},
	{advice: howto.ListSources, call: "POST /sql", command: runBody, body: "SHOW CREATE TABLE shop.a", want: "shop"},
	{advice: howto.ShowSource, names: "shop", want: "following"},
	{advice: howto.CopyTable, names: "shop shop.b", want: `shop\.b|public\.b|copies|copied`},
	{advice: howto.EditSource, names: "shop", setup: `psql $DATABASE -c 'drop table b'`, call: "GET /sources/shop",
		command: "leat source show shop", body: shopSpec(`"a"`), check: "leat topic describe shop.b", want: "exit 3"},
	{advice: howto.ResumeSource, names: "shop", setup: "leat sql 'CREATE MATERIALIZED VIEW v AS TABLE shop.a; TABLE v' && leat source pause shop",
		call: "GET /queries/v", command: "leat query show v", check: "leat source show shop", want: "is following"},
	{advice: howto.Force, call: "DELETE /sources/shop", command: "leat source delete shop", check: "leat source show shop", want: "exit 3"},
	{advice: howto.AbandonSource, names: "shop", setup: "leat query delete v && leat source create shop a", want: "pg_drop_replication_slot"},
}
