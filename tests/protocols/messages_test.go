package protocols

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"leat/client"
	"leat/tests/nodetest"
)

// typedNode is a node whose topics have one partition, and records of several types.
type typedNode struct {
	*testing.T
	*nodetest.Client
	url string
}

func startTyped(t *testing.T, topics ...string) typedNode {
	t.Parallel()
	url := start(t, t.TempDir()).URL
	n := typedNode{t, nodetest.Dial(t, url), url}
	for _, topic := range topics {
		n.MustPost(t, "/broker/topics", map[string]any{"name": topic, "partitions": 1})
	}
	return n
}

// expect checks that the answer to a call contains some texts. A call without a body is a GET.
func (n typedNode) expect(path, body string, wanted ...string) {
	n.Helper()
	method := http.MethodPost
	if body == "" {
		method = http.MethodGet
	}
	request, _ := http.NewRequestWithContext(nodetest.Deadline(n.T), method, n.url+path, strings.NewReader(body))
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		n.Fatal(err)
	}
	defer response.Body.Close()
	answer, _ := io.ReadAll(response.Body)
	if wanted == nil && response.StatusCode >= http.StatusBadRequest {
		n.Fatalf("%s %s: %s", path, body, answer)
	}
	for _, want := range wanted {
		if !strings.Contains(string(answer), want) {
			n.Errorf("%s %s:\n got %s\nwant %s", path, body, answer, want)
		}
	}
}

func (n typedNode) register(subject string, namesAndTexts ...string) {
	n.Helper()
	var files []client.SchemaFile
	for i := 0; i < len(namesAndTexts); i += 2 {
		files = append(files, client.SchemaFile{Name: namesAndTexts[i], Content: []byte(namesAndTexts[i+1])})
	}
	if _, err := n.Schemas().RegisterFiles(n.Context(), subject, files[0], files[1:]...); err != nil {
		n.Fatal(err)
	}
}

func (n typedNode) send(topic, subject, message, row string) {
	n.Helper()
	n.expect("/broker/topics/"+topic+"/produce?subject="+subject+"&message="+message, row)
}

// query checks the answers of a preview and of a run for the members of a spec.
func (n typedNode) query(members string, wanted ...string) {
	n.Helper()
	for _, path := range []string{"/queries/preview", "/queries/run"} {
		n.expect(path, `{"name":"p",`+members+`}`, wanted...)
	}
}

// sql checks the answers to a statement, alone and in a spec.
func (n typedNode) sql(statement string, wanted ...string) {
	n.Helper()
	n.expect("/sql", statement, wanted...)
	n.expect("/queries/run", fmt.Sprintf(`{"sql":%q}`, statement), wanted...)
}

// sink starts a query that writes to a topic, and returns the first record of that.
func (n typedNode) sink(members, topic, options string, warnings ...string) string {
	n.Helper()
	n.expect("/queries", fmt.Sprintf(`{"name":"to_%s",%s,"sink":{"topic":%[1]q,%[3]s}}`, topic, members, options), warnings...)
	return n.first(topic)
}

func (n typedNode) first(topic string) string {
	n.Helper()
	ctx := nodetest.Deadline(n.T)
	consumer, err := n.NewConsumer(ctx, client.ConsumerOptions{Topic: topic})
	if err != nil {
		n.Fatal(err)
	}
	defer consumer.Close()
	page, err := consumer.Poll(ctx)
	if err != nil {
		n.Fatal(topic, err)
	}
	return string(page.Records[0].Value)
}

const (
	shopHead   = `syntax = "proto3"; package shop; message Item { string sku = 1; int64 id = 2; }`
	shopOrder  = `message Order { int64 id = 1; int64 cents = 2; message Line { int32 n = 1; } }`
	shopRefund = `message Refund { int64 id = 1; string why = 2; }`
	shopFile   = shopHead + shopOrder + shopRefund
)

