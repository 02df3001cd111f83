package api

import (
	"context"
	"encoding/base64"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"leat/internal/feature"
)

const (
	jsonHeader  = "Content-Type: application/json"
	orderSchema = `{"type":"object","required":["id"],"additionalProperties":false,"properties":{"id":{"type":"integer"},
		"item":{"type":"string","pattern":"^[\\u0030-9]+$"},"tags":{"type":"array","items":{"type":"string"}}}}`
)

// withSchema returns a server whose topic t enforces the schema in a file.
func withSchema(t *testing.T, file, schema string) *testServer {
	s := withTopic(t, nil)
	s.registerFile("t-value", file, schema)
	s.want(200, `{"ok":true,"topic":"t","partitions":4,"enforce_schema":true,"warnings":[]}`, "PATCH", "/broker/topics/t", `{"enforce_schema":true}`)
	return s
}

func (s *testServer) wantMisfit(line int, field, path, body string, headers ...string) {
	s.t.Helper()
	before := s.node.appends.Load()
	m := s.wantError(422, "invalid_row", "POST", path, body, headers...)
	if got, _ := m["field"].(string); m["line"] != float64(line) || got != field || s.node.appends.Load() != before {
		s.t.Errorf("%s %q: got %v, want line %d and field %q, and nothing stored", path, body, m, line, field)
	}
}

func inBase64(values ...string) (lines string) {
	for _, v := range values {
		lines += base64.StdEncoding.EncodeToString([]byte(v)) + "\n"
	}
	return lines
}

func TestTopicSettings(t *testing.T) {
	t.Parallel()
	s := serve(t, func(c *Config) { c.Intake.Secrets = map[string]string{"GITHUB": "secret"} })
	const hook = `"webhook":{"secret_env":["GITHUB"],"signature":"X-Sig sha256=","signed":"{body}","id":"X-Id","headers":["X-Event"]}`
	s.wantError(404, "unknown_subject", "POST", "/broker/topics", `{"name":"t","enforce_schema":true}`)
	s.wantError(404, "unknown_topic", "GET", "/broker/topics/t", "")
	s.registerFile("t-value", "o.avsc", orderAvro)
	s.want(200, "", "POST", "/broker/topics", `{"name":"t","enforce_schema":true,"key_field":"id",`+hook+`}`)
	s.want(200, "", "POST", "/broker/topics", `{"name":"t"}`)
	s.want(200, "", "POST", "/broker/retention", `{"topic":"t","ttl_ms":5}`)
	s.want(200, "", "PATCH", "/broker/topics/t", `{"partitions":9,"key_field":"a.b","webhook":null}`)
	s.wantPart("/broker/topics/t", `"enforce_schema":true,"key_field":"a.b",`+hook+`,"detail"`)
	for body, pointer := range map[string]string{
		`{"key_field":true}`: "/key_field", `{"key_field":""}`: "/key_field", `{"key_field":"a..b","partitions":10}`: "/key_field",
		`{"webhook":true}`: "/webhook", `{"webhook":{}}`: "/webhook/secret_env", `{"webhook":{"secret_env":[1]}}`: "/webhook/secret_env",
		`{"enforce_schema":"yes"}`: "/enforce_schema",
	} {
		if m := s.wantError(400, "invalid_member", "PATCH", "/broker/topics/t", body); m["pointer"] != pointer {
			t.Errorf("%s: got %v", body, m)
		}
	}
	s.wantError(400, "unknown_member", "PATCH", "/broker/topics/t", `{"webhook":{"secret":"x"}}`)
	s.want(200, `{"ok":true,"topic":"t","partitions":9,"warnings":[]}`, "PATCH", "/broker/topics/t",
		`{"enforce_schema":false,"key_field":false,"webhook":false}`)
	s.wantPart("/broker/topics/t", `"ttl_ms":5,`)
	s.want(200, "", "POST", produceOne, "anything")
}

type lastRelease struct{}

func (lastRelease) Require(_ context.Context, f feature.Feature) error {
	return feature.Oldest.Require(f)
}

