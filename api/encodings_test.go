package api

import (
	"bytes"
	"compress/gzip"
	"compress/zlib"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"unicode/utf16"
)

// saved are the ways in which people save a text that has none but LF line ends.
func saved(text string) map[string]string {
	var wide strings.Builder
	for _, unit := range utf16.Encode([]rune("\ufeff" + text)) {
		wide.Write([]byte{byte(unit), byte(unit >> 8)})
	}
	return map[string]string{
		"plain": text, "mark": "\ufeff" + text, "UTF-16": wide.String(),
		"CRLF": strings.ReplaceAll(text, "\n", "\r\n"), "CR": strings.ReplaceAll(text, "\n", "\r"),
	}
}

// TestSavedBodies: what people write is read as they have saved it, and is the same then.
func TestSavedBodies(t *testing.T) {
	t.Parallel()
	s := serve(t, nil)
	for name, body := range saved("{\n\"name\":\"t\",\n\"partitions\":4}\n") {
		if a := s.do("POST", "/broker/topics", strings.NewReader(body)); a.status != 200 || a.body != made {
			t.Errorf("a topic, %s: %d %s", name, a.status, a.body)
		}
	}
	for name, body := range saved("{\"schema\":\n\"{\\\"type\\\":\\\"enum\\\",\\\"name\\\":\\\"E\\\",\\\"symbols\\\":[\\\"A\\\"],\\\"doc\\\":\\\"Zürich\\\"}\"}\n") {
		if a := s.do("POST", "/subjects/s/versions", strings.NewReader(body)); a.status != 200 || a.body != `{"id":1}` {
			t.Errorf("a schema, %s: %d %s", name, a.status, a.body)
		}
	}
	s.want(200, `{"id":1}`, "POST", "/subjects/s/versions", `{"schema":"\ufeff{\"type\":\"enum\",\"name\":\"E\",\"symbols\":[\"A\"],\"doc\":\"Zürich\"}"}`)
	m := s.wantError(400, "invalid_json", "POST", "/broker/topics", "{\n\"name\":\"Z\xfcrich\"}")
	if m["line"] != 2.0 || m["column"] != 10.0 || !strings.Contains(m["message"].(string), "Latin-1") {
		t.Errorf("Latin-1: %v", m)
	}
	if a := s.do("POST", "/subjects/s/versions", strings.NewReader("{\"schema\":\"\xfc\"}")); a.status != 400 || !strings.Contains(a.body, "Latin-1") {
		t.Errorf("a schema in Latin-1: %d %s", a.status, a.body)
	}
	for path, body := range map[string]string{"/queries": "PK\x03\x04", "/queries/validate": "{\"name\":\"\xfc\"}"} {
		if m := s.wantError(400, "invalid_query", "POST", path, body); len(m["problems"].([]any)) != 1 {
			t.Errorf("%s: %v", path, m)
		}
	}
}

// TestCommentWithoutLineBreak: curl -d makes one line of a file, and a comment then hides what follows.
func TestCommentWithoutLineBreak(t *testing.T) {
	t.Parallel()
	s := serve(t, nil)
	m := s.wantError(400, "invalid_json", "POST", "/broker/topics", `{"name":"t", // orders "partitions":4}`)
	if m["column"] != 13.0 || !strings.Contains(m["message"].(string), "--data-binary") {
		t.Errorf("got %v", m)
	}
	if m := s.wantError(400, "invalid_query", "POST", "/queries", `// sales {"name":"q"}`); !strings.Contains(m["message"].(string), "--data-binary") {
		t.Errorf("got %v", m)
	}
	s.want(200, made, "POST", "/broker/topics", `{"name":"t","partitions":4} // orders`)
}

// TestSavedLines: the records of a file are the same however it was saved.
func TestSavedLines(t *testing.T) {
	t.Parallel()
	s := withTopic(t, nil)
	const path = "/broker/topics/t/produce-ndjson?partition=0"
	for name, body := range saved("{\"city\":\"Zürich\"}\n{\"city\":\"Oslo\"}\n") {
		if name == "CR" {
			continue // lines end with LF
		}
		first := s.do("POST", path, strings.NewReader(body)).json(t)["first_offset"]
		got := s.do("GET", fmt.Sprintf("/broker/consume/t/g/0?offset=%v", first), http.NoBody).body
		if !strings.HasPrefix(got, fmt.Sprintf(`{"messages":[{"offset":%v,"partition":0,"value":"{\"city\":\"Zürich\"}"}`, first)) ||
			!strings.Contains(got, `"value":"{\"city\":\"Oslo\"}"}],"count":2`) {
			t.Errorf("%s: %s", name, got)
		}
	}
}

