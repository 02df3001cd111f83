package api

import (
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"
)

func TestDecode(t *testing.T) {
	t.Parallel()
	type record struct{ key, value, want string }
	for subject, records := range map[string][]record{
		"t-value": {
			{"", firstFrame + orderInAvro, `"value":` + orderRow},
			{firstFrame + orderInAvro, orderInAvro, `"value":` + orderRow + `,"key":` + orderRow},
			{"007", "\x00\x00\x00\x00\x02\x02\x02\x08\n", `"value":{"cents":10},"key":"007"`},
			{"k", "", `"value":null,"deleted":true,"key":"k"`},
			{"", orderRow, `"value":` + orderRow},
			{"", orderRow + "}", `"value":null,"reason":"not valid Avro`},
			{"", "\x00\x00\x00\x00\x09\xff", `id 9, which is not registered","value_b64":"AAAAAAn/"`},
		},
		"other": {
			{"{\n\"id\": 1}", "{\n \"n\": 12345678901234567890.10\n}", `"value":{"n":12345678901234567890.10},"key":{"id":1}`},
			{"7", "[1,\n2]", `"value":[1,2],"key":"7"`},
			{"\xff", "42", `"value":42,"key":"�","key_b64":"/w=="`},
			{"", "words", `"value":null,"reason":"not a JSON object","text":"words"`},
			{"", firstFrame + orderInAvro, `"value":` + orderRow},
		},
	} {
		s := withTopic(t, nil)
		s.registerFile(subject, "a.avsc", orderAvro)
		s.registerFile("p", "p.proto", orderProto)
		for _, r := range records {
			s.want(200, "", "POST", strings.TrimSuffix(produceOne+"&key="+url.QueryEscape(r.key), "&key="), r.value)
		}
		for _, path := range []string{"consume/t/g/0?", "consume/t/g?member=m&", "queue/t/q?", "stream/t/0?from=0&", "stream/t?from=0&"} {
			path = "/broker/" + path + "decode=1"
			var got []string // the first element is what precedes the records
			if strings.Contains(path, "stream") {
				_, lines := s.open(path)
				for range len(records) + 1 {
					got = append(got, line(t, lines))
				}
			} else {
				got = strings.Split(s.do("GET", path, http.NoBody).body, `{"offset"`)
			}
			for i, r := range records {
				if len(got) != len(records)+1 || !strings.Contains(got[i+1], r.want) {
					t.Errorf("%s: record %d lacks %s in %s", path, i, r.want, got)
				}
			}
			s.wantError(400, "invalid_parameter", "GET", path+"&encoding=b64", "")
		}
	}
}

func TestStreamDecodesWithLaterSchemas(t *testing.T) {
	t.Parallel()
	s := withTopic(t, func(c *Config) { c.Limits.Heartbeat = time.Hour })
	_, lines := s.open("/broker/stream/t?decode=1")
	next := func() string { return line(t, lines) }
	next()
	s.registerFile("t-value", "a.avsc", orderAvro)
	s.want(200, "", "POST", produceOne, orderInAvro)
	wantLines(t, next, `{"offset":0,"partition":0,"value":`+orderRow+"}")
	s.registerFile("t-value", "a.avsc", strings.Replace(orderAvro, "]", `,{"name":"n","type":"int","default":3}]`, 1))
	s.want(200, "", "POST", produceOne+"&subject=t-value", orderRow)
	s.want(200, "", "POST", produceOne+"&subject=t-value:1", orderRow)
	wantLines(t, next, `{"offset":1,"partition":0,"value":{"id":7,"item":"12","n":3}}`, `{"offset":2,"partition":0,"value":`+orderRow+"}")
}

func TestLongDecodedAnswersArePaged(t *testing.T) {
	t.Parallel()
	s := withTopic(t, nil)
	s.registerFile("t-value", "a.avsc", orderAvro)
	row := fmt.Sprintf("{\"id\":1,\"item\":%q}\n", strings.Repeat("x", 600_000))
	s.want(200, "", "POST", produceLines+"&subject=t-value", strings.Repeat(row, 3))
	s.wantPart("/broker/consume/t/g/0?decode=1", `"count":2,"next_offset":2,"committed_offset":null,"truncated":true`)
	s.wantPart("/broker/consume/t/g/0?decode=1&offset=2", `"count":1,"next_offset":3,"committed_offset":null,"truncated":false`)
}

func TestDecodedFloatsCanBeProduced(t *testing.T) {
	t.Parallel()
	const row = `{"x":"NaN","list":["Infinity",-0,"-Infinity",1.5]}`
	for file, schema := range map[string]string{
		"a.avsc": `{"type":"record","name":"R","fields":[{"name":"x","type":["null","double"]},` +
			`{"name":"list","type":{"type":"array","items":"float"}}]}`,
		"p.proto": `syntax = "proto3"; message R { double x = 1; repeated float list = 2; }`,
	} {
		s := withTopic(t, nil)
		s.registerFile("t-value", file, schema)
		s.want(200, "", "POST", produceOne+"&subject=t-value", row)
		s.wantPart("/broker/consume/t/g/0?decode=1", `"value":`+row)
	}
}
