package commands

import (
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// shellFunctions are available in the setup and the check of a lossScene.
const shellFunctions = `
query() { echo "$1" | leat query create -f -; }
rows() { leat sql "$1" -o csv | tail -n +2 | tr '\n' ' '; }
eventually() { for i in $(seq 300); do "$@" >/dev/null 2>&1 && return; sleep .1; done; "$@"; }
`

const (
	withTopic = `leat topic create in --partitions 1; leat produce in '{"a":1}'; leat produce in '{"a":2}'; `
	withCopy  = withTopic + `query '{"name":"q","source":{"topic":"in"}}'; rows 'TABLE q'; `
	withTable = `leat sql "CREATE TABLE t (id int PRIMARY KEY, v text); INSERT INTO t VALUES (1, 'a'), (2, 'b')"; `
	withFiles = withTopic + `query '{"name":"q","source":{"topic":"in"},"sink":{"files":"lake","format":"ndjson"}}'; ` +
		`rows 'TABLE q'; `
	withGroups = withTopic + `for g in g other; do leat group commit $g in --partition 0 --offset 0; done; `
	withSource = withTopic + `leat produce more '{"a":3}'; ` +
		`echo '{"name":"s","kafka":"self","topics":["in","more"]}' | leat source create -f -; ` +
		`eventually leat sql 'SELECT a FROM s.in'; `
	withSchema = `echo '{"type":"record","name":"R","fields":[{"name":"a","type":"int"}]}' >r.avsc; ` +
		`leat topic create in --partitions 1; leat schema register in-value -f r.avsc; `
	countedTotal = `{"name":"q","source":{"topic":"in"},"aggregate":{"s":"sum(a)","n":"count()"},"emit":"changes",` +
		`"max_disk_bytes":"1GiB"}`
	withTotal = withTopic + `echo '` + countedTotal + `' >q.json; mkdir -p q/queries; cp q.json q/queries; ` +
		`sed 's/,"n":"count()"//' q.json | leat query create -f -; rows 'TABLE q'; `

	topicRows, bothRecords = `rows 'SELECT a FROM topic.in ORDER BY a'`, `^1 2 \n$`
	tableRows, bothRows    = `rows 'SELECT v FROM t ORDER BY id'`, `^a b \n$`
)

var (
	deleteTopic = []string{"DELETE /broker/topics/in", "leat topic delete in", "KAFKA DeleteTopics"}
	deleteQuery = []string{"DELETE /queries/q", "leat query delete q"}
	dropQuery   = append([]string{"SQL DROP MATERIALIZED VIEW q", "leat apply empty --prune"}, deleteQuery...)
	sendAgain   = []string{"POST /queries/q/restart", "leat query restart q", "leat query edit q -f q.json --rebuild"}
	purgeSchema = []string{"DELETE /subjects/in-value?permanent=true", "DELETE /subjects/in-value/versions/1?permanent=true",
		"leat schema delete in-value --permanent"}
	deleteSource = []string{"DELETE /sources/s", `PUT /sources/s {"kafka":"self","topics":["more"]}`,
		"leat source delete s", "leat source edit s --remove in"}
	// An empty folder is refused, so this one defines the topic.
	withFolder = `mkdir -p empty/topics; echo '{"partitions":1}' >empty/topics/in.json; `
)

var lossScenes = []lossScene{
	{name: "topic with a reader", setup: withCopy, ways: deleteTopic, check: topicRows, want: bothRecords,
		refusal: `(has_dependents|POLICY_VIOLATION|^leat:).*break query "q"`},
	{name: "topic with a paused reader", setup: withCopy + "leat query pause q", ways: deleteTopic[:1],
		refusal: `query "q"`, check: topicRows, want: bothRecords},
	{name: "topic with a writer", ways: deleteTopic, refusal: `query "q"`, check: topicRows, want: bothRecords,
		setup: withTopic + `leat topic create first; query '{"name":"q","source":{"topic":"first"},"sink":{"topic":"in"}}'`},
	{name: "topic with a table", setup: withTopic + `leat sql "CREATE TABLE t (a int) WITH (topic = 'in')"`,
		ways: deleteTopic, refusal: `table "t"`, check: topicRows, want: bothRecords},
	{name: "topic with a view", setup: withTopic + `leat sql 'CREATE VIEW v AS SELECT a FROM "in"'`,
		ways: deleteTopic, refusal: `view "v"`, check: topicRows, want: bothRecords},
	{name: "topic with a completed reader", ways: deleteTopic[:1], refusal: `query "q"`, check: `rows 'TABLE q'`,
		want: bothRecords,
		setup: withTopic + `query '{"name":"q","source":{"topic":"in","until":"end"}}'; ` +
			`eventually sh -c 'leat query show q | grep completed'`},
	{name: "partitions of a table", refusal: `break table "t"`, check: "leat topic describe t -o json", want: `"partitions": 1`,
		setup: withTable + `mkdir d; echo 'CREATE TABLE t (id int PRIMARY KEY, v text) WITH (partitions = 4);' >d/t.sql`,
		ways: []string{`PATCH /broker/topics/t {"partitions":4}`, "leat topic update t --partitions 4", "leat apply d",
			"KAFKA CreatePartitions"}},
	{name: "partitions of a stream", setup: withCopy, ways: []string{`PATCH /broker/topics/in {"partitions":4}`},
		check: `rows 'TABLE q'`, want: bothRecords},
	{name: "old records", setup: withTopic, check: topicRows, want: `^2 \n$`, ways: []string{
		`POST /broker/delete-before {"topic":"in","partition":0,"before_offset":1}`,
		"leat topic delete-before in --partition 0 --offset 1", "KAFKA DeleteRecords"}},
	{name: "size limit", setup: withTopic + `leat topic retention in --ttl 8760h; leat topic retention '*' --ttl 1h`,
		ways: []string{`POST /broker/retention {"topic":"in","max_bytes":9000000}`,
			"leat topic retention in --max-bytes 9000000", "KAFKA IncrementalAlterConfigs"},
		check: "leat topic describe in -o json", want: `"ttl_ms": 31536000000,\s+"max_bytes": 9000000`},
	{name: "age limit", setup: withTopic + `leat topic retention in --max-bytes 9000000; leat topic retention '*' --max-bytes 9`,
		ways:  []string{`POST /broker/retention {"topic":"in","ttl_ms":null}`, "leat topic retention in --ttl 0"},
		check: "leat topic describe in -o json", want: `"ttl_ms": 0,\s+"max_bytes": 9000000`},

	{name: "query with rows for its file", setup: withFolder + withFiles, ways: dropQuery,
		check: `cat $LAKE/q/*.ndjson; leat query show q`, want: `(?s)"a":1.*"a":2.*exit 3`},
	{name: "paused query with rows for its file", setup: withFolder + withFiles + "leat query pause q", ways: dropQuery,
		refusal: `yet to write 2 of its rows.*resume the query`, check: "leat query show q", want: "paused"},
	{name: "query whose receiver is down", ways: deleteQuery, refusal: `yet to write 2 of its rows`,
		setup: withTopic + `query '{"name":"q","source":{"topic":"in"},"sink":{"webhook":"http://127.0.0.1:1/"}}'; rows 'TABLE q'`,
		check: `rows 'TABLE q'`, want: bothRecords},
	{name: "query whose former receiver is down", ways: deleteQuery[:1], refusal: `earlier spec has yet to write 2`,
		setup: withTopic + `query '{"name":"q","source":{"topic":"in"},"sink":{"webhook":"http://127.0.0.1:1/"}}'; rows 'TABLE q'; ` +
			`echo '{"name":"q","source":{"topic":"in"},"sink":{"topic":"out"}}' | leat query edit q -f - --replace`,
		check: `rows 'TABLE q'`, want: bothRecords},
	{name: "query with a view", setup: withCopy + `leat sql 'CREATE VIEW v AS TABLE q'`, ways: deleteQuery,
		refusal: `view "v"`, check: `rows 'TABLE v'`, want: bothRecords},
	{name: "query with a reader", setup: withCopy + `query '{"name":"r","source":{"query":"q"}}'`, final: true,
		ways: append([]string{"SQL DROP MATERIALIZED VIEW q"}, deleteQuery...), refusal: `"r"`,
		check: `rows 'TABLE r'`, want: bothRecords},
	{name: "total of deleted records", refusal: "have expired or been deleted", check: `rows 'SELECT s FROM q'`, want: `^3 \n$`,
		setup: withTotal + "leat topic delete-before in --partition 0 --offset 1", ways: append([]string{
			"PUT /queries/q " + countedTotal, "PUT /queries/q?state=replace " + countedTotal, "leat query edit q -f q.json",
			"SQL CREATE OR REPLACE MATERIALIZED VIEW q AS SELECT sum(a) AS s, count(*) AS n FROM \"in\"", "leat apply q"},
			sendAgain...)},
	{name: "total whose new spec fails", refusal: "offset 1", check: `rows 'SELECT s FROM q'`, want: `^3 \n$`,
		setup: withTotal + `sed -i 's|count()|sum(1 / (a - 2))|' q.json q/queries/q.json`, ways: []string{
			"leat query edit q -f q.json", "leat apply q",
			"SQL CREATE OR REPLACE MATERIALIZED VIEW q AS SELECT sum(a) AS s, sum(1 / (a - 2)) AS n FROM \"in\""}},
	{name: "total with a sink", refusal: "a second time", check: `rows 'SELECT s FROM q'`, want: `^3 \n$`, ways: sendAgain,
		setup: strings.ReplaceAll(withTotal, `"emit"`, `"sink":{"topic":"out"},"emit"`)},

	{name: "hidden schema", setup: withSchema + `leat produce in '{"a":1}' --subject in-value`,
		ways:  []string{"DELETE /subjects/in-value", "DELETE /subjects/in-value/versions/1", "leat schema delete in-value"},
		check: "leat consume in --decode", want: `"a":1`},
	{name: "schema of a query", ways: purgeSchema, refusal: `(?s)query "q".*42206|42206.*query "q"`,
		setup: withSchema + `query '{"name":"q","source":{"topic":"in"}}'; leat schema delete in-value`,
		check: "leat schema show in-value 1 --deleted", want: `"R"`},
	{name: "schema of records", ways: purgeSchema, refusal: `records of topic "in"`, check: "leat consume in --decode", want: `"a":1`,
		setup: withSchema + `leat produce in '{"a":1}' --subject in-value; leat schema delete in-value`},
	{name: "schema of another topic's records", ways: purgeSchema[:1], refusal: `records of topic "other"`,
		setup: withSchema + `leat produce other '{"a":1}' --subject in-value; leat schema delete in-value`,
		check: "leat consume other --decode", want: `"a":1`},
	{name: "schema that another subject has", ways: purgeSchema, check: "leat consume in --decode", want: `"a":1`,
		setup: withSchema + `leat schema register twin -f r.avsc; leat produce in '{"a":1}' --subject in-value; ` +
			`leat schema delete in-value`},
	{name: "import over a schema", final: true, refusal: "42205", check: "leat schema show in-value 1", want: `"R"`,
		setup: withSchema + "leat schema config in-value --mode IMPORT --force",
		ways:  []string{`POST /subjects/in-value/versions {"id":1,"version":1,"schema":"\"int\""}`}},

	{name: "source with a reader", setup: withSource + `query '{"name":"q","source":{"topic":"s.in"}}'`,
		ways: deleteSource, refusal: `"q"`, check: `rows 'SELECT a FROM s.in ORDER BY a'`, want: bothRecords},
	{name: "source with a view", setup: withSource + `leat sql 'CREATE VIEW v AS SELECT a FROM s.in'`,
		ways: deleteSource, refusal: `view "v"`, check: `rows 'TABLE v ORDER BY a'`, want: bothRecords},

	{name: "offsets of a group", setup: withGroups, check: "leat group list in", want: "other", ways: []string{
		"DELETE /broker/topics/in/groups/g", "leat group delete g in", "leat group reset g in", "KAFKA DeleteGroups",
		"KAFKA OffsetDelete"}},
	{name: "key", setup: "leat kv put n a 1; leat kv put n a/b 2", check: "leat kv get n a/b", want: `^2\n$`,
		ways: []string{"DELETE /kv/n/a", "POST /kv/n/a 3", "leat kv delete n a", "leat kv put n a 3"}},

	{name: "table with a view", setup: withTable + `leat sql 'CREATE VIEW v AS SELECT v FROM t'`, final: true,
		ways:    []string{"SQL DROP TABLE t", "SQL ALTER TABLE t DROP COLUMN v", "POST /sql DROP TABLE t"},
		refusal: `"v"`, check: tableRows, want: bothRows},
	{name: "table with a writer", ways: []string{"SQL DROP TABLE t"}, refusal: `"q"`, final: true, check: tableRows, want: bothRows,
		setup: withTable + `leat topic create in; query '{"name":"q","source":{"topic":"in"},"sink":{"topic":"t","key":"id"}}'`},
	{name: "view with a view", setup: withTable + `leat sql 'CREATE VIEW u AS TABLE t; CREATE VIEW w AS SELECT v FROM u'`,
		ways: []string{"SQL CREATE OR REPLACE VIEW u AS SELECT id FROM t"}, refusal: `"w"`,
		check: `rows 'TABLE w ORDER BY v'`, want: bothRows},
	{name: "row with the same key", setup: withTable, final: true, refusal: "duplicate key", check: tableRows, want: bothRows,
		ways: []string{"SQL INSERT INTO t VALUES (3, 'c'), (1, 'x')", "SQL UPDATE t SET id = 2 WHERE id = 1",
			"echo 1,x | leat sql 'COPY t FROM STDIN CSV'"}},
	{name: "rows of a table", check: `rows 'TABLE u'`, want: `^7 \n$`, ways: []string{"SQL DELETE FROM t", "SQL TRUNCATE t"},
		setup: withTable + `leat sql 'CREATE TABLE u (id int PRIMARY KEY); INSERT INTO u VALUES (7)'`},
	{name: "renamed column", check: tableRows, want: bothRows, refusal: `"v"`,
		setup: withTable + `mkdir d; echo 'CREATE TABLE t (id int PRIMARY KEY, w text);' >d/t.sql`,
		ways: []string{"leat apply d",
			`POST /definitions {"files":[{"path":"t.sql","text":"CREATE TABLE t (id int PRIMARY KEY, w text);"}]}`}},

	{name: "files of a folder", setup: "mkdir d; echo mine >d/t.sql", ways: []string{"leat export d"}, final: true,
		refusal: "empty", check: "cat d/t.sql", want: "^mine\n$"},
	{name: "key of a node", setup: "leat cluster certs --out d --nodes a:127.0.0.1:7001:1:7011; cp d/node-a.key before", final: true,
		ways: []string{"leat cluster certs --out d --nodes a:127.0.0.1:7001:1:7011"}, refusal: "exist",
		check: "cmp d/node-a.key before && echo same", want: "^same\n$"},
	{name: "backup that the new one needs", setup: "leat backup full; cp full before", final: true,
		ways: []string{"leat backup full --since full"}, refusal: "needed", check: "cmp full before && echo same", want: "^same\n$"},
}

// kafkaRequests returns the requests that the ways of lossScenes name.
func kafkaRequests() map[string]kmsg.Request {
	return map[string]kmsg.Request{
		"DeleteTopics": &kmsg.DeleteTopicsRequest{TimeoutMillis: 9000, TopicNames: []string{"in"},
			Topics: []kmsg.DeleteTopicsRequestTopic{{Topic: new("in")}}},
		"DeleteRecords": &kmsg.DeleteRecordsRequest{TimeoutMillis: 9000, Topics: []kmsg.DeleteRecordsRequestTopic{
			{Topic: "in", Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Offset: 1}}}}},
		"IncrementalAlterConfigs": &kmsg.IncrementalAlterConfigsRequest{
			Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
				ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: "in",
				Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "retention.bytes", Value: new("9000000")}},
			}}},
		"CreatePartitions": &kmsg.CreatePartitionsRequest{TimeoutMillis: 9000,
			Topics: []kmsg.CreatePartitionsRequestTopic{{Topic: "t", Count: 4}}},
		"DeleteGroups": &kmsg.DeleteGroupsRequest{Groups: []string{"g"}},
		"OffsetDelete": &kmsg.OffsetDeleteRequest{Group: "g", Topics: []kmsg.OffsetDeleteRequestTopic{
			{Topic: "in", Partitions: []kmsg.OffsetDeleteRequestTopicPartition{{}}}}},
	}
}