func TestMessagesOfSources(t *testing.T) {
	n := startTyped(t, "e", "bare", "json")
	n.register("e-value", "s.proto", shopFile)
	n.expect("/queries", `{"name":"early","source":{"topic":"e"},"select":{"c":"cents"}}`, "is read as shop.Order")
	n.send("e", "e-value", "Order", `{"id":1,"cents":5}`)
	n.sql(`SELECT * FROM e`, `[{"id":1,"cents":5}]`)
	n.sql(`SELECT id, cents FROM e`, `[{"id":1,"cents":5}]`)
	n.sql(`SELECT * FROM e WHERE id = 1`, `[{"sku":null,"id":1}]`)
	n.query(`"source":{"topic":"e"},"select":{"s":"sku"}`, `[{"s":null}]`)
	n.query(`"source":{"topic":"e"},"filter":"why == ''"`, `\"message\": \"shop.Refund\"`)
	n.query(`"with":{"a":{"source":{"topic":"e"}}},"source":{"query":"a"},"select":{"s":"sku"}`, `[{"s":null}]`)
	n.expect("/broker/topics/e/records?filter=cents==5", "", `"cents":5`)
	n.expect("/sql", `CREATE TABLE amounts (id int, cents int) WITH (topic = 'e')`)
	n.expect("/definitions", "", "as shop.Order, which was inferred")

	n.register("e-value", "s.proto", shopHead+shopRefund+shopOrder) // other indexes
	n.send("e", "e-value", "Order", `{"id":2,"cents":7}`)
	n.send("e", "e-value", "Line", `{"n":3}`)
	n.send("e", "e-value", "Refund", `{"id":2,"why":"late"}`)
	const orders = `[{"id":1,"cents":5},{"id":2,"cents":7}]`
	n.query(`"source":{"topic":"e","message":"Order"}`, orders)
	n.expect("/queries/preview", `{"name":"p","source":{"topic":"e","message":"Line"}}`, `[{"n":3}]`, `"filtered":3`)
	n.query(`"sql":"SELECT * FROM e","tables":{"e":{"message":"shop.Order"}}`, orders)
	n.query(`"source":{"topic":"e","message":"Ordre"}`, `/source/message`, `did you mean`)
	n.query(`"source":{"topic":"e","message":"Order","format":"json"}`, `applies only to the formats`)
	n.query(`"source":{"topic":"json","message":"Order"}`, `no schema has the message`)
	n.query(`"source":{"topic":"e"},"filter":"record_type() == 'shop.Order'"`, orders)
	n.query(`"join":{"left":{"topic":"e","message":"Order"},"right":{"topic":"e","message":"Refund"},
		"on":[["id","id"]],"window":{"tumbling":"36500d"}},"select":{"c":"left.cents","t":"right.record_type()"}`, `[{"c":7,"t":"shop.Refund"}]`)
	n.query(`"with":{"a":{"source":{"topic":"e","message":"Line"}}},"source":{"query":"a"},"select":{"t":"record_type()"}`,
		`[{"t":"shop.Order.Line"}]`)
	n.expect("/sql", `CREATE TABLE orders (id int PRIMARY KEY, cents int, t text GENERATED ALWAYS AS (record_type()))
		WITH (topic = 'e', message = 'Order'); CREATE VIEW types AS SELECT id, record_type() t FROM e`)
	n.sql(`SELECT * FROM orders WHERE id = 2`, `[{"id":2,"cents":7,"t":"shop.Order"}]`)
	n.sql(`SELECT sum(cents) FROM amounts`, `which the query would mix`)
	n.sql(`SELECT sum(cents) FROM amounts WHERE record_type() = 'shop.Order'`, `"sum":12`)
	n.sql(`SELECT record_type(), count(*) FROM e GROUP BY 1`, `{"record_type":"shop.Order","count":2}`)
	n.sql(`SELECT * FROM e WHERE record_type() = 'shop.Refund'`, `[{"id":2,"why":"late"}]`)
	n.sql(`SELECT t FROM e JOIN types USING (id) WHERE id = 1`, `[{"t":"shop.Order"}]`)
	n.sql(`SELECT record_type(x) t FROM e x JOIN orders o ON x.id = o.id AND x.why > ''`, `[{"t":"shop.Refund"}]`)
	n.sql(`SELECT record_type() FROM e, orders`, `needs one table`)
	n.sql(`SELECT record_type() FROM early`, `needs the records of a topic`)

	n.expect("/sql", `CREATE TABLE j (a int PRIMARY KEY); INSERT INTO j VALUES (1), (2);
		UPDATE j SET a = 3 WHERE a = 2 AND record_type() IS NULL`)
	n.sql(`SELECT *, record_type() t FROM j WHERE a = 3`, `[{"a":3,"t":null}]`)

	n.register("bare-value", "b.proto", `syntax = "proto3"; message A { int32 a = 1; } message B { int32 b = 1; }`)
	n.expect("/broker/topics/bare/produce", "\x08\x07")
	n.query(`"source":{"topic":"bare"}`, `[{"a":7}]`)
	n.query(`"source":{"topic":"bare","message":"B"}`, `[{"b":7}]`)
	n.send("bare", "e-value", "Refund", `{}`)
	n.expect("/sql", `SELECT * FROM bare`, "count as shop.Refund instead of A")
}

