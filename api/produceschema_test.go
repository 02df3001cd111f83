package api

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"leat/api/schemas"
	"leat/api/transport"
	"leat/codecs/avrocodec/container"
	"leat/codecs/formats"
	"leat/codecs/parquetfile"
	"leat/codecs/registry"
	"leat/log"
)

const (
	orderRow     = `{"id":7,"item":"12"}`
	orderInAvro  = "\x0e\x0412"
	firstFrame   = "\x00\x00\x00\x00\x01"
	produceOne   = "/broker/topics/t/produce?partition=0"
	produceLines = "/broker/topics/t/produce-ndjson?partition=0"
)

func (s *testServer) registerFile(subject, name, content string, headers ...string) {
	s.t.Helper()
	s.want(200, "", "POST", "/subjects/"+subject+"/versions?file="+name, content, headers...)
}

// wantStored checks the values of partition 0 of the topic t, from an offset on.
func (s *testServer) wantStored(from int, want ...string) {
	s.t.Helper()
	frames, err := s.node.Read("t", 0, log.Offset(from), 1<<20, nil)
	var got []string
	cursor := frames.Records(log.Offset(from))
	for r, ok := cursor.Next(); ok; r, ok = cursor.Next() {
		got = append(got, string(r.Value))
	}
	if err != nil || !slices.Equal(got, want) {
		s.t.Errorf("from offset %d: got %q, %v, want %q", from, got, err, want)
	}
}

func avroFile(t *testing.T, schema, record string) string {
	t.Helper()
	var file bytes.Buffer
	w, err := container.NewWriter(&file, schema, container.Deflate, [16]byte{1})
	if err != nil || w.Append([]byte(record)) != nil || w.Close() != nil {
		t.Fatal("the Avro file cannot be written", err)
	}
	return file.String()
}

func parquetFile(t *testing.T, row string) string {
	t.Helper()
	var file bytes.Buffer
	var schema parquetfile.Schema
	schema.Learn([]byte(row))
	schema.Complete()
	if w := parquetfile.NewWriter(&file, &schema, parquetfile.Options{}); w.Append([]byte(row)) != nil || w.Close() != nil {
		t.Fatal("the Parquet file cannot be written")
	}
	return file.String()
}

func TestProduceWithSubject(t *testing.T) {
	t.Parallel()
	type request struct{ path, body, header string }
	var requests []request
	bodies := slices.Concat(asSaved(orderRow), asSaved("{\n \"id\": 7,\n \"item\": \"12\"\n}\n"), asSaved("item,id\n12,7\n"),
		[]string{avroFile(t, orderAvro, orderInAvro), parquetFile(t, orderRow)})
	for _, path := range []string{produceOne, produceLines} {
		for _, body := range bodies {
			requests = append(requests, request{path, body, curlDefault}, request{path, formOf("rows", body), formHeader})
		}
	}
	requests = append(requests,
		request{produceLines + "&envelope=0", "[" + orderRow + "]", curlDefault},
		request{produceLines + "&file=a.tsv&header_line=2", "title\nid\titem\n7\t12", curlDefault},
		request{produceLines + "&envelope=1", `{"key":"k","value":` + orderRow + "}", curlDefault},
		request{produceLines + "&envelope=1", fmt.Sprintf(`{"value":%q}`, orderRow), curlDefault},
		request{produceLines + "&envelope=1", `{"value_b64":"eyJpZCI6NywiaXRlbSI6IjEyIn0="}`, curlDefault})
	for name, c := range map[string]struct{ schema, want string }{
		"o.avsc": {orderAvro, orderInAvro}, "o.proto": {orderProto, "\x00\x08\x07\x12\x0212"},
	} {
		s := withTopic(t, nil)
		s.registerFile("t-value", name, c.schema)
		for i, r := range requests {
			s.wantPosted(200, `"synced":true}`, r.path+"&subject=t-value", r.body, r.header)
			s.wantStored(i, firstFrame+c.want)
		}
	}
}