// TestProduceFile: the body is read like a file of leat produce.
func TestProduceFile(t *testing.T) {
	t.Parallel()
	s := withTopic(t, func(c *Config) { c.Limits.BodyBytes = 4000 })
	const path = "/broker/topics/t/produce-ndjson?partition=0"
	const rows = `"{\"Artikel\":\"Tee\",\"Preis\":2.80}"},{"offset":%v,"partition":0,"value":"{\"Artikel\":\"Saft\",\"Preis\":3}"`
	for name, body := range saved("Preisliste;\nArtikel;Preis\nTee;2,80\nSaft;3\n") {
		first := s.do("POST", path+"&file=Preise.CSV", strings.NewReader(body)).json(t)["first_offset"].(float64)
		got := s.do("GET", fmt.Sprintf("/broker/consume/t/g/0?offset=%v", first), http.NoBody).body
		if !strings.Contains(got, fmt.Sprintf(rows, first+1)) {
			t.Errorf("%s: %s", name, got)
		}
	}
	if a := s.do("POST", path+"&file=a.json", strings.NewReader("[\n{\"a\":1},\n{\"a\":2}\n]\n")); a.json(t)["count"] != 2.0 {
		t.Errorf("a JSON array: %s", a.body)
	}
	const table = "zip,n\n10115,1\n20095,none today\n10117,3\n"
	a := s.do("POST", path+"&file=a.csv&text=zip", strings.NewReader(table))
	got := s.do("GET", fmt.Sprintf("/broker/consume/t/g/0?offset=%v", a.json(t)["first_offset"]), http.NoBody).body
	if !strings.Contains(got, `{\"zip\":\"10115\",`) || !strings.Contains(a.body, `add null=none%20today`) {
		t.Errorf("a table: %s, %s", a.body, got)
	}
	if a := s.do("POST", path, strings.NewReader("zip,n\n10115,1\n"), "Content-Type: text/csv"); a.json(t)["count"] != 2.0 {
		t.Errorf("lines with the type of a table are records as they are: %s", a.body)
	}
	s.wantError(400, "unreadable_file", "POST", path+"&file=a.csv&text=zpi", table)
	s.wantError(400, "unreadable_file", "POST", path+"&file=a.csv", "PK\x03\x04 a workbook")
	s.wantError(400, "invalid_parameter", "POST", path+"&file=a.csv&encoding=b64", "a,b\n1,2\n")
	s.wantError(413, "body_too_large", "POST", path+"&file=a.csv", "a,b\n"+strings.Repeat("1,2\n", 2000))
	wide := strings.Repeat("x", 500) + ",b\n" + strings.Repeat("1,2\n", 500)
	s.wantError(413, "batch_too_large", "POST", path+"&file=a.csv", wide)
}

// TestFilesThatAreNoLines: with curl a whole JSON document or a compressed file is refused.
func TestFilesThatAreNoLines(t *testing.T) {
	t.Parallel()
	s := withTopic(t, nil)
	const path, form = "/broker/topics/t/produce-ndjson?partition=0", "Content-Type: application/x-www-form-urlencoded"
	for body, code := range map[string]string{
		"[\n{\"a\":1},\n{\"a\":2}\n]\n": "one_value", "{\n \"a\": 1\n}": "one_value",
		"[\n{\"a\":NaN}\n]\n": "one_value", "[{\"a\":NaN},\n{}]": "one_value", "\x1f\x8b\x08\x00\n": "unsupported_encoding",
		`[{"a":1},{"a":2}`: "unreadable_file", `[ { "a": NaN } ]`: "unreadable_file",
	} {
		status := 400
		if code == "unsupported_encoding" {
			status = 415
		}
		s.wantError(status, code, "POST", path, body, form)
		s.want(200, "", "POST", path, body, "Content-Type: application/octet-stream")
		if status == 400 {
			if !json.Valid([]byte(body)) { // otherwise it is the body of an agent
				s.wantError(status, code, "POST", path, body, "Content-Type: application/json")
			}
			s.want(200, "", "POST", path+"&encoding=text", body, form)
		}
	}
	for _, lines := range []string{"[1]\n", "[1]\n[2]\n", "{\"a\":\n{}", "[\n", "[{main}] started", `[{"a":1}]`} {
		s.want(200, "", "POST", path, lines, form)
	}
}

// TestJoinedLines: a file whose line ends curl has removed is refused, and nothing else that
// comes as a form.
func TestJoinedLines(t *testing.T) {
	t.Parallel()
	s := withTopic(t, nil)
	const path, form = "/broker/topics/t/produce-ndjson?partition=0", "Content-Type: application/x-www-form-urlencoded"
	for _, joined := range []string{`{"a":1}{"a":2}`, `{"a":1} [2]`, `"a""b"`} {
		m := s.wantError(400, "joined_lines", "POST", path, joined, form)
		if !strings.Contains(m["message"].(string), "--data-binary") {
			t.Errorf("%v", m)
		}
		s.want(200, "", "POST", path, joined, "Content-Type: application/x-ndjson")
	}
	for _, one := range []string{`{"a":1}`, `{"a":1}{`, "a=1&b=2", "text", "{\"a\":1}\n{\"a\":2}", "\xff\xfe\x00"} {
		s.want(200, "", "POST", path, one, form)
	}
	s.want(200, "", "POST", path+"&encoding=b64", "AA==", form)
}

