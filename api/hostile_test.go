package api

import (
	"bytes"
	"compress/gzip"
	"fmt"
	"io"
	"net"
	"net/http"
	"runtime"
	"strings"
	"testing"
	"time"

	"leat/internal/testenv"
)

// refused checks a raw answer: the status, JSON in the one error form, and that
// the connection was closed, which raw waits for.
func refused(t *testing.T, what, got string, status int, code string) {
	t.Helper()
	head, body, _ := strings.Cut(got, "\r\n\r\n")
	if !strings.HasPrefix(head, fmt.Sprintf("HTTP/1.1 %d ", status)) || !strings.Contains(body, `"error":"`+code+`"`) ||
		!strings.Contains(head, "application/json") || strings.Contains(head, "\r\nServer:") {
		t.Errorf("%s: got %.400q, want %d %s", what, got, status, code)
	}
}

// TestFaultsGzipBomb: a body or a file that decompresses to much more than it has itself is refused, with bounded
// memory. It runs alone, for it counts what the process allocates.
func TestFaultsGzipBomb(t *testing.T) {
	testenv.Slow(t)
	s := withTopic(t, func(c *Config) { c.Limits.BodyBytes, c.Limits.RecordBytes = 1<<20, 64<<10 })
	pack := func(data io.Reader) string {
		var packed bytes.Buffer
		z := gzip.NewWriter(&packed)
		if _, err := io.CopyN(z, data, 16<<20); err != nil || z.Close() != nil {
			t.Fatal(err)
		}
		return packed.String()
	}
	zeros, lines, blank := pack(zeros{}), pack(&repeat{text: "{\"a\":\"" + strings.Repeat("b", 500) + "\"}\n"}), pack(&repeat{text: "\n"})
	const path, encoded = "/broker/topics/t/produce", "Content-Encoding: gzip"
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	s.wantError(413, "record_too_large", "POST", path, zeros, encoded)
	s.wantError(413, "record_too_large", "POST", path+"-ndjson", zeros, encoded)
	s.wantError(413, "body_too_large", "POST", path+"-ndjson", lines, encoded)
	s.wantError(413, "record_too_large", "POST", path+"-ndjson?file=a.json", blank)
	s.wantError(413, "batch_too_large", "POST", path+"-ndjson?file=a.json", lines)
	s.wantError(413, "record_too_large", "POST", path+"-ndjson?file=a.json", pack(&repeat{text: "z"}))
	runtime.ReadMemStats(&after)
	if grown := after.TotalAlloc - before.TotalAlloc; grown > 40<<20 {
		t.Errorf("%d MB were allocated", grown>>20)
	}
}

type zeros struct{}

func (zeros) Read(p []byte) (int, error) { clear(p); return len(p), nil }

// Many connections announce a large body and send next to nothing of it: memory must not
// follow the announcement, and they are answered when their time is over. It runs
// alone, for it counts what the process allocates.
func TestFaultsAnnouncedBodies(t *testing.T) {
	s := withTopic(t, func(c *Config) { c.Limits.ReadTimeout = 500 * time.Millisecond })
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	conns := make([]net.Conn, 200)
	for i := range conns {
		conns[i] = s.dial()
		defer conns[i].Close()
		sent := []int{1, 8<<10 + 1}[i%2] // one byte, or what the library reads ahead and one more
		fmt.Fprintf(conns[i], "POST /broker/topics/t/produce-ndjson HTTP/1.1\r\nHost: localhost\r\nContent-Length: 4000000\r\n\r\n%s", strings.Repeat("x", sent))
	}
	for i, c := range conns {
		got, err := io.ReadAll(c)
		if err != nil {
			t.Fatalf("connection %d: %v", i, err)
		}
		refused(t, "an unfinished body", string(got), 408, "request_timeout")
	}
	runtime.ReadMemStats(&after)
	if grown := after.TotalAlloc - before.TotalAlloc; grown > 100<<20 {
		t.Errorf("%d MB were allocated", grown>>20)
	}
}