func TestProduceOtherValuesWithSubject(t *testing.T) {
	t.Parallel()
	const micros = `{"type":"record","name":"R","fields":[{"name":"at","type":{"type":"long","logicalType":"timestamp-micros"}}]}`
	file := avroFile(t, micros, "\xd2\x0f") // 1,001 µs
	for _, c := range []struct{ name, schema, path, body, want string }{
		{"a.proto", orderProto, produceOne + "&message=Refund", `{"cents":10}`, firstFrame + "\x02\x02\x08\n"},
		{"a.proto", orderProto, produceLines + "&message=Refund&file=a.csv", "cents\n10\n", firstFrame + "\x02\x02\x08\n"},
		{"a.json", `{"type":"object"}`, produceLines, orderRow, firstFrame + orderRow},
		{"a.avsc", `"string"`, produceOne, `"a"`, firstFrame + "\x02a"},
		{"a.avsc", `"string"`, produceLines, `"a"`, firstFrame + "\x02a"},
		{"a.avsc", `"string"`, produceLines + "&envelope=1", `{"value":"a"}`, firstFrame + "\x02a"},
		{"a.avsc", orderAvro, produceOne + "&key=k", "", ""},
		{"a.avsc", orderAvro, produceLines + "&envelope=1", `{"key":"k","value":null}`, ""},
		{"a.avro", file, produceLines, file, firstFrame + "\xd2\x0f"},
		{"a.avsc", strings.Replace(micros, "micros", "millis", 1), produceLines, file, firstFrame + "\x02"},
	} {
		s := withTopic(t, nil)
		s.registerFile("s", c.name, c.schema)
		s.want(200, "", "POST", c.path+"&subject=s", c.body)
		s.wantStored(0, c.want)
	}
}

func TestRefusedRowsStoreNothing(t *testing.T) {
	t.Parallel()
	s := withTopic(t, func(c *Config) { c.AutoCreate, c.Limits.RecordBytes, c.Limits.BodyBytes = true, 2000, 100_000 })
	s.registerFile("a", "a.avsc", orderAvro)
	s.registerFile("p", "p.proto", orderProto)
	s.registerFile("j", "j.json", "{}")
	s.registerFile("wide", "w.avsc", strings.Replace(orderAvro, `"string"`, `"string","default":"`+strings.Repeat("x", 1900)+`"`, 1))
	const bad = `{"id":8,"item":4}`
	longKey := "&subject=wide&key=" + strings.Repeat("k", 200)
	for _, c := range []struct {
		status           int
		path, body, want string
	}{
		{422, produceOne + "&subject=a", bad, `"field":"item","line":1`},
		{422, produceOne + "&subject=p", "{\n\"id\":,\n}", `"line":2`},
		{422, produceOne + "&subject=a", orderRow + "\n" + orderRow, "produce-ndjson"},
		{422, produceOne + "&subject=a", "[" + orderRow + "]", "produce-ndjson"},
		{422, produceOne + "&subject=j", "{", "invalid_row"},
		{422, produceLines + "&subject=j", "{}\nwords", `"line":2`},
		{422, produceLines + "&subject=p", orderRow + "\n\n" + bad, `"field":"item","line":3`},
		{422, produceLines + "&subject=a", "id,item\n7,a\n,b\n", `"field":"id","line":3`},
		{422, produceLines + "&subject=a", "id,item\n7,a\n8,b\nnine,c\n", `"field":"id","line":4`},
		{422, produceLines + "&subject=a", parquetFile(t, bad), "Record 1 does not fit"},
		{422, produceLines + "&subject=a&envelope=1", `{"value":` + orderRow + "}\n" + `{"partition":1,"value":` + bad + "}", `"field":"item","line":2`},
		{422, produceLines + "&subject=p", "id\n7\n", "file=a.csv"},
		{422, produceOne + "&subject=p", "id\n7\n", "file=a.csv"},
		{400, produceLines + "&subject=a", "id,item7,a", "--data-binary"},
		{400, produceOne + "&subject=a", "", "empty_body"},
		{400, produceOne + "&subject=", orderRow, `"parameter":"subject"`},
		{400, produceOne + "&subject=a:x", orderRow, `"parameter":"subject"`},
		{400, produceOne + "&message=Order", orderRow, `"parameter":"message"`},
		{400, produceOne + "&subject=a&message=Refund", orderRow, `"parameter":"message"`},
		{400, produceOne + "&subject=p&message=Ordre", orderRow, `did you mean \"Order\"`},
		{400, produceLines + "&subject=a&encoding=b64", "e30=", `"parameter":"encoding"`},
		{404, produceOne + "&subject=a:2", orderRow, "no version 2"},
		{404, "/broker/topics/new/produce?subject=b", orderRow, "POST /subjects/b/versions"},
		{413, produceOne + longKey, `{"id":1}`, "record_too_large"},
		{413, produceLines + longKey, `{"id":1}`, "record_too_large"},
		{413, produceLines + longKey + "&envelope=1", `{"value":{"id":1}}`, "record_too_large"},
		{413, produceLines + "&subject=wide", strings.Repeat(`{"id":1}`+"\n", 1000), "batch_too_large"},
		{413, produceLines + "&subject=wide&envelope=1", strings.Repeat(`{"value":{"id":1}}`+"\n", 1000), "batch_too_large"},
		{413, produceLines + "&subject=a", strings.Repeat(orderRow+"\n", 10_000), "body_too_large"},
	} {
		s.wantPosted(c.status, c.want, c.path, c.body, curlDefault)
	}
	s.wantPosted(400, "exactly one field", produceLines+"&subject=a", formOf("a", orderRow, "b", orderRow), formHeader)
	s.wantStored(0)
	s.wantError(404, "unknown_topic", "GET", "/broker/topics/new", "")
}