func TestTopicSettingsWaitForTheUpgrade(t *testing.T) {
	t.Parallel()
	s := withTopic(t, func(c *Config) { c.Intake.Cluster = lastRelease{} })
	s.wantError(503, "not_ready", "PATCH", "/broker/topics/t", `{"key_field":"id"}`)
	s.wantError(503, "not_ready", "POST", "/broker/topics", `{"name":"u","key_field":"id"}`)
	s.wantError(404, "unknown_topic", "GET", "/broker/topics/u", "")
	s.want(200, "", "PATCH", "/broker/topics/t", `{"key_field":false,"partitions":5}`)
}

func TestEnforcedBinarySchema(t *testing.T) {
	t.Parallel()
	for file, c := range map[string]struct{ schema, value string }{
		"o.avsc": {orderAvro, orderInAvro}, "o.proto": {orderProto, "\x00\x08\x07\x12\x0212"},
	} {
		s, want, stored := withSchema(t, file, c.schema), firstFrame+c.value, 0
		for _, r := range [][3]string{
			{produceOne, orderRow, curlDefault}, {produceOne, want, curlDefault}, {produceOne + "&subject=t-value", orderRow, curlDefault},
			{produceLines, orderRow, curlDefault}, {produceLines, "[" + orderRow + "]", jsonHeader},
			{produceLines + "&rows=r", `{"r":[` + orderRow + "]}", jsonHeader}, {produceLines + "&rows=r&subject=t-value", `{"r":[` + orderRow + "]}", jsonHeader},
			{produceLines + "&envelope=1", `{"value":` + orderRow + "}", curlDefault}, {produceLines + "&encoding=b64", inBase64(want), curlDefault},
			{produceLines + "&file=a.csv", "item,id\n12,7\n", curlDefault}, {produceLines + "&file=a.avro", avroFile(t, orderAvro, orderInAvro), curlDefault},
		} {
			s.want(200, "", "POST", r[0], r[1], r[2])
			s.wantStored(stored, want)
			stored++
		}
		s.want(200, "", "POST", produceOne+"&key=k", "")
		s.want(200, "", "POST", produceLines+"&envelope=1", `{"key":"k","value":null}`)
		s.wantStored(stored, "", "")

		s.registerFile("other", "p.avsc", `{"type":"record","name":"P","fields":[{"name":"id","type":"long"}]}`)
		const bad = `{"id":"seven","item":"12"}`
		s.wantMisfit(1, "id", produceOne, bad)
		s.wantMisfit(3, "id", produceLines, orderRow+"\n\n"+bad)
		s.wantMisfit(2, "id", produceLines, "["+orderRow+",\n"+bad+"]", jsonHeader)
		s.wantMisfit(2, "id", produceLines+"&envelope=1", `{"value":`+orderRow+"}\n"+`{"value":`+bad+"}")
		s.wantMisfit(3, "id", produceLines+"&file=a.csv", "item,id\n12,7\n12,seven\n")
		s.wantMisfit(1, "colour", produceOne, `{"id":7,"item":"12","colour":1}`)
		s.wantMisfit(1, "", produceOne, "hi") // which is also a Protobuf message with an unknown field
		s.wantMisfit(1, "", produceOne, "")
		s.wantMisfit(2, "", produceLines+"&encoding=b64", inBase64(want, want[:len(want)-1]))
		s.wantMisfit(1, "", produceOne, "\x00\x00\x00\x00\x02\x0e")
		s.wantMisfit(1, "", produceOne, "\x00\x00\x00\x00\x63"+c.value)
		for _, path := range []string{produceOne, produceLines} {
			s.wantMisfit(1, "", path+"&subject=other", `{"id":7}`)
		}
	}
}

func TestEnforcedSchemaEvolves(t *testing.T) {
	t.Parallel()
	s := withSchema(t, "o.avsc", orderAvro)
	s.registerFile("t-value", "o.avsc", strings.Replace(orderAvro, "]}", `,{"name":"n","type":"int","default":1}]}`, 1))
	s.want(200, "", "POST", produceLines+"&encoding=b64", inBase64(orderRow, firstFrame+orderInAvro, orderInAvro+"\x02"))
	s.wantStored(0, "\x00\x00\x00\x00\x02"+orderInAvro+"\x02", firstFrame+orderInAvro, orderInAvro+"\x02")
	s.want(200, "", "DELETE", "/subjects/t-value", "")
	s.wantError(404, "unknown_subject", "POST", produceOne, orderRow)
}