func TestFaultsSlowHeaders(t *testing.T) {
	t.Parallel()
	s := serve(t, func(c *Config) { c.Limits.ReadTimeout = 300 * time.Millisecond })
	c := s.dial()
	defer c.Close()
	_, _ = c.Write([]byte("G"))
	go func() {
		// The next byte always comes before a timeout that were counted from the last one.
		tick := time.NewTicker(30 * time.Millisecond)
		defer tick.Stop()
		for range tick.C {
			if _, err := c.Write([]byte("G")); err != nil {
				return
			}
		}
	}()
	if got, err := io.ReadAll(c); err == nil {
		refused(t, "slow headers", string(got), 408, "request_timeout")
	}
}

func TestFaultsAmbiguousRequests(t *testing.T) {
	t.Parallel()
	s := withTopic(t, nil)
	const post = "POST /broker/topics/t/produce HTTP/1.1\r\n"
	for name, request := range map[string]string{
		"length and encoding":  post + "Host: localhost\r\nContent-Length: 1\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n",
		"encoding and length":  post + "Host: localhost\r\ntransfer-encoding: chunked\r\ncontent-length: 1\r\n\r\n0\r\n\r\n",
		"two lengths":          post + "Host: localhost\r\nContent-Length: 1\r\nContent-Length: 2\r\n\r\nab",
		"no host":              post + "Content-Length: 1\r\n\r\na",
		"two hosts":            post + "Host: localhost\r\nHost: localhost\r\nContent-Length: 1\r\n\r\na",
		"unknown encoding":     post + "Host: localhost\r\nTransfer-Encoding: gzip, chunked\r\n\r\n0\r\n\r\n",
		"folded header":        post + "Host: localhost\r\nX-A: b\r\n c\r\nContent-Length: 1\r\n\r\na",
		"a CR in a header":     post + "Host: localhost\r\nX-A: b\rContent-Length: 1\r\nContent-Length: 1\r\n\r\na",
		"a null in a header":   post + "Host: localhost\r\nX-A: b\x00\r\nContent-Length: 1\r\n\r\na",
		"two tokens":           post + "Host: localhost\r\nAuthorization: Bearer a\r\nAuthorization: Bearer b\r\nContent-Length: 1\r\n\r\na",
		"not a length":         post + "Host: localhost\r\nContent-Length: 1e3\r\n\r\na",
		"bad chunk":            post + "Host: localhost\r\nTransfer-Encoding: chunked\r\n\r\nzz\r\n\r\n",
		"not HTTP":             "\x16\x03\x01\x02\x00\x01\x00\r\n\r\n",
		"space before a colon": post + "Host : localhost\r\nContent-Length: 1\r\n\r\na",
	} {
		refused(t, name, s.raw(request), 400, "malformed_request")
	}
	refused(t, "64 KB of headers", s.raw("GET /health HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer "+strings.Repeat("a", 64<<10)+"\r\n\r\n"), 400, "headers_too_large")
	if end := s.node.end("t", 0); end != 0 {
		t.Errorf("%d records were appended", end)
	}
}

// What follows an unread body must not be taken for a request.
func TestFaultsSmuggledRequest(t *testing.T) {
	t.Parallel()
	s := withTopic(t, nil)
	inner := "DELETE /broker/topics/t HTTP/1.1\r\nHost: localhost\r\n\r\n"
	padded := strings.Repeat("x", 8<<10) + inner
	got := s.raw(fmt.Sprintf("GET /health HTTP/1.1\r\nHost: localhost\r\nContent-Length: %d\r\n\r\n%s", len(padded), padded))
	if strings.Count(got, "HTTP/1.1 ") != 1 {
		t.Errorf("the body was taken for a request: %q", got)
	}
	got = s.raw(fmt.Sprintf("POST /nowhere HTTP/1.1\r\nHost: localhost\r\nTransfer-Encoding: chunked\r\n\r\n%x\r\n%s\r\n0\r\n\r\n", len(inner), inner))
	if strings.Count(got, "HTTP/1.1 ") != 1 {
		t.Errorf("a chunk was taken for a request: %q", got)
	}
	c := serve(t, func(c *Config) { c.Limits.BodyBytes = 1000 }).dial()
	defer c.Close()
	_, _ = fmt.Fprintf(c, "GET /health HTTP/1.1\r\nHost: localhost\r\nContent-Length: 2000\r\n\r\n%s", padded[:1500])
	first, err := c.Read(make([]byte, 4096))
	_, _ = io.WriteString(c, padded[:500])
	if rest, _ := io.ReadAll(c); first == 0 || err != nil || len(rest) > 0 {
		t.Errorf("the end of a body over the limit was taken for a request: %v, %q", err, rest)
	}
	s.want(200, "", "GET", "/broker/topics/t", "")
}

