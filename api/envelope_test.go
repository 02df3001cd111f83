package api

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"leat/api/node"
	"leat/internal/fault"
	"leat/log/bus"
)

// TestEnvelopes: each line goes where it says, with its key and headers, and a repeated call appends what is missing.
func TestEnvelopes(t *testing.T) {
	t.Parallel()
	s := withTopic(t, func(c *Config) { c.Node = firstByteHash{c.Node} })
	const path = "/broker/topics/t/produce-ndjson?envelope=1"
	lines := "\ufeff" + `{"key":"b","value":{"a": 1.0},"headers":{"trace":"x","n":7}}` + "\r\n\n" +
		`{"partition":3,"value":"text\n","key":null}` + "\n" + `{"value_b64":"/wA=","key_b64":"YQ"}` + "\n" +
		`{"value":null}` + "\n" + `{"offset":9,"time_ms":1,"attempt":2,"partition":3,"value":[1, 2]}`
	const where = `{"ok":true,"first_offset":null,"count":5,"partition":null,"partitions":[{"partition":1,"first_offset":0,"count":1},` +
		`{"partition":2,"first_offset":0,"count":2},{"partition":3,"first_offset":0,"count":2}],`
	var outage = true
	s.node.failAppends(func(_ context.Context, a bus.Append) error {
		if a.Partition == 3 && outage {
			return fault.New(fault.Unavailable, "no_quorum", "not now")
		}
		return nil
	})
	m := s.wantError(503, "no_quorum", "POST", path+"&idempotency_key=k", lines, "Leat-Header-Trace: all")
	if m["written"] != 3.0 {
		t.Errorf("a part is missing: %v", m)
	}
	outage = false
	a := s.do("POST", path+"&idempotency_key=k", strings.NewReader(lines), "Leat-Header-Trace: all")
	if !strings.HasPrefix(a.body, where) || !strings.HasSuffix(a.body, `"duplicate":false}`) {
		t.Errorf("appended: %s", a.body)
	}
	if a := s.do("POST", path+"&idempotency_key=k", strings.NewReader(lines), "Leat-Header-Trace: all"); !strings.HasPrefix(a.body, where) ||
		!strings.HasSuffix(a.body, `"duplicate":true}`) {
		t.Errorf("repeated: %s", a.body)
	}
	const all = `,"time_ms":1700000000000,"headers":{"Trace":"all"}}],`
	s.wantPart("/broker/consume/t/g/2?offset=1", `[{"offset":1,"partition":2,"value":""`+all)
	s.wantPart("/broker/consume/t/g/1?encoding=b64", `[{"offset":0,"partition":1,"value_b64":"/wA=","key_b64":"YQ=="`+all)
	s.wantPart("/broker/consume/t/g/2", `[{"offset":0,"partition":2,"value":"{\"a\": 1.0}","key":"b","time_ms":1700000000000,"headers":{"trace":"x","n":"7"}},`)
	s.wantPart("/broker/consume/t/g/3", `"value":"text\n"`)
	s.wantPart("/broker/consume/t/g/3?offset=1", `[{"offset":1,"partition":3,"value":"[1, 2]"`+all)
	s.want(200, `{"ok":true,"first_offset":2,"count":1,"partition":3,"partitions":[{"partition":3,"first_offset":2,"count":1}],"batch_id":6,"sealed":true,"durable":true,"mode":"sealed","synced":true}`,
		"POST", path+"&partition=3&key=k", `{"value":"x"}`)
	s.wantPart("/broker/consume/t/g/3?offset=2", `[{"offset":2,"partition":3,"value":"x","key":"k"}]`)
}

// firstByteHash sends the keys "a" and "b" to the partitions 1 and 2 of 4.
type firstByteHash struct{ node.Services }

func (firstByteHash) KeyPartition(key []byte, _ bus.KeyHash, partitions int32) int32 {
	return int32(key[0]) % partitions
}