func TestSubjectsAndTokens(t *testing.T) {
	t.Parallel()
	s := serve(t, func(c *Config) { c.AutoCreate, c.Tokens = true, tokens(t, "root:writer@produce=t:reader@consume=t") })
	const root, writer, reader = "Authorization: Bearer root", "Authorization: Bearer writer", "Authorization: Bearer reader"
	form := formOf("pay.proto", payProto, "money.proto", moneyProto)
	s.want(403, "", "POST", "/subjects/t-value/versions", form, formHeader, reader)
	s.want(403, "", "POST", "/subjects/other/versions", form, formHeader, writer)
	s.want(200, "", "POST", "/subjects/t-value/versions", form, formHeader, writer)
	s.registerFile("other", "o.avsc", orderAvro, root)
	s.want(200, "", "POST", produceOne+"&subject=t-value:1", `{"sum":{"cents":5}}`, writer)
	s.want(200, "", "POST", produceOne+"&subject=other", orderRow, root)
	for _, subject := range []string{"other", "other:1", "missing"} {
		s.wantError(403, "forbidden", "POST", produceOne+"&subject="+subject, orderRow, writer)
	}
	s.wantError(403, "forbidden", "GET", "/broker/stream/t", "", writer)
	s.wantError(403, "forbidden", "GET", "/broker/stream/other", "", reader)
	for _, token := range []string{root, reader} { // the first one fills the cache
		got := s.do("GET", "/broker/consume/t/g/0?decode=1", http.NoBody, token).body
		if !strings.Contains(got, `{"cents":5}`) || strings.Contains(got, "item") != (token == root) {
			t.Errorf("%s: %s", token, got)
		}
	}
}

func TestRetryWithSubject(t *testing.T) {
	t.Parallel()
	s := withTopic(t, nil)
	const path = produceOne + "&idempotency_key=k&subject=s"
	s.registerFile("s", "a.proto", orderProto)
	s.wantPosted(200, `"duplicate":false`, path, orderRow)
	s.wantPosted(200, `"duplicate":true`, path, orderRow)
	s.registerFile("s", "a.proto", orderProto+"message Later {}")
	s.wantPosted(422, "SUBJECT:VERSION", path, orderRow)
	s.wantPosted(200, `"duplicate":true`, path+":1", orderRow)
}