func TestFaultsBodyOverTheLimit(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	s := withTopic(t, nil)
	size := int64(17 << 20)
	plain := s.do("POST", "/broker/topics/t/produce-ndjson", bytes.NewReader(bytes.Repeat([]byte("abcdefg\n"), int(size/8))))
	checkError(t, plain, 413, "body_too_large", "plain")
	chunked := s.do("POST", "/broker/topics/t/produce-ndjson", io.LimitReader(&repeat{text: "abcdefg\n"}, size))
	checkError(t, chunked, 413, "body_too_large", "chunked")
	long := s.do("POST", "/broker/topics/t/produce-ndjson", io.MultiReader(strings.NewReader("a\nb\n"), io.LimitReader(&repeat{text: "x"}, 100<<20)))
	if m := checkError(t, long, 413, "record_too_large", "a line of 100 MB"); m["line"] != 3.0 {
		t.Errorf("the line is not named: %v", m)
	}
	checkError(t, s.do("POST", "/broker/topics/t/produce", io.LimitReader(zeros{}, 100<<20)), 413, "record_too_large", "a record of 100 MB")
	checkError(t, s.do("POST", "/queries", io.LimitReader(zeros{}, 100<<20)), 413, "body_too_large", "a spec of 100 MB")
	for p := range int32(4) {
		if end := s.node.end("t", p); end != 0 {
			t.Errorf("%d records of refused bodies were appended", end)
		}
	}
	if n := s.server.Usage().BodyBytes; n != 0 {
		t.Errorf("%d bytes of the budget were not given back", n)
	}
}

// A client that goes away while it sends a body has not sent a record.
func TestFaultsBodyCutOff(t *testing.T) {
	t.Parallel()
	s := withTopic(t, nil)
	lines := strings.Repeat("abcdefg\n", 5000)
	for name, request := range map[string]string{
		"a length":       "Content-Length: 100000\r\n\r\n" + lines,
		"chunks":         fmt.Sprintf("Transfer-Encoding: chunked\r\n\r\n%x\r\n%s\r\n", len(lines), lines),
		"part of a size": fmt.Sprintf("Transfer-Encoding: chunked\r\n\r\n%x\r\n%s\r\n1", len(lines), lines),
	} {
		for _, path := range []string{"/broker/topics/t/produce", "/broker/topics/t/produce-ndjson", "/kv/ns/key"} {
			c := s.dial()
			_, _ = io.WriteString(c, "POST "+path+" HTTP/1.1\r\nHost: localhost\r\n"+request)
			_ = c.(*net.TCPConn).CloseWrite()
			got, _ := io.ReadAll(c)
			refused(t, name+" to "+path, string(got), 400, "malformed_request")
			_ = c.Close()
		}
	}
	if end := s.node.end("t", 0); end != 0 {
		t.Errorf("%d records of incomplete bodies were appended", end)
	}
}