// TestInvalidEnvelopes: nothing is appended if a line is wrong, and the error names it.
func TestInvalidEnvelopes(t *testing.T) {
	t.Parallel()
	s := withTopic(t, func(c *Config) { c.Limits.RecordBytes, c.Limits.BodyBytes = 100, 9000 })
	const path = "/broker/topics/t/produce-ndjson?envelope=1"
	for line, reason := range map[string]string{
		`plain`: "not a JSON object", `{"key":"k"}`: `\"value\" is missing`, `{"value":1`: "ends", `{"value":1} {}`: "the end",
		`{"value":1,"header":{}}`: `did you mean \"headers\"`, `{"value":1,"partition":4}`: "the topic has 4",
		`{"value":1,"partition":"x"}`: "whole number", `{"value":1,"partition":-1}`: "whole number",
		`{"value":1,"headers":[]}`: "object", `{"value":1,"headers":{"a":{}}}`: `\"a\" has to be a string`,
		`{"value":1,"key":{}}`: "string", `{"value_b64":"!"}`: "base64", `{"value_b64":1}`: "base64",
	} {
		a := s.do("POST", path, strings.NewReader(`{"value":1}`+"\n\n"+line))
		if m := a.json(t); a.status != 400 || m["error"] != "invalid_envelope" || m["line"] != 3.0 || !strings.Contains(a.body, reason) {
			t.Errorf("%s: %s", line, a.body)
		}
	}
	s.wantError(400, "invalid_header", "POST", path, `{"value":1,"headers":{"":"x"}}`)
	s.wantError(400, "empty_body", "POST", path, "\n")
	s.wantError(400, "invalid_parameter", "POST", path+"&encoding=b64", "x")
	long := `{"key":"12345","headers":{"a":"b"},"value":"` + strings.Repeat("x", 92) + `"}`
	if m := s.wantError(413, "record_too_large", "POST", path, "\n"+long); m["line"] != 2.0 {
		t.Errorf("a long record: %v", m)
	}
	s.wantError(413, "body_too_large", "POST", path, strings.Repeat(`{"value":1}`+"\n", 1000))
	s.wantPart("/broker/topics/t", `"next_offset":0`)
	s.want(200, "", "POST", path, strings.Replace(long, "xx", "", 1))
}

// TestEmptyKeys: an empty key is a key, also on the first line.
func TestEmptyKeys(t *testing.T) {
	t.Parallel()
	s := withTopic(t, nil)
	s.want(200, "", "POST", "/broker/topics/t/produce-ndjson?envelope=1&partition=0",
		`{"key":"","value":1}`+"\n"+`{"key":null,"value":2}`+"\n"+`{"key_b64":"","value":3}`)
	s.wantPart("/broker/consume/t/g/0", `[{"offset":0,"partition":0,"value":"1","key":""},`+
		`{"offset":1,"partition":0,"value":"2"},{"offset":2,"partition":0,"value":"3","key":""}]`)
}

// TestUnknownEnvelopes: if it is unknown whether one partition has its records, the error says so, whatever became of
// the others.
func TestUnknownEnvelopes(t *testing.T) {
	t.Parallel()
	s := withTopic(t, nil)
	s.node.failAppends(func(_ context.Context, a bus.Append) error {
		if a.Partition == 2 {
			return fault.New(fault.Timeout, "unknown_outcome", "perhaps")
		}
		return fault.New(fault.Unavailable, "no_quorum", "not now")
	})
	s.wantError(503, "unknown_outcome", "POST", "/broker/topics/t/produce-ndjson?envelope=1",
		`{"partition":1,"value":1}`+"\n"+`{"partition":2,"value":1}`+"\n"+`{"partition":3,"value":1}`)
}

// TestRepartition: envelopes from a topic with other partitions are placed by their keys, and messages say so.
func TestRepartition(t *testing.T) {
	t.Parallel()
	s := withTopic(t, nil)
	const path = "/broker/topics/t/produce-ndjson?envelope=1"
	for _, c := range []struct {
		parameters, body string
		status           int
		advice           bool
	}{
		{"", `{"partition":9,"key":"k","value":1}`, 400, true},
		{"", `{"partition":0,"key":"k","value":1}` + "\n" + `{"partition":1,"key":"k","value":1}`, 200, true},
		{"", `{"partition":0,"value":1}`, 200, false},
		{"&repartition=1", `{"partition":9,"key":"k","value":1}` + "\n" + `{"partition":1,"key":"k","value":1}`, 200, false},
	} {
		got := s.do("POST", path+c.parameters, strings.NewReader(c.body))
		if got.status != c.status || strings.Contains(string(got.body), "repartition=1") != c.advice ||
			c.parameters != "" && len(got.json(t)["partitions"].([]any)) != 1 {
			t.Errorf("%s %s: %d %s", c.parameters, c.body, got.status, got.body)
		}
	}
}

// TestEnvelopesKeepTheirOrder: lines without a key are not moved behind the others of their partition.
func TestEnvelopesKeepTheirOrder(t *testing.T) {
	t.Parallel()
	s := withTopic(t, nil)
	s.do("POST", "/broker/topics/t/produce-ndjson?envelope=1",
		strings.NewReader(`{"value":"a"}`+"\n"+`{"partition":1,"value":"b"}`+"\n"+`{"value":"c"}`+"\n"+`{"partition":1,"value":"d"}`))
	for offset, value := range []string{"a", "b", "c", "d"} {
		s.wantPart(fmt.Sprint("/broker/consume/t/g/1?offset=", offset), fmt.Sprintf(`[{"offset":%d,"partition":1,"value":%q`, offset, value))
	}
}