func TestMessagesOfSinks(t *testing.T) {
	n := startTyped(t, "e")
	n.register("e-value", "s.proto", shopFile)
	n.send("e", "e-value", "Order", `{"id":1,"cents":5}`)
	const from = `"source":{"topic":"e"}`
	for _, c := range []struct{ topic, members, options, record, versions string }{
		{"fits", from, ``, "\x02\x02\x08\x01\x10\x05", "[1]"},
		{"first", from + `,"select":{"id":"id"}`, ``, "\x00\x10\x01", "[1,2]"},
		{"named", from + `,"select":{"id":"id"}`, `,"message":"Refund"`, "\x02\x04\x08\x01", "[1,2]"},
		{"grows", from + `,"select":{"cents":"cents","tax":"2"}`, ``, "\x02\x02\x10\x05\x18\x02", "[1,2]"},
		{"nested", from + `,"select":{"tax":"2"}`, `,"message":"Line"`, "\x04\x02\x00\x10\x02", "[1,2]"},
		{"given", `"sql":"SELECT * FROM e"`, `,"schema":"e-value"`, "\x02\x02\x08\x01\x10\x05", "[1]"},
	} {
		n.register(c.topic+"-value", "s.proto", shopFile)
		if got := n.sink(c.members, c.topic, `"format":"protobuf"`+c.options); got[5:] != c.record {
			t.Errorf("%s: got %q, want %q", c.topic, got[5:], c.record)
		}
		n.expect("/subjects/"+c.topic+"-value/versions", "", c.versions)
	}
	for _, format := range []string{"avro", "protobuf"} {
		n.sink(from, format, `"format":"`+format+`","message":"a.b.Sale"`)
		n.sql(`SELECT record_type() t, cents FROM `+format, `[{"t":"a.b.Sale","cents":5}]`)
	}
	n.expect("/queries", `{"name":"q",`+from+`,"sink":{"topic":"fits","format":"protobuf","message":"Sale"}}`, "/sink/message")
}