// Every line of a body takes the key and the headers of the request, of which a small body can make much.
func TestFaultsRepeatedKey(t *testing.T) {
	t.Parallel()
	s := withTopic(t, func(c *Config) { c.Limits.BodyBytes, c.Limits.RecordBytes = 1<<20, 1<<20 })
	key := strings.Repeat("k", 4000)
	for path, line := range map[string]string{"": "a\n", "&encoding=b64": "YQ==\n", "&envelope=1": "{\"value\":1}\n"} {
		path = "/broker/topics/t/produce-ndjson?partition=0" + path
		large := strings.Repeat(line, 1100)
		s.wantError(413, "batch_too_large", "POST", path+"&key="+key, large)
		s.wantError(413, "batch_too_large", "POST", path, large, "Leat-Header-Trace: "+key)
		s.want(200, "", "POST", path+"&key="+key, strings.Repeat(line, 900))
		s.want(200, "", "POST", path, large)
	}
	if n := s.server.Usage().BodyBytes; n != 0 {
		t.Errorf("%d bytes of the budget were not given back", n)
	}
}

type repeat struct {
	text string
	at   int
}

func (r *repeat) Read(p []byte) (int, error) {
	for i := range p {
		p[i] = r.text[r.at]
		r.at = (r.at + 1) % len(r.text)
	}
	return len(p), nil
}

// TestFaultsBodyBudget: a body that stalls beyond the budget gives way to one that waits for its memory.
func TestFaultsBodyBudget(t *testing.T) {
	t.Parallel()
	s := scarceServer(t)
	c := s.dial()
	defer c.Close()
	const path = "/broker/topics/t/produce-ndjson"
	lines := strings.Repeat(strings.Repeat("x", 999)+"\n", 5000)
	fmt.Fprintf(c, "POST %s HTTP/1.1\r\nHost: localhost\r\nContent-Length: 9000000\r\n\r\n%s", path, lines)
	testenv.Eventually(t, "the first body is in flight", func() bool { return s.server.Usage().BodyBytes > 8<<20 })
	s.want(200, "", "POST", path, "small ones pass")
	s.want(200, "", "POST", path, lines[:1_000_000])
	if s.server.Usage().BodyBytes < 8<<20 {
		t.Error("a modest body has waited for the large one")
	}
	s.want(200, "", "POST", path, lines)
	if answer, _ := io.ReadAll(c); !strings.Contains(string(answer), "too little memory for a body that arrives this slowly") {
		t.Errorf("the stalled client got %q", answer)
	}
}

func TestFaultsNames(t *testing.T) {
	t.Parallel()
	s := withTopic(t, nil)
	for _, name := range []string{"%2e%2e%2f", "..", "%2e%2e", "a%00", "a%0a", "%zz", "a%2Fb", "-x", "%C3%A9", strings.Repeat("a", 250), "%252e"} {
		s.wantError(400, "invalid_topic", "POST", "/broker/topics/"+rawPath(name)+"/produce", "x")
		s.wantError(400, "invalid_topic", "GET", "/broker/consume/"+rawPath(name)+"/g/0", "")
		s.wantError(400, "invalid_group", "GET", "/broker/consume/t/"+rawPath(name)+"/0", "")
		s.wantError(400, "invalid_query_name", "GET", "/queries/"+rawPath(name), "")
		s.wantError(400, "invalid_topic", "DELETE", "/broker/topics/"+rawPath(name), "")
	}
	for _, name := range []string{`../x`, `a\u0000`, `a\n`, `\ud800`, strings.Repeat("a", 64<<10)} {
		s.wantError(400, "invalid_topic", "POST", "/broker/topics", `{"name":"`+name+`"}`)
	}
	s.want(200, "", "GET", "/broker/topics/%74", "") // decoded once, it is t
}

// rawPath keeps net/http from refusing what it cannot parse.
func rawPath(name string) string {
	if name == "%zz" {
		return "%25zz" // the server sees %25zz, which decodes to %zz: not a name either
	}
	return name
}