func TestWarningOfUnencodedJSON(t *testing.T) {
	t.Parallel()
	s := withTopic(t, nil)
	const none, warning = `"synced":true}`, "subject=t-value"
	check := func(want string) {
		t.Helper()
		for path, body := range map[string]string{
			produceOne: orderRow, produceLines: "text\n" + orderRow, produceLines + "&encoding=b64": "e30=",
			produceLines + "&envelope=1": `{"value":{}}`, produceLines + "&file=a.csv": "id,item\n7,a\n",
			produceLines + "&file=a.parquet": parquetFile(t, orderRow),
		} {
			s.wantPosted(200, want, path, body)
		}
		s.wantPosted(200, none, produceOne, "{\x02a") // Avro for the id -62
	}
	for _, c := range [][3]string{{"a.avsc", orderAvro, warning}, {"a.proto", orderProto, warning}, {"a.json", "{}", none}} {
		check(none)
		s.registerFile("t-value", c[0], c[1])
		check(c[2])
		s.want(200, "", "DELETE", "/subjects/t-value", "")
	}
}

func TestWarningReadsTheRegistryOnce(t *testing.T) {
	reads := 0
	topics := schemas.BinaryTopics{Registry: registry.New(startNode(t), registry.Limits{}), IsLocal: func() bool {
		reads++
		return true
	}}
	name := strings.Repeat("t", 2)
	if allocations := testing.AllocsPerRun(100, func() { topics.FormatOf(name) }); allocations > 0 || reads != 1 {
		t.Errorf("%v allocations for each call, and %d reads", allocations, reads)
	}
}

// TestFilesSentAsLines follows the advice of each warning.
func TestFilesSentAsLines(t *testing.T) {
	t.Parallel()
	const row = `{"id":7,"item":"a"}`
	avro := avroFile(t, orderAvro, "\x0e\x02a")
	for name, body := range map[string]string{"rows.csv": "id,item\r\n7,a", "rows.avro": avro, "rows.parquet": parquetFile(t, row)} {
		s := withTopic(t, nil)
		advised := "/broker/topics/t/produce-ndjson?file=FILE` (body: the file), where FILE is a name like " + name
		s.wantPosted(200, advised, "/broker/topics/t/produce?partition=1", body)
		s.wantPosted(200, advised, "/broker/topics/t/produce-ndjson?partition=1", body)
		s.wantPosted(200, `"synced":true}`, "/broker/topics/t/produce-ndjson?partition=1&encoding=text", body)
		s.want(200, "", "POST", produceLines+"&file="+name, body)
		s.wantStored(0, row)
	}
	s := withTopic(t, nil)
	for _, body := range []string{"1,York\n2,Hull\n", "York,1\nHull,2\n", "Hello, world\nBye, world\n", "id,town\n"} {
		s.wantPosted(200, `"synced":true}`, produceLines, body)
	}
	s.wantPosted(200, "POST /subjects/t-value/versions?file=FILE", produceLines+"&file=a.avro", avro)
	s.registerFile("t-value", "FILE", avro)
	s.wantPosted(422, "subject=t-value", produceLines+"&file=a.avro", avro)
	s.wantPosted(200, `"synced":true}`, produceLines+"&file=a.avro&subject=t-value", avro)
}

func TestEveryParameterFitsARequest(t *testing.T) {
	t.Parallel()
	for _, r := range routeTable(handlers{}) {
		if len(r.params) > transport.MaxParams {
			t.Errorf("%s has %d parameters", r.name(), len(r.params))
		}
	}
}