// TestContentEncoding: bodies may be compressed in any supported way, also several times, wherever a body is taken.
func TestContentEncoding(t *testing.T) {
	t.Parallel()
	s := withTopic(t, nil)
	through := func(open func(io.Writer) io.WriteCloser) func(string) string {
		return func(text string) string {
			var packed bytes.Buffer
			w := open(&packed)
			if _, err := io.WriteString(w, text); err != nil || w.Close() != nil {
				t.Fatal(err)
			}
			return packed.String()
		}
	}
	plain := func(text string) string { return text }
	zip := through(func(w io.Writer) io.WriteCloser { return gzip.NewWriter(w) })
	inflated := through(func(w io.Writer) io.WriteCloser { return zlib.NewWriter(w) })
	zstd := func(text string) string { // one block that is not compressed
		return "\x28\xb5\x2f\xfd\x20" + string([]byte{byte(len(text)), byte(len(text)<<3 | 1), byte(len(text) >> 5), 0}) + text
	}
	for i, c := range []struct {
		encoding string
		pack     func(string) string
	}{
		{"gzip", zip}, {"X-GZIP", zip}, {"deflate", inflated}, {"zstd", zstd}, {"identity", plain}, {"", plain},
		{"gzip, zstd", func(text string) string { return zstd(zip(text)) }}, {"identity,deflate", inflated},
	} {
		encoding := "Content-Encoding: " + c.encoding
		s.want(200, "", "POST", "/broker/topics/t/produce-ndjson?partition=1", c.pack("{\"a\":1}\n{\"a\":2}\n"), encoding)
		got := s.do("GET", fmt.Sprintf("/broker/consume/t/g/1?offset=%d", 2*i), http.NoBody).json(t)["count"]
		if got != 2.0 {
			t.Errorf("%s: %v records", c.encoding, got)
		}
		s.want(200, "", "POST", "/broker/topics/t/produce?partition=0", c.pack("text"), encoding)
		s.want(200, "", "POST", "/broker/commit", c.pack(`{"topic":"t","group":"g","partition":1,"offset":1}`), encoding)
	}
	const path = "/broker/topics/t/produce"
	s.wantError(400, "malformed_request", "POST", path, `{"a":1}`, "Content-Encoding: gzip")
	s.wantError(400, "malformed_request", "POST", path, zip("text")[:15], "Content-Encoding: gzip")
	s.wantError(415, "unsupported_encoding", "POST", path, "x", "Content-Encoding: br")
	s.wantError(415, "unsupported_encoding", "POST", path, "x", "Content-Encoding: gzip,gzip,gzip,gzip")
	s.want(200, "", "POST", path, "", "Content-Encoding: gzip")
}

// TestLinesThatEndInCR: where a CR cannot belong to a record it ends a line, and otherwise there is a warning.
func TestLinesThatEndInCR(t *testing.T) {
	t.Parallel()
	s := serve(t, nil)
	s.want(200, made, "POST", "/broker/topics", `{"name":"t","partitions":4}`)
	for _, c := range []struct{ parameters, body, count, warning string }{
		{"", "{\"a\":1}\r{\"a\":2}\r", "2", ""},
		{"", "{\"a\":1}\r{\"a\":2}\n", "2", ""},
		{"&envelope=1", "{\"value\":1}\r{\"value\":2}\r", "2", ""},
		{"&encoding=b64", "YWJj\rZGVm\r", "2", ""},
		{"&file=a.csv", "a,b\r1,\"x\ny\"\r2,z\r", "2", ""},
		{"", "one\rtwo\r", "1", "line 1 contains a carriage return"},
		{"", "one\ntwo\rthree\n", "2", "line 2 contains a carriage return"},
		{"", "a,b\r1,2\r3,4\r", "1", "CSV with a header"},
		{"&encoding=text", "{}\r{}\n", "1", ""},
		{"&encoding=text", "one\rtwo\r", "1", ""},
		{"", "\x00\r\x01", "1", ""},
		{"", "{\r\"a\":1\r}\r", "1", ""},
	} {
		a := s.do("POST", "/broker/topics/t/produce-ndjson?partition=0"+c.parameters, strings.NewReader(c.body))
		if !strings.Contains(a.body, `"count":`+c.count) || !strings.Contains(a.body, c.warning) ||
			strings.Contains(a.body, "warnings") != (c.warning != "") {
			t.Errorf("%q%s: %d %s", c.body, c.parameters, a.status, a.body)
		}
	}
}

func TestCommentsThatEndInCR(t *testing.T) {
	t.Parallel()
	s := serve(t, nil)
	s.want(200, made, "POST", "/broker/topics", "{\"name\":\"t\", // orders\r\"partitions\":4}\n")
	for _, end := range []string{`\n`, `\r`} {
		s.want(200, `{"id":1}`, "POST", "/subjects/p/versions",
			`{"schemaType":"PROTOBUF","schema":"message A {} // first`+end+`message B {}"}`)
		s.want(200, `{"id":2}`, "POST", "/subjects/a/versions", `{"schema":"// a number`+end+`\"int\""}`)
	}
}