func TestAvroRecordTypes(t *testing.T) {
	n := startTyped(t, "u", "r", "tr")
	const (
		paid = `{"type":"record","name":"shop.Paid","fields":[{"name":"cents","type":"long"}]}`
		sent = `{"type":"record","name":"shop.Sent","fields":[{"name":"city","type":"string"}]}`
	)
	n.register("u-value", "u.avsc", `["shop.Paid","shop.Sent"]`, "p.avsc", paid, "s.avsc", sent)
	for _, c := range [][3]string{{"u", "u-value", "u-value"}, {"tr", "tr-shop.Paid", "tr-shop.Sent"}, {"r", "shop.Paid", "shop.Sent"}} {
		topic := c[0]
		if topic != "u" {
			n.register(c[1], "p.avsc", paid)
			n.register(c[2], "s.avsc", sent)
		}
		n.send(topic, c[2], "Sent", `{"city":"Oslo"}`)
		n.send(topic, c[1], "Paid", `{"cents":5}`)
		n.query(`"source":{"topic":"`+topic+`","message":"Paid"}`, `[{"cents":5}]`)
		n.query(`"source":{"topic":"`+topic+`","message":"Sent"},"select":{"t":"record_type()","c":"city"}`,
			`[{"t":"shop.Sent","c":"Oslo"}]`)
		n.sql(`SELECT record_type() t, cents FROM `+topic, `[{"t":"shop.Sent","cents":null},{"t":"shop.Paid","cents":5}]`)
		got := n.sink(`"source":{"topic":"`+topic+`","message":"Sent"}`, topic+"2", `"format":"avro","message":"Sent","schema":"`+c[2]+`"`)
		if want := n.first(topic); got != want {
			t.Errorf("%s: got %q, want %q", topic, got, want)
		}
	}
	n.expect("/broker/topics/u/produce", "\x00\x00\x00\x00\x63\x02")
	n.expect("/queries/preview", `{"name":"p","source":{"topic":"u","message":"Sent"}}`, "id 99, which is not registered")
	n.register("bank.Paid", "p.avsc", strings.Replace(paid, "shop", "bank", 1))
	n.query(`"source":{"topic":"r","message":"Paid"}`, "one of bank.Paid, shop.Paid")
	n.query(`"source":{"topic":"tr","message":"Paid"}`, `[{"cents":5}]`)
}

func TestExtensionsAndAnyInQueries(t *testing.T) {
	n := startTyped(t, "f")
	const base = `syntax = "proto2"; import "google/protobuf/any.proto";
		message Feed { repeated Trip trips = 1; optional google.protobuf.Any load = 2; repeated google.protobuf.Any more = 3; }
		message Trip { optional int32 id = 1; extensions 100 to 199; } message Box { optional int32 kg = 1; }`
	n.register("f-value", "city.proto", `syntax = "proto2"; package city; import "base.proto";
		extend Trip { optional string heading = 100; }`, "base.proto", base)
	n.send("f", "f-value", "Feed", `{"trips":[{"id":1,"[city.heading]":"north"}],"load":{"@type":"x/Box","kg":7},
		"more":[{"@type":"x/Box","kg":8}]}`)
	const from = `"source":{"topic":"f"}`
	n.expect("/broker/consume/f/g/0?decode=1", "", `"heading":"north"`)
	n.query(from+`,"select":{"h":"trips[0].heading","l":"load"}`, `[{"h":"north","l":{"type_url":"x/Box","value":"CAc="}}]`)
	n.query(from+`,"select":{"kg":"load.kg"}`, `[{"kg":7}]`)
	n.query(from+`,"select":{"kg":"map(more, #.kg)"}`, `[{"kg":[8]}]`)
	n.query(from+`,"unnest":{"path":"more","as":"m"},"select":{"kg":"m.kg"}`, `[{"kg":8}]`)
	n.query(from+`,"unnest":{"path":"trips","as":"t"},"select":{"h":"t.heading"}`, `[{"h":"north"}]`)
	n.query(from+`,"filter":"any(trips, any(more, #.kg == 8))","select":{"n":"1"}`, `[{"n":1}]`)
	n.query(from+`,"select":{"kg":"find(more, true).kg"}`, `[{"kg":8}]`)
	n.query(from+`,"select":{"kg":"reduce(more, #acc + #.kg, 1)"}`, `[{"kg":9}]`)
	n.query(`"with":{"a":{`+from+`,"select":{"l":"load"}}},"source":{"query":"a"},"select":{"kg":"l.kg"}`, `[{"kg":7}]`)
	n.query(from+`,"select":{"kg":"load.kgs"}`, `did you mean`)
	n.sql(`SELECT load->>'kg' kg FROM f`, `[{"kg":"7"}]`)
	for topic, members := range map[string]string{
		"packed": from + `,"filter":"trips[0].heading != ''"`, "unpacked": from + `,"filter":"load.kg > 0"`,
		"statement": `"sql":"SELECT * FROM f WHERE load->>'kg' = '7'"`,
	} {
		if got, want := n.sink(members, topic, `"format":"protobuf","schema":"f-value"`), n.first("f"); got != want {
			t.Errorf("%s: got %q, want %q", topic, got, want)
		}
	}
	n.register("plain", "base.proto", base)
	n.expect("/queries", `{"name":"q","sql":"SELECT load FROM f WHERE load->>'kg' = '7'","sink":{"topic":"o","format":"avro"}}`,
		"its type is not known")
	got := n.sink(`"source":{"topic":"f","message":"Feed"}`, "plain", `"format":"protobuf","schema":"plain"`, "extensions are left out")
	if strings.Contains(got, "north") {
		t.Errorf("got %q", got)
	}
}