func TestAdviceToResendNamesTheFirstCopy(t *testing.T) {
	t.Parallel()
	const advice = "use a new topic, or first delete this one and all its records with `DELETE /broker/topics/t`"
	s := withTopic(t, nil)
	form := formOf("f.avro", avroFile(t, orderAvro, orderInAvro))
	s.wantPosted(200, advice, produceOne, form, formHeader)
	s.wantPosted(200, advice, produceLines, form, formHeader)
	s.wantPosted(200, advice, produceLines, "id,item\n7,a\n")
}

func TestLogicalTypesWithSubject(t *testing.T) {
	t.Parallel()
	const id, refused = "123e4567-e89b-12d3-a456-426614174000", ""
	long := func(n int64) string { return string(binary.AppendVarint(nil, n)) }
	s := withTopic(t, nil)
	stored := 0
	for i, c := range []struct{ kind, logical, value, want string }{
		{"long", "timestamp-micros", `"2024-01-02T03:04:05.123456Z"`, long(1704164645123456)},
		{"long", "timestamp-micros", `"1969-12-31T23:59:59.9999Z"`, long(-100)},
		{"long", "timestamp-nanos", `"1970-01-01T01:00:00,1234567891+01:00"`, long(123456789)},
		{"long", "local-timestamp-micros", `"1970-01-01 00:00:01.000002"`, long(1000002)},
		{"long", "timestamp-millis", `"1970-01-01T00:00:00.1239Z"`, long(123)},
		{"long", "time-micros", `"00:00:01.000002"`, long(1000002)},
		{"long", "timestamp-micros", "5", long(5000)},
		{"string", "uuid", `"` + id + `"`, long(36) + id},
		{"long", "timestamp-micros", "1704164645123456", refused},
		{"long", "timestamp-nanos", `"2262-04-11T23:47:16.8549Z"`, refused},
		{"int", "time-millis", "99999999", refused},
		{"long", "time-micros", "-1", refused},
		{"string", "uuid", `"x"`, refused},
	} {
		schema := fmt.Sprintf(`{"type":"record","name":"R%d","fields":[{"name":"v","type":["null",{"type":%q,"logicalType":%q}]}]}`,
			i, c.kind, c.logical)
		subject, row := fmt.Sprint("s", i), `{"v":`+c.value+"}"
		s.registerFile(subject, "a.avsc", schema)
		if c.want != refused {
			s.want(200, "", "POST", produceLines+"&subject="+subject, row)
			s.wantStored(stored, fmt.Sprintf("\x00\x00\x00\x00%c\x02%s", i+1, c.want))
			stored++
			continue
		}
		s.wantPosted(422, `"field":"v","line":2`, produceLines+"&subject="+subject, "{}\n"+row)
		lenient, err := formats.AvroCodec(schema)
		if err == nil {
			_, err = lenient.AppendRecord(nil, []byte(row))
		}
		if err != nil {
			t.Errorf("the codec of the command line refuses %s: %v", row, err)
		}
	}
	s = withTopic(t, nil)
	s.registerFile("p", "a.proto",
		`syntax = "proto3"; import "google/protobuf/timestamp.proto"; message M { google.protobuf.Timestamp v = 1; }`)
	s.want(200, "", "POST", produceOne+"&subject=p", `{"v":"1970-01-01T00:00:01.000000007Z"}`)
	s.wantStored(0, firstFrame+"\x00\n\x04\x08\x01\x10\x07")
}

func TestWarningOfSubjectInAnotherFormat(t *testing.T) {
	t.Parallel()
	s := withTopic(t, nil)
	s.registerFile("t-value", "a.avsc", orderAvro)
	for _, c := range [][3]string{
		{"a.avsc", orderAvro, `"synced":true}`}, {"a.proto", orderProto, "another format"}, {"a.json", "{}", "another format"},
	} {
		s.registerFile(c[0], c[0], c[1])
		s.wantPosted(200, c[2], produceOne+"&subject="+c[0], orderRow)
		s.wantPosted(200, c[2], produceLines+"&envelope=1&subject="+c[0], `{"value":`+orderRow+"}")
	}
}
