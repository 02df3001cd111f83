package protocols

import (
	"fmt"
	"strings"
	"testing"

	"leat/internal/testenv"
)

// await repeats a GET until its answer contains a text.
func (n typedNode) await(path, want string) {
	n.Helper()
	testenv.Eventually(n.T, want, func() bool {
		answer, _ := n.Get(n.Context(), path, nil)
		return strings.Contains(string(answer), want)
	})
}

func TestSinkPrefersMessageOfSource(t *testing.T) {
	n := startTyped(t, "protobuf", "avro")
	const fields = `"type":"record","fields":[{"name":"id","type":"long"}]`
	for format, file := range map[string][]string{
		"protobuf": {"s.proto", `syntax = "proto3"; message Created { int64 id = 1; } message Cancelled { int64 id = 1; }`},
		"avro":     {"s.avsc", `[{"name":"Created",` + fields + `},{"name":"Cancelled",` + fields + `}]`},
	} {
		n.register(format+"-value", file...)
		n.send(format, format+"-value", "Cancelled", `{"id":1}`)
		n.send(format, format+"-value", "Created", `{"id":2}`)
		for i, members := range []string{
			`"source":{"topic":"%s","message":"Cancelled"}`,
			`"source":{"topic":"%s"},"filter":"id > 0 && record_type() == 'Cancelled'"`,
			`"sql":"SELECT * FROM t","tables":{"t":{"topic":"%s","message":"Cancelled"}}`,
			`"sql":"SELECT * FROM %s x WHERE id > 0 AND 'Cancelled' = record_type(x)"`,
		} {
			for k, options := range []string{``, `,"schema":"` + format + `-value"`} {
				topic := fmt.Sprintf("%s%d%d", format, i, k)
				n.register(topic+"-value", file...)
				got := n.sink(fmt.Sprintf(members, format), topic, `"format":"`+format+`"`+options)
				if want := n.first(format); got != want {
					t.Errorf("%s: got %q, want %q", topic, got, want)
				}
			}
		}
	}
	n.sink(`"source":{"topic":"protobuf","message":"Cancelled"},"select":{"id":"id"}`, "part",
		`"format":"protobuf","schema":"protobuf-value"`, "the sink writes Cancelled")
}

func TestFirstMessageAmongOthers(t *testing.T) {
	n := startTyped(t, "e")
	n.register("e-value", "s.proto", shopFile)
	n.expect("/sql", `CREATE VIEW v AS SELECT * FROM e`)
	n.send("e", "e-value", "Order", `{"id":1,"cents":5}`)
	n.expect("/sql", `SELECT * FROM v`, "as shop.Order, because no recent record")
	n.send("e", "e-value", "Item", `{"id":2,"sku":"a"}`)
	n.send("e", "e-value", "Line", `{"n":3}`)
	n.expect("/sql", `CREATE TABLE d () WITH (topic = 'e')`)
	for _, from := range []string{"e", "v", "d", "e UNION ALL SELECT 'b', 4", "e NATURAL JOIN (SELECT 'a' sku) s"} {
		n.expect("/sql", "SELECT * FROM "+from, `{"sku":"a","id":2}`, "selects one message")
	}
	n.sql(`SELECT x, y FROM e t(x, y)`, `{"x":"a","y":2}`)
	n.sql(`SELECT * FROM e WHERE record_type() = 'shop.Order'`, `[{"id":1,"cents":5}]`)
	n.sql(`SELECT * FROM e WHERE NOT record_type() = 'shop.Order'`, `{"sku":"a","id":2}`)

	n.sink(`"source":{"topic":"e"},"filter":"record_type() == 'shop.Order'"`, "orders", `"format":"protobuf"`)
	n.sql(`SELECT * FROM orders`, `[{"id":1,"cents":5}]`)
	n.sink(`"source":{"topic":"e"},"on_error":{"topic":"errors"}`, "items", `"format":"protobuf"`)
	n.sql(`SELECT * FROM items`, `[{"sku":"a","id":2}]`)
	n.await("/queries/to_items", "has records of several types")
	n.await("/queries/to_items", "it is not shop.Item")
	n.sink(`"source":{"topic":"e"},"select":{"why":"'w'"}`, "refunds", `"format":"protobuf","schema":"e-value"`,
		"the sink writes shop.Refund")
}

