package api

import (
	"encoding/base64"
	"fmt"
	"strings"
	"testing"
)

// TestForms: a form with one field stands for what the field has, so that "curl -F" sends a file.
func TestForms(t *testing.T) {
	t.Parallel()
	s := withTopic(t, nil)
	const kind = "Content-Type: multipart/form-data; boundary=x"
	field := func(name, content string) string {
		return "--x\r\nContent-Disposition: form-data; name=\"f\"" + name + "\r\n\r\n" + content + "\r\n"
	}
	for name, c := range map[string]struct{ content, want string }{
		`; filename="a.ndjson"`: {"{\"a\":1}\n{\"a\":2}\n", `{"a":1} {"a":2}`},
		`; filename="a.json"`:   {"[\n {\"a\":1},\n {\"a\":2}\n]\n", `{"a":1} {"a":2}`},
		`; filename="a.csv"`:    {"a\r\n1\r\n2\r\n", `{"a":1} {"a":2}`},
		"":                      {"one\n--x two", "one --x two"},
	} {
		s.want(200, "", "POST", "/broker/topics/t/produce-ndjson?partition=0", field(name, c.content)+"--x--\r\n", kind)
		var values []string
		m := s.do("GET", "/broker/consume/t/g/0", nil).json(t)
		for _, record := range m["messages"].([]any) {
			values = append(values, record.(map[string]any)["value"].(string))
		}
		if got := strings.Join(values, " "); got != c.want {
			t.Errorf("the file%s became %s, not %s", name, got, c.want)
		}
		s.want(200, "", "POST", "/broker/delete-before",
			fmt.Sprintf(`{"topic":"t","partition":0,"before_offset":%v}`, m["next_offset"]))
	}
	s.want(200, "", "POST", "/broker/topics/t/produce?partition=1", field("", "one\ntwo")+"--x--\r\n", kind)
	s.wantPart("/broker/consume/t/g/1", `"value":"one\ntwo"}],"count":1`)
	s.want(200, `{"ok":true,"committed_offset":0}`, "POST", "/broker/commit",
		field("", `{"topic":"t","group":"g","partition":1,"offset":0}`)+"--x--\r\n", kind)
}

// TestWholeForms: a body that is not a form with exactly one field is stored as it was sent, but not split
// into lines unasked.
func TestWholeForms(t *testing.T) {
	t.Parallel()
	const kind = "Content-Type: multipart/form-data; boundary=x"
	const field = "--x\r\nContent-Disposition: form-data; name=\"f\"\r\n\r\na\r\n"
	for name, c := range map[string]struct{ body, kind string }{
		"two fields":   {field + field + "--x--\r\n", kind},
		"no field":     {"--x--\r\n", kind},
		"no end":       {field, kind},
		"not a form":   {"a", kind},
		"no boundary":  {field + "--x--\r\n", "Content-Type: multipart/form-data"},
		"a bad header": {field + "--x--\r\n", "Content-Type: multipart/form-data; boundary"},
	} {
		s := withTopic(t, nil)
		s.want(200, "", "POST", "/broker/topics/t/produce?partition=1", c.body, c.kind)
		records := s.do("GET", "/broker/consume/t/g/1", nil).json(t)["messages"].([]any)
		if len(records) != 1 || records[0].(map[string]any)["value"] != c.body {
			t.Errorf("%s: the records are %q", name, records)
		}
		s.want(200, "", "POST", "/kv/n/k", c.body, c.kind)
		if got := s.do("GET", "/kv/n/k", nil).json(t)["value"]; got != base64.StdEncoding.EncodeToString([]byte(c.body)) {
			t.Errorf("%s: the value is %v", name, got)
		}
		const lines = "/broker/topics/t/produce-ndjson?partition=0"
		if strings.HasPrefix(c.body, "--") { // its boundaries would become records
			s.wantError(400, "unreadable_file", "POST", lines, c.body, c.kind)
		} else {
			s.want(200, "", "POST", lines, c.body, c.kind)
		}
		s.want(200, "", "POST", lines+"&encoding=text", c.body, c.kind)
	}
}