func TestFaultsJSON(t *testing.T) {
	t.Parallel()
	s := serve(t, nil)
	for body, code := range map[string]string{
		"":                                "invalid_json",
		"null":                            "invalid_json",
		"[]":                              "invalid_json",
		`"t"`:                             "invalid_json",
		"{":                               "invalid_json",
		`{"name"`:                         "invalid_json",
		`{"name":"t"} x`:                  "invalid_json",
		`{"name":"t",,}`:                  "invalid_json",
		"{\"name\":\"\xff\"}":             "invalid_json",
		strings.Repeat("[", 1_000_000):    "invalid_json", // quadratic work would not end within patience
		`{}`:                              "missing_topic",
		`{"name":""}`:                     "missing_topic",
		`{"name":null}`:                   "missing_topic",
		`{"name":7}`:                      "invalid_member",
		`{"name":["t"]}`:                  "invalid_member",
		`{"name":"t","partitions":"4"}`:   "invalid_member",
		`{"name":"t","partitions":0}`:     "invalid_member",
		`{"name":"t","partitions":257}`:   "invalid_member",
		`{"name":"t","partitions":1.5}`:   "invalid_member",
		`{"name":"t","partitions":1e400}`: "invalid_member",
		`{"name":"t","name":"t"}`:         "duplicate_member",
		`{"name":"t","partitons":4}`:      "unknown_member",
		`{"name":"t","Partitions":4}`:     "unknown_member",
	} {
		m := s.wantError(400, code, "POST", "/broker/topics", body)
		if code == "invalid_json" && (m["line"] == nil || m["column"] == nil) {
			t.Errorf("%.40q: no position: %v", body, m)
		}
	}
	if len(s.node.ListTopics()) != 0 {
		t.Error("a refused body made a topic")
	}
}

func TestUnknownPathsAndMethods(t *testing.T) {
	t.Parallel()
	s := withTopic(t, nil)
	for _, path := range []string{"/nowhere", "/broker", "/broker/topics//", "/broker//topics", "/broker/stream", "/metric", "//health", "/Health", "/queries/q/views", "/broker/topics/t/produce/x"} {
		s.wantError(404, "not_found", "GET", path, "")
	}
	for _, c := range [][3]string{
		{"PUT", "/broker/topics", "GET, HEAD, POST"}, {"GET", "/broker/topics/t/produce", "POST"}, {"OPTIONS", "/health", "GET, HEAD"},
		{"PATCH", "/queries/q", "GET, HEAD, PUT, DELETE"}, {"DELETE", "/health", "GET, HEAD"},
	} {
		a := s.do(c[0], c[1], http.NoBody)
		checkError(t, a, 405, "method_not_allowed", c[0]+" "+c[1])
		if got := a.header.Get("Allow"); got != c[2] {
			t.Errorf("%s %s: Allow is %q, want %q", c[0], c[1], got, c[2])
		}
	}
	s.wantError(405, "method_not_allowed", "BREW", "/health", "")
	a := s.do("HEAD", "/broker/topics", http.NoBody)
	if a.status != 200 || a.body != "" {
		t.Errorf("HEAD: %d %q", a.status, a.body)
	}
}

// askHealth makes a request on a connection, which then keeps its slot.
func askHealth(t *testing.T, c net.Conn) {
	t.Helper()
	_, _ = io.WriteString(c, "GET /health HTTP/1.1\r\nHost: localhost\r\n\r\n")
	if _, err := c.Read(make([]byte, 1)); err != nil {
		t.Fatal(err)
	}
}

func TestTooManyConnections(t *testing.T) {
	t.Parallel()
	s := serve(t, func(c *Config) { c.Limits.Connections = 2 })
	a, b := s.dial(), s.dial()
	defer a.Close()
	defer b.Close()
	askHealth(t, a)
	askHealth(t, b)
	c := s.dial()
	defer c.Close()
	got, _ := io.ReadAll(c)
	refused(t, "one connection too many", string(got), 503, "overloaded")
	_ = a.Close()
	testenv.Eventually(t, "there is room again", func() bool {
		d := s.dial()
		defer d.Close()
		_, _ = io.WriteString(d, "GET /health HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n")
		answer, _ := io.ReadAll(d)
		return strings.HasPrefix(string(answer), "HTTP/1.1 200")
	})
}