// harmless has the routes, commands and statements that delete and overwrite no stored data.
var harmless = []string{
	// They only read.
	"POST /broker/query", "POST /broker/join", "POST /queries/validate", "POST /queries/preview", "POST /queries/run",
	"POST /sources/validate", "POST /subjects/s", "POST /compatibility/subjects/s/versions",
	"POST /compatibility/subjects/s/versions/1", "SQL SELECT", "SQL EXPLAIN", "SQL SHOW", "SQL REFRESH",
	"leat bench consume", "leat cluster members list", "leat cluster status", "leat completion", "leat diff", "leat doctor",
	"leat group list", "leat group show", "leat kv get", "leat kv list", "leat kv meta", "leat kv watch",
	"leat query dead-letters", "leat query late", "leat query list", "leat query plan", "leat query show", "leat query top",
	"leat query validate", "leat schema check", "leat schema list", "leat schema show", "leat source connections",
	"leat source list", "leat source show", "leat source tables", "leat source validate", "leat tier cat",
	"leat topic describe", "leat topic list", "leat transactions list", "leat version",
	// They only add, or fail if the object exists with another definition.
	"POST /broker/topics", "POST /broker/topics/t/produce", "POST /broker/topics/t/produce-ndjson",
	"POST /queries", "POST /sources", "POST /cluster/members", "leat bench produce", "leat cluster members add",
	"leat produce", "leat query create", "leat schema register", "leat source create", "leat topic create",
	"leat serve", "leat demo", "POST /hooks/t", "OPTIONS /hooks/t",
	"POST /v1/logs", "POST /v1/traces", "POST /v1/metrics",
	"POST /otlp/p/v1/logs", "POST /otlp/p/v1/traces", "POST /otlp/p/v1/metrics",
	// They write only the output file that the user names.
	"leat consume", "leat man", "leat query results", "leat query run", "leat query test", "leat query view", "leat sql",
	// They record what a consumer or a producer says about its own work.
	"POST /broker/commit", "POST /broker/ack", "POST /broker/nack", "POST /broker/extend", "POST /broker/retry",
	"DELETE /broker/consume/t/g", "POST /transactions/abort", "leat group commit", "leat queue ack", "leat queue extend",
	"leat queue nack", "leat queue retry", "leat queue take", "leat transactions abort", "POST /broker/queue/t/g",
	// They change a setting, or stop and continue. A stopped topic of a source skips records only with allow_loss.
	"PUT /broker/queue/t/g", "leat queue set",
	"PUT /config", "DELETE /config", "PUT /config/s", "DELETE /config/s", "PUT /mode", "DELETE /mode", "PUT /mode/s",
	"DELETE /mode/s", "leat schema config", "POST /queries/q/pause", "POST /queries/q/resume", "POST /sources/s/pause",
	"POST /queries/q/retry", "leat query retry",
	"POST /sources/s/resume", "leat query pause", "leat query resume", "leat source pause", "leat source resume",
	// The protocol defines AlterConfigs as setting the whole retention, and Leat has no ACLs to delete.
	"KAFKA AlterConfigs", "KAFKA DeleteACLs",
	// They replace a copy with another one, or move it. The tests of sources and of members check that no row is lost.
	"POST /sources/s/copy", "leat source copy", "DELETE /cluster/members/n", "POST /cluster/balance",
	"POST /cluster/transfer", "leat cluster balance", "leat cluster members remove", "leat cluster rejoin",
	"leat cluster transfer",
}
