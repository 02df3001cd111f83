package api

import (
	"strings"
	"testing"
)

func TestBadParameters(t *testing.T) {
	t.Parallel()
	s := withTopic(t, nil)
	for _, c := range [][2]string{
		{"limit=-1", "limit"}, {"limit=1e3", "limit"}, {"limit=0", "limit"}, {"limit=18446744073709551616", "limit"},
		{"limit=", "limit"}, {"limit=%2B5", "limit"}, {"limit=5&limit=5", "limit"}, {"limit=%zz", "limit"}, {"%zz=1", "%zz"},
		{"offset=-1", "offset"}, {"offset=9223372036854775808", "offset"}, {"offset=0x1", "offset"},
		{"encoding=hex", "encoding"}, {"wait_ms=-1", "wait_ms"}, {"wait_ms=1.5", "wait_ms"},
	} {
		m := s.wantError(400, "invalid_parameter", "GET", "/broker/consume/t/g/0?"+c[0], "")
		if m["parameter"] != c[1] {
			t.Errorf("%s: names %v", c[0], m["parameter"])
		}
	}
	for _, path := range []string{"/broker/consume/t/g/99999", "/broker/consume/t/g/-1", "/broker/consume/t/g/4", "/broker/consume/t/g/1e0"} {
		if m := s.wantError(400, "invalid_parameter", "GET", path, ""); m["parameter"] != "partition" {
			t.Errorf("%s: names %v", path, m["parameter"])
		}
	}
	for _, c := range [][2]string{
		{"partition=99999", "partition"}, {"partition=-1", "partition"}, {"partition=4", "partition"}, {"timeout_ms=0", "timeout_ms"},
		{"timeout_ms=x", "timeout_ms"}, {"timing=2", "timing"}, {"mode=fast", "mode"}, {"acks=1", "acks"}, {"idempotency_key=", "idempotency_key"},
	} {
		m := s.wantError(400, "invalid_parameter", "POST", "/broker/topics/t/produce?"+c[0], "x")
		if m["parameter"] != c[1] {
			t.Errorf("%s: names %v", c[0], m["parameter"])
		}
	}
	m := s.wantError(400, "unknown_parameter", "GET", "/broker/consume/t/g/0?ofset=3", "")
	if m["parameter"] != "ofset" || m["message"] != `Unknown parameter "ofset", did you mean "offset"?` {
		t.Errorf("got %v", m)
	}
	s.wantError(400, "unknown_parameter", "GET", "/broker/topics?token=secret", "")
	s.want(200, "", "GET", "/health?anything=1", "")
	for _, c := range [][4]string{
		{"GET", "/broker/consume/t/g/0?max=3", "", `Unknown parameter "max"; there are offset, `},
		{"POST", "/kv/app/k?ttl=5", "v", `Unknown parameter "ttl", did you mean "ttl_ms"?`},
		{"POST", "/broker/topics", `{"topic":"x"}`, `unknown field "topic"; there are name, partitions`},
		{"POST", "/broker/retention", `{"topic":"t","ttl":5}`, `unknown field "ttl", did you mean "ttl_ms"?`},
		{"PUT", "/kv/app/k", "v", "Method PUT is not allowed here, only GET, HEAD, POST, DELETE"},
	} {
		if a := s.do(c[0], c[1], strings.NewReader(c[2])); !strings.Contains(a.json(t)["message"].(string), c[3]) {
			t.Errorf("%s %s: %s, want %s", c[0], c[1], a.body, c[3])
		}
	}
}