func TestEnforcedJSONSchema(t *testing.T) {
	t.Parallel()
	s := withTopic(t, nil)
	register := func(schema string) {
		s.want(200, "", "POST", "/subjects/t-value/versions", fmt.Sprintf(`{"schemaType":"JSON","schema":%q}`, schema))
	}
	s.want(200, "", "PUT", "/config", `{"compatibility":"NONE"}`)
	register(orderSchema)
	s.want(200, "", "PATCH", "/broker/topics/t", `{"enforce_schema":true}`)
	const spaced = `{ "id": 7.0 }`
	s.want(200, "", "POST", produceLines, orderRow+"\n"+spaced)
	s.want(200, "", "POST", produceOne+"&subject=t-value", orderRow)
	s.wantStored(0, orderRow, spaced, firstFrame+orderRow)
	for body, field := range map[string]string{
		`{"id":"7"}`: "id", `{}`: "id", `{"id":7,"x y":1}`: `["x y"]`, `{"id":7,"tags":["a",1]}`: "tags[1]", `{"id":7,"item":"x"}`: "item",
		`{"id":1e-9999999}`: "", `{"id":7`: "", "text": "",
	} {
		s.wantMisfit(1, field, produceOne, body)
		s.wantMisfit(1, field, produceOne, firstFrame+body)
		s.wantMisfit(2, field, produceLines+"&encoding=text", orderRow+"\n"+body)
	}
	s.wantMisfit(2, "id", produceLines+"&subject=t-value", orderRow+"\n{}")
	s.wantMisfit(3, "id", produceLines+"&file=a.csv", "id\n7\n7.5\n")

	// A reference is resolved in the registry, and nowhere else.
	local := filepath.Join(t.TempDir(), "any.json")
	if err := os.WriteFile(local, []byte("{}"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, schema := range []string{`{"$ref":"file://` + local + `"}`, `{"$ref":"http://` + s.address + `/health"}`, `{"pattern":"(?!a)"}`} {
		register(schema)
		s.wantError(422, "unsupported", "PATCH", "/broker/topics/t", `{"enforce_schema":true}`)
		s.wantError(422, "unsupported", "POST", produceOne, orderRow)
	}
	s.want(200, "", "POST", "/subjects/t-value/versions", `{"schemaType":"JSON","schema":"{\"properties\":{\"order\":{\"$ref\":\"order.json\"}}}",
		"references":[{"name":"order.json","subject":"t-value","version":1}]}`)
	s.want(200, "", "POST", produceOne, `{"order":{"id":1}}`)
	s.wantMisfit(1, "order.id", produceOne, `{"order":{"id":true}}`)
}

// keysOf returns the keys of the topic t as "partition:key", by partition.
func (s *testServer) keysOf() (keys []string) {
	topic, _ := s.node.Topic("t")
	for p := range topic.Partitions {
		frames, err := s.node.Read("t", p, 0, 1<<20, nil)
		s.node.must(err)
		cursor := frames.Records(0)
		for r, ok := cursor.Next(); ok; r, ok = cursor.Next() {
			keys = append(keys, fmt.Sprintf("%d:%s", p, r.Key))
		}
	}
	return keys
}

// TestKeyField: whichever way a record comes, it gets the key and the partition that an envelope with that key gives.
func TestKeyField(t *testing.T) {
	t.Parallel()
	const schema = `{"type":"record","name":"O","fields":[{"name":"c","type":{"type":"record","name":"C","fields":[{"name":"id","type":["long","string"]}]}}]}`
	var rows, envelopes, keyless []string
	for _, id := range []string{`7`, `"ann"`, `9007199254740993`, `"a\"b"`, `8`, `7`} {
		row := `{"c":{"id":` + id + `}}`
		rows, envelopes = append(rows, row), append(envelopes, `{"key":`+id+`,"value":`+row+`}`)
		keyless = append(keyless, `{"value":`+row+`}`)
	}
	const lines = "/broker/topics/t/produce-ndjson"
	reference := withTopic(t, nil)
	reference.want(200, "", "POST", lines+"?envelope=1", strings.Join(envelopes, "\n"))
	want, ndjson := reference.keysOf(), strings.Join(rows, "\n")
	for name, c := range map[string]struct {
		settings, path string
		bodies         []string
	}{
		"lines":     {"", lines, []string{ndjson}},
		"one":       {"", "/broker/topics/t/produce", rows},
		"array":     {"", lines, []string{"[" + strings.Join(rows, ",") + "]"}},
		"file":      {"", lines + "?file=a.ndjson", []string{ndjson}},
		"envelopes": {"", lines + "?envelope=1", []string{strings.Join(keyless, "\n")}},
		"subject":   {"", lines + "?subject=t-value", []string{ndjson}},
		"enforced":  {`,"enforce_schema":true`, lines, []string{ndjson}},
	} {
		s := withTopic(t, nil)
		s.registerFile("t-value", "o.avsc", schema)
		s.want(200, "", "PATCH", "/broker/topics/t", `{"key_field":"c.id"`+c.settings+`}`)
		for i, body := range c.bodies {
			for range 2 {
				s.want(200, "", "POST", c.path, body, jsonHeader, fmt.Sprint("Idempotency-Key: k", i))
			}
		}
		if got := s.keysOf(); !slices.Equal(got, want) {
			t.Errorf("%s: got %q, want %q", name, got, want)
		}
	}

	s := withTopic(t, nil)
	s.want(200, "", "PATCH", "/broker/topics/t", `{"key_field":"c.id"}`)
	for _, row := range []string{`{}`, `{"c":{"id":null}}`, `{"c":{"id":true}}`, `{"c":{"id":[1]}}`, "text", `{"c":{"id":"` + strings.Repeat("x", 4097) + `"}}`} {
		s.wantMisfit(2, "c.id", lines, rows[0]+"\n"+row)
	}
	s.want(200, "", "POST", lines+"?key=own&partition=0", "text")
	s.want(200, "", "POST", lines+"?partition=0", rows[0]+"\n"+rows[1])
	s.want(200, "", "POST", lines+"?envelope=1&partition=0", `{"key":"gone","value":null}`)
	if got, want := s.keysOf(), []string{"0:own", "0:7", "0:ann", "0:gone"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestBodiesOfAgents(t *testing.T) {
	t.Parallel()
	s, stored := withTopic(t, func(c *Config) { c.Limits.BodyBytes = 1 << 10 }), 0
	for _, c := range []struct {
		parameters, header, body string
		want                     []string
	}{
		{"", jsonHeader, `[{"a":1},{"a":2}]`, []string{`{"a":1}`, `{"a":2}`}},
		{"", jsonHeader + "; charset=utf-8", `{"a":1}{"a":2}`, []string{`{"a":1}`, `{"a":2}`}},
		{"", jsonHeader, "\ufeff{\n \"a\": 1\n}\n", []string{`{"a":1}`}},
		{"&rows=metrics", curlDefault, `{"metrics":[{"a":1},{"a":2}]}`, []string{`{"a":1}`, `{"a":2}`}},
		{"", jsonHeader, "{\"a\":1} \nnot JSON\n[1]", []string{`{"a":1} `, "not JSON", "[1]"}},
		{"", jsonHeader, `[1,2]`, []string{`[1,2]`}},
		{"", "Content-Type: application/x-ndjson", `[{"a":1}]`, []string{`[{"a":1}]`}},
		{"&encoding=text", jsonHeader, `[{"a":1}]`, []string{`[{"a":1}]`}},
	} {
		s.want(200, "", "POST", produceLines+c.parameters, c.body, c.header)
		s.wantStored(stored, c.want...)
		stored += len(c.want)
	}
	s.wantMisfit(1, "metrics", produceLines+"&rows=metrics", `{"name":"cpu"}`, jsonHeader)
	s.wantError(400, "empty_body", "POST", produceLines, `[]`, jsonHeader)
	s.wantError(400, "invalid_json", "POST", produceLines+"&rows=metrics", `{"metrics":[{}`, jsonHeader)
	s.wantError(400, "invalid_parameter", "POST", produceLines+"&rows=a&envelope=1", `{}`, jsonHeader)
	s.wantError(413, "body_too_large", "POST", produceLines, "[{}"+strings.Repeat(",{}", 400)+"]", jsonHeader)
	s.wantStored(stored)
}