func TestTypesForGeneratedSchemas(t *testing.T) {
	n := startTyped(t, "e")
	n.register("e-value", "s.proto", `syntax = "proto3"; message A { repeated B bs = 1; }
		message B { repeated C cs = 1; } message C { int64 n = 1; }`)
	n.send("e", "e-value", "A", `{"bs":[{"cs":[{"n":7}]}]}`)
	for topic, from := range map[string]string{
		"nested": `unnest(bs) b, jsonb_array_elements(b->'cs') c`, "indexed": `jsonb_array_elements(bs[1]->'cs') c`,
	} {
		n.sink(`"sql":"SELECT c FROM e, `+from+`"`, topic, `"format":"avro"`)
		n.query(`"source":{"topic":"`+topic+`"}`, `[{"c":{"n":7}}]`)
	}
	const sink = `,"sink":{"topic":"o","format":"avro"}}`
	n.expect("/queries", `{"name":"q","sql":"SELECT bs[1] || bs[2] x FROM e"`+sink, "cast the value")
	n.sink(`"source":{"topic":"e"}`, "copy", `"format":"protobuf","schema":"e-value"`)
	n.expect("/queries", `{"name":"q","source":{"topic":"copy"}`+sink, `\"schema\" in the source`)
	n.expect("/queries", `{"name":"q","source":{"topic":"copy","schema":"e-value"}`+sink)
}

func TestKeptHeadersOfManyElements(t *testing.T) {
	n := startTyped(t, "e")
	n.expect("/broker/topics/e/produce-ndjson?envelope=1",
		`{"value":{"a":[`+strings.Repeat("1,", 3000)+`1]},"headers":{"h":"`+strings.Repeat("x", 1000)+`"}}`)
	n.expect("/queries", `{"name":"q","source":{"topic":"e","unnest":{"path":"a","as":"x"}},"select":{"x":"x"},
		"sink":{"topic":"o","keep_headers":true}}`)
	n.await("/queries/q/dead-letters", "more than 2 MiB, including a copy of its headers")
}

func TestFileJoinOnDefaultTopics(t *testing.T) {
	n := startTyped(t)
	n.expect("/broker/topics/orders/produce-ndjson", `{"c":1,"at":1767600000000}`)
	n.expect("/broker/topics/file/produce-ndjson", `{"c":1,"city":"Hull"}`)
	const join = `"select":{"city":"right.city"},
		"join":{"on":[["c","c"]],"right":{"topic":"file","until":"end","table":true},"left":{"topic":"orders"`
	if got := n.sink(join+`}}`, "o", `"format":"json"`); got != `{"city":"Hull"}` {
		t.Errorf("got %s", got)
	}
	n.expect("/queries", `{"name":"q",`+join+`,"event_time":"at"}}}`, "so no row is joined until")
}

func TestJoinOfKeyWithHeader(t *testing.T) {
	n := startTyped(t, "a", "b")
	n.register("a-key", "k.avsc", `{"type":"string"}`)
	const key = `"\u0000\u0000\u0000\u0000\u0001\u0002x"`
	n.expect("/broker/topics/a/produce-ndjson?envelope=1", `{"key":`+key+`,"value":{"v":1}}`)
	n.expect("/broker/topics/b/produce-ndjson?envelope=1", `{"headers":{"ref":`+key+`},"value":{}}`)
	const join = `"select":{"v":"right.v"},"join":{"right":{"topic":"a"},"window":{"within":"1h"},`
	n.query(join+`"left":{"topic":"b"},"on":[["header('ref')","key()"]]}`, `[{"v":1}]`)
	n.query(join+`"left":{"query":"s"},"on":[["r","key()"]]},
		"with":{"s":{"source":{"topic":"b"},"select":{"r":"header('ref')"}}}`, `[{"v":1}]`)
}