func TestSchemaGUIDIsNamed(t *testing.T) {
	n := startTyped(t, "typed", "untyped")
	n.register("typed-value", "s.proto", shopFile)
	for _, topic := range []string{"typed", "untyped"} {
		n.expect("/broker/topics/"+topic+"/produce-ndjson?envelope=1",
			`{"value_b64":"CAc=","headers":{"__value_schema_id":"\u00010123456789abcdef\u0002\u0002"}}`)
		n.sql(`SELECT count(*) FROM `+topic, "GUID 30313233-3435-3637-3839-616263646566 in the header __value_schema_id")
	}
	n.query(`"source":{"topic":"typed","message":"Order"}`, `[{"id":7,"cents":0}]`, "GUID")
}

func TestMessageInFileRun(t *testing.T) {
	t.Parallel()
	options := fmt.Sprintf(`"format":"protobuf","schema":%q,"message":"Order"`, shopFile)
	for _, members := range []string{
		`"source":{"topic":"e",` + options + `},"select":{"t":"record_type()","cents":"cents"}`,
		`"sql":"SELECT record_type() t, cents FROM e","tables":{"e":{` + options + `}}`,
	} {
		spec, records := filepath.Join(t.TempDir(), "q.json"), filepath.Join(t.TempDir(), "e")
		for path, text := range map[string]string{spec: `{"name":"q",` + members + `}`, records: "\x10\x05\n"} {
			if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		got := leat(t, "query", "run", spec, "--input", "e="+records)
		if !strings.Contains(fmt.Sprint(got), `{"t":"shop.Order","cents":5}`) {
			t.Errorf("%s: got %v", members, got)
		}
	}
}

func TestExtensionsRefuseNothing(t *testing.T) {
	n := startTyped(t, "y", "z")
	const plain = `syntax = "proto2"; message M { optional int32 a = 1; optional In n = 2; extensions 10 to 20; }
		message In { optional int32 b = 1; extensions 10; }`
	n.register("y-value", "y.proto", plain+`extend M { optional int32 e = 10; optional Q q = 11; }
		extend In { optional int32 f = 10; } message Q { required int32 r = 1; }`)
	n.register("z-value", "z.proto", plain)
	const known = "\x08\x01\x12\x02\x08\x02"
	n.expect("/broker/topics/y/produce", "\x08\x01\x12\x04\x08\x02\x50\x03\x50\x04\x5a\x00")
	n.query(`"source":{"topic":"y"},"select":{"a":"a"}`, `[{"a":1}]`)
	n.sql(`SELECT a, e, q FROM y`, `[{"a":1,"e":4,"q":null}]`)
	n.sql(`SELECT * FROM y UNION ALL SELECT * FROM z`, `[{"a":1,"n":{`)
	n.sql(`SELECT e FROM y JOIN (SELECT a, 9 e FROM y) o USING (a)`, `[{"e":9}]`)
	n.expect("/sql", `CREATE TABLE c (a int, n jsonb); INSERT INTO c SELECT * FROM y`)
	n.sql(`SELECT a FROM c`, `[{"a":1}]`)
	n.sql(`SELECT * FROM y`, `"e":4`)
	for i, outputs := range []string{"*", "a, n"} {
		for k, schema := range []string{"", ", sink.schema = 'z-value'"} {
			topic := fmt.Sprintf("o%d%d", i, k)
			n.register(topic+"-value", "z.proto", plain)
			n.expect("/sql", fmt.Sprintf(`CREATE MATERIALIZED VIEW to_%s WITH (sink.topic = '%[1]s', sink.format = 'protobuf'%s)
				AS SELECT %s FROM y`, topic, schema, outputs), "extensions are left out")
			if got := n.first(topic)[6:]; got != known {
				t.Errorf("%s%s: got %q", outputs, schema, got)
			}
		}
	}
}

func TestSQLUnpacksAnyOnlyToReadInside(t *testing.T) {
	n := startTyped(t, "f")
	n.register("f-value", "f.proto", `syntax = "proto3"; import "google/protobuf/any.proto";
		message F { int32 id = 1; google.protobuf.Any load = 2; repeated google.protobuf.Any more = 3; Box box = 4; }
		message Box { int32 kg = 1; }`)
	n.send("f", "f-value", "F", `{"id":1,"load":{"@type":"x/Box","kg":7},"more":[{"@type":"x/Box","kg":7}],"box":{"kg":1}}`)
	n.expect("/sql", `CREATE TABLE g (id int, load jsonb, kg text GENERATED ALWAYS AS (load->>'kg')) WITH (topic = 'f');
		CREATE TABLE keyed (id int PRIMARY KEY, load jsonb) WITH (topic = 'f')`)
	for _, from := range []string{
		`f WHERE load = '{"type_url":"x/Box","value":"CAc="}' AND load->>'type_url' = 'x/Box' AND box->>'kg' = '1'`,
		`f WHERE load #>> '{kg}' = '7'`, `f WHERE more[1]->>'kg' = '7'`, `f WHERE load @> '{"kg":7}'`, `f WHERE load ? 'kg'`,
		`f, unnest(more) m WHERE m->>'kg' = '7'`, `f WHERE coalesce(load, box)->>'kg' = '7'`,
		`g WHERE kg = '7'`, `keyed WHERE id = 1 AND load->>'kg' = '7'`, `keyed WHERE load->>'kg' = '7'`,
	} {
		n.sql(`SELECT id FROM `+from, `[{"id":1}]`)
	}
	if got, want := n.sink(`"sql":"SELECT * FROM f"`, "o", `"format":"protobuf"`), n.first("f"); got[5:] != want[5:] {
		t.Errorf("got %q, want %q", got, want)
	}
	n.expect("/queries", `{"name":"p","source":{"topic":"f"},"filter":"all(more, (#.kg ?? 1) > 0)",
		"sink":{"topic":"p","format":"protobuf"}}`, "it has a union of several records")
}

func TestLostTypesOfTheChosenMessage(t *testing.T) {
	n := startTyped(t, "e")
	const head = `syntax = "proto3"; import "google/protobuf/timestamp.proto";`
	n.register("e-value", "e.proto", head+`message E { google.protobuf.Timestamp at = 1; }`)
	n.send("e", "e-value", "E", `{"at":5}`)
	for topic, message := range map[string]string{"inferred": "", "named": `,"message":"B"`} {
		n.register(topic+"-value", "o.proto", head+`message A { string s = 1; } message B { int64 at = 1; }`)
		n.sink(`"source":{"topic":"e"}`, topic, `"format":"protobuf"`+message, "loses the type of")
	}
}

// The keys have 8 bytes, so the table decodes them only because the registry has recorded their first subject.
func TestKeySchemaRegisteredAfterTheQuery(t *testing.T) {
	n := startTyped(t, "k")
	n.expect("/queries", `{"name":"q","source":{"topic":"k","table":true},"aggregate":{"n":"count()","v":"max(v)"},
		"having":"v == 2","sink":{"topic":"o"}}`)
	n.register("k-key", "k.avsc", `"long"`)
	n.expect("/broker/topics/k/produce?key=%00%00%00%00%01%80%80%01", `{"v":1}`)
	n.expect("/broker/topics/k/produce?key=8192", `{"v":2}`)
	if got := n.first("o"); got != `{"n":1,"v":2}` {
		t.Errorf("got %s", got)
	}
}
